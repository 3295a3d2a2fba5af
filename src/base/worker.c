/*-------------------------------------------------------------------------
 *
 * worker.c
 *		What the three background workers have in common.
 *
 * A worker publishes its latch while it runs, so that others can wake it,
 * and takes it back before its process ends.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "utils/pidfile.h"
#include "utils/guc.h"
#include "utils/memutils.h"

static Latch **published_latch = NULL;
static pid_t *published_pid = NULL;

static BackgroundWorker
make_worker(const char *name, const char *function, BgWorkerStartTime start, int flags)
{
	BackgroundWorker worker;

	memset(&worker, 0, sizeof(worker));
	worker.bgw_flags = flags;
	worker.bgw_start_time = start;
	worker.bgw_restart_time = 1;
	snprintf(worker.bgw_name, BGW_MAXLEN, "%s", name);
	snprintf(worker.bgw_type, BGW_MAXLEN, "%s", name);
	snprintf(worker.bgw_library_name, BGW_MAXLEN, "quantadb");
	snprintf(worker.bgw_function_name, BGW_MAXLEN, "%s", function);
	return worker;
}

void
qdb_register_worker(const char *name, const char *function, BgWorkerStartTime start, int flags)
{
	BackgroundWorker worker = make_worker(name, function, start, flags);

	RegisterBackgroundWorker(&worker);
}

static void
forget_process(QdbWorker *worker)
{
	if (worker->handle != NULL)
		pfree(worker->handle);
	worker->handle = NULL;
}

bool
qdb_start_worker(QdbWorker *worker)
{
	int			flags = BGWORKER_SHMEM_ACCESS | (worker->connects ? BGWORKER_BACKEND_DATABASE_CONNECTION : 0);
	BackgroundWorker entry = make_worker(worker->name, worker->function, worker->start, flags);
	MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);
	bool		started;

	if (!worker->restarts)
		entry.bgw_restart_time = BGW_NEVER_RESTART;
	entry.bgw_notify_pid = worker->notifies ? MyProcPid : 0;
	entry.bgw_main_arg = worker->arg;
	if (worker->extra != NULL)
		memcpy(entry.bgw_extra, worker->extra, worker->extra_size);
	forget_process(worker);
	started = RegisterDynamicBackgroundWorker(&entry, &worker->handle);
	MemoryContextSwitchTo(caller);
	qdb_note_worker_start(worker->name, started);
	if (!started && !worker->had_no_slot)
		ereport(LOG, (errmsg("[cluster] could not start \"%s\": no background worker slot is free", worker->name),
					  errhint("Increase max_worker_processes.")));
	worker->had_no_slot = !started;
	worker->due_us = qdb_now_us() + worker->pause_us;
	return started;
}

bool
qdb_worker_is_running(QdbWorker *worker)
{
	pid_t		pid;

	if (worker->handle != NULL && GetBackgroundWorkerPid(worker->handle, &pid) == BGWH_STOPPED)
		forget_process(worker);
	return worker->handle != NULL;
}

bool
qdb_worker_is_due(QdbWorker *worker)
{
	return !qdb_worker_is_running(worker) && qdb_now_us() >= worker->due_us;
}

void
qdb_stop_worker(QdbWorker *worker)
{
	if (worker->handle != NULL)
		TerminateBackgroundWorker(worker->handle);
}

void
qdb_register_workers(void)
{
	qdb_register_worker("quantadb coordinator", "qdb_coordinator_main",
						BgWorkerStart_PostmasterStart, BGWORKER_SHMEM_ACCESS);
	qdb_register_worker("quantadb http", "qdb_http_main",
						BgWorkerStart_PostmasterStart, BGWORKER_SHMEM_ACCESS);
	/* With a database-less connection, or pg_stat_replication shows no rows. */
	qdb_register_worker("quantadb streamer", "qdb_streamer_main",
						BgWorkerStart_ConsistentState,
						BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION);
}

static void
withdraw_latch(int code, Datum arg)
{
	SpinLockAcquire(&qdb_shared->mutex);
	if (*published_pid == MyProcPid)
	{
		*published_latch = NULL;
		*published_pid = 0;
	}
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_worker_begin(Latch **latch_slot, pid_t *pid_slot)
{
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();

	published_latch = latch_slot;
	published_pid = pid_slot;
	before_shmem_exit(withdraw_latch, (Datum) 0);

	SpinLockAcquire(&qdb_shared->mutex);
	*latch_slot = MyLatch;
	*pid_slot = MyProcPid;
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_worker_beat(int64 *beat_slot, int64 now_us)
{
	SpinLockAcquire(&qdb_shared->mutex);
	*beat_slot = now_us;
	SpinLockRelease(&qdb_shared->mutex);
}

bool
qdb_stop_ahead(void)
{
	pid_t		pid;

	SpinLockAcquire(&qdb_shared->mutex);
	pid = qdb_shared->ahead.pid;
	SpinLockRelease(&qdb_shared->mutex);
	if (pid != 0)
		(void) kill(pid, SIGTERM);
	return pid == 0;
}

bool
qdb_worker_shutdown_requested(void)
{
	return ShutdownRequestPending;
}

bool
qdb_any_process_waits(const uint32 *events, int count)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		uint32		event = proc->wait_event_info;

		for (int k = 0; k < count; k++)
		{
			if (event == events[k] && proc->pid != 0)
				return true;
		}
	}
	return false;
}

void
qdb_nap(long ms, uint32 wait_event)
{
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, ms, wait_event);
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

ErrorData *
qdb_take_error(MemoryContext context)
{
	ErrorData  *error;

	MemoryContextSwitchTo(context);
	error = CopyErrorData();
	FlushErrorState();
	if (error->message == NULL)
		error->message = pstrdup("unknown error");
	return error;
}

bool
qdb_server_is_stopping(void)
{
	char		line[256];
	FILE	   *file = fopen("postmaster.pid", "r");
	bool		stopping = false;

	if (file == NULL)
		return errno == ENOENT;
	for (int i = 1; fgets(line, sizeof(line), file) != NULL; i++)
	{
		if (i == LOCK_FILE_LINE_PM_STATUS)
			stopping = strncmp(line, PM_STATUS_STOPPING, 8) == 0;
	}
	fclose(file);
	return stopping;
}

bool
qdb_stop_has_begun(void)
{
	char		text[4 * MAXPGPATH];
	int			fd = open("postmaster.pid", O_RDONLY | O_CLOEXEC);
	ssize_t		length;

	if (fd < 0)
		return false;
	length = read(fd, text, sizeof(text) - 1);
	close(fd);
	text[Max(length, 0)] = '\0';
	return strstr(text, "\n" PM_STATUS_STOPPING "\n") != NULL;
}

/*
 * The postmaster never starts a worker again that ended with 0, as one does that a
 * user has terminated.
 */
void
qdb_worker_end(void)
{
	proc_exit(qdb_server_is_stopping() ? 0 : 1);
}
