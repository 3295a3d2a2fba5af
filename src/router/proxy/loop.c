/*-------------------------------------------------------------------------
 *
 * loop.c
 *		The router process and its event loop.
 *
 * A primary becomes a standby through a crash restart, which terminates every child of the postmaster.
 * That node's clients must stay connected, so the router is a grandchild: a background worker forks it
 * and exits.  The router detaches from PostgreSQL's shared memory, and exits with the postmaster.  A
 * crash of the router does not affect the database; the coordinator starts a new one.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session.h"

#include <signal.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/fork_process.h"
#include "postmaster/postmaster.h"
#include "storage/dsm.h"
#include "storage/ipc.h"
#include "storage/pg_shmem.h"
#include "storage/proc.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "net/listener.h"

#define MAX_LISTENERS		16
#define MAX_PENDING_LOGINS	1024	/* connections that have not logged in */
#define LOGIN_INPUT_BYTES	(64 * 1024)
#define IDLE_MOVES			2	/* concurrent moves of idle sessions */
#define TICK_US				INT64CONST(100000)
#define FAST_TICK_US		INT64CONST(10000)
#define LISTEN_US			INT64CONST(1000000)
#define LOGIN_HOLD_US		INT64CONST(3000000)
#define CLOSING_US			INT64CONST(10000000)

static QdbSocket listeners[MAX_LISTENERS];
static int	nlisteners = 0;
static QdbSocket state_wakeup;
static QdbSocket postmaster;
static volatile sig_atomic_t stopping = false;
static int64 next_tick_us = 0;
static int64 primary_seen_us;
static int64 epoch_seen_us;

static bool
waits_for_server(const QdbSession *session)
{
	if (session->link.stage == QDB_LINK_UP)
		return false;
	return session->stage == QDB_CLIENT_LOGIN ? !session->asked :
		session->stage == QDB_CLIENT_SERVED && session->request.open && !session->abandoned;
}

static bool
may_try_link(const QdbSession *session)
{
	return session->link.stage == QDB_LINK_NONE && qdb_router_now_us >= session->link.deadline_us;
}

static void
drop_client(QdbSession *session)
{
	qdb_end_session(session);
	qdb_socket_close(&session->client);
	session->stage = QDB_CLIENT_CLOSED;
}

/* A half-closed session ends when its backend does, or when a write to the client fails. */
static bool
has_hung_up(const QdbSession *session)
{
	if (session->stage == QDB_CLIENT_CANCELING)
		return session->link.socket.read_closed;
	return session->client.write_closed || (session->client.read_closed && !session->half_closed);
}

/* Makes as much progress on a session as is possible without blocking. */
static void
advance(QdbSession *session)
{
	QdbSocket  *client = &session->client;
	QdbSocket  *server = &session->link.socket;

	if (session->link.stage != QDB_LINK_NONE && session->link.stage != QDB_LINK_UP)
		qdb_drive_link(session);
	qdb_relay_answers(session);
	qdb_relay_requests(session);
	if (!waits_for_server(session))
		session->held_us = 0;
	else
	{
		if (session->held_us == 0)
			session->held_us = qdb_router_now_us;
		if (may_try_link(session))
			qdb_open_link(session);
		next_tick_us = Min(next_tick_us, qdb_router_now_us + FAST_TICK_US);
	}
	qdb_socket_flush(server);
	qdb_socket_flush(client);
	if (has_hung_up(session))
		qdb_end_session(session);
	if (session->stage == QDB_CLIENT_CLOSING && client->out.length == 0)
		drop_client(session);

	/*
	 * Apply backpressure: stop reading from a socket whose data cannot be
	 * forwarded.
	 */
	qdb_socket_watch(server, client->out.length < QDB_BACKLOG_BYTES || session->link.stage != QDB_LINK_UP);
	qdb_socket_watch(client, session->stage != QDB_CLIENT_CLOSING && server->out.length < QDB_BACKLOG_BYTES &&
					 client->in.length < (session->stage == QDB_CLIENT_SERVED ? QDB_WHOLE_BYTES : LOGIN_INPUT_BYTES));
}

