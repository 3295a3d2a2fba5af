/*-------------------------------------------------------------------------
 *
 * predecessor.c
 *		The connection between the router of a running server and the routers of its earlier runs.
 *
 * Each postmaster starts its own router, which takes over the ports.  An earlier router, its predecessor,
 * keeps the sessions that it has, whichever library it runs.  The successor sends it the feed and cancel
 * requests, writes its log messages, and counts its sessions (tally.c).  It also passes on the holds of a cluster that
 * sleeps (hold.c), and the orders of a drain (dismiss.c).
 *
 * A router whose server has exited keeps its predecessors for as long as it has the ports, at which their cancel
 * requests arrive.  It sends them no feed.
 *
 * An application's connections are spread over both, so they tell each other what sessions with the route auto have
 * seen.  The successor passes that on to its other predecessors.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/feed/feed.h"

#include <unistd.h>

#include "common/hashfn.h"
#include "miscadmin.h"
#include "utils/memutils.h"

#include "base/hosts.h"
#include "base/monitor/kept_report.h"
#include "base/router/feed.h"
#include "net/tls.h"
#include "server/hooks.h"

#define MAX_UNSENT_BYTES	(1024 * 1024)
#define ANSWER_US			INT64CONST(5000000)

typedef struct HoldAnswer
{
	int64		asked_us;
	bool		given;
	QdbFeedHold last;
} HoldAnswer;

QdbReadFloor qdb_router_floor;
QdbDismissal qdb_dismissal;

static QdbSocket listener = {.fd = -1};
static QdbSocket predecessors[QDB_MAX_PREDECESSORS];
static int	npredecessors = 0;	/* including closed ones */
static QdbSocket successor = {.fd = -1};
static bool successor_is_current = false;	/* its last view was adopted */
static bool successor_is_orphaned = false;
static bool successor_has_report = false;
static QdbFeedMarks marks;		/* the coordinator's or the successor's; may be empty */
static QdbReadFloor shared_floor;	/* as last sent */
static QdbBuffer unsent_log;
static QdbFeedHold hold_order;
static HoldAnswer hold_answers[QDB_MAX_PREDECESSORS];

/* A member that has restarted knows no state until there is a Raft leader, and a sleeping cluster has none. */
static char own_cluster[QDB_CLUSTER_ID_SIZE];

void
qdb_note_own_cluster(const char *id)
{
	strlcpy(own_cluster, id, sizeof(own_cluster));
}

static const char *
cluster_id(void)
{
	return qdb_router_state.state.cluster_id[0] != '\0' ? qdb_router_state.state.cluster_id : own_cluster;
}

static const char *
meeting_name(void)
{
	static char name[QDB_MEETING_SIZE];

	snprintf(name, sizeof(name), "quantadb.%s." UINT64_FORMAT "." UINT64_FORMAT, cluster_id(), qdb_router_state.self,
			 hash_bytes_extended((const unsigned char *) DataDir, strlen(DataDir), 0));
	return name;
}

static void
disconnect(QdbSocket *socket)
{
	qdb_socket_close(socket);
	if (socket != &successor)
		qdb_expect_report(socket - predecessors, false);
	qdb_tick_soon();
}

static void
flush(QdbSocket *socket)
{
	qdb_socket_flush(socket);
	if (socket->read_closed || socket->write_closed || socket->out.length > 2 * MAX_UNSENT_BYTES)
		disconnect(socket);
	qdb_socket_watch(socket, true);
}

static void
broadcast(char type, const void *body, size_t length)
{
	for (int i = 0; i < npredecessors; i++)
	{
		if (predecessors[i].fd < 0)
			continue;
		qdb_buffer_add_message(&predecessors[i].out, type, body, length);
		flush(&predecessors[i]);
	}
}

static void
listen_for_predecessors(void)
{
	static bool complained = false;

	if (listener.fd < 0 && (listener.fd = qdb_open_meeting(meeting_name())) < 0 && !complained)
	{
		ereport(LOG, (errmsg("[router] could not listen for routers of earlier server processes: %m"),
					  errdetail("Their sessions will end after quantadb.router_linger.")));
		complained = true;
	}
	qdb_socket_watch(&listener, true);
}

static void
send_hold(QdbSocket *socket, const QdbFeedHold *hold)
{
	uint8		body[2 * sizeof(QdbFeedHold)];
	uint32		length = sizeof(body);

	if (socket->fd < 0 || !qdb_feed_hold_encode(hold, body, &length))
		return;
	qdb_buffer_add_message(&socket->out, QDB_FEED_HOLD, body, length);
	flush(socket);
}

