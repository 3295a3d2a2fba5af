/*-------------------------------------------------------------------------
 *
 * loop.c
 *		The router's process and its loop.
 *
 * A primary becomes a standby through a crash cycle, which ends every child of the postmaster.  The
 * clients of that member shall stay, so the router is a grandchild: a background worker forks it
 * and ends.  It gives PostgreSQL's shared memory up, and ends with the postmaster.  Its own death
 * harms no database; the coordinator starts another.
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

#define MAX_LISTENERS	16
#define MAX_STRANGERS	1024	/* connections that have not logged in */
#define STRANGER_BYTES	(64 * 1024)
#define IDLE_MOVES		2		/* at a time, for sessions in which nobody
								 * waits */
#define ROUND_US		INT64CONST(100000)
#define HURRIED_US		INT64CONST(10000)
#define LISTEN_US		INT64CONST(1000000)
#define LOGIN_HOLD_US	INT64CONST(3000000)
#define LEAVING_US		INT64CONST(10000000)

static QdbSocket listeners[MAX_LISTENERS];
static int	nlisteners = 0;
static QdbSocket board;
static QdbSocket postmaster;
static volatile sig_atomic_t stopping = false;
static int64 next_round_us = 0;
static int64 primary_heard_us;
static int64 epoch_seen_us;

static bool
waits_for_server(const QdbSession *session)
{
	if (session->link.stage == QDB_LINK_UP)
		return false;
	return session->stage == QDB_CLIENT_LOGIN ? !session->asked :
		session->stage == QDB_CLIENT_SERVED && session->turn.open && !session->abandoned;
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
	session->stage = QDB_CLIENT_GONE;
}

/* A half-closed session ends when its backend does, or when a write to the client fails. */
static bool
has_hung_up(const QdbSession *session)
{
	if (session->stage == QDB_CLIENT_CANCELS)
		return session->link.socket.broken;
	return session->client.deaf || (session->client.broken && !session->half_closed);
}

/* Does all that can be done for a session now. */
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
		next_round_us = Min(next_round_us, qdb_router_now_us + HURRIED_US);
	}
	qdb_socket_flush(server);
	qdb_socket_flush(client);
	if (has_hung_up(session))
		qdb_end_session(session);
	if (session->stage == QDB_CLIENT_LEAVING && client->out.length == 0)
		drop_client(session);

	/* Nobody is read whose bytes would only pile up here. */
	qdb_socket_watch(server, client->out.length < QDB_BACKLOG_BYTES || session->link.stage != QDB_LINK_UP);
	qdb_socket_watch(client, session->stage != QDB_CLIENT_LEAVING && server->out.length < QDB_BACKLOG_BYTES &&
					 client->in.length < (session->stage == QDB_CLIENT_SERVED ? QDB_WHOLE_BYTES : STRANGER_BYTES));
}

static void
serve(QdbSocket *socket, uint32 events)
{
	QdbSession *session = socket->owner;

	if (socket->fd < 0)
		return;
	if (socket == &session->client && session->stage <= QDB_CLIENT_HANDSHAKE)
		qdb_greet_client(session);
	else if ((socket->events & EPOLLIN) != 0 && (events != EPOLLOUT || socket->wants_write) &&
			 (socket == &session->client || session->link.stage != QDB_LINK_HANDSHAKE))
		qdb_socket_read(socket);
	advance(session);
}

/* Who opens connections without end pushes his own out. */
static void
make_room(const struct sockaddr_storage *address)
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
	if (n >= MAX_STRANGERS)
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
		qdb_socket_watch(listener, false);	/* until listen_more */
		return;
	}
	make_room(&address);
	session = palloc0(sizeof(QdbSession));
	session->address = address;
	session->stage_us = qdb_router_now_us;
	session->link.socket.fd = -1;
	qdb_socket_open(&session->client, fd, session);
	qdb_socket_watch(&session->client, true);
	dlist_push_tail(&qdb_sessions, &session->node);
	qdb_count_routed(QDB_ROUTER_ACCEPTED);
}

/* Where PostgreSQL listens: nobody reaches the router who is not meant to reach the server. */
static void
listen_more(void)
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
			(void) listen(fds[i], MAX_STRANGERS);	/* pools connect all at
													 * once */
		listeners[i].fd = fds[i];
		qdb_socket_watch(&listeners[i], true);
	}
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_LISTENS), nlisteners > 0);
}

static void
take_news(void)
{
	static QdbRouterState fresh;
	dlist_iter	iter;

	if (!qdb_read_router_state(&fresh))
		return;
	if (fresh.self == 0 || (fresh.state.cluster_id[0] != '\0' && qdb_router_state.state.cluster_id[0] != '\0' &&
							strcmp(fresh.state.cluster_id, qdb_router_state.state.cluster_id) != 0))
		stopping = true;

	/* After a crash cycle the coordinator goes through old states once more. */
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
	next_round_us = 0;
}

/* A member that is cut off sends newcomers away soon, so that they try the next host of their list. */
static bool
has_waited_enough(const QdbSession *session)
{
	if (session->held_us == 0)
		return false;
	if (session->stage == QDB_CLIENT_LOGIN && session->link.stage <= QDB_LINK_CALLING &&
		qdb_router_now_us - (session->reads_only ? session->held_us : Min(primary_heard_us, session->held_us)) > LOGIN_HOLD_US)
		return true;
	return qdb_router_now_us - session->held_us > qdb_router_timeout_ms * INT64CONST(1000);
}