static void
serve(QdbSocket *socket, uint32 events)
{
	QdbSession *session = socket->owner;

	if (socket->fd < 0)
		return;
	if (socket == &session->client && session->stage <= QDB_CLIENT_HANDSHAKE)
		qdb_process_startup(session);
	else if ((socket->events & EPOLLIN) != 0 && (events != EPOLLOUT || socket->wants_write) &&
			 (socket == &session->client || session->link.stage != QDB_LINK_HANDSHAKE))
		qdb_socket_read(socket);
	advance(session);
}

/*
 * At the limit, drops the oldest unauthenticated connection.  One from the same address is preferred,
 * so that a flood displaces its own connections.
 */
static void
limit_pending_logins(const struct sockaddr_storage *address)
{
	QdbSession *oldest = NULL;
	QdbSession *oldest_same = NULL;
	dlist_iter	iter;
	int			n = 0;

	dlist_reverse_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->stage >= QDB_CLIENT_SERVED)
			continue;
		n++;
		oldest = session;
		if (qdb_same_client(&session->address, address))
			oldest_same = session;
	}
	if (n >= MAX_PENDING_LOGINS)
		drop_client(oldest_same != NULL ? oldest_same : oldest);
}

static void
accept_client(QdbSocket *listener)
{
	struct sockaddr_storage address;
	socklen_t	length = sizeof(address);
	int			fd = accept4(listener->fd, (struct sockaddr *) &address, &length, SOCK_NONBLOCK | SOCK_CLOEXEC);
	QdbSession *session;

	if (fd < 0)
	{
		if (errno != EMFILE && errno != ENFILE)
			return;
		ereport(LOG, (errmsg("[router] could not accept new connection: %m")));
		qdb_socket_watch(listener, false);	/* until open_listeners runs again */
		return;
	}
	limit_pending_logins(&address);
	session = palloc0(sizeof(QdbSession));
	session->address = address;
	session->stage_us = qdb_router_now_us;
	session->link.socket.fd = -1;
	qdb_socket_open(&session->client, fd, session);
	qdb_socket_watch(&session->client, true);
	dlist_push_tail(&qdb_sessions, &session->node);
	qdb_count_routed(QDB_ROUTER_ACCEPTED);
}

/*
 * Listens on the same addresses as PostgreSQL, so that the router exposes the server on no additional
 * network.
 */
static void
open_listeners(void)
{
	static int	fds[MAX_LISTENERS];
	static bool complete = false;
	static char logged[QDB_REASON_SIZE];
	char		why[QDB_REASON_SIZE] = "";
	int			had = nlisteners;

	complete = complete || qdb_listen(qdb_host_addresses != NULL ? qdb_host_addresses : ListenAddresses,
									  qdb_router_port, fds, &nlisteners, MAX_LISTENERS, why);
	if (why[0] != '\0' && strcmp(why, logged) != 0)
		ereport(LOG, (errmsg("[router] %s", why),
					  errhint("Check quantadb.router_port and listen_addresses. The router retries every second.")));
	strlcpy(logged, why, sizeof(logged));
	if (had == 0 && nlisteners > 0)
		ereport(LOG, (errmsg("[router] Listening on port %d", qdb_router_port)));
	for (int i = 0; i < nlisteners; i++)
	{
		if (i >= had)
			(void) listen(fds[i], MAX_PENDING_LOGINS);	/* pools connect in
														 * bursts */
		listeners[i].fd = fds[i];
		qdb_socket_watch(&listeners[i], true);
	}
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_LISTENS), nlisteners > 0);
}

static void
refresh_state(void)
{
	static QdbRouterState fresh;
	dlist_iter	iter;

	if (!qdb_read_router_state(&fresh))
		return;
	if (fresh.self == 0 || (fresh.state.cluster_id[0] != '\0' && qdb_router_state.state.cluster_id[0] != '\0' &&
							strcmp(fresh.state.cluster_id, qdb_router_state.state.cluster_id) != 0))
		stopping = true;

	/*
	 * After a crash restart the coordinator replays old states; ignore those.
	 */
	if (fresh.state.journal_next < qdb_router_state.state.journal_next || fresh.state.epoch < qdb_router_state.state.epoch)
		return;
	if (fresh.key_generation != qdb_router_state.key_generation || fresh.boot != qdb_router_state.boot)
		qdb_keys_changed();
	if (fresh.reloaded > PgReloadTime)
	{
		ProcessConfigFile(PGC_SIGHUP);
		qdb_load_client_tls();
	}
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->link.stage == QDB_LINK_NONE && fresh.state.epoch != session->link.epoch)
			session->link.deadline_us = session->tries = 0;
	}
	if (fresh.state.epoch != qdb_router_state.state.epoch)
		epoch_seen_us = qdb_router_now_us;
	qdb_router_state = fresh;
	next_tick_us = 0;
}

