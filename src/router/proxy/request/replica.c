/*-------------------------------------------------------------------------
 *
 * replica.c
 *		Relay the response of a replica to a session with the route auto, or leave the request to the primary.
 *
 * The client gets nothing before the whole response has arrived and has been accepted (core/router/split.c).  Until
 * then the request has had no effect, so it can be sent to the primary whatever becomes of the replica.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/request/request.h"

/* A session whose backends on replicas keep exiting must not start one for each request. */
#define RESTART_US		INT64CONST(1000000)

/* A request waits this long for a new backend on a replica. */
#define START_US		INT64CONST(1000000)

/* The first cluster version at which all backends know QDB_SUPPLY_CANCEL. */
#define KEPT_CANCEL_LEVEL	7

static QdbStanding *
standing_of(const QdbLink *link)
{
	return &qdb_server_of(link->member)->standing;
}

/* A canceled request fails on the primary if possible, because the router could only fail its BEGIN too. */
static void
continue_on_primary(QdbSession *session)
{
	bool		has_request = session->request.open && !session->relay.abandoned;

	qdb_use_primary(session);
	if (has_request && session->request.cancelled)
	{
		if (session->link.stage != QDB_LINK_UP || qdb_router_state.state.level < KEPT_CANCEL_LEVEL)
		{
			qdb_cancel_held_request(session);
			return;
		}
		qdb_supply_cancel(&session->link);
	}
	if (session->link.stage != QDB_LINK_UP)
		return;
	if (has_request)
		qdb_send_client_request(session);
	else if (session->state.status == 'I')
		qdb_ask_backend(session);	/* the answer has idle_session_timeout, which the replica was to enforce */
}

/* A request that only ends a block waits for nothing. */
static void
note_wait(const QdbSession *session)
{
	const QdbSplit *split = session->split;
	int64		detour_us = split->spare.stage == QDB_LINK_UP ? qdb_server_of(split->spare.member)->round_trip_us : 0;

	if (split->looks)
		qdb_note_wait(standing_of(&session->link), split->response.wait_us, detour_us, qdb_router_now_us);
}

/* Sets *last to the message that has decided. */
static QdbResponseVerdict
judge(QdbSession *session, QdbMessage *last)
{
	QdbResponse *response = &session->split->response;
	const QdbSocket *server = &session->link.socket;
	QdbResponseVerdict verdict = QDB_RESPONSE_PENDING;

	if (response->is_held)
		return qdb_check_response(session);
	while (verdict == QDB_RESPONSE_PENDING && response->length < server->in.length)
	{
		QdbBytes	rest = {server->in.data + response->length, server->in.length - response->length};

		if (!qdb_peek_message(rest, last))
			break;
		if (!qdb_take_progress_note(session, last))
			verdict = qdb_judge_response(response, last->type, last->size, last->body);
	}
	if (verdict == QDB_RESPONSE_ACCEPTED || verdict == QDB_RESPONSE_DECLINED)
		note_wait(session);
	if ((verdict == QDB_RESPONSE_PENDING || verdict == QDB_RESPONSE_ACCEPTED) &&
		!qdb_response_fits(session, verdict == QDB_RESPONSE_ACCEPTED))
		return QDB_RESPONSE_UNFIT;
	if (verdict == QDB_RESPONSE_ACCEPTED)
		return qdb_check_response(session);
	return verdict == QDB_RESPONSE_PENDING && server->read_closed ? QDB_RESPONSE_UNFIT : verdict;
}

static void
relay_response(QdbSession *session)
{
	QdbBuffer  *in = &session->link.socket.in;
	uint32		left = session->split->response.length;
	QdbMessage	message;

	session->split->response = (QdbResponse) {0};
	for (; left > 0 && qdb_peek_message(qdb_buffer_bytes(in), &message); left -= message.size)
	{
		if (qdb_is_relayed_from_replica(message.type, message.body) && qdb_handle_server_message(session, &message))
			qdb_buffer_add(&session->client.out, in->data, message.size);
		qdb_buffer_drop(in, message.size);
	}
}

