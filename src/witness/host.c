/*-------------------------------------------------------------------------
 *
 * host.c
 *		Start the keeper when joining as a witness, or at startup if a guest
 *		exists.
 *
 *-------------------------------------------------------------------------
 */
#include "witness/witness.h"

#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/wait_event.h"
#include "server/wait_event.h"

#include "base/bootstrap.h"
#include "base/datadir/file.h"

#define JOIN_US			(90 * INT64CONST(1000000))

static QdbWorker keeper = {"quantadb witness", "qdb_keeper_main", BgWorkerStart_PostmasterStart,.restarts = true};

static bool
has_guest(void)
{
	return qdb_file_exists(QDB_GUEST_DATA) || qdb_file_exists(QDB_GUEST_PARTIAL);
}

/*
 * I16: restoring a snapshot has reverted the guest along with its host.  Pass
 * that on, because the host's own signal files are gone after this start.
 */
static void
mark_as_restored(void)
{
	if (qdb_create_file(QDB_GUEST_DATA "/" RECOVERY_SIGNAL_FILE))
		fsync_fname(QDB_GUEST_DATA, true);
	else if (errno != ENOENT)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[witness] could not mark the witness as restored from a backup: %m"),
				 errhint("Move \"%s\" out of the data directory.", QDB_GUEST_DIR)));
}

void
qdb_register_keeper(void)
{
	if (!has_guest())
		return;
	if (qdb_file_exists(RECOVERY_SIGNAL_FILE) || qdb_file_exists(BACKUP_LABEL_FILE))
		mark_as_restored();
	qdb_register_worker(keeper.name, keeper.function, keeper.start, BGWORKER_SHMEM_ACCESS);
}

void
qdb_find_guest(void)
{
	if (has_guest())
		qdb_shared->guest.report.phase = QDB_GUEST_STARTING;
}

static void
start_keeper(const char *request, int segment_size)
{
	QdbSharedGuest guest = {.report.phase = QDB_GUEST_STARTING,.segment_size = segment_size};
	bool		busy;

	if (qdb_file_exists(QDB_GUEST_DATA))
		ereport(ERROR,
				(errcode(ERRCODE_DUPLICATE_FILE),
				 errmsg("could not join the cluster: directory \"%s\" already contains a witness", QDB_GUEST_DIR),
				 errhint("Restart the server to run the existing witness, or move the directory out of the data directory.")));
	strlcpy(guest.request, request, sizeof(guest.request));
	SpinLockAcquire(&qdb_shared->mutex);
	busy = qdb_hosts_witness() || qdb_shared->joining;
	if (!busy)
		qdb_shared->guest = guest;
	SpinLockRelease(&qdb_shared->mutex);
	if (busy)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("could not join the cluster: another join is in progress"),
				 errhint("Check its progress with quantadb_status().")));
	if (qdb_start_worker(&keeper))
		return;
	SpinLockAcquire(&qdb_shared->mutex);
	memset(&qdb_shared->guest, 0, sizeof(guest));
	SpinLockRelease(&qdb_shared->mutex);
	ereport(ERROR,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("could not join the cluster: no background worker slot is available for the witness"),
			 errhint("Increase max_worker_processes and restart the server.")));
}

/* The keeper continues, or cleans up, even if the caller stops waiting. */
void
qdb_host_witness(const char *request, int segment_size)
{
	int64		deadline = qdb_now_us() + JOIN_US;

	start_keeper(request, segment_size);
	while (qdb_now_us() < deadline)
	{
		QdbGuestReport report;

		SpinLockAcquire(&qdb_shared->mutex);
		report = qdb_shared->guest.report;
		SpinLockRelease(&qdb_shared->mutex);
		if (report.phase == QDB_GUEST_MEMBER)
			return;
		if (report.phase == QDB_GUEST_NONE)
			ereport(ERROR,
					(errcode(report.sqlstate != 0 ? report.sqlstate : ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("could not join the cluster"),
					 errdetail("%s", report.reason),
					 errhint("%s", report.hint[0] != '\0' ? report.hint : qdb_am_bootstrap_worker ? "This server keeps trying to join." :
							 "See the server log for details. Fix the problem and join again with a new token.")));
		qdb_nap(20, qdb_wait_event(QDB_WAIT_WITNESS_MAIN));
	}
	ereport(NOTICE,
			(errmsg("the witness is still joining"),
			 errhint("To see what the witness is waiting for, check the server log, or quantadb_nodes on a cluster member.")));
}