/* The socket is not closed here, because a caller may be handling one of its messages. */
static void
send_floor(QdbSocket *socket)
{
	uint8		body[2 * sizeof(QdbReadFloor)];
	uint32		length = sizeof(body);

	if (socket->fd < 0 || !qdb_feed_floor_encode(&qdb_router_floor, body, &length))
		return;
	qdb_buffer_add_message(&socket->out, QDB_FEED_FLOOR, body, length);
	qdb_socket_flush(socket);
	qdb_socket_watch(socket, true);
}

void
qdb_share_read_floor(void)
{
	if ((npredecessors == 0 && successor.fd < 0) ||
		(shared_floor.epoch == qdb_router_floor.epoch && shared_floor.position.lsn == qdb_router_floor.position.lsn &&
		 shared_floor.shown.lsn == qdb_router_floor.shown.lsn))
		return;
	shared_floor = qdb_router_floor;
	send_floor(&successor);
	for (int i = 0; i < npredecessors; i++)
		send_floor(&predecessors[i]);
}

void
qdb_order_hold(bool watching, uint64 wanted)
{
	bool		begins_to_watch = watching && !hold_order.watching;

	if (hold_order.watching == watching && hold_order.wanted == wanted)
		return;
	hold_order = (QdbFeedHold) {.watching = watching,.wanted = wanted};
	for (int i = 0; i < npredecessors; i++)
	{
		if (begins_to_watch)
			hold_answers[i] = (HoldAnswer) {.asked_us = qdb_router_now_us};
		send_hold(&predecessors[i], &hold_order);
	}
}

void
qdb_answer_hold(const QdbFeedHold *answer)
{
	send_hold(&successor, answer);
}

/* The clients of a router that does not answer, for example because it hangs, could not wake the cluster. */
QdbRouterObstacle
qdb_obstacle_of_predecessors(bool *granted)
{
	for (int i = 0; i < npredecessors; i++)
	{
		const HoldAnswer *answer = &hold_answers[i];

		if (predecessors[i].fd < 0)
			continue;
		if (!answer->given && qdb_router_now_us - answer->asked_us > ANSWER_US)
			return QDB_ROUTER_HAS_PREDECESSOR;
		if (answer->last.obstacle != QDB_ROUTER_IS_IDLE)
			return (QdbRouterObstacle) answer->last.obstacle;
		*granted &= answer->last.granted == hold_order.wanted;
	}
	return QDB_ROUTER_IS_IDLE;
}

static void
broadcast_dismissal(void)
{
	uint8		body[2 * sizeof(QdbDismissal)];
	uint32		length = sizeof(body);

	if (qdb_feed_dismissal_encode(&qdb_dismissal, body, &length))
		broadcast(QDB_FEED_DISMISSAL, body, length);
}

void
qdb_order_dismissal(const QdbDismissal *order)
{
	if (order->issued_us == qdb_dismissal.issued_us)
		return;
	qdb_dismissal = *order;
	broadcast_dismissal();
	qdb_tick_soon();
}

void
qdb_note_marks(const QdbState *state)
{
	marks.n = state->nmembers;
	for (uint32 i = 0; i < marks.n; i++)
	{
		marks.members[i].id = state->members[i].id;
		marks.members[i].drained_us = state->members[i].drained_us;
		strlcpy(marks.members[i].region, state->members[i].region, sizeof(marks.members[i].region));
	}
}

static void
broadcast_marks(void)
{
	uint8		body[2 * sizeof(QdbFeedMarks)];
	uint32		length = sizeof(body);

	if (qdb_feed_marks_encode(&marks, body, &length))
		broadcast(QDB_FEED_MARKS, body, length);
}

/* Called every second, and when the state has changed. */
void
qdb_serve_predecessors(bool state_changed)
{
	StringInfoData body;

	if (qdb_router_state.self != 0 && cluster_id()[0] != '\0')
		listen_for_predecessors();
	if (npredecessors == 0)
		return;
	initStringInfo(&body);
	if (state_changed && qdb_router_state.state.cluster_id[0] != '\0')
	{
		broadcast_marks();
		qdb_put_feed_view(&body, &qdb_router_state);
		broadcast(QDB_FEED_VIEW, body.data, body.len);
		resetStringInfo(&body);
	}
	qdb_put_feed_position(&body, qdb_router_state.state.epoch);
	broadcast(QDB_FEED_POSITION, body.data, body.len);
	pfree(body.data);
}

void
qdb_forward_cancel(QdbBytes key)
{
	broadcast(QDB_FEED_CANCEL, key.data, key.length);
}

