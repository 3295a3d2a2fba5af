/*-------------------------------------------------------------------------
 *
 * full_disk.c
 *		Let a member survive a full disk.
 *
 * If replay runs out of disk space, PostgreSQL terminates the startup process
 * and with it the postmaster, and the server has to be started manually.  On a
 * member, the startup process waits instead.  When space is available again,
 * it triggers a crash restart, and replay starts over.  A file system can refuse
 * a write although it reports free space, so the restarts become rarer while
 * replay gets no further.
 *
 * The server may be able to free some space itself.  Old WAL is normally
 * removed by a restartpoint, but none occurs while replay is stalled.  Also,
 * if a user slot fills the disks and is dropped on the primary, a stalled
 * member does not learn of it.  We therefore remove the WAL that neither local
 * replay nor another member needs.  The local copy of a slot may lose WAL as a
 * result.
 *
 * The same applies to a standby whose walreceiver has no space for new WAL:
 * without new WAL there is no restartpoint, and without a restartpoint no
 * space is freed.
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
#include "miscadmin.h"
#include "replication/slot.h"
#include "storage/pmsignal.h"

#include "base/datadir/control_file.h"
#include "base/datadir/datadir.h"
#include "base/monitor/vitals.h"
#include "core/wal/retain.h"
#include "failover/failover.h"
#include "failover/halt.h"
#include "failover/wal_files.h"
#include "server/hooks.h"

#define POLL_US			(200 * 1000)
#define RECEIVER_POLLS	15
#define RECONNECT_US	INT64CONST(2000000)
#define PAUSE_US		INT64CONST(500000)
#define MAX_DOUBLINGS	6
#define TABLESPACES		"pg_tblspc/"

static emit_log_hook_type prev_emit_log = NULL;
static volatile sig_atomic_t shutdown_requested = false;

static void
handle_sigterm(SIGNAL_ARGS)
{
	shutdown_requested = true;
}

/*
 * Is another node the primary?  If so, the local user slots are copies and may
 * lose WAL, because their consumers read from the primary.
 */
static bool
other_is_primary(void)
{
	const QdbGrant *grant;
	bool		other;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	grant = qdb_current_grant(&qdb_shared->state);
	other = grant != NULL && grant->opened && grant->holder != qdb_shared->identity.member;
	LWLockRelease(qdb_shared->state_lock);
	return other;
}

