/*-------------------------------------------------------------------------
 *
 * backlog.h
 *		The replay backlog of the successors: its measurement, and its limit.
 *
 * Each standby measures its replay (measure.c) and reports the result in its heartbeats.  From those,
 * the primary's coordinator computes how far WAL may grow (limit.c), and writers wait there (writer.c).
 * They wait in the same way if WAL gets too far ahead of the voters that receive it (core/wal/lead.h).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BACKLOG_H
#define QDB_BACKLOG_H

#include "base/base.h"

#include "storage/proc.h"

/* Only the coordinator writes here, except to the last two. */
typedef struct QdbSharedBacklog
{
	pg_atomic_uint64 allowed;	/* see QdbThrottle */
	pg_atomic_uint64 lead_allowed;	/* see QdbLead */
	pg_atomic_uint64 bulk_allowed;
	pg_atomic_uint64 renewed_us;
	pg_atomic_uint32 writers;	/* QdbWriters */
	pg_atomic_uint64 waited_us; /* by all writers together */
	pg_atomic_uint64 held_us;	/* when one last waited for a voter, or 0 */
} QdbSharedBacklog;

extern QdbSharedBacklog *qdb_shared_backlog;
extern int	qdb_max_failover_ms;

/* A reader also writes WAL, when it prunes or sets hint bits, but is slowed only as a bulk writer. */
static inline bool
qdb_is_writer(const volatile PGPROC *proc)
{
	return TransactionIdIsValid(proc->xid) || (proc->statusFlags & (PROC_IN_VACUUM | PROC_IN_SAFE_IC)) != 0;
}

/* ---- measure.c ---- */
extern void qdb_measure_replay_tick(void);

/* ---- limit.c ---- */
extern int	qdb_limit_backlog_poll(void);
extern bool qdb_writers_await_voters(void);

/* ---- writer.c ---- */
extern void qdb_install_writer_waits(void);

#endif							/* QDB_BACKLOG_H */
