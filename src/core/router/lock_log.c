/*-------------------------------------------------------------------------
 *
 * lock_log.c
 *		Decide whether a relation has been locked exclusively since a position in the WAL.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/lock_log.h"

/* Another process may have read a later position and got here first.  That still precedes our commit record. */
void
qdb_log_lock(QdbLockLog *log, QdbLoggedLock lock)
{
	uint64_t	last = log->count > 0 ? log->ring[(log->count - 1) % log->size].lsn : 0;

	if (lock.lsn < last)
		lock.lsn = last;
	log->ring[log->count++ % log->size] = lock;
}

bool
qdb_was_locked_since(const QdbLockLog *log, QdbLoggedLock wanted)
{
	for (uint64_t age = 1; age <= log->count; age++)
	{
		const QdbLoggedLock *lock = &log->ring[(log->count - age) % log->size];

		if (age > log->size)
			return true;
		if (lock->lsn < wanted.lsn)
			return false;
		if (lock->database == wanted.database && lock->relation == wanted.relation)
			return true;
	}
	return false;
}
