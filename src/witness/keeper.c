/*-------------------------------------------------------------------------
 *
 * keeper.c
 *		Create and run the guest, and remove it when it is no longer a member.
 *
 * One keeper runs one guest.  If either dies, the other exits too, and the
 * host's postmaster starts a new keeper one second later.
 *
 * Process: quantadb witness, in the host.
 *
 *-------------------------------------------------------------------------
 */
#include "witness/witness.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/datadir/file.h"
#include "base/job.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "postmaster/postmaster.h"
#include "postmaster/syslogger.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/wait_event.h"
#include "server/wait_event.h"

#define POLL_MS			100
#define STOP_US			(10 * INT64CONST(1000000))

static int	lock = -1;
static int	sockets[2];			/* the keeper's end and the guest's end */
static QdbGuestReport report = {.phase = QDB_GUEST_STARTING};

static void
publish(void)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->guest.report = report;
	SpinLockRelease(&qdb_shared->mutex);
}

static void
give_up(const char *reason)
{
	report.phase = QDB_GUEST_NONE;
	strlcpy(report.reason, reason, sizeof(report.reason));
}

/*
 * Lock the guest's directory, waiting for all processes of a previous guest to
 * exit.  Returns false if the directory does not exist.
 */
static bool
lock_directory(void)
{
	if (lock >= 0)
		close(lock);
	lock = open(QDB_GUEST_DIR, O_RDONLY | O_DIRECTORY);
	if (lock < 0 && errno == ENOENT)
		return false;
	while (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0)
	{
		if (errno != EWOULDBLOCK)
			ereport(ERROR, (errcode_for_file_access(), errmsg("[witness] could not lock directory \"%s\": %m", QDB_GUEST_DIR)));
		if (qdb_worker_shutdown_requested())
			qdb_worker_end();
		qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_WITNESS_MAIN));
	}
	return true;
}

/* Runs in the child process. */
static bool
prepare_guest(void)
{
	int			passed_socket = fcntl(sockets[1], F_DUPFD, QDB_GUEST_LOCK + 1);
	int			passed_lock = fcntl(lock, F_DUPFD, QDB_GUEST_LOCK + 1);

	unsetenv("NOTIFY_SOCKET");	/* only the host notifies systemd */
	if (Logging_collector)
		(void) setenv(QDB_GUEST_COLLECTED, "1", 1);
	if (setenv(QDB_GUEST_VARIABLE, ListenAddresses, 1) != 0 || dup2(open(DEVNULL, O_WRONLY), STDOUT_FILENO) < 0 ||
		dup2(passed_socket, QDB_GUEST_SOCKET) < 0 || dup2(passed_lock, QDB_GUEST_LOCK) < 0)
		return false;
	qdb_close_from(QDB_GUEST_LOCK + 1);
	return true;
}

/*
 * Start a program, by default from the server's bin directory.  It receives
 * SIGQUIT when this process exits for any reason.
 */
static pid_t
spawn(const char *argv[])
{
	pid_t		pid;

	if (!is_absolute_path(argv[0]))
		argv[0] = psprintf("%.*s/%s", (int) (last_dir_separator(my_exec_path) - my_exec_path), my_exec_path, argv[0]);
	if ((pid = qdb_spawn(argv[0], argv, SIGQUIT, prepare_guest)) < 0)
		ereport(ERROR, (errmsg("[witness] could not start \"%s\": %m", argv[0])));
	return pid;
}

/* QDB_GUEST_NONE is only published after the guest's directory is removed. */
static void
read_reports(void)
{
	QdbGuestReport next;

	while (report.phase != QDB_GUEST_NONE && recv(sockets[0], &next, sizeof(next), MSG_DONTWAIT) == sizeof(next))
	{
		report = next;
		if (report.phase != QDB_GUEST_NONE)
			publish();
	}
}

static void
reload(pid_t guest)
{
	MemoryContext scratch = AllocSetContextCreate(CurrentMemoryContext, "quantadb witness", ALLOCSET_SMALL_SIZES);
	MemoryContext old = MemoryContextSwitchTo(scratch);

	ConfigReloadPending = false;
	ProcessConfigFile(PGC_SIGHUP);
	if (qdb_write_guest_config())
		kill(guest, SIGHUP);
	MemoryContextSwitchTo(old);
	MemoryContextDelete(scratch);
}

/* Run a program to completion and return its wait status. */
static int
supervise(const char *argv[])
{
	pid_t		pid = spawn(argv);
	int64		deadline = 0;
	int			status = 0;

	while (waitpid(pid, &status, WNOHANG) == 0)
	{
		read_reports();
		if (deadline == 0 && (qdb_worker_shutdown_requested() || report.phase == QDB_GUEST_NONE))
		{
			deadline = qdb_now_us() + STOP_US;
			kill(pid, SIGINT);
		}
		else if (deadline != 0 && qdb_now_us() > deadline)
			kill(pid, SIGKILL);
		/* SIGHUP could kill the guest before it has sent its first report. */
		else if (ConfigReloadPending && report.phase > QDB_GUEST_STARTING)
			reload(pid);
		qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_WITNESS_MAIN));
	}
	read_reports();
	return status;
}

