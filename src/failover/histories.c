/*-------------------------------------------------------------------------
 *
 * histories.c
 *		Check and repair the timeline history files in pg_wal.
 *
 * A file is restored from the copy in base/datadir/history_copy.c, or else rebuilt from the grants.
 *
 * A file that contradicts its grant can also be right, because a promotion by hand takes the number of the next
 * grant.  Rebuilding that file would make foreign WAL count, and believing a damaged one would shorten a report (I6).
 * Each conclusion therefore needs evidence.  A node that has none does not report, and is cloned.
 *
 * Each file has a line for every timeline that the cluster ever had, and the coordinator must not pause for long.  So
 * the periodic check reads the files only if something has changed, and then with a pause before each ancestor.
 *
 * Process: coordinator; postmaster.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "common/hashfn.h"

#include "base/datadir/file.h"
#include "base/datadir/history_copy.h"
#include "base/settings/limit_change.h"
#include "core/wal/history.h"
#include "failover/failover.h"
#include "failover/halt.h"
#include "failover/own_wal.h"

#define CHECK_US		INT64CONST(5000000)
#define ANCESTOR_US		INT64CONST(100000)
#define TRUST_US		INT64CONST(3600000000)	/* a device can damage a file without a change of its times */

typedef struct Check
{
	const QdbState *state;
	TimeLineID	checkpoint;		/* where the next recovery begins */
	TimeLineID	own;			/* the newest one that the data has reached */
	const QdbGrant *proven;		/* the newest grant that local WAL is known to follow, or NULL */
	char	   *why;
	int			read_error;		/* errno of a failed search for evidence in WAL, or 0 */
} Check;

/* The periodic check. */
typedef struct Sweep
{
	TimeLineID	next;			/* the ancestor to check next, or 0 */
	TimeLineID	proven;			/* the timeline of Check.proven, or 0 */
	uint64		signature;		/* of what it has begun with */
	int64		trusted_until_us;	/* 0 unless it has ended with nothing left to do */
} Sweep;

static Sweep sweep;
static bool restart_due = false;	/* recovery may have read a damaged file */
static char needs_clone[QDB_REASON_SIZE];

/* No lock is needed for single words. */
static TimeLineID
own_timeline(void)
{
	const ControlFileData *control = qdb_control_file();
	TimeLineID	replayed;

	if (!RecoveryInProgress())
		return GetWALInsertionTimeLine();
	(void) GetXLogReplayRecPtr(&replayed);
	return Max(replayed, Max(control->checkPointCopy.ThisTimeLineID, control->minRecoveryPointTLI));
}

bool
qdb_restore_histories(void)
{
	TimeLineID	checkpoint = qdb_control_file()->checkPointCopy.ThisTimeLineID;
	TimeLineID	own = Max(checkpoint, qdb_control_file()->minRecoveryPointTLI);
	TimeLineID	saved = qdb_saved_timeline();

	for (TimeLineID timeline = checkpoint; timeline <= saved; timeline++)
		(void) qdb_restore_history(timeline, timeline == own);
	return own == 1 || (own == saved && own <= checkpoint + 1);
}

/* ---- evidence ---- */

/* Is it the first record of the grant's timeline? */
static bool
begins_timeline(XLogReaderState *reader, const QdbGrant *grant)
{
	uint8		info = XLogRecGetInfo(reader) & ~XLR_INFO_MASK;
	const xl_end_of_recovery *end = (xl_end_of_recovery *) XLogRecGetData(reader);
	const CheckPoint *checkpoint = (CheckPoint *) XLogRecGetData(reader);

	if (XLogRecGetRmid(reader) != RM_XLOG_ID)
		return false;
	if (info == XLOG_CHECKPOINT_SHUTDOWN)
		return checkpoint->ThisTimeLineID == grant->timeline && checkpoint->PrevTimeLineID != grant->timeline;
	return info == XLOG_END_OF_RECOVERY && end->ThisTimeLineID == grant->timeline;
}