/* An isolated node rejects new clients early, so that they try the next host in their list. */
static bool
has_waited_enough(const QdbSession *session)
{
	if (session->held_us == 0)
		return false;
	if (session->stage == QDB_CLIENT_LOGIN && session->link.stage <= QDB_LINK_CONNECTING &&
		qdb_router_now_us - (session->read_only ? session->held_us : Min(primary_seen_us, session->held_us)) > LOGIN_HOLD_US)
		return true;
	return qdb_router_now_us - session->held_us > qdb_router_timeout_ms * INT64CONST(1000);
}

/*
 * A backend of the previous primary gets a short time to report how far it got.  An isolated node does
 * not learn of a new primary, so it relies on a timeout.  A session with an advisory lock gives up
 * sooner, because another session may acquire that lock on the new primary.
 */
static bool
has_lost_server(const QdbSession *session)
{
	if (qdb_link_is_stale(session))
		return !session->request.open || !qdb_router_state.state.epoch_open || qdb_router_now_us - epoch_seen_us > TICK_US;
	return qdb_link_timed_out(session) && ((session->pins & QDB_PIN_LOCK) != 0 ||
										   qdb_router_now_us - primary_seen_us > qdb_router_timeout_ms * INT64CONST(1000));
}

static void
check_session(QdbSession *session)
{
	int64		age = qdb_router_now_us - session->stage_us;

	if (session->stage == QDB_CLIENT_CLOSING ? age > CLOSING_US :
		session->stage < QDB_CLIENT_SERVED && age > AuthenticationTimeout * USECS_PER_SEC)
		drop_client(session);
	else if (has_waited_enough(session))
	{
		qdb_give_up_waiting(session);
		session->held_us = 0;
	}
	else if (session->link.stage == QDB_LINK_UP && has_lost_server(session))
		qdb_lose_link(session, QDB_LOSS_DEATH);
	else if (session->link.stage == QDB_LINK_UP)
		return;
	advance(session);
}

/*
 * Idle sessions move a few at a time, after those with a waiting client.  They are not left without a
 * backend, because an administrator could then neither see nor terminate them.
 */
static void
move_idle_sessions(int limit)
{
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->stage != QDB_CLIENT_SERVED || !may_try_link(session))
			continue;
		next_tick_us = Min(next_tick_us, qdb_router_now_us + FAST_TICK_US);
		if (limit-- <= 0)
			return;
		qdb_open_link(session);
		advance(session);
	}
}

/*
 * Handles timeouts and changes of the cluster state.  Sessions are freed only here, when no pending
 * event refers to them.
 */
static void
tick(void)
{
	static int64 next_listen_us = 0;
	const QdbGrant *grant = qdb_current_grant(&qdb_router_state.state);
	const QdbMember *holder = grant != NULL && grant->opened ? qdb_member_by_id(&qdb_router_state.state, grant->holder) : NULL;
	bool		reachable = holder != NULL && qdb_router_state.routes[holder - qdb_router_state.state.members].reachable;
	dlist_mutable_iter iter;
	int			clients = 0;
	int			waiting = 0;
	int			moving = 0;

	next_tick_us = qdb_router_now_us + (dlist_is_empty(&qdb_sessions) ? LISTEN_US : TICK_US);
	if (reachable)
		primary_seen_us = qdb_router_now_us;
	if (qdb_router_now_us >= next_listen_us)
	{
		next_listen_us = qdb_router_now_us + LISTEN_US;
		open_listeners();
	}
	dlist_foreach_modify(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->stage != QDB_CLIENT_CLOSED)
			check_session(session);
		clients += session->stage == QDB_CLIENT_SERVED;
		waiting += session->held_us != 0;
		moving += session->stage == QDB_CLIENT_SERVED && session->link.stage != QDB_LINK_NONE && session->link.stage != QDB_LINK_UP;
		if (session->stage == QDB_CLIENT_CLOSED)
			qdb_free_session(session);
	}
	if (reachable)
		move_idle_sessions(IDLE_MOVES - moving);
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_CLIENTS), clients);
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_WAITING), waiting);
}