/* At the limit, a predecessor waits in the backlog and follows the other members. */
static void
accept_predecessor(void)
{
	int			i = 0;

	while (i < npredecessors && predecessors[i].fd >= 0)
		i++;
	if (i < QDB_MAX_PREDECESSORS && qdb_admit_to_meeting(&listener, &predecessors[i]))
	{
		npredecessors = Max(npredecessors, i + 1);
		hold_answers[i] = (HoldAnswer) {.asked_us = qdb_router_now_us};
		qdb_expect_report(i, true);
		qdb_serve_predecessors(true);
		broadcast_dismissal();
		send_hold(&predecessors[i], &hold_order);
		send_floor(&predecessors[i]);
	}
	else if (i == QDB_MAX_PREDECESSORS || errno == EMFILE || errno == ENFILE)
		qdb_socket_watch(&listener, false); /* until the next second */
}

/* The server's log is not ours to write.  Messages wait, up to a limit, for a successor or the coordinator. */
static void
queue_log_message(ErrorData *error)
{
	char		text[1024];

	error->output_to_server = false;
	snprintf(text, sizeof(text), "%s%s%s", error->message != NULL ? error->message : "",
			 error->detail != NULL ? ": " : "", error->detail != NULL ? error->detail : "");
	if (unsent_log.length < MAX_UNSENT_BYTES)
	{
		MemoryContext previous = MemoryContextSwitchTo(TopMemoryContext);

		qdb_buffer_add_message(&unsent_log, QDB_FEED_LOG, text, strlen(text));
		MemoryContextSwitchTo(previous);
	}
}

void
qdb_defer_log(void)
{
	qdb_replace_log_hook(queue_log_message);
}

static void
write_log_message(const QdbMessage *message)
{
	ereport(LOG, (errmsg_internal("%.*s", (int) message->body.length, (const char *) message->body.data)));
}

void
qdb_resume_log(void)
{
	QdbMessage	message;

	qdb_replace_log_hook(qdb_keep_message);
	while (qdb_peek_message(qdb_buffer_bytes(&unsent_log), &message))
	{
		write_log_message(&message);
		qdb_buffer_drop(&unsent_log, message.size);
	}
}

void
qdb_close_predecessors(void)
{
	while (npredecessors > 0)
		disconnect(&predecessors[--npredecessors]);
}

/* A router of release 0.5.0, which sends no reports, would keep waiting for the feed. */
void
qdb_become_predecessor(void)
{
	qdb_socket_close(&listener);
	for (int i = 0; i < npredecessors; i++)
	{
		if (!qdb_has_reported(i))
			disconnect(&predecessors[i]);
	}
	broadcast(QDB_FEED_ORPHANED, NULL, 0);
	qdb_defer_log();
}

bool
qdb_has_successor(void)
{
	return successor.fd >= 0 && !successor_is_orphaned;
}

bool
qdb_knows_marks(void)
{
	return qdb_has_successor() && successor_is_current && marks.n > 0;
}

void
qdb_report_to_successor(const QdbCensus *census)
{
	static QdbBuffer last;
	QdbFeedReport report = {.order_us = qdb_dismissal.issued_us,.census = *census};
	uint8		body[2 * sizeof(QdbFeedReport)];
	uint32		length = sizeof(body);
	bool		has_events;

	if (successor.fd < 0)
		return;
	has_events = qdb_give_counts(&report);
	if (!qdb_feed_report_encode(&report, body, &length) ||
		(successor_has_report && !has_events && last.length == length && memcmp(last.data, body, length) == 0))
		return;
	successor_has_report = true;
	qdb_buffer_clear(&last);
	qdb_buffer_add(&last, body, length);
	qdb_buffer_add_message(&successor.out, QDB_FEED_REPORT, body, length);
	flush(&successor);
}

/* Called at each tick. */
bool
qdb_follow_successor(void)
{
	if (successor.fd < 0)
	{
		successor_is_current = successor_is_orphaned = successor_has_report = false;
		marks.n = 0;
		qdb_steps->obey_hold(&(QdbFeedHold) {0});
		if (qdb_go_to_meeting(&successor, meeting_name(), geteuid()) && !dlist_is_empty(&qdb_sessions))
			ereport(LOG, (errmsg("[router] router of an earlier server process (PID %d) continues to serve its sessions", MyProcPid)));
		send_floor(&successor);
	}
	if (successor.fd >= 0)
	{
		qdb_buffer_add(&successor.out, unsent_log.data, unsent_log.length);
		qdb_buffer_clear(&unsent_log);
		flush(&successor);
	}
	qdb_follow_members(!successor_is_current);
	return qdb_has_successor();
}