/* Oldest position of the slots whose WAL must be kept, or PG_UINT64_MAX. */
static XLogRecPtr
least_slot_position(bool for_members)
{
	XLogRecPtr	least = PG_UINT64_MAX;
	bool		copies = other_is_primary();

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

/* Redo pointer of the last restartpoint, or 0 if pg_control is unreadable. */
static XLogRecPtr
own_redo(void)
{
	ControlFileData control;

	return qdb_read_control(&control) ? control.checkPointCopy.redo : InvalidXLogRecPtr;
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

	/* The slots have not been loaded before replay begins. */
	if (GetXLogReplayRecPtr(NULL) == InvalidXLogRecPtr)
		return;
	needed = Min(needed, own_redo());
	first = Min(needed, least_slot_position(for_members)) / wal_segment_size;
	(void) qdb_visit_wal_files(remove_old, &first);
}

/* Is there room on the volume that the error names?  A tablespace can be smaller than QDB_MIN_FREE_SPACE. */
static bool
has_room(const char *why)
{
	const char *named = strstr(why, TABLESPACES);
	char		path[QDB_VOLUME_PATH_SIZE];
	QdbVolumeSpace space;

	if (named != NULL)
		snprintf(path, sizeof(path), TABLESPACES "%lu", strtoul(named + strlen(TABLESPACES), NULL, 10));
	if (named == NULL || !qdb_measure_volume(path, &space))
		return qdb_least_free_space() >= QDB_MIN_FREE_SPACE;
	return !qdb_lacks_inodes(&space) && space.free_bytes >= Min(QDB_MIN_FREE_SPACE, space.size_bytes / 16);
}

static int64
least_pause_us(void)
{
	XLogRecPtr	position = GetXLogReplayRecPtr(NULL);
	uint32		repeats = position > qdb_vitals->full_position ? 0 : qdb_vitals->full_disks;

	qdb_vitals->full_position = Max(position, qdb_vitals->full_position);
	qdb_vitals->full_disks = Min(repeats, MAX_DOUBLINGS) + 1;
	return repeats == 0 ? 0 : PAUSE_US << (repeats - 1);
}

static void
publish_pause(const char *why)
{
	char		text[QDB_REASON_SIZE];

	snprintf(text, sizeof(text), QDB_REPLAY_PAUSED_WHY ": %s", why);
	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(qdb_vitals->paused_why, text, sizeof(text));
	qdb_vitals->paused_boot = qdb_shared->identity.boot;
	SpinLockRelease(&qdb_shared->mutex);
}

static void
wait_for_disk_space(const char *why)
{
	int64		until_us = qdb_now_us() + least_pause_us();

	publish_pause(why);
	ereport(LOG,
			(errmsg("[failover] pausing WAL replay until disk space is available: %s", why),
			 errhint("Free some disk space. Replay then resumes automatically.")));
	pqsignal(SIGTERM, handle_sigterm);

	/*
	 * We need the coordinator.  During a crash restart, the postmaster only
	 * starts background workers when recovery is consistent or when it is
	 * notified of a new worker.
	 */
	SendPostmasterSignal(PMSIGNAL_BACKGROUND_WORKER_CHANGE);
	while (!has_room(why) || qdb_now_us() < until_us)
	{
		if (shutdown_requested || !PostmasterIsAlive())
			return;
		if (qdb_least_free_space() < QDB_MIN_FREE_SPACE)
		{
			(void) qdb_use_spare();
			qdb_remove_old_wal(PG_UINT64_MAX, true);
		}
		pg_usleep(POLL_US);
	}
	ereport(LOG, (errmsg("[failover] disk space is available again, restarting server processes")));
	qdb_restart_processes();
}

/* The mark outlasts this process, because the next walreceiver connects before it fails in the same way. */
static void
publish_full_receiver(void)
{
	int64		until_us = qdb_now_us() + RECONNECT_US;

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->receiver.full_until_us = until_us;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
}

/*
 * Free space before exiting: the startup process requests a new walreceiver as
 * soon as this one is gone.
 */
static void
free_disk_space(void)
{
	pqsignal(SIGTERM, handle_sigterm);
	publish_full_receiver();
	for (int i = 0; i < RECEIVER_POLLS && !shutdown_requested && qdb_least_free_space() < QDB_MIN_FREE_SPACE; i++)
	{
		qdb_remove_old_wal(PG_UINT64_MAX, true);
		pg_usleep(POLL_US);
		publish_full_receiver();
	}
}

/* PostgreSQL has no SQLSTATE for an exceeded quota. */
static bool
is_out_of_space(const ErrorData *error)
{
	return error->sqlerrcode == ERRCODE_DISK_FULL ||
		(error->saved_errno == EDQUOT && error->message_id != NULL && strstr(error->message_id, "%m") != NULL);
}

/* Intercept errors before they are logged and terminate the process. */
static void
emit_log(ErrorData *error)
{
	static bool waited = false;

	if (prev_emit_log)
		prev_emit_log(error);
	if (waited || error->elevel < FATAL || !is_out_of_space(error) ||
		qdb_shared == NULL || !qdb_shared->member)
		return;
	waited = true;
	if (MyBackendType == B_STARTUP)
		wait_for_disk_space(error->message);
	else if (MyBackendType == B_WAL_RECEIVER)
		free_disk_space();
}

void
qdb_install_full_disk(void)
{
	qdb_wrap_log(QDB_LAYER_FULL_DISK, emit_log, &prev_emit_log);
}
