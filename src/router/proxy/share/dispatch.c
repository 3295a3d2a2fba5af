/*-------------------------------------------------------------------------
 *
 * dispatch.c
 *		Give the waiting requests of each group to its backends.
 *
 * This runs after each batch of events, so that the requests of a batch can go to one backend together.
 * core/router/sharing.c decides.  A request for which its group has no backend becomes overdue.  It then also seeks a
 * new backend as that of any released session does, which limits its wait, and takes whichever comes first.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/share/share.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/router/pool.h"

#define RUN_TIMER_MS	1

static QdbSocket wakeup = {.fd = -1};
static uint32 ncores;
static bool has_news = false;	/* a request has arrived since the last dispatch */
static bool was_full = false;	/* more events may have been waiting */
static int64 link_used_us = 0;	/* when a session with a link last had a step */

void
qdb_use_queue(bool uses)
{
	qdb_stop_all_runs();
	wakeup.fd = qdb_queue_fd();
	qdb_socket_watch(&wakeup, uses);
	ncores = sysconf(_SC_NPROCESSORS_ONLN);
}

/* ---- the step of a session ---- */

static bool
can_use_group(QdbSession *session)
{
	const QdbShare *share = &session->share;

	if (share->group == NULL || share->note.length == 0 || session->departure.released == 0 ||
		session->link.stage != QDB_LINK_NONE || session->statements.overflowed)
		return false;
	if (share->wait == QDB_WAIT_NONE && share->group->replica != NULL &&
		qdb_should_leave_server(share->group->replica->member))
		qdb_leave_group(session);
	return share->group != NULL;
}

bool
qdb_rely_on_group(QdbSession *session, bool waits)
{
	QdbShare   *share = &session->share;

	if (share->wait == QDB_WAIT_IN_RUN)
		return true;
	if (session->link.stage != QDB_LINK_NONE)
		link_used_us = qdb_router_now_us;
	if (!waits || !can_use_group(session))
		qdb_set_wait(session, QDB_WAIT_NONE);
	else if (share->wait == QDB_WAIT_NONE)
	{
		qdb_set_wait(session, QDB_WAIT_FRESH);
		has_news = true;
	}
	return share->wait == QDB_WAIT_FRESH;
}

void
qdb_withdraw_from_sharing(QdbSession *session)
{
	QdbGroup   *group = session->share.group;
	bool		has_limits = group != NULL && group->has_limits;

	if (session->share.wait == QDB_WAIT_IN_RUN)
		qdb_leave_run(session);
	qdb_leave_group(session);
	if (has_limits)
		qdb_review_backends(false);
}

/* ---- placing requests ---- */

static QdbSession *
head_of(dlist_head *list)
{
	return dlist_is_empty(list) ? NULL : dlist_head_element(QdbSession, share.node, list);
}

static QdbSession *
first_waiting(QdbGroup *group)
{
	QdbSession *fresh = head_of(&group->fresh);
	QdbSession *overdue = head_of(&group->overdue);

	return fresh == NULL || (overdue != NULL && overdue->share.arrival < fresh->share.arrival) ? overdue : fresh;
}

static QdbRun *
shortest_run(QdbGroup *group)
{
	QdbRun	   *best = NULL;
	dlist_iter	iter;

	dlist_foreach(iter, &group->runs)
	{
		QdbRun	   *run = dlist_container(QdbBackend, in_group, iter.cur)->run;

		if (!run->is_closed && (best == NULL || run->submitted - run->collected < best->submitted - best->collected))
			best = run;
	}
	return best;
}

/* A response from a run cannot wait for a slow client, nor make the session keep its backend. */
static bool
is_brief(const QdbSession *session)
{
	return wakeup.events != 0 && session->request.closed && session->share.slowness < QDB_SLOW &&
		session->client.out.length < QDB_BACKLOG_BYTES && qdb_statements_have_room(&session->statements);
}

static void
stop_seeking(QdbSession *session)
{
	session->search.held_us = 0;
	session->search.tries = 0;
	session->queue.admitted = false;
	qdb_leave_line(session);
	qdb_leave_pool_queue(session);
	qdb_file_session(session);
}

static QdbPlacement
place_request(QdbGroup *group, QdbSession *session)
{
	QdbBackend *vacant = dlist_is_empty(&group->vacant) ?
		NULL : dlist_head_element(QdbBackend, in_group, &group->vacant);
	QdbRun	   *run = shortest_run(group);
	const QdbChoices choices = {
		.is_brief = is_brief(session),.has_vacant = vacant != NULL,
		.is_local = vacant != NULL && qdb_can_start_run(vacant),
		.backlog = run != NULL ? run->submitted - run->collected : 0,.nruns = qdb_nruns,.ncores = ncores
	};
	QdbPlacement placement = qdb_place_request(&choices);

	if (placement >= QDB_PLACE_SOON || (placement == QDB_PLACE_IN_RUN && !qdb_add_to_run(run, session)))
		return placement;
	if (placement == QDB_PLACE_IN_NEW_RUN)
		qdb_start_run(vacant, session);
	group->served_us = qdb_router_now_us;
	if (session->search.held_us != 0 || session->queue.admitted)
		stop_seeking(session);
	if (placement == QDB_PLACE_ON_LINK)
	{
		qdb_write_request(session, &vacant->link, qdb_next_lease(&vacant->link), NULL);
		qdb_hold_backend(session, vacant);
		qdb_steps->advance(session);
	}
	return placement;
}

