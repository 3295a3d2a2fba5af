/*-------------------------------------------------------------------------
 *
 * session.c
 *		The state of the link to the router that all subjects share, and the notes on that link.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "server/client.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "utils/guc.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

const QdbRouteHello *qdb_route_hello = NULL;
const QdbReplayHooks *qdb_replay = NULL;
const PQcommMethods *qdb_server_methods;
QdbPhase	qdb_phase = QDB_PHASE_STARTUP;
bool		qdb_client_lacks_tls = false;
bool		qdb_transaction_lost = false;
bool		qdb_request_has_receipt = false;
bool		qdb_session_splits = false;
bool		qdb_router_shares = false;
uint64		qdb_lease = 0;
bool		qdb_needs_link = true;
bool		qdb_is_tainted = false;

bool
qdb_is_serving(void)
{
	return qdb_phase >= QDB_PHASE_REPLAYING;
}

void
qdb_discard_output(void)
{
	qdb_phase = QDB_PHASE_LEFT;
}

void
qdb_reject_link(const char *why)
{
	ereport(COMMERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("[router] rejected connection from a router: %s", why)));
	proc_exit(0);
}

/* "kinds" is a bitmap. */
void
qdb_receive_any_note(char type, uint32 kinds, QdbNote *note)
{
	StringInfoData body;

	initStringInfo(&body);
	pq_startmsgread();
	if (pq_getbyte() != type || pq_getmessage(&body, 2 * QDB_NOTE_MAX_BYTES) != 0)
		proc_exit(0);			/* the router has abandoned this link */
	if (!qdb_note_decode((uint8 *) body.data, body.len, note) || note->kind >= 32 || (kinds & 1U << note->kind) == 0)
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
}

/* Waits for a note of the given kind.  The decoded note points into memory of the current context. */
void
qdb_receive_note(QdbNoteKind kind, QdbNote *note)
{
	qdb_receive_any_note(QDB_NOTE, 1U << kind, note);
}

/* Waits for the next message, and leaves it unread. */
bool
qdb_next_message_is(char type)
{
	bool		matches;

	pq_startmsgread();
	matches = pq_peekbyte() == type;
	pq_endmsgread();
	return matches;
}

void
qdb_append_message(StringInfo into, char type, const char *body, size_t length)
{
	uint32		counted = pg_hton32(length + 4);

	if (into->len + 5 + length >= into->maxlen)
		enlargeStringInfo(into, 5 + length);
	into->data[into->len] = type;
	memcpy(into->data + into->len + 1, &counted, 4);
	if (length > 0)
		memcpy(into->data + into->len + 5, body, length);
	into->len += 5 + length;
	into->data[into->len] = '\0';
}

void
qdb_put_note(StringInfo into, const QdbNote *note)
{
	static char body[QDB_NOTE_MAX_BYTES + sizeof(QdbNote)];
	uint32		length = sizeof(body);

	if (!qdb_note_encode(note, (uint8 *) body, &length))
		elog(FATAL, "could not encode router control message of kind %d", note->kind);
	if (into != NULL)
		qdb_append_message(into, QDB_NOTE, body, length);
	else
		pq_putmessage(QDB_NOTE, body, length);
}

void
qdb_put_note_aside(const QdbNote *note, bool flushes)
{
	const int	header = 5;
	StringInfoData message;

	initStringInfo(&message);
	qdb_put_note(&message, note);
	if (qdb_phase < QDB_PHASE_LEAVING)
		(void) qdb_server_methods->putmessage(QDB_NOTE, message.data + header, message.len - header);
	if (flushes)
		(void) pq_flush();
	pfree(message.data);
}

void
qdb_check_lost_transaction(void)
{
	if (qdb_transaction_lost)
		ereport(ERROR, (errcode(ERRCODE_T_R_SERIALIZATION_FAILURE), errmsg(QDB_LOST_MESSAGE),
						errdetail(QDB_LOST_DETAIL), errhint(QDB_LOST_HINT)));
}

/* Called before the transaction does something that a replay must not repeat.  The text must last. */
void
qdb_forbid_replay(const char *why)
{
	qdb_tell_replay(forbid, why);
}

/* Unless "starts" is set, this only requests the memory, and returns NULL.  New memory is zeroed. */
void *
qdb_use_shmem(const char *name, Size size, bool starts, bool *is_new)
{
	bool		found = true;
	void	   *memory = starts ? ShmemInitStruct(name, size, &found) : NULL;

	if (!starts)
		RequestAddinShmemSpace(size);
	*is_new = !found;
	return found ? memory : memset(memory, 0, size);
}

/* ---- unacknowledged output ---- */

/*
 * If the router vanishes while a response is on its way, TCP sends no keepalive, and retransmits for a quarter of an
 * hour.  TCP_USER_TIMEOUT shortens that, but it also ends a connection whose window stays closed, as it does if the
 * router waits for a slow client.  So we use it only while our output is too short to close the window.  A router
 * forwards a request when it has read the previous response, so earlier responses do not count.  After longer output,
 * a timer looks whether the router's machine still answers.
 */

/* A response and the notifications that follow it can each have this size. */
#define SHORT_BYTES		(16 * 1024)

/* The same as with the keepalives of router/backend/login/accept.c. */
#define TIMEOUT_MS		20000
#define CHECK_MS		2000

int64		qdb_short_output_left = SHORT_BYTES;

static int	applied_ms = 0;		/* -1 if PostgreSQL has set the option */

static bool
has_keepalives(void)
{
	return tcp_keepalives_idle != 0 || tcp_keepalives_interval != 0 || tcp_keepalives_count != 0;
}

/*
 * Runs in a signal handler.  A closed window is probed at ever longer intervals, so silence counts only once two
 * attempts are unanswered.  The backend then fails to send or receive, as after a timeout of TCP.
 */
static void
check_peer(void)
{
	struct tcp_info info;
	socklen_t	length = sizeof(info);
	int			saved_errno = errno;

	if (getsockopt(MyProcPort->sock, IPPROTO_TCP, TCP_INFO, &info, &length) == 0 &&
		info.tcpi_last_ack_recv >= TIMEOUT_MS && info.tcpi_retransmits + info.tcpi_probes > 2)
		(void) shutdown(MyProcPort->sock, SHUT_RDWR);
	errno = saved_errno;
}

/* An error disables all timeouts, but more output follows it. */
static void
watch_peer(bool wanted)
{
	static TimeoutId timer = MAX_TIMEOUTS;

	if (wanted && timer == MAX_TIMEOUTS)
		timer = RegisterTimeout(USER_TIMEOUT, check_peer);
	if (timer == MAX_TIMEOUTS || wanted == get_timeout_active(timer))
		return;
	if (wanted)
		enable_timeout_every(timer, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), CHECK_MS), CHECK_MS);
	else
		disable_timeout(timer, false);
}

/* A failure is not reported, because we are in the middle of sending a message. */
static void
apply_timeout(int ms)
{
	watch_peer(ms == 0 && tcp_user_timeout == 0 && !has_keepalives() && qdb_is_serving());
	if (tcp_user_timeout != 0)
		applied_ms = -1;
	else if (ms != applied_ms)
	{
		(void) setsockopt(MyProcPort->sock, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof(ms));
		applied_ms = ms;
	}
}

void
qdb_begin_long_output(void)
{
	apply_timeout(0);
}

/* After a client's EOF, the router forwards all of its requests at once. */
void
qdb_end_output(void)
{
	apply_timeout(qdb_short_output_left < 0 || has_keepalives() ? 0 : TIMEOUT_MS);
	if (!qdb_unread_input())
		qdb_short_output_left = SHORT_BYTES;
}
