/*-------------------------------------------------------------------------
 *
 * full_disk.c
 *		A full disk ends no member for good.
 *
 * Where replay finds no room PostgreSQL ends the startup process, and with it the postmaster;
 * somebody would have to start the server again.  On a member that process waits instead, and
 * when there is room the postmaster goes through its crash cycle, after which replay begins
 * anew.
 *
 * Some of the room may be the server's own to give.  Old WAL goes with a restartpoint, of which
 * there is none while replay stands still.  And a user's slot that fills the disks is dropped on the
 * primary, which a member that stands still does not hear.  So what neither its replay nor another member
 * needs is removed here; a copy of a slot then lacks WAL on this member.
 *
 * The same is true of a standby whose receiver finds no room for new WAL: without new WAL there is no
 * restartpoint, and without that no room.
 *
 * Process: startup, walreceiver, resync; the streamer of a witness.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "access/xlogarchive.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"

#include "base/disk_space.h"
#include "core/retain.h"
#include "failover/failover.h"
#include "failover/wal_files.h"

#define LOOK_US			(200 * 1000)
#define RECEIVER_LOOKS	15
#define CYCLE_US		INT64CONST(10000000)	/* for the postmaster to begin
												 * it */

static emit_log_hook_type prev_emit_log = NULL;
static volatile sig_atomic_t shall_end = false;

static void
note_end(SIGNAL_ARGS)
{
	shall_end = true;
}

/* Then the users' slots here are copies, which may lack WAL: their consumers read from the holder. */
static bool
other_holds_seat(void)
{
	const QdbGrant *grant;
	bool		other;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	grant = qdb_current_grant(&qdb_shared->state);
	other = grant != NULL && grant->opened && grant->holder != qdb_shared->identity.member;
	LWLockRelease(qdb_shared->state_lock);
	return other;
}

/* Of slots whose WAL has to stay here; PG_UINT64_MAX: there is none. */
static XLogRecPtr
least_slot_position(bool for_members)
{
	XLogRecPtr	least = PG_UINT64_MAX;
	bool		copies = other_holds_seat();

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
		XLogRecPtr	from = slot->in_use ? slot->data.restart_lsn : InvalidXLogRecPtr;

		if (from != InvalidXLogRecPtr && (!copies || (for_members && strcmp(NameStr(slot->data.name), QDB_MEMBERS_SLOT) == 0)))
			least = Min(least, from);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return least;
}

/* The begin of the last restartpoint; 0 where the file cannot be read now. */
static XLogRecPtr
own_redo(void)
{
	bool		crc_ok;
	ControlFileData *control = get_controlfile(DataDir, &crc_ok);
	XLogRecPtr	redo = crc_ok ? control->checkPointCopy.redo : InvalidXLogRecPtr;

	pfree(control);
	return redo;
}

static bool
remove_old(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	const XLogSegNo *first = arg;

	if (!history && segno < *first && XLogArchiveCheckDone(path + strlen(XLOGDIR "/")))
		(void) unlink(path);
	return true;
}

void
qdb_remove_old_wal(XLogRecPtr needed, bool for_members)
{
	XLogSegNo	first;

	/* Before replay begins the slots are not known yet. */
	if (GetXLogReplayRecPtr(NULL) == InvalidXLogRecPtr)
		return;
	needed = Min(needed, own_redo());
	first = Min(needed, least_slot_position(for_members)) / wal_segment_size;
	(void) qdb_visit_wal_files(remove_old, &first);
}

/*
 * A process that ends so is a crash to the postmaster; this one would be the end of it.  The server's own
 * helpers are the last in the list, and the first that there are.
 */
static void
restart_processes(void)
{
	int64		deadline = qdb_now_us() + CYCLE_US;

	while (qdb_now_us() < deadline && PostmasterIsAlive())
	{
		for (int i = (int) ProcGlobal->allProcCount - 1; i >= 0; i--)
		{
			int			pid = ProcGlobal->allProcs[i].pid;

			if (pid == 0 || pid == MyProcPid)
				continue;
			(void) kill(pid, SIGQUIT);
			break;
		}
		pg_usleep(LOOK_US);
	}
}

static void
wait_for_room(const char *why)
{
	ereport(LOG,
			(errmsg("[failover] pausing WAL replay until disk space is available: %s", why),
			 errhint("Free some disk space. Replay then resumes automatically.")));
	pqsignal(SIGTERM, note_end);

	/*
	 * In a crash cycle it starts workers when the server is consistent, or
	 * when one is new: we need the coordinator.
	 */
	SendPostmasterSignal(PMSIGNAL_BACKGROUND_WORKER_CHANGE);
	while (qdb_least_free_space() < QDB_MIN_FREE_SPACE)
	{
		if (shall_end || !PostmasterIsAlive())
			return;
		(void) qdb_use_spare();
		qdb_remove_old_wal(PG_UINT64_MAX, true);
		pg_usleep(LOOK_US);
	}
	ereport(LOG, (errmsg("[failover] disk space is available again, restarting server processes")));
	restart_processes();
}

/* The startup process asks for another receiver as soon as this one has ended. */
static void
free_room(void)
{
	pqsignal(SIGTERM, note_end);
	for (int i = 0; i < RECEIVER_LOOKS && !shall_end && qdb_least_free_space() < QDB_MIN_FREE_SPACE; i++)
	{
		qdb_remove_old_wal(PG_UINT64_MAX, true);
		pg_usleep(LOOK_US);
	}
}

/* Sees errors before they are logged, and before they end the process. */
static void
emit_log(ErrorData *error)
{
	static bool waited = false;

	if (prev_emit_log)
		prev_emit_log(error);
	if (waited || error->elevel < FATAL || error->sqlerrcode != ERRCODE_DISK_FULL ||
		qdb_shared == NULL || !qdb_shared->member)
		return;
	waited = true;
	if (MyBackendType == B_STARTUP)
		wait_for_room(error->message);
	else if (MyBackendType == B_WAL_RECEIVER)
		free_room();
}

void
qdb_install_full_disk(void)
{
	prev_emit_log = emit_log_hook;
	emit_log_hook = emit_log;
}