static void
run(void)
{
	struct epoll_event events[128];
	dlist_iter	iter;

	primary_seen_us = qdb_router_now_us = qdb_now_us();
	refresh_state();
	while (!stopping)
	{
		int			n;

		if (qdb_router_now_us >= next_tick_us)
			tick();
		n = epoll_wait(qdb_router_epoll, events, lengthof(events), (next_tick_us - qdb_router_now_us) / 1000 + 1);
		qdb_router_now_us = qdb_now_us();
		for (int i = 0; i < n; i++)
		{
			QdbSocket  *socket = events[i].data.ptr;

			if (socket->owner != NULL)
				serve(socket, events[i].events);
			else if (socket == &state_wakeup)
				refresh_state();
			else if (socket == &postmaster)
				stopping = true;
			else
				accept_client(socket);
		}
	}
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		qdb_refuse_session(session, "57P01", "terminating connection because the router is shutting down", NULL,
						   "Reconnect through the router of another node.");
		qdb_socket_flush(&session->client);
	}
}

static void
ask_to_stop(int signal_number)
{
	stopping = true;
}

/* The worker's PGPROC and exit callbacks belong to the worker, and must not be used by the router. */
static void
detach_from_server(void)
{
	static Latch unused;
	static const int ignored[] = {SIGHUP, SIGINT, SIGUSR1, SIGUSR2, SIGALRM, SIGPIPE};
	struct rlimit files;

	(void) setsid();
	on_exit_reset();
	pgstat_reset_wait_event_storage();
	PG_exception_stack = NULL;
	emit_log_hook = NULL;		/* another library's hook may use shared
								 * memory */
	MyProc = NULL;
	MyLatch = &unused;
	qdb_shared = NULL;
	dsm_detach_all();
	PGSharedMemoryDetach();
	for (int i = 0; i < lengthof(ignored); i++)
		signal(ignored[i], SIG_IGN);
	signal(SIGTERM, ask_to_stop);
	signal(SIGQUIT, ask_to_stop);
	BackgroundWorkerUnblockSignals();
	if (getrlimit(RLIMIT_NOFILE, &files) == 0)
	{
		files.rlim_cur = files.rlim_max;
		(void) setrlimit(RLIMIT_NOFILE, &files);
	}
}

/*
 * In a container, the postmaster or the host of a witness may be process 1.  It then adopts orphans,
 * and treats the abnormal exit of any child as a crash.  So the router keeps an intermediate parent,
 * which always exits with status 0.
 */
static void
shield_from_process_one(void)
{
	pid_t		pid = PostmasterPid == 1 || qdb_host_addresses != NULL ? fork() : 0;

	if (pid < 0)
		ereport(ERROR, (errmsg("[router] could not fork router process: %m")));
	if (pid > 0)
	{
		(void) waitpid(pid, NULL, 0);
		_exit(0);
	}
	MyProcPid = getpid();
}

void
qdb_router_main(Datum arg)
{
	pid_t		pid = fork_process();

	if (pid < 0)
		ereport(ERROR, (errmsg("[router] could not fork router process: %m")));
	if (pid > 0)
		return;
	detach_from_server();
	shield_from_process_one();
	if (!qdb_claim_router_shmem())
		_exit(0);
	MemoryContextSwitchTo(TopMemoryContext);
	if ((qdb_router_epoll = epoll_create1(EPOLL_CLOEXEC)) < 0)
		ereport(ERROR, (errmsg("[router] could not create epoll instance: %m")));
	state_wakeup.fd = qdb_router_shmem_fd();
	postmaster.fd = postmaster_alive_fds[POSTMASTER_FD_WATCH];
	qdb_socket_watch(&state_wakeup, true);
	qdb_socket_watch(&postmaster, true);
	qdb_load_client_tls();
	run();
	_exit(0);
}