static QdbServer *
server_of(QdbGroup *group)
{
	dlist_head *list = dlist_is_empty(&group->vacant) ? &group->runs : &group->vacant;

	return dlist_is_empty(list) ? NULL : dlist_head_element(QdbBackend, in_group, list)->server;
}

/* Sessions that are pinned or idle in a transaction hold backends too, which then serve no other. */
static uint32
count_working_backends(const QdbGroup *group)
{
	return group != NULL && qdb_router_now_us - group->served_us < QDB_POOL_STARVED_US ?
		group->nbackends + group->nholders : 0;
}

/* A busy group would otherwise keep all of its backends for good. */
static bool
must_yield(QdbGroup *group)
{
	const QdbServer *server = server_of(group);
	const QdbSession *first = server != NULL ? qdb_first_in_queue(server) : NULL;
	const QdbGroup *theirs = first != NULL ? first->share.group : group;
	QdbPool		pool;

	if (theirs == group)
		return false;
	pool = qdb_pool_of(server);
	return !qdb_pool_has_room(&pool) && pool.parting == 0 &&
		qdb_group_must_yield(group->nbackends + group->nholders, count_working_backends(theirs), pool.longest_wait_us);
}

static void
make_overdue(QdbGroup *group)
{
	while (!dlist_is_empty(&group->fresh))
	{
		QdbSession *session = dlist_head_element(QdbSession, share.node, &group->fresh);

		qdb_set_wait(session, QDB_WAIT_OVERDUE);
		qdb_steps->advance(session);
	}
}

static void
serve_group(QdbGroup *group)
{
	QdbPlacement placement = QDB_PLACE_ON_LINK;
	QdbSession *session;

	if (must_yield(group))
	{
		if (dlist_is_empty(&group->vacant))
			placement = QDB_PLACE_NOWHERE;
		else
			qdb_close_backend(dlist_tail_element(QdbBackend, in_group, &group->vacant));
	}
	while (placement < QDB_PLACE_SOON && (session = first_waiting(group)) != NULL)
	{
		if (!qdb_released_is_terminated(session->departure.released))
			placement = place_request(group, session);
		else if (!qdb_end_release(session))
			qdb_steps->advance(session);
	}
	if (placement == QDB_PLACE_NOWHERE)
		make_overdue(group);
}

void
qdb_dispatch_requests(void)
{
	dlist_mutable_iter iter;

	if (qdb_nruns > 0)
		qdb_collect_answers();
	has_news = false;
	dlist_foreach_modify(iter, &qdb_busy_groups)
	{
		QdbGroup   *group = dlist_container(QdbGroup, busy, iter.cur);

		serve_group(group);
		if (first_waiting(group) != NULL)
			continue;
		dlist_delete(&group->busy);
		group->is_busy = false;
		qdb_free_group_if_unused(group);
	}
	qdb_flush_runs();
	for (int i = 0; !dlist_is_empty(&qdb_vacant_backends) && i < list_length(qdb_servers); i++)
	{
		QdbServer  *server = list_nth(qdb_servers, i);

		if (server->nshared > 0)
			qdb_trim_pool(server, NULL);
	}
}

/* ---- events ---- */

/* During a backlog, waking for each request would take longer than relaying it. */
int
qdb_await_events(struct epoll_event *events, int room, int ms)
{
	uint32		backlog;
	int			n;

	if (has_news || qdb_nruns == 0)
		return epoll_wait(qdb_router_epoll, events, room, has_news ? 0 : ms);
	qdb_post_router_sleep(true);
	backlog = qdb_shortest_backlog();
	ms = backlog > 0 ? RUN_TIMER_MS : 0;
	if (!was_full && qdb_may_collect_requests(backlog, qdb_router_now_us - link_used_us))
	{
		(void) poll(&(struct pollfd) {.fd = wakeup.fd,.events = POLLIN}, 1, ms);
		ms = 0;
	}
	n = epoll_wait(qdb_router_epoll, events, room, ms);
	was_full = n == room;
	qdb_post_router_sleep(false);
	return n;
}

/* A backend without a run sends something only when it exits. */
bool
qdb_share_event(QdbSocket *socket)
{
	QdbBackend *backend = qdb_backend_of(socket);
	eventfd_t	count;

	if (socket == &wakeup)
		(void) eventfd_read(wakeup.fd, &count);
	if (backend == NULL)
		return socket == &wakeup;
	qdb_socket_flush(socket);
	qdb_socket_read(socket);
	if (socket->in.length == 0 && !socket->read_closed)
		qdb_socket_watch(socket, true);
	else if (backend->run != NULL)
		qdb_stop_run(backend->run);
	else
		qdb_close_backend(backend);
	return true;
}

void
qdb_close_shared_backends(void)
{
	qdb_stop_all_runs();
	qdb_review_backends(true);
}
