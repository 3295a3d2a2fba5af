/*-------------------------------------------------------------------------
 *
 * queue.h
 *		Pass requests from the main router to a backend of its node, and their responses back, without system calls.
 *
 * A run is a sequence of jobs for one backend.  Job 0 goes through the link, which wakes the backend.  Each later one
 * waits in a cell, where its response replaces it.  One word has the whole state of the run:
 *
 * 	jobs before "answered"	have their response in their cell
 * 	the job "answered"		is being executed, unless that number equals "submitted"
 * 	later jobs				have not begun
 *
 * The backend closes the run when it has answered all jobs.  Either end can close it earlier.  The word then never
 * changes again, so the later jobs never begin, and the response of the current one comes through the link.
 *
 * The postmaster maps this memory once, so it survives a crash restart, and a process that crashes may have
 * overwritten it.  The word and each cell therefore have a checksum, whose seed is not in this memory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROUTER_QUEUE_H
#define QDB_BASE_ROUTER_QUEUE_H

#include "postgres.h"

#include "core/router/route.h"

#define QDB_MAX_RUNS		32
#define QDB_CELL_BYTES		8000	/* PostgreSQL receives this much at once */

/* What both ends know of a run.  The seed is the lease of job 0, and QDB_LEASE_STEP more for each later job. */
typedef struct QdbRunName
{
	uint32		number;
	uint64		seed;
} QdbRunName;

/* Leases are odd, and so never zero. */
#define QDB_LEASE_STEP		2

/* The jobs of a run are numbered up to this. */
#define QDB_MAX_JOBS		PG_UINT16_MAX

typedef struct QdbRunState
{
	uint16		submitted;
	uint16		answered;
	bool		is_closed;
} QdbRunState;

extern void qdb_make_queue_shmem(void);

/* These three return false if the memory is damaged.  A cell is copied before it is checked. */
extern bool qdb_read_run(QdbRunName run, QdbRunState *state);
extern bool qdb_close_run(QdbRunName run, QdbRunState *state);
extern bool qdb_read_cell(QdbRunName run, uint16 job, bool is_response, uint8 *bytes, uint32 *length);

/* For the router.  A submission fails if the run is closed. */
extern void qdb_open_run(QdbRunName run);
extern bool qdb_submit_job(QdbRunName run, uint16 job, QdbBytes request);

/* The descriptor becomes readable when a backend calls qdb_wake_router() while the router has said that it sleeps. */
extern int	qdb_queue_fd(void);
extern void qdb_post_router_sleep(bool sleeps);

/* For the backend.  Fails if the run is closed.  Otherwise the next job is the caller's, unless *state is closed. */
extern bool qdb_answer_job(QdbRunName run, uint16 job, QdbBytes response, QdbRunState *state);
extern void qdb_wake_router(void);

#endif							/* QDB_BASE_ROUTER_QUEUE_H */
