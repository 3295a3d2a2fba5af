/*-------------------------------------------------------------------------
 *
 * rewind.c
 *		One rewind, from the greeting of the source to the crash cycle.
 *
 * The running server is not touched: it goes on replaying what it has, and reports for a
 * newer epoch if one opens.  Everything is staged and durable before the plan
 * counts (I11); then the crash cycle applies it and replay begins at a checkpoint before
 * the fork.  Until it has passed the minimum recovery point the server is not consistent,
 * and a node that is not consistent neither reports nor streams.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "base/datadir/control_file.h"
#include "base/datadir/damage.h"
#include "failover/failover.h"
#include "resync/rewind.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/latch.h"
#include "utils/memutils.h"
#include "server/wait_event.h"

#define SPACE_STEP_BYTES		(4 * 1024 * 1024)	/* room is looked for each
													 * time so much has come */
#define NO_SPACE_MS		3000

void
qdb_rewind_need(QdbRewind *rewind, bool ok)
{
	if (ok)
		return;

	/* Connection failures are retried without limit, but this WAL will not come back. */
	if (qdb_fetch_refusal(rewind->fetch) == QDB_REFUSED_WAL_REMOVED)
		qdb_rewind_impossible("%s", qdb_fetch_error(rewind->fetch));

	/* Repeated damage leads to a clone, which can use another source. */
	ereport(ERROR, (errcode(qdb_fetch_met_damage(rewind->fetch) ? ERRCODE_DATA_CORRUPTED : ERRCODE_CONNECTION_FAILURE),
					errmsg("%s", qdb_fetch_error(rewind->fetch))));
}

static void
read_own_control(QdbRewind *rewind)
{
	if (!qdb_read_control(&rewind->own))
		ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED), errmsg("could not read the control file")));
	/* postgres.md 18: without them a page may differ and no record says so. */
	if (!rewind->own.wal_log_hints && rewind->own.data_checksum_version == 0)
		qdb_rewind_impossible("neither wal_log_hints nor data checksums were enabled on this node; wal_log_hints takes effect when it restarts as a cluster member");
}

static void
connect_source(QdbRewind *rewind)
{
	const QdbMember *holder = qdb_member_by_id(rewind->state, rewind->grant->holder);
	QdbFilesHello hello = qdb_files_hello(&rewind->self, QDB_FILES_REWIND, rewind->epoch);
	char		why[QDB_REASON_SIZE] = "";
	bool		retry;

	if (holder == NULL)
		ereport(ERROR, (errmsg("the elected primary is not a cluster member")));
	rewind->fetch = qdb_fetch_open(holder->id, holder->host, holder->replication_port, &hello, &rewind->welcome, why, &retry);
	if (rewind->fetch == NULL)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE),
						errmsg("could not fetch files from node \"%s\": %s", holder->name, why)));
	if (rewind->welcome.system_identifier != rewind->own.system_identifier ||
		rewind->welcome.timeline != rewind->grant->timeline ||
		rewind->welcome.wal_segment_size != wal_segment_size || rewind->welcome.block_size != BLCKSZ ||
		rewind->welcome.segment_blocks != RELSEG_SIZE)
		ereport(ERROR, (errmsg("system identifier, timeline or block sizes of node \"%s\" do not match epoch " UINT64_FORMAT,
							   holder->name, rewind->epoch)));
}

/*
 * What InitWalRecovery will look at (postgres.md 11): the checkpoint and the minimum
 * recovery point lie on the history that it will follow.
 */
static void
check_recovery(const QdbRewind *rewind)
{
	TimeLineID	tip = rewind->welcome.timeline;

	if (qdb_timeline_at(&rewind->history, rewind->checkpoint_lsn)->timeline != rewind->checkpoint.ThisTimeLineID ||
		qdb_timeline_at(&rewind->history, rewind->min_recovery - 1)->timeline != tip ||
		rewind->checkpoint_lsn >= rewind->fork || rewind->min_recovery < rewind->fork)
		qdb_rewind_impossible("recovery would not start from the checkpoint at %X/%X of timeline %u",
							  LSN_FORMAT_ARGS(rewind->checkpoint_lsn), rewind->checkpoint.ThisTimeLineID);
}