/* Searches the records of the grant's timeline that begin at "from", or up to "distance" bytes later. */
static bool
has_record(Check *check, const QdbGrant *grant, XLogRecPtr from, int distance,
		   bool (*matches) (XLogReaderState *, const QdbGrant *))
{
	QdbTimelinePart part;
	QdbWalPath *path;
	XLogReaderState *reader;
	char	   *message;
	bool		found = false;

	from = qdb_record_start(from);
	if (!XRecOffIsValid(from) || from != MAXALIGN64(from))
		return false;
	path = qdb_wal_path(XLOGDIR, qdb_sole_timeline(grant->timeline, &part));
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, from);
	while (!found && reader->EndRecPtr <= from + distance && XLogReadRecord(reader, &message) != NULL)
		found = matches(reader, grant);
	qdb_wal_reader_free(reader);
	if (path->read_error != 0)
		check->read_error = path->read_error;
	return found;
}

static bool
was_promoted_elsewhere(Check *check, const QdbGrant *grant)
{
	QdbHistory	history;
	XLogRecPtr	fork = grant->fork;

	if (qdb_history_read(grant->timeline, &history) && qdb_history_parent(&history) != NULL)
		fork = qdb_history_parent(&history)->end;
	qdb_history_free(&history);
	return fork != grant->fork && has_record(check, grant, fork, 0, begins_timeline);
}

/* A node streams only after its WAL has been compared with the grants (I3). */
static bool
follows_grant(Check *check, const QdbGrant *grant)
{
	if (grant->timeline == check->own &&
		((grant->opened && grant->holder == qdb_shared->identity.member) ||
		 (RecoveryInProgress() && qdb_shared->receiver.epoch != 0)))
		return true;
	return has_record(check, grant, grant->fork, wal_segment_size, qdb_begins_epoch);
}

/* ---- repair ---- */

/* Returns NULL and sets errno if the file cannot be read. */
static char *
read_history(const QdbState *state, TimeLineID timeline, QdbHistoryVerdict *verdict)
{
	char		path[MAXPGPATH];
	size_t		length;
	char	   *text;

	TLHistoryFilePath(path, timeline);
	text = qdb_read_whole_file(path, &length);
	*verdict = text != NULL ? qdb_judge_history(state, timeline, text, length) : QDB_HISTORY_MALFORMED;
	return text;
}

/* The text that PostgreSQL wrote.  NULL if the timeline precedes all grants and has no usable file. */
static char *
build_history(const QdbState *state, TimeLineID timeline)
{
	const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);
	QdbHistoryVerdict verdict;
	char	   *text = qdb_saved_history(timeline);

	if (text != NULL && qdb_judge_history(state, timeline, text, strlen(text)) == QDB_HISTORY_GOOD)
		return text;
	text = read_history(state, timeline, &verdict);
	if (verdict == QDB_HISTORY_GOOD)
		return text;
	if (!qdb_grant_has_parent(grant))
		return verdict == QDB_HISTORY_NO_ENTRIES ? text : NULL;
	text = build_history(state, grant->parent_timeline);
	return psprintf("%s%s%u\t%X/%X\t" QDB_HISTORY_REASON "\n", text != NULL ? text : "", text != NULL ? "\n" : "",
					grant->parent_timeline, LSN_FORMAT_ARGS(grant->fork));
}

/* misleads: the old file would lead recovery astray.  It reads only the newest one. */
static bool
replace(const Check *check, TimeLineID timeline, const char *text, bool misleads)
{
	if (!qdb_replace_history(timeline, text, timeline == check->own))
	{
		snprintf(check->why, QDB_REASON_SIZE, "could not repair the history file of timeline %u", timeline);
		return false;
	}
	restart_due |= qdb_why_halted() != NULL || (misleads && timeline >= check->own && RecoveryInProgress());
	return true;
}

/* For a file that names the granted switch point, or whose WAL is known to follow the grant. */
static bool
repair_granted(const Check *check, TimeLineID timeline, const char *text, QdbHistoryVerdict verdict)
{
	if (verdict == QDB_HISTORY_GOOD || (timeline < check->own && text != NULL && strcmp(text, QDB_PLACEHOLDER) == 0))
		return true;
	return replace(check, timeline, build_history(check->state, timeline),
				   text != NULL && verdict != QDB_HISTORY_ALTERED);
}

