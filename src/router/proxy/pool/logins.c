/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Give logins a share of backends of their own, and admit them once they have authenticated.
 *
 * With a pool, a login waits twice: for a backend of that share, and then with this backend for room in the pool.
 * So a client that has not authenticated takes nothing from the sessions.  core/router/logins.c decides.
 *
 * Without a pool, the share only keeps such clients from filling max_connections.  A login leaves it when it has
 * authenticated, and waits only if the share is nearly full.
 *
 * What the server sends after the ticket is withheld until the login is admitted.  A refusal then precedes
 * AuthenticationOk, after which libpq would not try another host.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/pool/pool.h"

#include "miscadmin.h"

#include "core/router/logins.h"

#define REVIEW_US	INT64CONST(50000)

static QdbSession *called = NULL;	/* the login whose turn it is */
static QdbServer *calling = NULL;

static uint32
size_of_share(void)
{
	if (qdb_router_has_pool())
		return qdb_router_pool_logins;
	return qdb_share_without_pool(qdb_router_pool_logins, MaxConnections);
}

/* The clients of a cluster link are backends of this server. */
bool
qdb_take_login_turn(QdbSession *session, QdbServer *server)
{
	if (qdb_cluster_link != NULL || (session == called && server == calling))
		return true;
	if (!qdb_router_has_pool() && server->counts[QDB_CLASS_LOGIN_QUEUED] == 0 &&
		server->counts[QDB_CLASS_LOGIN] < qdb_unreserved_logins(size_of_share()))
		return true;
	qdb_join_pool_queue(session, server);
	return false;
}

static QdbLoginClaim
claim_of(const QdbSession *session)
{
	const QdbLogin *login = &session->login;
	QdbLoginClaim claim = {login->address_hash, login->names_hash};

	if (login->prompted_us != 0)
		claim.silent_us = qdb_router_now_us - login->prompted_us;
	return claim;
}

/* The wait for the first turn does not count as waiting for a server. */
static void
start_login(QdbSession *session, QdbServer *server)
{
	qdb_leave_pool_queue(session);
	if (!session->login.had_turn)
		session->search.held_us = 0;
	session->login.had_turn = true;
	called = session;
	calling = server;
	qdb_steps->advance(session);
	called = NULL;
}

static void
end_silent_login(QdbSession *session)
{
	qdb_refuse_session(session, "53300", "canceling authentication because other clients are waiting to log in",
					   "The client did not respond to the authentication request in time.",
					   "Try connecting again, or increase quantadb.router_pool_logins.");
	qdb_steps->advance(session);
}

/* Returns false if no login can start now. */
static bool
start_next_login(QdbServer *server)
{
	QdbLogins	logins = {.share = size_of_share()};
	uint32		n = server->counts[QDB_CLASS_LOGIN] + server->counts[QDB_CLASS_LOGIN_QUEUED];
	QdbSession **sessions = palloc(n * sizeof(QdbSession *));
	QdbLoginClaim *claims = palloc(n * sizeof(QdbLoginClaim));
	QdbLoginTurn turn;
	dlist_iter	iter;

	dlist_foreach(iter, &server->logins)
	{
		QdbSession *session = dlist_container(QdbSession, filing.login, iter.cur);

		if (qdb_router_has_pool() || !session->login.authenticated)
			sessions[logins.nrunning++] = session;
	}
	dlist_foreach(iter, &server->login_queue)
	{
		sessions[logins.nrunning + logins.nwaiting++] = dlist_container(QdbSession, filing.queue, iter.cur);
	}
	for (uint32 i = 0; i < logins.nrunning + logins.nwaiting; i++)
		claims[i] = claim_of(sessions[i]);
	logins.running = claims;
	logins.waiting = claims + logins.nrunning;
	turn = qdb_next_login(&logins);
	if (turn.ends >= 0)
		end_silent_login(sessions[turn.ends]);
	if (turn.starts >= 0)
		start_login(sessions[logins.nrunning + turn.starts], server);
	pfree(sessions);
	pfree(claims);
	return turn.starts >= 0;
}

static void
expire_logins(QdbServer *server)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &server->login_queue)
	{
		QdbSession *session = dlist_container(QdbSession, filing.queue, iter.cur);

		if (qdb_router_now_us - session->search.held_us > qdb_router_timeout_ms * INT64CONST(1000))
		{
			qdb_refuse_session(session, "53300", "the router timed out waiting for other logins to finish", NULL,
							   "Increase quantadb.router_pool_logins or quantadb.router_pool_size.");
			qdb_steps->advance(session);
		}
	}
}

/* Called after each batch of events.  The queue is examined only after a change, or when some time has passed. */
void
qdb_serve_logins(QdbServer *server)
{
	if (qdb_router_now_us >= server->login_review_us)
	{
		server->login_review_us = qdb_router_now_us + REVIEW_US;
		server->logins_changed = true;
		expire_logins(server);
	}
	if (!server->logins_changed)
		return;
	for (uint32 left = server->counts[QDB_CLASS_LOGIN_QUEUED]; left > 0; left--)
	{
		if (server->counts[QDB_CLASS_LOGIN_CONNECTING] + server->nlined >= QDB_POOL_MAX_CONNECTING ||
			!start_next_login(server))
			break;
	}
	server->logins_changed = false;
}
