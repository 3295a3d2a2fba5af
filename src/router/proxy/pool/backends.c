/*-------------------------------------------------------------------------
 *
 * backends.c
 *		Limit the number of backends on each server, by releasing those of idle sessions.
 *
 * This is for the sessions that hold their backends between transactions, unlike those in the directory share.  Such a
 * backend exits, and the session's next request is an ordinary move.  core/router/pool.c decides.  The router of a
 * cluster link has no pool.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/pool/pool.h"

#include "base/router/pool.h"

static QdbSession *
first_of(const dlist_head *list)
{
	dlist_head *queue = unconstify(dlist_head *, list);

	return dlist_is_empty(queue) ? NULL : dlist_head_element(QdbSession, filing.queue, queue);
}

/* A login has already waited for its turn to authenticate, so it competes with the time of its connection. */
QdbSession *
qdb_first_in_queue(const QdbServer *server)
{
	QdbSession *request = first_of(&server->queue);
	QdbSession *login = first_of(&server->held_logins);

	return login != NULL && (request == NULL || login->stage_us < request->queue.since_us) ? login : request;
}

/* A session that has lost the primary is not queued, because it may be in a transaction.  It keeps its room. */
QdbPool
qdb_pool_of(const QdbServer *server)
{
	const QdbGrant *grant = qdb_current_grant(&qdb_router_state.state);
	const QdbSession *first = qdb_first_in_queue(server);
	QdbPool		pool = {0};

	if (qdb_cluster_link != NULL)
		return pool;
	pool.size = qdb_router_pool_size;
	pool.release_after_us = qdb_router_release_after_ms * INT64CONST(1000);
	pool.used = server->counts[QDB_CLASS_LINKED] - server->counts[QDB_CLASS_LOGIN] + server->nshared;
	if (grant != NULL && grant->holder == server->member)
		pool.used += qdb_class_counts[QDB_CLASS_DISPLACED];
	pool.parting = server->counts[QDB_CLASS_PARTING];
	pool.connecting = server->counts[QDB_CLASS_CONNECTING] - server->counts[QDB_CLASS_LOGIN_CONNECTING] +
		server->nlined;
	pool.queued = server->counts[QDB_CLASS_QUEUED] + server->counts[QDB_CLASS_LOGIN_HELD];
	pool.longest_wait_us = first != NULL ? qdb_router_now_us - first->queue.since_us : 0;
	return pool;
}

static bool
keeps_room(const QdbSession *session)
{
	return session->stage == QDB_CLIENT_SERVED && session->departure.released == 0;
}

bool
qdb_pool_paces(const QdbSession *session)
{
	return !keeps_room(session) &&
		(qdb_router_has_pool() || (session->stage == QDB_CLIENT_LOGIN && session->login.had_turn));
}

bool
qdb_enter_pool(QdbSession *session, uint64 member)
{
	QdbServer  *server = qdb_server_of(member);
	QdbPool		pool;

	if (keeps_room(session))
		return true;
	if (session->stage == QDB_CLIENT_LOGIN && session->link.stage == QDB_LINK_NONE)
		return qdb_take_login_turn(session, server);
	qdb_file_session(session);
	pool = qdb_pool_of(server);
	if (qdb_pool_admits(&pool, session->queue.admitted))
		return true;
	qdb_join_pool_queue(session, server);
	return false;
}

/* The time in the queue does not count as waiting for a server. */
static void
serve_queue(QdbServer *server)
{
	QdbSession *session;

	while ((session = qdb_first_in_queue(server)) != NULL)
	{
		QdbPool		pool = qdb_pool_of(server);
		bool		admits = qdb_pool_admits(&pool, true);

		if (!admits && qdb_router_now_us - session->search.held_us <= qdb_router_timeout_ms * INT64CONST(1000))
			return;
		qdb_leave_pool_queue(session);
		if (!admits || !session->queue.admitted)
			session->search.held_us = 0;
		session->queue.admitted = admits;
		if (!admits)
			qdb_steps->give_up_queue(session);
		qdb_steps->advance(session);
	}
}

static void
restart_timeouts(dlist_head *queue)
{
	dlist_iter	iter;

	dlist_foreach(iter, queue)
	{
		dlist_container(QdbSession, filing.queue, iter.cur)->search.held_us = qdb_router_now_us;
	}
}

void
qdb_restart_queue_timeouts(void)
{
	for (int i = 0; i < list_length(qdb_servers); i++)
	{
		QdbServer  *server = list_nth(qdb_servers, i);

		restart_timeouts(&server->queue);
		restart_timeouts(&server->login_queue);
		restart_timeouts(&server->held_logins);
	}
}

