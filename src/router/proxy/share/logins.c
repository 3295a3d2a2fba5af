/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Keep the backend of a login for the next client with the same startup packet.
 *
 * backend/login/repeat.c is the other end.  These backends belong to the share of logins (pool/logins.c).
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/share/share.h"

/* Closes the oldest waiting ones until the share has room for one more. */
static void
make_room(QdbServer *server)
{
	uint32		n = server->counts[QDB_CLASS_LOGIN];
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &qdb_login_backends)
	{
		n += dlist_container(QdbBackend, in_pool, iter.cur)->server == server;
	}
	dlist_foreach_modify(iter, &qdb_login_backends)
	{
		QdbBackend *backend = dlist_container(QdbBackend, in_pool, iter.cur);

		if (backend->server == server && n-- >= qdb_router_pool_logins)
			qdb_close_backend(backend);
		if (n < qdb_router_pool_logins)
			break;
	}
}

/* The newest is the most likely to be in the processor's caches. */
static QdbBackend *
find_backend(const QdbSession *session)
{
	uint8		key[QDB_KEY_BYTES];
	dlist_iter	iter;

	qdb_compute_login_key(session, key);
	dlist_reverse_foreach(iter, &qdb_login_backends)
	{
		QdbBackend *backend = dlist_container(QdbBackend, in_pool, iter.cur);

		if (memcmp(backend->login_key, key, sizeof(key)) == 0)
			return backend;
	}
	return NULL;
}

bool
qdb_take_login_backend(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbNote		note = {.kind = QDB_NOTE_SWITCH};
	QdbBackend *backend;

	if (session->stage != QDB_CLIENT_LOGIN || !session->has_own_key || dlist_is_empty(&qdb_login_backends))
		return false;
	if ((backend = find_backend(session)) == NULL)
	{
		make_room(qdb_server_of(link->member));
		return false;
	}
	link->lease = qdb_next_lease(&backend->link);
	qdb_give_backend(backend, session);
	link->stage = QDB_LINK_LOGIN;
	link->deadline_us = qdb_router_now_us + QDB_CONNECT_US;
	note.change = qdb_make_switch(session, QDB_SWITCH_LOGIN);
	qdb_supply_note(link, &note);
	return true;
}

bool
qdb_keep_for_logins(QdbSession *session)
{
	const QdbGroup *group = session->share.group;
	uint8		key[QDB_KEY_BYTES];

	if (!session->share.vacancy.can_log_in || group->nbackends + group->nholders == 0)
		return false;
	qdb_compute_login_key(session, key);
	qdb_file_session(session);
	make_room(qdb_server_of(session->link.member));
	memcpy(qdb_take_backend(session, NULL)->login_key, key, sizeof(key));
	return true;
}