static void
relay_replica(QdbSession *session)
{
	QdbMessage	last;

	while (qdb_is_away(session) && session->link.stage == QDB_LINK_UP)
	{
		switch (judge(session, &last))
		{
			case QDB_RESPONSE_PENDING:
				return;
			case QDB_RESPONSE_ACCEPTED:
				relay_response(session);
				qdb_update_stand_in(session);
				break;
			case QDB_RESPONSE_DECLINED:
				qdb_note_declined(session);
				qdb_buffer_drop(&session->link.socket.in, session->split->response.length);
				continue_on_primary(session);
				break;
			case QDB_RESPONSE_UNFIT:
				if (session->request.open)
					qdb_note_declined(session);
				session->split->avoids_until_us = qdb_router_now_us + RESTART_US;
				qdb_close_link(session);
				break;
			case QDB_RESPONSE_STALLED:
				qdb_note_stall(standing_of(&session->link), qdb_router_now_us);
				qdb_close_link(session);
				break;
			case QDB_RESPONSE_FINAL:
				qdb_buffer_add_message(&session->client.out, QDB_MSG_ERROR, last.body.data, last.body.length);
				qdb_end_session(session);
				break;
		}
	}
}

/* Only a refusal that any session would get keeps the others from that replica.  A role can use up its own limit. */
void
qdb_take_replica_refusal(QdbSession *session, QdbBytes error)
{
	const char *sqlstate = qdb_error_field(error, 'C');
	const char *routine = qdb_error_field(error, 'R');

	if (strcmp(sqlstate, "57P03") == 0)
	{
		qdb_note_stall(standing_of(&session->link), qdb_router_now_us);
		qdb_close_link(session);
	}
	else if (strcmp(sqlstate, "53300") == 0 && strcmp(routine, "InitializeSessionUserId") != 0 &&
			 strcmp(routine, "CheckMyDatabase") != 0)
		qdb_fail_link(session, qdb_error_field(error, 'M'));
	else
		qdb_refuse_move(session, error);
}

/* A login can be slow for this session alone, for example in a login trigger.  If it is for all, the pause grows. */
static void
abandon_start(QdbSession *session)
{
	if (session->link.stage != QDB_LINK_LOGIN)
	{
		qdb_fail_link(session, "The replica did not start a backend in time.");
		return;
	}
	qdb_note_stall(standing_of(&session->link), qdb_router_now_us);
	session->split->avoids_until_us = qdb_router_now_us + QDB_SETTLE_US;
	qdb_close_link(session);
}

static void
leave_for_memory(QdbSession *session)
{
	session->split->must_leave = false;
	session->split->avoids_until_us = qdb_router_now_us + QDB_SETTLE_US;
	if (qdb_is_away(session))
		qdb_close_link(session);
	else
		qdb_close_replica(session);
}

/* An idle session would otherwise keep its backend on a drained node until its next read. */
static void
leave_drained_replica(QdbSession *session)
{
	QdbLink    *link = qdb_is_away(session) ? &session->link : &session->split->spare;
	const QdbMember *member = qdb_member_by_id(&qdb_router_state.state, link->member);

	if (link->stage != QDB_LINK_UP || member == NULL || member->drained_us == 0)
		return;
	if (!qdb_is_away(session))
		qdb_close_replica(session);
	else if (session->state.status == 'I' && !session->request.open)
	{
		qdb_quit_backend(&link->socket);
		qdb_close_link(session);
	}
}

/* Afterward, a session that is away has a link to a replica.  Unless it is busy there, it also has its spare. */
static void
drive_links(QdbSession *session)
{
	QdbSplit   *split = session->split;
	QdbLink    *link = &session->link;

	if (split->must_leave)
		leave_for_memory(session);
	do
		relay_replica(session);
	while (qdb_hear_stand_in(session));
	qdb_drop_late_progress(session);
	qdb_watch_spare(session);
	leave_drained_replica(session);
	if (!qdb_is_away(session))
		return;
	if (link->stage != QDB_LINK_NONE && link->stage != QDB_LINK_UP && qdb_router_now_us > split->opened_us + START_US)
		abandon_start(session);

	/* The session wants its requests to end with its client.  Only the primary is told of an EOF. */
	if (session->client.read_closed && session->request.open && split->spare.supply.checks_client)
		qdb_close_link(session);
	if (link->stage == QDB_LINK_NONE)
		continue_on_primary(session);
	else if (split->spare.stage == QDB_LINK_NONE && session->state.status == 'I' && !session->request.open)
		qdb_close_replica(session);
}

void
qdb_drive_split(QdbSession *session)
{
	drive_links(session);
	qdb_update_stand_in(session);
}