/* The successor sends a view whenever the key files have changed. */
static void
reload_keys(void)
{
	const char *why;

	if (chdir(DataDir) != 0)
	{
		ereport(LOG, (errmsg("[router] could not change directory to \"%s\": %m", DataDir)));
		return;
	}
	qdb_keys_changed();
	SSL_free(qdb_tls_connect(&why));
	if (chdir("/") != 0)
		ereport(LOG, (errmsg("[router] could not change directory to \"%s\": %m", "/")));
}

static void
apply_marks(QdbState *state)
{
	for (uint32 i = 0; i < Min(marks.n, state->nmembers) && marks.members[i].id == state->members[i].id; i++)
	{
		state->members[i].drained_us = marks.members[i].drained_us;
		strlcpy(state->members[i].region, marks.members[i].region, sizeof(state->members[i].region));
	}
}

static void
handle_successor_message(const QdbMessage *message)
{
	QdbFeedHold order;
	QdbDismissal dismissal;

	if (message->type == QDB_FEED_VIEW)
	{
		successor_is_current = qdb_adopt_view(message->body, 0);
		if (!successor_is_current)
			return;
		apply_marks(&qdb_router_state.state);
		reload_keys();
	}
	else if (message->type == QDB_FEED_MARKS &&
			 !qdb_feed_marks_decode(message->body.data, message->body.length, &marks))
		marks.n = 0;
	else if (message->type == QDB_FEED_DISMISSAL &&
			 qdb_feed_dismissal_decode(message->body.data, message->body.length, &dismissal))
		qdb_order_dismissal(&dismissal);
	else if (message->type == QDB_FEED_ORPHANED)
	{
		successor_is_orphaned = true;
		successor_is_current = false;
		qdb_steps->obey_hold(&(QdbFeedHold) {0});
	}
	else if (message->type == QDB_FEED_POSITION)
		qdb_adopt_position(message->body);
	else if (message->type == QDB_FEED_HOLD && qdb_feed_hold_decode(message->body.data, message->body.length, &order))
		qdb_steps->obey_hold(&order);
	else if (message->type == QDB_FEED_CANCEL)
	{
		QdbSession *canceler = qdb_new_session();

		qdb_steps->cancel_by_key(canceler, message->body, false);
		qdb_steps->advance(canceler);
	}
}

static void
take_hold_answer(HoldAnswer *known, QdbBytes body)
{
	QdbFeedHold answer;

	if (!qdb_feed_hold_decode(body.data, body.length, &answer))
		return;
	answer.obstacle = Min(answer.obstacle, QDB_ROUTER_HAS_PREDECESSOR);
	qdb_steps->merge_hold(&answer, &known->last);
	known->last = answer;
	known->given = true;
}

static void
receive(QdbSocket *socket)
{
	QdbMessage	message;
	QdbReadFloor floor;
	QdbFeedReport report;

	qdb_socket_read(socket);
	while (qdb_peek_message(qdb_buffer_bytes(&socket->in), &message))
	{
		if (!message.whole)
		{
			disconnect(socket);
			return;
		}
		if (message.type == QDB_FEED_FLOOR && qdb_feed_floor_decode(message.body.data, message.body.length, &floor))
			qdb_merge_read_floors(&qdb_router_floor, &floor);
		else if (socket == &successor)
			handle_successor_message(&message);
		else if (message.type == QDB_FEED_LOG)
			write_log_message(&message);
		else if (message.type == QDB_FEED_HOLD)
			take_hold_answer(&hold_answers[socket - predecessors], message.body);
		else if (message.type == QDB_FEED_REPORT &&
				 qdb_feed_report_decode(message.body.data, message.body.length, &report))
			qdb_take_report(socket - predecessors, &report);
		qdb_buffer_drop(&socket->in, message.size);
	}
	flush(socket);
	qdb_share_read_floor();
}

void
qdb_hear_other_routers(void)
{
	if (successor.fd >= 0)
		receive(&successor);
	for (int i = 0; i < npredecessors; i++)
	{
		if (predecessors[i].fd >= 0)
			receive(&predecessors[i]);
	}
}

void
qdb_succession_event(QdbSocket *socket)
{
	if (socket->fd < 0)
		return;
	if (socket == &listener)
		accept_predecessor();
	else if (socket == &successor)
		receive(socket);
	for (int i = 0; i < npredecessors; i++)
	{
		if (socket == &predecessors[i])
			receive(socket);
	}
}
