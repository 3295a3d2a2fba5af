/*-------------------------------------------------------------------------
 *
 * copy.c
 *		Start, examine and promote a copy of a member's data directory.
 *
 * A copy has no replicated state, and therefore no grants.  Timeline numbers
 * grow with the epochs (I1), and every granted timeline starts after all
 * commits of earlier epochs (I7), so (timeline, end of WAL) orders copies as
 * I6 orders reports.  As there, a timeline counts only from its epoch record
 * on.  That excludes the timeline of a member that was promoted by hand.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/datadir/former_identity.h"
#include "base/datadir/seed.h"
#include "base/bootstrap.h"
#include "failover/failover.h"
#include "failover/own_wal.h"
#include "server/wait_event.h"

/*
 * Other copies, and the original cluster, can have later timelines that this
 * copy has never heard of.  The promotion skips at least this many numbers,
 * and at most twice as many.
 */
#define SKIPPED_TIMELINES	64

#define POLL_MS				10

/*
 * A member overrides these settings (base/settings/owned.c), so its files can contain
 * values that were left by a restore or by pg_basebackup long ago.  They would
 * stop replay early, or add WAL from another server.
 */
static const char *const recovery_settings[][2] = {
	{"primary_conninfo", ""},
	{"restore_command", ""},
	{"recovery_end_command", ""},
	{"recovery_target", ""},
	{"recovery_target_lsn", ""},
	{"recovery_target_name", ""},
	{"recovery_target_time", ""},
	{"recovery_target_xid", ""},
	{"recovery_target_timeline", "latest"},
	{"recovery_min_apply_delay", "0"},
	{"hot_standby", "on"},
};

static bool
uses_bootstrap(void)
{
	return qdb_listed_voters()->n > 0;
}

void
qdb_configure_copy(void)
{
	bool		seed = qdb_boot_as_seed();

	if (!seed && (!qdb_is_volume_copy() || qdb_file_exists(RECOVERY_SIGNAL_FILE)))
		return;
	qdb_raise_to_demand();

	/* The source is below OVERRIDE, which a member needs for its own values. */
	for (int i = 0; (seed || uses_bootstrap()) && i < lengthof(recovery_settings); i++)
	{
		const char *name = recovery_settings[i][0];
		const char *value = recovery_settings[i][1];

		if (strcmp(GetConfigOption(name, false, false), value) != 0)
			SetConfigOption(name, value, PGC_POSTMASTER, PGC_S_ARGV);
	}
}

static bool
find_newest_segment(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	TimeLineID *newest = arg;

	if (!history)
		*newest = Max(*newest, timeline);
	return true;
}

static bool
drop_later_history(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	const TimeLineID *newest = arg;

	return !history || timeline <= *newest || qdb_remove_file(path);
}

/*
 * A standby fetches the history of a timeline before it has reached that
 * timeline.  Recovery would adopt it, and a promotion would then name it as
 * its parent.
 */
static bool
drop_unreached_histories(void)
{
	TimeLineID	newest = 0;

	return qdb_visit_wal_files(find_newest_segment, &newest) &&
		(newest == 0 || qdb_visit_wal_files(drop_later_history, &newest));
}

void
qdb_boot_as_copy(void)
{
	bool		ok = true;

	if (!qdb_is_marked_copy())
		return;
	if (uses_bootstrap() && qdb_aside_has(QDB_ASIDE_FOUNDING) && !qdb_file_exists(RECOVERY_SIGNAL_FILE))
		ok = qdb_secure_boot();
	else if (!qdb_file_exists(STANDBY_SIGNAL_FILE) || qdb_file_exists(RECOVERY_SIGNAL_FILE) || qdb_copy_has_run_as_primary())
		qdb_retire_copy(FATAL);
	if (ok && qdb_is_volume_copy())
		ok = qdb_drop_torn_segments() && drop_unreached_histories() &&
			qdb_sweep_placeholders() && qdb_drop_foreign_histories();
	if (!ok)
		ereport(FATAL,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("[failover] could not prepare this copy of a cluster member for recovery"),
				 errhint("Make sure that the data directory is writable. An earlier log message names the affected file.")));
}

/* ---- the end of WAL ---- */

static QdbWalPath *
path_to(TimeLineID tip)
{
	return qdb_wal_path(XLOGDIR, qdb_require_history(tip));
}

/*
 * Returns the end of the last record that follows the one ending at start.  A
 * reader checks xl_prev only from its second record on, so the scan begins one
 * record early.
 */
static XLogRecPtr
scan_from(QdbWalPath *path, XLogRecPtr start)
{
	XLogReaderState *reader = qdb_wal_reader(path);
	XLogRecPtr	previous = InvalidXLogRecPtr;
	char	   *message;

	XLogBeginRead(reader, qdb_record_start(start));
	if (XLogReadRecord(reader, &message) != NULL)
		previous = XLogRecGetPrev(reader);
	qdb_wal_reader_free(reader);
	if (!XRecOffIsValid(previous) || qdb_last_record_end(path, previous, start) != start)
		return start;
	return Max(start, qdb_last_record_end(path, previous, PG_UINT64_MAX));
}

/* Returns the position at which replay will stop, and in *path the timelines that it follows. */
static XLogRecPtr
find_end(QdbWalPath **path)
{
	TimeLineID	timeline;
	XLogRecPtr	end;

	if (!RecoveryInProgress())
	{
		end = GetFlushRecPtr(&timeline);
		*path = path_to(timeline);
		return end;
	}

	/* If replay overtakes the scan, a restartpoint can remove a segment under it. */
	do
	{
		XLogRecPtr	replayed = GetXLogReplayRecPtr(&timeline);

		*path = path_to(qdb_newest_timeline(timeline));
		end = scan_from(*path, replayed);
		qdb_raise_read_error(*path);
	} while (GetXLogReplayRecPtr(NULL) > end);
	return end;
}