/*
 * I10, I11: from here to the crash cycle nothing is promised or followed, which the
 * coordinator respects while the phase is STAGED.
 */
static void
hold_still(const QdbRewind *rewind)
{
	bool		still;

	SpinLockAcquire(&qdb_shared->mutex);
	still = qdb_shared->promise.epoch == rewind->epoch && qdb_shared->promise.making == rewind->epoch &&
		qdb_shared->target.epoch == 0 && qdb_shared->receiver.epoch == 0;
	if (still)
		qdb_shared->clone.phase = QDB_CLONE_STAGED;
	SpinLockRelease(&qdb_shared->mutex);
	if (!still)
		ereport(ERROR, (errmsg("a newer epoch has started")));
	if (GetXLogReplayRecPtr(NULL) > rewind->own_end)
		ereport(ERROR, (errmsg("this node replayed more WAL during the rewind")));
}

static void
log_begin(const QdbRewind *rewind)
{
	ereport(LOG, (errmsg("[failover] Rewinding from %X/%X on timeline %u to switch point %X/%X on timeline %u",
						 LSN_FORMAT_ARGS(rewind->own_end), rewind->own_timeline,
						 LSN_FORMAT_ARGS(rewind->fork), rewind->fork_timeline),
				  errdetail("Replay will start at %X/%X. " INT64_FORMAT " relations were changed after the switch point.",
							LSN_FORMAT_ARGS(rewind->checkpoint.redo),
							(int64) hash_get_num_entries(rewind->relations))));
}

static void
save_lost(QdbRewind *rewind)
{
	rewind->lost.epoch = rewind->epoch;
	rewind->lost.timeline = rewind->own_timeline;
	rewind->lost.start = rewind->fork;
	rewind->lost.end = rewind->own_end;
	rewind->lost.path = rewind->own_path;
	qdb_lost_save(&rewind->lost, false);
}

/* The journal's entry for after the boot. */
static void
add_note(QdbRewind *rewind, int kept)
{
	char		text[QDB_REASON_SIZE];

	qdb_lost_describe(&rewind->lost, rewind->fork_timeline, text);
	if (kept > 0)
		strlcat(text, psprintf("; kept %d files that the primary lacks in " QDB_DAMAGED_DIR, kept), sizeof(text));
	qdb_stage_text(QDB_REWIND_DIR "/done", text);
	qdb_stage_add_put(rewind->stage, QDB_REWIND_DIR "/done", QDB_REWIND_DONE);
	qdb_rewind_control(rewind);
}

void
qdb_rewind_show_progress(const QdbRewind *rewind)
{
	qdb_set_progress(QDB_REWIND_FETCH, rewind->bytes_read + rewind->bytes_fetched,
					 rewind->bytes_read + Max(rewind->bytes_total, rewind->bytes_fetched));
}

/* After each answer: a relation alone can take long. */
static void
show_fetched(uint64 done, void *arg)
{
	QdbRewind  *rewind = arg;

	rewind->bytes_fetched = done;
	qdb_rewind_show_progress(rewind);
	if (done != 0 && done < rewind->bytes_checked + SPACE_STEP_BYTES)
		return;
	rewind->bytes_checked = done;
	qdb_stage_require_space(SPACE_STEP_BYTES);
}