static void
create_guest(const QdbSharedGuest *wanted)
{
	const char *argv[] = {"initdb", "-D", QDB_GUEST_PARTIAL, "--no-locale", "--auth=reject", "--username=postgres",
		psprintf("--wal-segsize=%d", wanted->segment_size >> 20),
	pg_dir_create_mode == PG_DIR_MODE_GROUP ? "--allow-group-access" : NULL, NULL};
	int			status;

	if ((MakePGDirectory(QDB_GUEST_DIR) != 0 && errno != EEXIST) || !lock_directory())
		give_up(psprintf("could not create directory \"%s\": %m", QDB_GUEST_DIR));
	else if ((status = supervise(argv)) != 0)
		give_up(psprintf("initdb failed: %s", wait_result_to_str(status)));

	/*
	 * Remove its postgresql.conf, so that it cannot be started manually
	 * without the lock.
	 */
	else if (unlink(QDB_GUEST_PARTIAL "/postgresql.conf") != 0 || rename(QDB_GUEST_PARTIAL, QDB_GUEST_DATA) != 0 ||
			 fsync(lock) != 0 || fsync_fname_ext(".", true, false, LOG) != 0 ||
			 send(sockets[0], wanted->request, sizeof(wanted->request), 0) < 0)
		give_up(psprintf("could not prepare directory \"%s\": %m", QDB_GUEST_DATA));
}

static void
run_guest(void)
{
	const char *argv[] = {"postgres", "-D", psprintf("%s/%s", DataDir, QDB_GUEST_DATA),
	"-c", psprintf("config_file=%s/%s", DataDir, QDB_GUEST_CONFIG), NULL};
	const char *bindir;
	int			status;

	qdb_switch_guest();
	bindir = qdb_guest_bindir();
	if (bindir != NULL)
		argv[0] = psprintf("%s/postgres", bindir);

	/*
	 * We hold the lock, so no guest is running.  After a reboot, the PID in
	 * this file could belong to one of the host's processes.
	 */
	(void) unlink(QDB_GUEST_DATA "/postmaster.pid");

	/*
	 * Some tools grant group access to a whole volume, and then restore the
	 * permissions of the host's data directory only.
	 */
	(void) chmod(QDB_GUEST_DATA, pg_dir_create_mode);
	/* If the disk is full, use the previous configuration. */
	(void) qdb_write_guest_config();
	status = supervise(argv);
	if (report.phase != QDB_GUEST_NONE && !qdb_worker_shutdown_requested())
		ereport(LOG, (errmsg("[witness] Witness server stopped: %s", wait_result_to_str(status))));
}

static bool
remove_data(void)
{
	return (rename(QDB_GUEST_DATA, QDB_GUEST_PARTIAL) == 0 || errno == ENOENT) &&
		(!qdb_file_exists(QDB_GUEST_PARTIAL) || rmtree(QDB_GUEST_PARTIAL, true));
}

/*
 * Keep the WAL of a copy: an administrator who moved the data directory may
 * not have intended to lose it.
 */
static void
remove_guest(void)
{
	char	   *aside = psprintf("%s/pgsql_tmp_stranger." INT64_FORMAT, QDB_GUEST_DIR, qdb_unix_us() / 1000000);
	bool		copy = qdb_file_exists(QDB_GUEST_DATA "/" QDB_DIR ".stranger.1");

	if (lock_directory() && (copy ? rename(QDB_GUEST_DATA, aside) != 0 : !remove_data()))
		ereport(ERROR, (errcode_for_file_access(), errmsg("[witness] could not remove directory \"%s\": %m", QDB_GUEST_DATA)));
	(void) unlink(QDB_GUEST_CONFIG);
	(void) unlink(QDB_GUEST_HBA);
	/* This fails harmlessly if it is not empty or leads to another disk. */
	(void) rmdir(QDB_GUEST_DIR);
	ereport(LOG,
			(errmsg("[witness] This server is not running a witness: %s", copy ? "the data directory is a copy" : report.reason),
			 copy ? errhint("Directory \"%s\" is no longer used and can be removed.", aside) : 0));
	publish();
}

void
qdb_keeper_main(Datum arg)
{
	QdbSharedGuest wanted;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	if (socketpair(AF_UNIX, SOCK_DGRAM, 0, sockets) != 0)
		ereport(ERROR, (errcode_for_socket_access(), errmsg("[witness] could not create a socket: %m")));
	SpinLockAcquire(&qdb_shared->mutex);
	wanted = qdb_shared->guest;
	memset(qdb_shared->guest.request, 0, sizeof(wanted.request));
	SpinLockRelease(&qdb_shared->mutex);

	if (wanted.request[0] != '\0')
		create_guest(&wanted);
	else if (!lock_directory() || (access(QDB_GUEST_DATA "/" QDB_DIR, F_OK) != 0 && errno == ENOENT))
		give_up("the witness data directory is missing or incomplete");
	if (report.phase != QDB_GUEST_NONE)
		run_guest();

	/* Writes are paused, and the data nodes may need this vote. */
	if (report.phase == QDB_GUEST_MEMBER && qdb_guest_switch_is_due() && !qdb_worker_shutdown_requested() && lock_directory())
	{
		report.phase = QDB_GUEST_STARTING;
		run_guest();
	}
	if (wanted.request[0] != '\0' && report.phase == QDB_GUEST_STARTING)
		give_up("the witness server did not start");
	if (report.phase != QDB_GUEST_NONE)
	{
		report.phase = QDB_GUEST_STARTING;
		publish();
		qdb_worker_end();
	}
	remove_guest();
	proc_exit(0);
}
