/*-------------------------------------------------------------------------
 *
 * last_segment.c
 *		Get the last commits into the archive when the whole cluster stops, or is upgraded.
 *
 * The archive takes only whole segments that a quorum has, so the segment must be switched
 * while there still is a quorum.  Whichever node ends the quorum causes that switch: a
 * standby that is shutting down (wal/leaving.c), or the primary before it steps down.
 * The primary cannot leave the segment to a successor, because the other nodes may be about
 * to stop too.  It waits for its archiver after the release, which delays no election.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogarchive.h"
#include "postmaster/pgarch.h"
#include "storage/pmsignal.h"

#include "cluster/election/election.h"
#include "core/wal/archive.h"
#include "server/archive.h"

/* Writing and sending the rest of a larger segment would delay the next primary by seconds. */
#define MAX_SEGMENT_BYTES	(64 * 1024 * 1024)
#define MAX_FAILURES		3	/* as in PostgreSQL's archiver */
#define START_US			INT64CONST(5000000) /* for a new archiver to show up */
#define MAX_WAIT_US			INT64CONST(30000000)

static QdbSharedArchive
read_archive(void)
{
	QdbSharedArchive archive;

	SpinLockAcquire(&qdb_shared->mutex);
	archive = qdb_shared->archive;
	SpinLockRelease(&qdb_shared->mutex);
	return archive;
}

void
qdb_last_segment_tick(void)
{
	XLogRecPtr	wanted = read_archive().wanted_end;

	if (wanted == InvalidXLogRecPtr || RecoveryInProgress() || qdb_co.handing_over || !qdb_may_write() ||
		qdb_insert_end() >= wanted)
		return;
	ereport(LOG, (errmsg("[replication] switching to a new WAL segment, because a majority of the voters is shutting down")));
	qdb_switch_segment();
}

static bool
is_archiving_primary(void)
{
	return qdb_shared->seat.open_epoch != 0 && !RecoveryInProgress() && qdb_archive_is_configured();
}

bool
qdb_shutdown_switches_segment(void)
{
	return is_archiving_primary() && wal_segment_size <= MAX_SEGMENT_BYTES && qdb_majority_streams();
}

static XLogRecPtr
quorum_lsn(void)
{
	return pg_atomic_read_u64(&qdb_shared->quorum.lsn);
}

static bool
has_successor(void)
{
	return qdb_archive_has_successor(qdb_co.state, qdb_shared->seat.open_epoch, quorum_lsn());
}

/* The archiver takes the oldest file first, so the last segment that a quorum has tells. */
static bool
has_backlog(void)
{
	char		name[MAXFNAMELEN];

	XLogFileName(name, qdb_shared->seat.timeline, quorum_lsn() / wal_segment_size - 1, wal_segment_size);
	return XLogArchiveIsReady(name);
}

/* The postmaster starts an archiver at most every ten seconds, and none during a shutdown. */
static bool
archiver_is_alive(void)
{
	pid_t		pid = read_archive().archiver_pid;

	return pid != 0 && kill(pid, 0) == 0;
}

bool
qdb_upgrade_archives(void)
{
	return is_archiving_primary();
}

bool
qdb_last_segment_is_archived(bool begins, bool *failed)
{
	static uint32 earlier_failures;

	if (begins)
	{
		earlier_failures = read_archive().failures;
		PgArchWakeup();
	}
	*failed = read_archive().failures - earlier_failures >= MAX_FAILURES;
	return !has_backlog();
}

bool
qdb_awaits_archiver(void)
{
	static int64 since_us = 0;
	static uint32 earlier_failures;
	QdbSharedArchive archive = read_archive();

	if (!is_archiving_primary() || !has_backlog())
		return false;
	if (since_us == 0)
	{
		since_us = qdb_now_us();
		earlier_failures = archive.failures;
		ereport(LOG, (errmsg("[replication] waiting for the last WAL segment to be archived")));
		PgArchWakeup();
	}
	if (!PostmasterIsAlive() || (archive.archiver_pid != 0 ? !archiver_is_alive() : qdb_now_us() - since_us > START_US))
		return false;
	if (archive.failures - earlier_failures >= MAX_FAILURES || qdb_now_us() - since_us > MAX_WAIT_US)
		return false;

	/* An interrupted command could leave half a file in the successor's way. */
	return !has_successor() || archive.running;
}

void
qdb_check_last_segment(bool switch_follows)
{
	const char *detail;

	if (!is_archiving_primary() || has_successor())
		return;
	if (!switch_follows &&
		(quorum_lsn() % wal_segment_size != 0 || (qdb_is_async(qdb_co.state) && quorum_lsn() < GetFlushRecPtr(NULL))))
		detail = "A majority of the voters has not received the end of the last WAL segment.";
	else if ((switch_follows || has_backlog()) && !archiver_is_alive())
		detail = "The archiver is not running.";
	else if (!switch_follows && has_backlog())
		detail = "The archiver has failed, or has not finished in time.";
	else
		return;
	ereport(WARNING,
			(errmsg("[replication] shutting down although the last commits may not be archived"),
			 errdetail_internal("%s", detail),
			 errhint("The next primary will archive them. If you have stopped the whole cluster, start it again before you rely on the archive.")));
}