/*
 * Is the WAL of this part readable up to end, without an epoch record?  WAL
 * that was removed is older than a checkpoint, which only a granted primary
 * runs long enough to pass.
 */
static bool
lacks_epoch_record(QdbWalPath *path, const QdbTimelinePart *part, XLogRecPtr end)
{
	XLogReaderState *reader = qdb_wal_reader(path);
	XLogRecPtr	reached = part->begin;
	xl_qdb_epoch record;
	char	   *message;

	XLogBeginRead(reader, qdb_record_start(part->begin));
	while (reached < end && XLogReadRecord(reader, &message) != NULL &&
		   !(qdb_read_epoch_record(reader, &record) && record.timeline == part->timeline))
	{
		reached = reader->EndRecPtr;
		CHECK_FOR_INTERRUPTS();
	}
	qdb_wal_reader_free(reader);
	qdb_raise_read_error(path);
	return reached >= end;
}

void
qdb_end_of_copy(TimeLineID *timeline, XLogRecPtr *end)
{
	/* Only a standby that streams or restores WAL gets past the last scan. */
	static XLogRecPtr scanned = InvalidXLogRecPtr;
	static TimeLineID last_timeline;
	static XLogRecPtr last_end;

	if (scanned == InvalidXLogRecPtr || GetXLogReplayRecPtr(NULL) > scanned)
	{
		QdbWalPath *path;
		XLogRecPtr	last = find_end(&path);
		XLogRecPtr	counted = last;
		int			i = path->history.nparts - 1;

		for (; i > 0 && lacks_epoch_record(path, &path->history.parts[i], counted); i--)
			counted = Min(counted, path->history.parts[i].begin);
		last_timeline = path->history.parts[i].timeline;
		last_end = counted;
		scanned = last;
	}
	*timeline = last_timeline;
	*end = last_end;
}

/* ---- promotion ---- */

static void
nap(void)
{
	InvalidateCatalogSnapshot();
	qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
}

/* Returns the timeline that recovery follows. */
static TimeLineID
await_replay(void)
{
	QdbWalPath *path;
	XLogRecPtr	end = find_end(&path);
	const QdbTimelinePart *tip = qdb_history_tip(&path->history);
	char		why[QDB_REASON_SIZE];

	if (recoveryTarget != RECOVERY_TARGET_UNSET || recoveryTargetTimeLineGoal != RECOVERY_TARGET_TIMELINE_LATEST ||
		recovery_min_apply_delay > 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot promote this copy while a recovery target or a replay delay is set"),
				 errdetail("Recovery would not replay all committed transactions."),
				 errhint("Remove the recovery_target parameters and recovery_min_apply_delay from the configuration, and restart the server.")));
	if (end < tip->begin)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot promote this copy: recovery follows timeline %u, but WAL ends before that timeline begins", tip->timeline),
				 errhint("Remove primary_conninfo and restore_command from the configuration, and restart the server.")));
	while (RecoveryInProgress() && GetXLogReplayRecPtr(NULL) < end)
	{
		if (GetRecoveryPauseState() != RECOVERY_NOT_PAUSED)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot promote this copy while recovery is paused"),
					 qdb_limits_demanded(why) ? errhint("Call pg_wal_replay_resume().") :
					 errhint("Restart the server: %s.", why)));
		nap();
	}
	return tip->timeline;
}

static bool
find_greatest_timeline(const char *path, TimeLineID timeline, XLogSegNo segno, bool history, void *arg)
{
	TimeLineID *greatest = arg;

	*greatest = Max(*greatest, timeline);
	return true;
}

/* Makes PostgreSQL choose a timeline number that is far from all known ones (I1). */
static void
skip_timelines(TimeLineID parent)
{
	TimeLineID	greatest = parent;
	uint8		extra;

	if (!pg_strong_random(&extra, sizeof(extra)) || !qdb_sweep_placeholders() ||
		!qdb_visit_wal_files(find_greatest_timeline, &greatest) ||
		!qdb_place_placeholders(parent + 1, greatest + 1 + SKIPPED_TIMELINES + extra % SKIPPED_TIMELINES))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not write the files needed for promotion"),
				 errhint("The server log names the affected file.")));
}

void
qdb_end_recovery_of_copy(void)
{
	if (RecoveryInProgress() && !qdb_is_promoting())
	{
		skip_timelines(await_replay());

		/* Such a server accepts no writes before it is a member. */
		if (uses_bootstrap())
			(void) qdb_aside_create(QDB_ASIDE_FOUNDING, ERROR);
		ereport(LOG, (errmsg("[failover] promoting this copy of a cluster member at %X/%X",
							 LSN_FORMAT_ARGS(GetXLogReplayRecPtr(NULL)))));
		if (!qdb_touch(PROMOTE_SIGNAL_FILE) || kill(PostmasterPid, SIGUSR1) != 0)
		{
			(void) qdb_remove_file(PROMOTE_SIGNAL_FILE);
			ereport(ERROR,
					(errcode(ERRCODE_SYSTEM_ERROR),
					 errmsg("could not signal the server to end recovery")));
		}
	}
	while (RecoveryInProgress())
	{
		WakeupRecovery();		/* postgres.md 84 */
		nap();
	}

	/* The startup process has done this, unless it had no record to replay. */
	qdb_effects.slots_lose();
}
