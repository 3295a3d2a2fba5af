/*-------------------------------------------------------------------------
 *
 * process.c
 *		Start the router process, and separate it from its server.
 *
 * A primary becomes a standby through a crash restart, which terminates every child of the postmaster.
 * That node's clients must stay connected, so the router is a grandchild: a background worker forks it
 * and exits.  The router detaches from PostgreSQL's shared memory.  A crash of the router does not
 * affect the database; the coordinator starts a new one.
 *
 * Each cluster link has a router process of its own, which is started in the same way.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/loop.h"

#include <fcntl.h>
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
#include "utils/memutils.h"
#include "utils/ps_status.h"
#include "utils/wait_event.h"

#include "base/monitor/kept_report.h"
#include "base/router/pool.h"
#include "net/tls.h"
#include "router/proxy/feed/feed.h"
#include "server/hooks.h"

#define MAX_INHERITED_FD	1024

static bool inherited[MAX_INHERITED_FD];

static void
list_inherited_files(void)
{
	for (int fd = STDERR_FILENO + 1; fd < MAX_INHERITED_FD; fd++)
		inherited[fd] = fcntl(fd, F_GETFD) >= 0;
}

/*
 * The logging collector runs until its pipe is closed, a witness cannot start while its lock file is
 * open, and a file system cannot be unmounted while it contains our working directory.
 */
static void
close_inherited_files(void)
{
	int			null = open(DEVNULL, O_RDWR);

	if (null < 0 || chdir("/") != 0)
		ereport(LOG, (errmsg("[router] could not release the files of the server: %m")));
	for (int fd = 0; fd < MAX_INHERITED_FD; fd++)
	{
		if (inherited[fd])
			close(fd);
		else if (fd <= STDERR_FILENO && null >= 0)
			(void) dup2(null, fd);
	}
	if (null > STDERR_FILENO)
		close(null);
}

static void
release_server_resources(void)
{
	const char *why;

	/* Load the member certificate while its files are within reach. */
	SSL_free(qdb_tls_connect(&why));

	/* The old coordinator may still write to the segment that it shares. */
	qdb_make_router_shmem();
	close_inherited_files();
}

static void
ask_to_stop(int signal_number)
{
	qdb_router_stops = true;
}

/* Only interrupts epoll_wait. */
static void
wake_up(int signal_number)
{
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
	qdb_replace_log_hook(qdb_keep_message); /* other hooks may use shared memory */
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
		close_inherited_files();
		(void) waitpid(pid, NULL, 0);
		_exit(0);
	}
	MyProcPid = getpid();
}

void
qdb_router_main(Datum arg)
{
	int			number = DatumGetInt32(arg);
	pid_t		pid = fork_process();

	if (pid < 0)
		ereport(ERROR, (errmsg("[router] could not fork router process: %m")));
	if (pid > 0)
		return;
	qdb_note_own_cluster(qdb_shared->identity.cluster_id);
	detach_from_server();
	list_inherited_files();
	shield_from_process_one();
	if (!qdb_claim_router_shmem(number))
		_exit(0);
	MemoryContextSwitchTo(TopMemoryContext);
	set_ps_display(number == QDB_MAIN_ROUTER ? DataDir : psprintf("%s link %d", DataDir, number));
	if (number != QDB_MAIN_ROUTER)
	{
		qdb_become_link_router(number - 1);
		signal(SIGUSR1, wake_up);
	}
	else
		qdb_reset_pool_shmem();
	if ((qdb_router_epoll = epoll_create1(EPOLL_CLOEXEC)) < 0)
		ereport(ERROR, (errmsg("[router] could not create epoll instance: %m")));
	qdb_load_client_tls();
	qdb_set_up_memory();
	qdb_run_router(release_server_resources);
	_exit(0);
}