/* Timelines are checked from the newest to the oldest. */
static bool
check_timeline(Check *check, TimeLineID timeline)
{
	const QdbGrant *grant = qdb_grant_of_timeline(check->state, timeline);
	QdbHistoryVerdict verdict;
	const char *text = read_history(check->state, timeline, &verdict);
	bool		missing = text == NULL && errno == ENOENT;
	bool		same_fork;
	bool		unexplained;
	XLogRecPtr	limit;

	if (text == NULL && !missing && errno != EIO)
	{
		snprintf(check->why, QDB_REASON_SIZE, "could not read the history file of timeline %u: %m", timeline);
		return false;
	}
	check->read_error = 0;
	same_fork = verdict == QDB_HISTORY_GOOD || verdict == QDB_HISTORY_ALTERED || verdict == QDB_HISTORY_OTHER_ANCESTRY;
	if (qdb_grant_has_parent(grant))
	{
		if (check->proven == NULL && ((same_fork && timeline == check->own) || follows_grant(check, grant)))
			check->proven = grant;
		if (same_fork || qdb_history_limit(check->state, check->proven, timeline, &limit))
			return repair_granted(check, timeline, text, verdict);
		unexplained = timeline == check->own && !was_promoted_elsewhere(check, grant);

		/* A failed read does not show that the evidence is absent.  If it has been lost, only a clone helps. */
		if (check->read_error != 0 && !(unexplained && check->read_error == EIO))
		{
			snprintf(check->why, QDB_REASON_SIZE, "could not read WAL: %s", strerror(check->read_error));
			return false;
		}
		if (unexplained)
		{
			snprintf(check->why, QDB_REASON_SIZE,
					 "the history file of timeline %u is damaged, or the node was promoted by hand", timeline);
			strlcpy(needs_clone, check->why, sizeof(needs_clone));
			return false;
		}
	}

	/* The other files only fill gaps in the numbers.  The walreceiver fetches a newer one again. */
	if (timeline == check->own || timeline <= check->checkpoint)
		return true;
	if (missing ? check->proven != NULL :
		verdict == QDB_HISTORY_MALFORMED ||
		(verdict == QDB_HISTORY_NO_ENTRIES && timeline > check->own && strcmp(text, QDB_PLACEHOLDER) != 0))
		return replace(check, timeline, QDB_PLACEHOLDER, !missing);
	return true;
}

static void
save_own_history(const Check *check)
{
	const QdbGrant *grant = qdb_grant_of_timeline(check->state, check->own);
	QdbHistoryVerdict verdict;
	const char *text;

	if (grant == NULL || check->own == 1 || qdb_saved_timeline() >= check->own)
		return;
	text = read_history(check->state, check->own, &verdict);
	if (verdict == QDB_HISTORY_GOOD || (verdict == QDB_HISTORY_NO_ENTRIES && !qdb_grant_has_parent(grant)))
		qdb_save_history(check->own, text);
}

static Check
begin_check(const QdbState *state, char *why)
{
	return (Check) {state, qdb_control_file()->checkPointCopy.ThisTimeLineID, own_timeline(), NULL, why};
}

static bool
restore_and_check(Check *check, TimeLineID timeline)
{
	(void) qdb_restore_history(timeline, timeline == check->own);
	return check_timeline(check, timeline);
}

static TimeLineID
newest_timeline(const Check *check)
{
	return Max(check->own, check->state->greatest_timeline);
}

/* These are the files that the next recovery can read. */
static bool
check_recent(Check *check)
{
	needs_clone[0] = '\0';
	for (TimeLineID timeline = newest_timeline(check); timeline >= Max(check->checkpoint, 2); timeline--)
	{
		if (!restore_and_check(check, timeline))
			return false;
	}
	save_own_history(check);
	return true;
}

bool
qdb_check_histories(const QdbState *state, char *why)
{
	Check		check = begin_check(state, why);

	if (!check_recent(&check))
	{
		/* Otherwise no tick would notice when the fault ends. */
		sweep = (Sweep) {0};
		return false;
	}
	if (restart_due)
		snprintf(why, QDB_REASON_SIZE, "recovery must restart after a history file was repaired");
	return !restart_due;
}

/* ---- the periodic check ---- */

