/*-------------------------------------------------------------------------
 *
 * memory.c
 *		Keep the memory of all sessions within the router's budget.
 *
 * A session is measured after each of its steps, which can add only a few megabytes.  Its memory is charged
 * to its role, or to the share of logins if it has none.  core/router/budget.c decides.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#include "utils/memutils.h"

/* OpenSSL does not report its allocations, so these are estimates. */
#define TLS_BYTES				(24 * 1024)
#define RECORD_BYTES			(17 * 1024) /* kept while a record is incomplete */
#define HANDSHAKE_BYTES			(48 * 1024)
#define HANDSHAKE_MESSAGE_BYTES	(176 * 1024)	/* allocated as soon as a header
												 * announces it */

#define TRANSCRIPTS_BYTES	(64 * 1024 * 1024)
#define PLAN_US				INT64CONST(1000000)

static QdbBudget budget;
static int64 session_bytes = 0;
static int64 transcript_bytes = 0;	/* a part of those */
static int64 login_bytes = 0;

/*
 * A context keeps freed chunks for later allocations of the same size, so memory that has been uncharged would
 * stay in use.  With blocks this small, it returns all but the smallest chunks to malloc.
 */
void
qdb_set_up_memory(void)
{
	MemoryContextSwitchTo(AllocSetContextCreate(TopMemoryContext, "quantadb router", 0, 1024, 1024));
	qdb_measure_capacity();
}

static int64
measure_tls(const SSL *ssl)
{
	OSSL_HANDSHAKE_STATE state;

	if (ssl == NULL)
		return 0;
	if (SSL_is_init_finished(ssl))
		return TLS_BYTES + RECORD_BYTES * (SSL_has_pending(ssl) + SSL_want_write(ssl));
	state = SSL_get_state(ssl);
	if (state == TLS_ST_SR_CLNT_HELLO || state == TLS_ST_SR_CERT)
		return HANDSHAKE_BYTES + HANDSHAKE_MESSAGE_BYTES;
	return HANDSHAKE_BYTES + 2 * BIO_number_read(SSL_get_rbio(ssl));
}

static int64
measure_socket(const QdbSocket *socket)
{
	return (int64) socket->in.size + socket->out.size + measure_tls(socket->ssl);
}

static int64
measure_split(const QdbSplit *split)
{
	return split != NULL ? sizeof(QdbSplit) + measure_socket(&split->spare.socket) + split->reading.size : 0;
}

static int64
measure(const QdbSession *session)
{
	if (session->stage == QDB_CLIENT_CLOSED)
		return 0;
	return sizeof(QdbSession) + measure_socket(&session->client) + measure_socket(&session->link.socket) +
		session->statements.bytes + session->statements.displaced_bytes + measure_split(session->split) +
		session->parameters.size + session->state.settings.size + session->relay.text.size +
		session->relay.held_error.size + session->transcript.requests.size + session->transcript.note.size +
		session->carry.note.size + session->departure.note.size + session->login.withheld.size +
		session->share.note.size;
}

static void
set_charge(QdbSession *session, int64 bytes, int64 of_transcript)
{
	int64		change = bytes - session->charge.bytes;
	int64		transcript_change = of_transcript - session->charge.transcript_bytes;

	session->charge.bytes = bytes;
	session->charge.transcript_bytes = of_transcript;
	if (session->role == NULL)
		login_bytes += change;
	else
	{
		session->role->bytes += change;
		session_bytes += change;
		session->role->transcript_bytes += transcript_change;
		transcript_bytes += transcript_change;
	}
}

bool
qdb_role_crowds_others(const QdbAccount *role)
{
	return qdb_crowds_others(role->bytes, session_bytes, budget.sessions);
}

void
qdb_charge_session(QdbSession *session)
{
	set_charge(session, measure(session), session->transcript.requests.size);
}

