/*-------------------------------------------------------------------------
 *
 * worker.h
 *		Startup, shutdown and entry points of the background workers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WORKER_H
#define QDB_BASE_WORKER_H

#include "postgres.h"

#include "postmaster/bgworker.h"
#include "storage/latch.h"

#include "server/server.h"

/*
 * Called from the postmaster's shmem_startup.  Makes a planned shutdown
 * without a checkpoint exit with status 0.
 */
extern void qdb_register_ending(void);

/* early_shutdown.c: the postmaster prepares whenever it has created shared memory, and the coordinator notices. */
extern void qdb_prepare_early_shutdown(bool member);
extern void qdb_notice_recovery(void);

/* self_restart.c: called by the postmaster before it starts any child, and after qdb_register_ending(). */
extern void qdb_prepare_self_restart(void);

/* Begins a fast shutdown, after which the server starts again.  False with errno set. */
extern bool qdb_restart_server(void);

/* Makes a shutdown fast (SIGINT) or immediate (SIGQUIT).  A restart that this process requested still follows. */
extern bool qdb_escalate_shutdown(int signo);

/* A worker that is started on demand.  The process that starts it keeps this in a static variable. */
typedef struct QdbWorker
{
	const char *name;
	const char *function;
	BgWorkerStartTime start;
	bool		connects;		/* may connect to a database */
	bool		restarts;		/* after a second, unless it exits with 0 */
	bool		notifies;		/* its start and exit wake the caller, if that connects */
	int64		pause_us;		/* from one attempt until it is due again */
	Datum		arg;
	const void *extra;			/* copied to bgw_extra */
	size_t		extra_size;

	/* The latest attempt to start it. */
	BackgroundWorkerHandle *handle; /* NULL once its exit has been noticed */
	int64		due_us;
	bool		had_no_slot;
} QdbWorker;

/* Returns false if no slot is free, and logs the first of a series of such failures.  Forgets an earlier process. */
extern bool qdb_start_worker(QdbWorker *worker);

/* Also true while the worker is starting. */
extern bool qdb_worker_is_running(QdbWorker *worker);

/* It is not running, and its pause is over. */
extern bool qdb_worker_is_due(QdbWorker *worker);

/* Asks the worker to exit, if it runs. */
extern void qdb_stop_worker(QdbWorker *worker);

extern void qdb_register_worker(const char *name, const char *function, BgWorkerStartTime start, int flags);
extern void qdb_register_workers(void);

/*
 * Common worker startup: sets up signal handlers and publishes the latch in
 * *latch_slot.  qdb_worker_shutdown_requested() returns true after SIGTERM.
 */
extern void qdb_worker_begin(Latch **latch_slot, pid_t *pid_slot);

/* Shows that the loop of this worker runs. */
extern void qdb_worker_beat(int64 *beat_slot, int64 now_us);
extern bool qdb_worker_shutdown_requested(void);

/* Does a process of this server show one of these wait events? */
extern bool qdb_any_process_waits(const uint32 *events, int count);

/* Sleeps until the latch is set or the time has passed, then checks for interrupts. */
extern void qdb_nap(long ms, uint32 wait_event);

/* Called in PG_CATCH.  Switches to the context, and moves the error into it.  The message is never NULL. */
extern ErrorData *qdb_take_error(MemoryContext context);

/* Is the whole server shutting down, as opposed to only this worker? */
extern bool qdb_server_is_stopping(void);

/* Unlike qdb_server_is_stopping, this is safe in a signal handler. */
extern bool qdb_stop_has_begun(void);
pg_noreturn extern void qdb_worker_end(void);

/* Entry points, each defined in its subsystem's directory. */
extern PGDLLEXPORT void qdb_coordinator_main(Datum arg);
extern PGDLLEXPORT void qdb_streamer_main(Datum arg);
extern PGDLLEXPORT void qdb_early_streamer_main(Datum arg);
extern PGDLLEXPORT void qdb_http_main(Datum arg);
extern PGDLLEXPORT void qdb_router_main(Datum arg);

/* Helper that the streamer starts on the source of a clone.  arg is an index into sources. */
extern PGDLLEXPORT void qdb_source_main(Datum arg);

/* The argument of the resync worker. */
typedef enum QdbResyncTask
{
	QDB_RESYNC_JOIN = 1,		/* clone a node that is not yet a member */
	QDB_RESYNC_CLONE,			/* clone a member */
	QDB_RESYNC_REWIND,
	QDB_RESYNC_CLEAN			/* remove leftovers of a clone, rewind or trim */
} QdbResyncTask;

extern PGDLLEXPORT void qdb_resync_main(Datum arg);

#endif							/* QDB_BASE_WORKER_H */