static void
do_rewind(QdbRewind *rewind)
{
	int			kept;

	read_own_control(rewind);
	connect_source(rewind);
	qdb_rewind_need(rewind, qdb_fetch_control(rewind->fetch, &rewind->source));
	rewind->stage = qdb_stage_begin(false);
	qdb_stage_mkdir(QDB_REWIND_WAL);
	qdb_rewind_history(rewind);
	qdb_rewind_find_fork(rewind);
	qdb_rewind_find_checkpoint(rewind);
	qdb_rewind_scan(rewind);
	log_begin(rewind);
	qdb_fetch_report(rewind->fetch, show_fetched, rewind);
	qdb_rewind_files(rewind);
	qdb_rewind_wal(rewind);
	check_recovery(rewind);
	kept = qdb_rewind_keep_aside(rewind);
	save_lost(rewind);
	add_note(rewind, kept);
	qdb_stage_require_space(rewind->growth);
	hold_still(rewind);
	if (!qdb_rewinds_store(rewind->epoch, qdb_rewinds_load(rewind->epoch) + 1))
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not update the rewind counter")));
	qdb_stage_commit(rewind->stage, rewind->lost.folder);
	ereport(LOG, (errmsg("[failover] Rewind is staged: replay will restart at %X/%X and reach consistency at %X/%X",
						 LSN_FORMAT_ARGS(rewind->checkpoint.redo), LSN_FORMAT_ARGS(rewind->min_recovery))));
	/* The crash cycle begins; the plan is applied in it. */
	qdb_end_sessions();
	_exit(2);
}

static void
begin_state(QdbRewind *rewind, const QdbIdentity *self)
{
	rewind->self = *self;
	rewind->state = qdb_copy_state();
	rewind->grant = qdb_current_grant(rewind->state);
	if (rewind->grant == NULL || rewind->grant->holder == self->member || !RecoveryInProgress())
		ereport(ERROR, (errmsg("no other node is currently the primary")));
	rewind->epoch = rewind->grant->epoch;
}

/*
 * Nothing is wrong with a rewind that finds no room: it is tried until there is some.  Until then
 * what was fetched is in the way of everybody else.
 */
static void
release_staged_space(const QdbRewind *rewind)
{
	AtEOXact_Files(false);
	qdb_stage_clear();

	/*
	 * The seat was opened without this node: a quorum has all of it, and
	 * serves who lacks some.
	 */
	if (rewind->checkpoint.redo != InvalidXLogRecPtr)
		qdb_remove_old_wal(rewind->checkpoint.redo, false);
	if (rewind->lost.folder[0] != '\0')
		(void) rmtree(rewind->lost.folder, true);
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, NO_SPACE_MS,
					 qdb_wait_event(QDB_WAIT_RESYNC));
}

/* Takes the error that ended the attempt. */
static void
note_failure(const char *reason, int sqlstate)
{
	char		copy[QDB_REASON_SIZE];

	strlcpy(copy, reason, sizeof(copy));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->rewind.failed++;
	qdb_shared->rewind.useless = sqlstate == ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE;
	qdb_shared->rewind.unreachable = sqlstate == ERRCODE_CONNECTION_FAILURE || sqlstate == ERRCODE_DISK_FULL;
	memcpy(qdb_shared->rewind.reason, copy, sizeof(copy));
	SpinLockRelease(&qdb_shared->mutex);
	ereport(LOG, (errmsg("[failover] Rewind failed: %s", copy)));
}

void
qdb_rewind_run(const QdbIdentity *self)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "rewind", ALLOCSET_DEFAULT_SIZES);
	QdbRewind  *rewind;

	MemoryContextSwitchTo(context);
	rewind = palloc0(sizeof(QdbRewind));
	PG_TRY();
	{
		begin_state(rewind, self);
		do_rewind(rewind);
	}
	PG_CATCH();
	{
		ErrorData  *edata = qdb_take_error(context);

		note_failure(edata->message, edata->sqlerrcode);
		qdb_fetch_close(rewind->fetch);
		if (edata->sqlerrcode == ERRCODE_DISK_FULL)
			release_staged_space(rewind);
	}
	PG_END_TRY();
	qdb_set_progress("", 0, 0);
}