static TimeLineID
oldest_timeline(const Check *check)
{
	const QdbGrant *grant = qdb_grant_of_timeline(check->state, check->own);
	TimeLineID	oldest = check->checkpoint;

	for (; qdb_grant_has_parent(grant); grant = qdb_grant_of_timeline(check->state, grant->parent_timeline))
		oldest = Min(oldest, grant->parent_timeline);
	return Max(oldest, 2);
}

static uint64
sign_file(const char *path, uint64 signature)
{
	struct stat st = {0};
	int			error = stat(path, &st) == 0 ? 0 : errno;
	const uint64 fields[] = {error, st.st_ino, st.st_size, st.st_ctim.tv_sec, st.st_ctim.tv_nsec};

	return hash_bytes_extended((const uint8 *) fields, sizeof(fields), signature);
}

/* Covers the files, and what else the verdicts and the evidence depend on. */
static uint64
sign_histories(const Check *check)
{
	const uint64 fields[] = {check->own, check->state->epoch, qdb_shared->receiver.epoch, qdb_shared->seat.open_epoch};
	uint64		signature = sign_file(QDB_HISTORY_COPY, hash_bytes_extended((const uint8 *) fields, sizeof(fields), 0));
	TimeLineID	oldest = oldest_timeline(check);
	char		path[MAXPGPATH];

	for (TimeLineID timeline = newest_timeline(check); timeline >= oldest; timeline--)
	{
		TLHistoryFilePath(path, timeline);
		signature = sign_file(path, signature);
	}
	return signature;
}

/* Evidence that is still missing can arrive without a change of any file, and a failed write must be repeated. */
static bool
is_conclusive(const Check *check)
{
	return !qdb_grant_has_parent(qdb_grant_of_timeline(check->state, check->own)) ||
		(check->proven != NULL && qdb_saved_timeline() >= check->own);
}

static void
advance_sweep(const Check *check, TimeLineID checked)
{
	sweep.proven = check->proven != NULL ? check->proven->timeline : 0;
	sweep.next = checked > oldest_timeline(check) ? checked - 1 : 0;
	if (sweep.next == 0 && is_conclusive(check))
		sweep.trusted_until_us = qdb_now_us() + TRUST_US;
}

static bool
begin_sweep(Check *check)
{
	uint64		signature = sign_histories(check);

	if (signature == sweep.signature && qdb_now_us() < sweep.trusted_until_us)
		return true;
	sweep = (Sweep) {.signature = signature};
	if (!check_recent(check))
		return false;
	advance_sweep(check, check->checkpoint);
	return true;
}

static bool
continue_sweep(Check *check)
{
	TimeLineID	timeline = sweep.next;

	sweep.next = 0;
	check->proven = sweep.proven != 0 ? qdb_grant_of_timeline(check->state, sweep.proven) : NULL;
	if (!restore_and_check(check, timeline))
		return false;
	advance_sweep(check, timeline);
	return true;
}

const char *
qdb_histories_tick(const QdbState *state)
{
	static int64 next_us = 0;
	static TimeLineID checked_own = 0;
	static TimeLineID checked_granted = 0;
	static bool was_restart_due = false;
	static bool failed = false;
	char		why[QDB_REASON_SIZE];
	Check		check = begin_check(state, why);
	bool		periodic = qdb_now_us() >= next_us;
	bool		changed = check.own != checked_own || state->greatest_timeline != checked_granted ||
		restart_due != was_restart_due;

	if ((periodic || changed) && state->ngrants > 0 && !qdb_effects.promoting())
	{
		bool		ok;

		if (changed)
			sweep = (Sweep) {0};
		if (sweep.next != 0)
			ok = continue_sweep(&check);
		else
			ok = periodic ? begin_sweep(&check) : check_recent(&check);
		next_us = qdb_now_us() + (sweep.next != 0 ? ANCESTOR_US : CHECK_US);
		if (!ok && !failed)
			ereport(LOG, (errmsg("[failover] %s", why)));
		if (sweep.next == 0)
			failed = !ok;
		checked_own = check.own;
		checked_granted = state->greatest_timeline;
		was_restart_due = restart_due;
		if (restart_due)
			qdb_demote("a history file was repaired");
	}
	return needs_clone[0] != '\0' && RecoveryInProgress() ? needs_clone : NULL;
}
