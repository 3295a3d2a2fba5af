/*-------------------------------------------------------------------------
 *
 * lock_log.h
 *		Decide whether a relation has been locked exclusively since a position in the WAL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_LOCK_LOG_H
#define QDB_CORE_ROUTER_LOCK_LOG_H

#include <stdbool.h>
#include <stdint.h>

typedef struct QdbLoggedLock
{
	uint32_t	database;
	uint32_t	relation;
	uint64_t	lsn;			/* after the record of the lock, and not after
								 * that of its commit */
} QdbLoggedLock;

/* The latest locks, in the order of their positions. */
typedef struct QdbLockLog
{
	uint64_t	count;			/* including those that have been overwritten */
	uint64_t	size;
	QdbLoggedLock *ring;
} QdbLockLog;

extern void qdb_log_lock(QdbLockLog *log, QdbLoggedLock lock);

/* Also returns true if the log no longer reaches back to wanted.lsn. */
extern bool qdb_was_locked_since(const QdbLockLog *log, QdbLoggedLock wanted);

#endif							/* QDB_CORE_ROUTER_LOCK_LOG_H */
