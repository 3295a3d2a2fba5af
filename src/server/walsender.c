/*-------------------------------------------------------------------------
 *
 * walsender.c
 *		Allocate walsender entries, and get woken up when WAL is flushed.
 *
 * Since PostgreSQL 16, a flush wakes the processes sleeping on a condition
 * variable.  Using any other condition variable removes this process from the
 * wait list, so it registers again immediately before each wait.  In 15, a
 * flush sets the latches in the walsender entries.  Only one of our entries
 * has the latch, so that we are woken only once.
 *
 * The server admits max_wal_senders walsender processes, and each assumes that it
 * will find a free entry; it crashes otherwise.  So our entries and the admitted
 * processes together must not exceed that number.  Both sides check this under
 * SyncRepLock, and a process is counted from before its login.
 *
 *-------------------------------------------------------------------------
 */
#include "server/walsender.h"

#include "miscadmin.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "server/process.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"
#include "storage/proc.h"

static bool wants_flushes = false;
static bool exit_registered = false;

#if PG_VERSION_NUM < 160000
static int	own_slot = -1;		/* holds the latch if we have no other entry */
static int	latch_slot = -1;	/* the one entry that has our latch */
#endif

void
qdb_walsnd_free(int slot)
{
	WalSnd	   *walsnd;

	if (slot < 0)
		return;
	walsnd = &WalSndCtl->walsnds[slot];
	SpinLockAcquire(&walsnd->mutex);
#if PG_VERSION_NUM < 160000

	/*
	 * Do this under the lock, so that WalSndWakeup never sees a stale latch.
	 */
	if (slot == latch_slot)
		latch_slot = -1;
	walsnd->latch = NULL;
#endif
	walsnd->pid = 0;
	SpinLockRelease(&walsnd->mutex);
}

/*
 * Our entries have our PID, a stream's pseudo-PID (wal/stat_replication.c), or
 * QDB_NO_PID.
 */
static bool
is_ours(const WalSnd *walsnd)
{
	return walsnd->pid == MyProcPid || walsnd->pid >= QDB_NO_PID;
}

/* Exit callback. */
static void
free_all(int code, Datum arg)
{
	for (int i = 0; i < max_wal_senders; i++)
	{
		if (is_ours(&WalSndCtl->walsnds[i]))
			qdb_walsnd_free(i);
	}
}

/*
 * Returns the PID of the i-th walsender process, or 0.  Their PGPROCs are the
 * last of the backends'.  An unused one can keep its field "pid".
 */
static int
walsender_pid(int i)
{
	return GetPGProcByNumber(MaxBackends - 1 - i)->procLatch.owner_pid;
}

static bool
is_walsender_pid(int pid)
{
	for (int i = 0; i < max_wal_senders; i++)
	{
		if (walsender_pid(i) == pid)
			return true;
	}
	return false;
}

/* Counts the walsender processes, and the entries that belong to none.  The caller holds SyncRepLock. */
static int
count_demand(void)
{
	int			demand = 0;

	for (int i = 0; i < max_wal_senders; i++)
	{
		int			pid = WalSndCtl->walsnds[i].pid;

		demand += pid != 0 && !is_walsender_pid(pid);
		demand += walsender_pid(i) != 0;
	}
	return demand;
}

void
qdb_require_walsnd_entry(void)
{
	int			demand;

	LWLockAcquire(SyncRepLock, LW_SHARED);
	demand = count_demand();
	LWLockRelease(SyncRepLock);
	if (demand > max_wal_senders)
		ereport(FATAL,
				(errcode(ERRCODE_TOO_MANY_CONNECTIONS),
				 errmsg("number of requested standby connections exceeds \"max_wal_senders\" (currently %d)", max_wal_senders),
				 errdetail("Each member that streams from this node counts as one connection."),
				 errhint("Increase \"max_wal_senders\" on all members, and restart them.")));
}

static int
claim_free_entry(void)
{
	for (int i = 0; i < max_wal_senders; i++)
	{
		WalSnd	   *walsnd = &WalSndCtl->walsnds[i];
		bool		claimed = false;

		SpinLockAcquire(&walsnd->mutex);
		if (walsnd->pid == 0)
		{
			walsnd->pid = MyProcPid;
			walsnd->state = WALSNDSTATE_STREAMING;
			walsnd->sentPtr = InvalidXLogRecPtr;
			walsnd->needreload = false;
			walsnd->write = InvalidXLogRecPtr;
			walsnd->flush = InvalidXLogRecPtr;
			walsnd->apply = InvalidXLogRecPtr;
			walsnd->writeLag = -1;
			walsnd->flushLag = -1;
			walsnd->applyLag = -1;
			walsnd->sync_standby_priority = 0;
#if PG_VERSION_NUM >= 160000
			walsnd->kind = REPLICATION_KIND_PHYSICAL;
#endif
#if PG_VERSION_NUM < 180000
			walsnd->latch = NULL;
#endif
			walsnd->replyTime = 0;
			claimed = true;
		}
		SpinLockRelease(&walsnd->mutex);
		if (claimed)
			return i;
	}
	return -1;
}

int
qdb_walsnd_claim(void)
{
	int			slot;

	if (!exit_registered)
	{
		on_shmem_exit(free_all, (Datum) 0);
		exit_registered = true;
	}
	LWLockAcquire(SyncRepLock, LW_EXCLUSIVE);
	slot = count_demand() < max_wal_senders ? claim_free_entry() : -1;
	LWLockRelease(SyncRepLock);
	return slot;
}

#if PG_VERSION_NUM >= 160000

void
qdb_want_flushes(bool wanted)
{
	if (!wanted && wants_flushes)
		ConditionVariableCancelSleep();
	wants_flushes = wanted;
}

bool
qdb_listen_for_flushes(void)
{
	if (wants_flushes)
		ConditionVariablePrepareToSleep(&WalSndCtl->wal_flush_cv);
	return wants_flushes;
}

#else

static void
give_latch(int slot)
{
	WalSnd	   *walsnd = &WalSndCtl->walsnds[slot];

	SpinLockAcquire(&walsnd->mutex);
	/* Keep an entry without a stream out of pg_stat_replication. */
	if (slot == own_slot)
		walsnd->pid = QDB_NO_PID;
	walsnd->latch = &MyProc->procLatch;
	SpinLockRelease(&walsnd->mutex);
	latch_slot = slot;
	/* We may have missed a flush in the meantime. */
	SetLatch(MyLatch);
}

void
qdb_want_flushes(bool wanted)
{
	wants_flushes = wanted;
	if (wanted && latch_slot >= 0 && latch_slot != own_slot)
		return;
	for (int i = 0; wanted && i < max_wal_senders; i++)
	{
		if (!is_ours(&WalSndCtl->walsnds[i]) || i == own_slot)
			continue;
		give_latch(i);
		wanted = false;
	}
	if (wanted && own_slot < 0)
	{
		own_slot = qdb_walsnd_claim();
		if (own_slot >= 0)
			give_latch(own_slot);
	}
	else if (!wanted && own_slot >= 0)
	{
		int			slot = own_slot;

		own_slot = -1;
		qdb_walsnd_free(slot);
	}
}

bool
qdb_listen_for_flushes(void)
{
	return wants_flushes;
}

#endif