static void
requeue(dlist_head *queue, uint32 length)
{
	for (uint32 left = length; left > 0; left--)
	{
		QdbSession *session = first_of(queue);

		qdb_leave_pool_queue(session);
		session->queue.admitted = false;
		qdb_steps->advance(session);
		if (session->queue.server == NULL && session->search.held_us != 0)
			session->search.held_us = qdb_router_now_us;
	}
}

/* The queued sessions choose their servers again, and keep their order. */
void
qdb_requeue_sessions(QdbServer *server)
{
	requeue(&server->queue, server->counts[QDB_CLASS_QUEUED]);
	requeue(&server->login_queue, server->counts[QDB_CLASS_LOGIN_QUEUED]);
	requeue(&server->held_logins, server->counts[QDB_CLASS_LOGIN_HELD]);
}

void
qdb_list_as_released(QdbSession *session, const QdbParting *parting)
{
	QdbReleased entry = {.client_pid = qdb_read_u32(session->cancel_key),.superuser = parting->superuser};

	strlcpy(entry.user, session->role->name, sizeof(entry.user));
	strlcpy(entry.database, session->database_account->name, sizeof(entry.database));
	strlcpy(entry.application_name, parting->application_name, sizeof(entry.application_name));
	strlcpy(entry.address, session->host, sizeof(entry.address));
	entry.idle_since = qdb_router_timestamp(session->departure.idle_since_us);
	session->departure.released = qdb_publish_released(&entry);
	session->state.former = 0;
	session->search.avoided = 0;
}

/* The backend has no request, so the next one need not wait for it to exit. */
static void
release_backend(QdbSession *session, const QdbParting *parting)
{
	QdbPool		pool = qdb_pool_of(qdb_server_of(session->link.member));

	if (session->client.in.length > 0 && !qdb_pool_is_starved(&pool))
	{
		qdb_stop_parting(session);
		return;
	}
	session->departure.purpose = QDB_PURPOSE_NONE;
	qdb_quit_backend(&session->link.socket);
	qdb_close_link(session);
	qdb_list_as_released(session, parting);
}

void
qdb_begin_release(QdbSession *session)
{
	if (session->split != NULL)
		qdb_steps->close_replica(session);
	qdb_begin_parting(session, QDB_PURPOSE_RELEASE, release_backend);
}

static void
release_idle_sessions(QdbServer *server)
{
	for (uint32 left = server->counts[QDB_CLASS_IDLE]; left > 0 && !dlist_is_empty(&server->idle); left--)
	{
		QdbSession *session = dlist_head_element(QdbSession, filing.idle, &server->idle);
		QdbPool		pool = qdb_pool_of(server);

		if (!qdb_pool_wants_backend(&pool, qdb_router_now_us - session->filing.idle_us))
			return;
		qdb_begin_release(session);
	}
}

/* Called after each batch of events, so that it also finds a busy session between two requests. */
bool
qdb_drive_pools(void)
{
	uint32		used = qdb_class_counts[QDB_CLASS_LINKED] + qdb_class_counts[QDB_CLASS_DISPLACED] + qdb_nshared_links;

	if ((qdb_router_pool_size == 0 || used <= qdb_router_pool_size) && qdb_router_release_after_ms == 0 &&
		qdb_count_queued_sessions() == 0)
		return false;
	for (int i = 0; i < list_length(qdb_servers); i++)
	{
		serve_queue(list_nth(qdb_servers, i));
		qdb_serve_logins(list_nth(qdb_servers, i));
		release_idle_sessions(list_nth(qdb_servers, i));
	}
	return qdb_count_queued_sessions() > 0;
}

bool
qdb_end_release(QdbSession *session)
{
	int64		id = session->departure.released;

	session->departure.released = 0;
	if (id == 0 || qdb_withdraw_released(id))
		return true;
	ereport(LOG, (errmsg("[router] terminating released session due to administrator command")));
	qdb_refuse_session(session, "57P01", "terminating connection due to administrator command", NULL, NULL);
	return false;
}

/* Called at each tick. */
void
qdb_end_terminated_sessions(void)
{
	static uint32 known = 0;
	uint32		count = qdb_count_terminations();
	dlist_iter	iter;

	if (count == known)
		return;
	known = count;
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->departure.released != 0 && qdb_released_is_terminated(session->departure.released))
		{
			(void) qdb_end_release(session);
			qdb_steps->advance(session);
		}
	}
}
