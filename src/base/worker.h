/*-------------------------------------------------------------------------
 *
 * worker.h
 *		The background workers: how each begins and ends, and their entry points.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WORKER_H
#define QDB_BASE_WORKER_H

#include "postgres.h"

#include "postmaster/bgworker.h"
#include "storage/latch.h"

#include "server/server.h"

/* shmem_startup of the postmaster: a planned end without a checkpoint exits with 0. */
extern void qdb_register_ending(void);

extern void qdb_register_worker(const char *name, const char *function, BgWorkerStartTime start, int flags);
extern void qdb_register_workers(void);

/*
 * Common start of a worker: signals, and the latch published in *latch_slot.
 * qdb_worker_shutdown_requested() is true after SIGTERM.
 */
extern void qdb_worker_begin(Latch **latch_slot, pid_t *pid_slot);
extern bool qdb_worker_shutdown_requested(void);

/* Does the postmaster shut down, or was only this worker told to end? */
extern bool qdb_server_is_stopping(void);
pg_noreturn extern void qdb_worker_end(void);

/* Entry points, each in its folder. */
extern PGDLLEXPORT void qdb_coordinator_main(Datum arg);
extern PGDLLEXPORT void qdb_streamer_main(Datum arg);
extern PGDLLEXPORT void qdb_http_main(Datum arg);
extern PGDLLEXPORT void qdb_router_main(Datum arg);

/* A helper that the streamer starts for a clone's source; arg: index in sources. */
extern PGDLLEXPORT void qdb_source_main(Datum arg);

/* What the resync worker is started for; its argument. */
typedef enum QdbResyncTask
{
	QDB_RESYNC_JOIN = 1,		/* clone, for a node that is no member yet */
	QDB_RESYNC_CLONE,			/* clone, for a member */
	QDB_RESYNC_REWIND,
	QDB_RESYNC_CLEAN			/* remove what a clone, a rewind or a trim has
								 * left */
} QdbResyncTask;

extern PGDLLEXPORT void qdb_resync_main(Datum arg);

#endif							/* QDB_BASE_WORKER_H */