/* A transcript is needed only if the server fails, so it is the first thing to give up. */
bool
qdb_transcript_fits(QdbSession *session)
{
	qdb_charge_session(session);
	return session->role != NULL && !qdb_role_crowds_others(session->role) &&
		!qdb_crowds_others(session->role->transcript_bytes, transcript_bytes, TRANSCRIPTS_BYTES);
}

/* For the response of a replica to a session with the route auto. */
bool
qdb_response_fits(const QdbSession *session, bool is_complete)
{
	const QdbHoldFacts facts = {
		.length = session->split->response.length,
		.is_complete = is_complete,
		.elapsed_us = qdb_router_now_us - session->relay.started_us,
		.used = session_bytes,
		.budget = budget.sessions
	};

	return qdb_keeps_response(&facts);
}

void
qdb_uncharge_session(QdbSession *session)
{
	set_charge(session, 0, 0);
}

/* The backend goes on with a request that it has received, and may commit it. */
static void
end_for_memory(QdbSession *session)
{
	if (session->stage == QDB_CLIENT_CLOSING)
		qdb_drop_client(session);
	else if (session->role == NULL)
		qdb_refuse_session(session, "53200", "the router is out of memory for clients that have not logged in", NULL,
						   "Try connecting again, or increase quantadb.router_max_memory.");
	else if (session->relay.doubt.link.id != 0 || session->relay.half_closed)
		qdb_refuse_session(session, "08007", "the router is out of memory, outcome of the statement is unknown", NULL,
						   "Check whether the statement took effect, and increase quantadb.router_max_memory.");
	else
		qdb_refuse_session(session, "53200", "terminating connection because the router is out of memory",
						   "This was the largest session of the role that used the most memory.", QDB_MEMORY_HINT);
	qdb_steps->advance(session);
}

/* A session with the route auto can do without its link to a replica.  "held" selects those with a response. */
static void
give_up_replicas(bool held)
{
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session_bytes <= budget.sessions - budget.sessions / 16)
			return;
		if (session->filing.replica == NULL || (held && session->split->response.length == 0))
			continue;
		session->split->must_leave = true;
		qdb_steps->advance(session);
	}
}

static void
shrink_share(bool logins)
{
	uint32		capacity = 0;
	uint32		n = 0;
	QdbConsumer *consumers;
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		capacity++;
	}
	consumers = palloc0(capacity * sizeof(QdbConsumer));
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if ((session->role == NULL) != logins || session->charge.bytes == 0)
			continue;
		consumers[n].group = logins ? session->login.address_hash : (uintptr_t) session->role;
		consumers[n].bytes = session->charge.bytes;
		consumers[n++].owner = session;
	}
	n = qdb_choose_victims(consumers, n, logins ? budget.logins : budget.sessions, pg_qsort);
	if (!logins && n > 0)
		ereport(LOG, (errmsg("[router] terminating %u client sessions because the router is out of memory", n),
					  errdetail("The sessions of role \"%s\" used the most memory.",
								((QdbSession *) consumers[0].owner)->role->name),
					  errhint(QDB_MEMORY_HINT)));
	for (uint32 i = 0; i < n; i++)
		end_for_memory(consumers[i].owner);
	pfree(consumers);
}

/* Must not be called during the step of a session.  The unsent output of ended sessions is charged to the logins. */
void
qdb_enforce_budget(void)
{
	static int64 next_plan_us = 0;

	if (qdb_router_now_us >= next_plan_us)
	{
		next_plan_us = qdb_router_now_us + PLAN_US;
		budget = qdb_current_budget();
		pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_MEMORY_LIMIT), budget.sessions);
	}
	if (session_bytes > budget.sessions)
	{
		give_up_replicas(true);
		give_up_replicas(false);
	}
	if (session_bytes > budget.sessions)
		shrink_share(false);
	if (login_bytes > budget.logins)
		shrink_share(true);
}

int64
qdb_session_memory(void)
{
	return session_bytes;
}