/*
 * A backend of the last primary gets a moment to say how far it came.  A member that is cut off hears
 * of no next primary: there silence decides, and soon for the holder of a lock that another may get.
 */
static bool
has_lost_server(const QdbSession *session)
{
	if (qdb_link_is_stale(session))
		return !session->turn.open || !qdb_router_state.state.epoch_open || qdb_router_now_us - epoch_seen_us > ROUND_US;
	return qdb_link_is_silent(session) && ((session->pins & QDB_PIN_LOCK) != 0 ||
										   qdb_router_now_us - primary_heard_us > qdb_router_timeout_ms * INT64CONST(1000));
}

static void
check_session(QdbSession *session)
{
	int64		age = qdb_router_now_us - session->stage_us;

	if (session->stage == QDB_CLIENT_LEAVING ? age > LEAVING_US :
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
 * Idle sessions move a few at a time, after those that are waited for.  They do not stay without a
 * backend, since an administrator could neither see nor end them.
 */
static void
move_idle_sessions(int room)
{
	dlist_iter	iter;

	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->stage != QDB_CLIENT_SERVED || !may_try_link(session))
			continue;
		next_round_us = Min(next_round_us, qdb_router_now_us + HURRIED_US);
		if (room-- <= 0)
			return;
		qdb_open_link(session);
		advance(session);
	}
}

/* What depends on time or on news.  Only here are sessions freed, when no event names them. */
static void
make_round(void)
{
	static int64 next_listen_us = 0;
	const QdbGrant *grant = qdb_current_grant(&qdb_router_state.state);
	const QdbMember *holder = grant != NULL && grant->opened ? qdb_member_by_id(&qdb_router_state.state, grant->holder) : NULL;
	bool		heard = holder != NULL && qdb_router_state.ways[holder - qdb_router_state.state.members].heard;
	dlist_mutable_iter iter;
	int			clients = 0;
	int			waiting = 0;
	int			moving = 0;

	next_round_us = qdb_router_now_us + (dlist_is_empty(&qdb_sessions) ? LISTEN_US : ROUND_US);
	if (heard)
		primary_heard_us = qdb_router_now_us;
	if (qdb_router_now_us >= next_listen_us)
	{
		next_listen_us = qdb_router_now_us + LISTEN_US;
		listen_more();
	}
	dlist_foreach_modify(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		if (session->stage != QDB_CLIENT_GONE)
			check_session(session);
		clients += session->stage == QDB_CLIENT_SERVED;
		waiting += session->held_us != 0;
		moving += session->stage == QDB_CLIENT_SERVED && session->link.stage != QDB_LINK_NONE && session->link.stage != QDB_LINK_UP;
		if (session->stage == QDB_CLIENT_GONE)
			qdb_free_session(session);
	}
	if (heard)
		move_idle_sessions(IDLE_MOVES - moving);
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_CLIENTS), clients);
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_WAITING), waiting);
}

static void
run(void)
{
	struct epoll_event events[128];
	dlist_iter	iter;

	primary_heard_us = qdb_router_now_us = qdb_now_us();
	take_news();
	while (!stopping)
	{
		int			n;

		if (qdb_router_now_us >= next_round_us)
			make_round();
		n = epoll_wait(qdb_router_epoll, events, lengthof(events), (next_round_us - qdb_router_now_us) / 1000 + 1);
		qdb_router_now_us = qdb_now_us();
		for (int i = 0; i < n; i++)
		{
			QdbSocket  *socket = events[i].data.ptr;

			if (socket->owner != NULL)
				serve(socket, events[i].events);
			else if (socket == &board)
				take_news();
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

/* The worker's PGPROC and all that it has registered end with the worker. */
static void
leave_server(void)
{
	static Latch unused;
	static const int ignored[] = {SIGHUP, SIGINT, SIGUSR1, SIGUSR2, SIGALRM, SIGPIPE};
	struct rlimit files;

	(void) setsid();
	on_exit_reset();
	pgstat_reset_wait_event_storage();
	PG_exception_stack = NULL;
	emit_log_hook = NULL;		/* another library's may use shared memory */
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
 * In a container the postmaster, or a witness's host, may be process 1.  It then adopts orphans, and takes the death of
 * any child for a crash.  So a parent stays with the router, and always ends well.
 */
static void
stay_apart_from_process_one(void)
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
	leave_server();
	stay_apart_from_process_one();
	if (!qdb_claim_router_shmem())
		_exit(0);
	MemoryContextSwitchTo(TopMemoryContext);
	if ((qdb_router_epoll = epoll_create1(EPOLL_CLOEXEC)) < 0)
		ereport(ERROR, (errmsg("[router] could not create epoll instance: %m")));
	board.fd = qdb_router_shmem_fd();
	postmaster.fd = postmaster_alive_fds[POSTMASTER_FD_WATCH];
	qdb_socket_watch(&board, true);
	qdb_socket_watch(&postmaster, true);
	qdb_load_client_tls();
	run();
	_exit(0);
}
