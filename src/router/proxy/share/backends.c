/*-------------------------------------------------------------------------
 *
 * backends.c
 *		Keep the shared backends that no session holds, and close those that are of no use.
 *
 * A link moves between a session and such a backend as a whole, so it is an ordinary link while a session has it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/share/share.h"

#include "utils/memutils.h"

/* A backend whose group has no session, or that waits for a login, stays this long for clients that reconnect. */
#define LINGER_US	INT64CONST(10000000)

dlist_head	qdb_vacant_backends = DLIST_STATIC_INIT(qdb_vacant_backends);
dlist_head	qdb_login_backends = DLIST_STATIC_INIT(qdb_login_backends);

static char owner;				/* of all our sockets */

QdbBackend *
qdb_backend_of(QdbSocket *socket)
{
	return socket->owner == &owner ? (QdbBackend *) ((char *) socket - offsetof(QdbBackend, link.socket)) : NULL;
}

bool
qdb_link_is_reusable(const QdbLink *link)
{
	const QdbState *state = &qdb_router_state.state;
	int			slot = qdb_member_slot(link->member);

	if (!qdb_pool_shares() || qdb_links_are_held() || slot < 0 || qdb_router_state.routes[slot].timed_out)
		return false;
	return link->epoch != 0 ? link->epoch == state->epoch : state->members[slot].drained_us == 0;
}

static void
count(const QdbBackend *backend, int change)
{
	qdb_nshared_links += change;
	if (backend->group == NULL)
		return;
	backend->server->nshared += change;
	backend->group->nbackends += change;
}

static void
list(QdbBackend *backend)
{
	QdbGroup   *group = backend->group;

	backend->vacant_us = qdb_router_now_us;
	if (group != NULL)
		dlist_push_head(backend->run != NULL ? &group->runs : &group->vacant, &backend->in_group);
	if (backend->run == NULL)
		dlist_push_tail(group != NULL ? &qdb_vacant_backends : &qdb_login_backends, &backend->in_pool);
}

static void
unlist(QdbBackend *backend)
{
	if (backend->group != NULL)
		dlist_delete(&backend->in_group);
	if (backend->run == NULL)
		dlist_delete(&backend->in_pool);
}

void
qdb_set_run(QdbBackend *backend, QdbRun *run)
{
	unlist(backend);
	backend->run = run;
	list(backend);
}

QdbBackend *
qdb_take_backend(QdbSession *session, QdbGroup *group)
{
	static MemoryContext slab = NULL;
	QdbBackend *backend;

	if (slab == NULL)
		slab = SlabContextCreate(TopMemoryContext, "quantadb shared backends", 64 * 1024, sizeof(QdbBackend));
	backend = MemoryContextAlloc(slab, sizeof(QdbBackend));
	*backend = (QdbBackend) {.link = session->link,.server = qdb_server_of(session->link.member),.group = group};
	session->share.checks_client = session->link.supply.checks_client;
	backend->link.socket.owner = &owner;
	qdb_socket_moved(&backend->link.socket);
	qdb_socket_watch(&backend->link.socket, true);
	session->link = (QdbLink) {.socket = {.fd = -1,.owner = session},.member = backend->link.member};
	count(backend, 1);
	list(backend);
	return backend;
}

static void
free_backend(QdbBackend *backend)
{
	unlist(backend);
	count(backend, -1);
	if (backend->group != NULL)
		qdb_free_group_if_unused(backend->group);
	pfree(backend);
}

/* The session's link has what belongs to its lease. */
void
qdb_give_backend(QdbBackend *backend, QdbSession *session)
{
	QdbLink    *link = &backend->link;

	qdb_buffer_add(&link->socket.out, session->link.socket.out.data, session->link.socket.out.length);
	qdb_buffer_clear(&session->link.socket.out);
	session->link.supply.checks_client = session->share.checks_client;
	link->supply = session->link.supply;
	link->lease = session->link.lease;
	link->requests_done = 0;
	link->awaits_lease = true;
	link->socket.owner = session;
	session->link = *link;
	qdb_socket_moved(&session->link.socket);
	free_backend(backend);
}

void
qdb_close_backend(QdbBackend *backend)
{
	qdb_quit_backend(&backend->link.socket);
	free_backend(backend);
}

static bool
has_waiting_sessions(QdbGroup *group)
{
	return !dlist_is_empty(&group->fresh) || !dlist_is_empty(&group->overdue);
}

void
qdb_trim_pool(QdbServer *server, QdbBackend *newest)
{
	QdbPool		pool = qdb_pool_of(server);
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &qdb_vacant_backends)
	{
		QdbBackend *backend = dlist_container(QdbBackend, in_pool, iter.cur);

		if (backend->server != server || backend == newest)
			continue;
		if (!qdb_pool_wants_backend(&pool, qdb_router_now_us - backend->vacant_us))
			break;
		if (pool.used <= pool.size && has_waiting_sessions(backend->group))
			continue;
		qdb_close_backend(backend);
		pool.used--;
	}
	if (newest != NULL && pool.used > pool.size + pool.parting)
		qdb_close_backend(newest);
}

/* PostgreSQL counts a backend toward a CONNECTION LIMIT, so a surplus one would keep a client out. */
static bool
is_useless(const QdbBackend *backend)
{
	const QdbGroup *group = backend->group;

	if (!qdb_link_is_reusable(&backend->link) ||
		(group != NULL && group->has_limits && group->nbackends + group->nholders > group->nsessions))
		return true;
	return (group == NULL || group->nsessions == 0) && qdb_router_now_us - backend->vacant_us > LINGER_US;
}

static void
review_list(dlist_head *backends, bool closes_all)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, backends)
	{
		QdbBackend *backend = dlist_container(QdbBackend, in_pool, iter.cur);

		if (closes_all || is_useless(backend))
			qdb_close_backend(backend);
	}
}

void
qdb_review_backends(bool closes_all)
{
	review_list(&qdb_vacant_backends, closes_all);
	review_list(&qdb_login_backends, closes_all);
}
