/*-------------------------------------------------------------------------
 *
 * quorum.c
 *		Wait for a quorum outside of a commit.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"

#define FIRST_PAUSE_US	100
#define MAX_PAUSE_US	10000

static bool
is_asynchronous(void)
{
	bool		async;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	async = qdb_is_async(&qdb_shared->state);
	LWLockRelease(qdb_shared->state_lock);
	return async;
}

void
qdb_flush_to_quorum(uint64 epoch, XLogRecPtr lsn)
{
	long		pause_us = FIRST_PAUSE_US;

	XLogFlush(lsn);
	while ((pg_atomic_read_u64(&qdb_shared->quorum.epoch) != epoch ||
			pg_atomic_read_u64(&qdb_shared->quorum.released) < lsn) && !is_asynchronous())
	{
		if (!PostmasterIsAlive())
			proc_exit(1);
		CHECK_FOR_INTERRUPTS();
		pg_usleep(pause_us);
		pause_us = Min(pause_us + pause_us / 2, MAX_PAUSE_US);
	}
}
