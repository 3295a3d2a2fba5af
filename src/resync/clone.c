/*-------------------------------------------------------------------------
 *
 * clone.c
 *		Get all data anew, of the primary's or from a replica that follows it.
 *
 * The running server is not touched before everything is staged and on disk.  Then the
 * plan is committed and this process ends with status 2: the postmaster goes
 * through its crash cycle, in which the plan is applied (apply.c).
 *
 * A member that votes keeps its promise and its identity.  What was counted of its acks
 * is in the new data too (I11): the primary counts nothing past its own flush (I4), it forgot the
 * acks before it named the flush position that the new data reaches, and the plan is committed only if nothing
 * was promised or followed since.  A node that joins has acknowledged nothing.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "catalog/catversion.h"
#include "base/bootstrap.h"
#include "base/datadir/file.h"
#include "base/status.h"
#include "core/election/witness.h"
#include "resync/clone.h"
#include "failover/failover.h"
#include "failover/wal_files.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "server/wait_event.h"

#define GIVE_UP_US			INT64CONST(300000000)	/* without any progress */
#define RETRY_MS			1000
#define DAMAGED_RETRY_MS	5000	/* each attempt can force a checkpoint */
#define NO_PRIMARY_MS		200
#define AWAIT_US			INT64CONST(60000000)
#define BOOT_ID				"/proc/sys/kernel/random/boot_id"
#define BOOT_ID_SIZE		37

void
qdb_clone_set_phase(QdbClonePhase phase, const char *reason, const char *hint, int sqlstate)
{
	char		text[QDB_REASON_SIZE];
	char		advice[QDB_REASON_SIZE];

	strlcpy(text, reason, sizeof(text));
	strlcpy(advice, hint, sizeof(advice));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->clone.phase = phase;
	if (text[0] != '\0')
	{
		qdb_shared->clone.sqlstate = sqlstate;
		memcpy(qdb_shared->clone.reason, text, sizeof(text));
		memcpy(qdb_shared->clone.hint, advice, sizeof(advice));
	}
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
}

bool
qdb_clone_refuse(QdbClone *clone, const char *hint, const char *fmt,...)
{
	char		text[QDB_REASON_SIZE];
	va_list		args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	clone->fatal = true;
	strlcpy(clone->hint, hint, sizeof(clone->hint));
	return qdb_fetch_fail(clone->fetch, "%s", text);
}

void
qdb_clone_progress(QdbClone *clone, uint64 done)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->clone.bytes_done = done;
	qdb_shared->clone.bytes_total = Max(clone->state.bytes_total, done);
	SpinLockRelease(&qdb_shared->mutex);
	qdb_set_progress(QDB_CLONE_STEP, done, Max(clone->state.bytes_total, done));
}

/* ---- what an interrupted clone left ---- */

/* What was not fsynced survives the death of a process, but not of the machine. */
static void
read_boot_id(char *id)
{
	FILE	   *file = fopen(BOOT_ID, "r");

	if (file == NULL || fgets(id, BOOT_ID_SIZE, file) == NULL)
		snprintf(id, BOOT_ID_SIZE, "unknown-%d", (int) MyProcPid);
	if (file != NULL)
		fclose(file);
}

void
qdb_clone_save(const QdbCloneState *state)
{
	char		id[BOOT_ID_SIZE];
	FILE	   *file = AllocateFile(QDB_CLONE_STATE ".tmp", "w");

	if (file == NULL)
		return;					/* nothing to go on from, no more */
	read_boot_id(id);
	fprintf(file, "format=4 machine=%s system=%lu timeline=%u redo=%lu checkpoint=%lu "
			"total=%lu offset=%lu piece=%lu done=%lu reach_timeline=%u reach=%lu\n", id, state->system_identifier,
			state->timeline, state->redo, state->checkpoint, state->bytes_total, state->offset,
			state->piece, state->bytes_done, state->reach_timeline, state->reach);
	if (FreeFile(file) == 0)
		(void) rename(QDB_CLONE_STATE ".tmp", QDB_CLONE_STATE);
}

static void
load_state(QdbCloneState *state)
{
	char		id[BOOT_ID_SIZE];
	char		saved[BOOT_ID_SIZE];

	memset(state, 0, sizeof(*state));
	read_boot_id(id);
	if (qdb_scan_file(QDB_CLONE_STATE, false, "format=4 machine=%36s system=%lu timeline=%u redo=%lu checkpoint=%lu "
					  "total=%lu offset=%lu piece=%lu done=%lu reach_timeline=%u reach=%lu", saved,
					  &state->system_identifier, &state->timeline, &state->redo, &state->checkpoint,
					  &state->bytes_total, &state->offset, &state->piece, &state->bytes_done, &state->reach_timeline,
					  &state->reach) != 11 || strcmp(saved, id) != 0)
		memset(state, 0, sizeof(*state));
}

/*
 * Is what an interrupted clone has fetched within the history of this source?  *known is
 * false where the source's history is not: nothing is to be thrown away for that.
 */
static bool
is_usable(const QdbClone *clone, bool *known)
{
	const QdbCloneState *saved = &clone->state;
	QdbState   *state = qdb_copy_state();
	const QdbGrant *grant = qdb_current_grant(state);
	XLogRecPtr	limit;
	bool		usable;

	*known = grant != NULL && grant->epoch == clone->welcome.epoch;
	usable = *known && saved->system_identifier == clone->welcome.system_identifier &&
		saved->redo != InvalidXLogRecPtr && saved->bytes_total > 0 &&
		qdb_file_exists(QDB_CLONE_RELATIONS) && (clone->borrows || !qdb_file_exists(QDB_CLONE_PATCHES)) &&
		qdb_history_limit(state, grant, saved->reach_timeline, &limit) && saved->reach <= limit;

	pfree(state);
	return usable;
}

/* ---- one attempt ---- */

static bool
check_fit(QdbClone *clone)
{
	QdbFilesWelcome ours = {
		.control_version = PG_CONTROL_VERSION,.catalog_version = CATALOG_VERSION_NO,.block_size = BLCKSZ,
		.segment_blocks = RELSEG_SIZE,.wal_block_size = XLOG_BLCKSZ,.wal_segment_size = wal_segment_size
	};
	int32		limits[QDB_NLIMITS];
	bool		any_limits = clone->self.witness || (clone->joining && qdb_adopts_limits());
	QdbMisfit	misfit;

	/*
	 * This server may be no member yet: what counts is what it will have as
	 * one.
	 */
	qdb_member_limits(limits);
	for (int i = 0; i < QDB_NLIMITS; i++)
		ours.limits[i] = any_limits ? clone->welcome.limits[i] : (uint32) limits[i];
	if (!qdb_welcome_misfit(&clone->welcome, &ours, &misfit))
		return true;
	if (misfit.kind == QDB_MISFIT_LIMIT)
		return qdb_clone_refuse(clone, "Increase the parameter in postgresql.conf, restart the server, and join again.",
								"%s is %u on this server, but the cluster requires at least %u", misfit.what, misfit.ours, misfit.theirs);
	return qdb_clone_refuse(clone, misfit.kind == QDB_MISFIT_INITDB ?
							"Run initdb for this server with the same --wal-segsize as the cluster." :
							"Install the same major version of PostgreSQL, built with the same options.",
							"%s is %u in the cluster, but %u on this server", misfit.what, misfit.theirs, misfit.ours);
}

static void
begin_anew(QdbClone *clone)
{
	QdbCloneState *state = &clone->state;

	qdb_stage_clear();
	qdb_stage_mkdir(QDB_CLONE_DIR);
	memset(state, 0, sizeof(*state));
	state->system_identifier = clone->welcome.system_identifier;
	state->timeline = clone->info.timeline;
	state->redo = clone->info.redo;
	state->checkpoint = clone->info.checkpoint;
	ereport(LOG, (errmsg("[failover] Cloning %llu MB in %llu files from %s, replay will start at %X/%X",
						 (unsigned long long) (clone->info.bytes >> 20),
						 (unsigned long long) clone->info.nfiles, qdb_member_label(qdb_shared->clone.source),
						 LSN_FORMAT_ARGS(state->redo))));
}

static void
begin_page_check(QdbClone *clone)
{
	QdbPageCheck pages = {
		.self = &clone->self,.welcome = &clone->welcome,.redo = clone->state.redo,
		.source = clone->source.member,.fetch = clone->fetch,.control = &clone->control,.holder = clone->holder.member
	};

	if (clone->primary != clone->fetch && !clone->holder_damaged)
		pages.primary = clone->primary;
	list_free_deep(clone->pages.suspects);
	clone->pages = pages;
}

/* Goes on where an earlier attempt ended, if the source still can. */
static bool
begin_or_resume(QdbClone *clone)
{
	QdbCloneState *state = &clone->state;
	bool		known;
	bool		usable;

	if (!qdb_fetch_control(clone->fetch, &clone->control))
		return false;
	clone->borrows = qdb_clone_may_borrow(clone);
	clone->flushed = OID_MAX;
	usable = is_usable(clone, &known);
	if (!known)
		return qdb_fetch_fail(clone->fetch, "the source node is in a different epoch");
	qdb_clone_set_phase(QDB_CLONE_PREPARING, "", "", 0);
	if (!qdb_fetch_prepare(clone->fetch, true, usable ? state->redo : InvalidXLogRecPtr, &clone->info))
		return false;
	if (clone->info.resumed && !usable)
		return qdb_fetch_fail(clone->fetch, "the source node resumed a clone although a new one was requested");
	clone->resumed = clone->info.resumed;
	if (clone->resumed)
		ereport(LOG, (errmsg("[failover] Resuming the clone at %llu of %llu MB",
							 (unsigned long long) (state->bytes_done >> 20),
							 (unsigned long long) (state->bytes_total >> 20))));
	else
		begin_anew(clone);
	begin_page_check(clone);
	return true;
}

static bool
is_needed(QdbClone *clone, int64 waited_us)
{
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	clone->needed |= qdb_clone_is_needed(&qdb_shared->state, clone->self.member, waited_us);
	LWLockRelease(qdb_shared->state_lock);
	return clone->needed;
}

/*
 * Waits until the source, or the quorum that the primary counts, has WAL up to lsn.  A failover
 * may throw away what no quorum has; such a clone would need a rewind.  A voter waits only briefly,
 * because the quorum may need it.
 */
bool
qdb_clone_await(QdbClone *clone, bool quorum, XLogRecPtr lsn)
{
	QdbFetch   *fetch = quorum ? clone->primary : clone->fetch;
	int64		began = qdb_now_us();
	bool		told = quorum;
	QdbSourcePosition now;

	for (;;)
	{
		if (!qdb_fetch_position(fetch, &now))
			return false;
		if (now.epoch != clone->welcome.epoch)
			return qdb_fetch_fail(fetch, "the source node is in a different epoch");
		if ((quorum ? now.quorum : now.flush) >= lsn || (quorum && is_needed(clone, qdb_now_us() - began)))
			return true;
		if (!told)
			ereport(LOG, (errmsg("[failover] Clone is waiting for %s to receive WAL up to %X/%X",
								 qdb_member_label(clone->source.member), LSN_FORMAT_ARGS(lsn))));
		told = true;
		if (qdb_now_us() > began + AWAIT_US)
			return qdb_fetch_fail(fetch, quorum ? "the cloned data has not been replicated to a quorum" :
								  "the source node is too far behind the primary");
		qdb_nap(50, qdb_wait_event(QDB_WAIT_RESYNC));
	}
}

/* A member that lacks WAL from before this clone's; 0 none (core/election/witness.h). */
static uint64
find_lacking(const QdbClone *clone)
{
	QdbFollower followers[QDB_MAX_MEMBERS];
	uint64		lacking;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];

		followers[i] = (QdbFollower)
		{
			peer->member, strcmp(peer->state, qdb_node_state_text(QDB_NODE_REPLICA)) == 0, peer->promised, peer->wal_end
		};
	}
	lacking = qdb_find_member_behind(&qdb_shared->state, followers, lengthof(followers), clone->holder.member,
									 clone->welcome.epoch, clone->state.redo);
	LWLockRelease(qdb_shared->state_lock);
	return lacking;
}

/* The oldest WAL that the primary keeps for members and that fits a witness's limit; 0 if unknown. */
static XLogRecPtr
oldest_for_witness(const QdbClone *clone)
{
	uint64		room = Max((int64) qdb_wal_retention_limit_mb * 1024 * 1024 - 2 * (int64) wal_segment_size, 0);
	XLogRecPtr	kept_from = qdb_peer_status(clone->holder.member).kept_from;

	return kept_from == InvalidXLogRecPtr ? kept_from : Max(kept_from, clone->end.flush - Min(clone->end.flush, room));
}

/* The primary hangs up on who is silent, so it is asked meanwhile. */
static bool
await_others(QdbClone *clone)
{
	int64		deadline = qdb_now_us() + AWAIT_US;
	QdbSourcePosition position;
	uint64		lacking;

	while (clone->self.witness && (lacking = find_lacking(clone)) != 0)
	{
		XLogRecPtr	oldest = clone->needed ? oldest_for_witness(clone) : InvalidXLogRecPtr;

		if (oldest != InvalidXLogRecPtr)
			return qdb_clone_older_wal(clone, oldest);
		if (qdb_now_us() > deadline)
			return qdb_fetch_fail(clone->primary, "cannot add a witness until all voters have WAL up to %X/%X, which %s has not received",
								  LSN_FORMAT_ARGS(clone->state.redo), qdb_member_label(lacking));
		if (!qdb_fetch_position(clone->primary, &position))
			return false;
		qdb_nap(100, qdb_wait_event(QDB_WAIT_RESYNC));
	}
	return true;
}

/* It ends, since a file that has changed once is borrowed no longer. */
static bool
fetch_rest(QdbClone *clone)
{
	bool		changed = true;
	bool		ok = true;

	clone->end.flush = InvalidXLogRecPtr;
	while (ok && changed)
		ok = qdb_clone_wal(clone) && qdb_clone_control(clone) && qdb_clone_await(clone, true, clone->end.flush) &&
			qdb_clone_compare_changed(clone, &changed);
	return ok;
}

static bool
attempt(QdbClone *clone, char *why)
{
	bool		ok = qdb_clone_connect(clone, why);

	if (!ok && clone->primary == NULL)
		return false;
	if (ok)
	{
		load_state(&clone->state);
		clone->needed = false;
		qdb_clone_progress(clone, clone->state.bytes_done);
		ok = check_fit(clone) && begin_or_resume(clone) && qdb_clone_check_renames(clone) &&
			qdb_clone_files(clone) && qdb_clone_keep_old_data(clone) && fetch_rest(clone) && await_others(clone) &&
			qdb_clone_check_older_wal(clone);
	}
	if (!ok)
		qdb_clone_blame(clone, why);
	qdb_clone_disconnect(clone);
	return ok;
}

/* ---- the end ---- */

/*
 * I11: from here to the crash cycle this node makes no promise and follows
 * nobody, which the coordinator respects while the phase is STAGED.  False: it
 * has gone on meanwhile, and what is staged may lack what it acknowledged since.
 */
static bool
hold_still(QdbClone *clone)
{
	bool		still;

	SpinLockAcquire(&qdb_shared->mutex);
	still = clone->joining ||
		(qdb_shared->promise.epoch == clone->welcome.epoch && qdb_shared->promise.making == clone->welcome.epoch &&
		 qdb_shared->target.epoch == 0 && qdb_shared->receiver.epoch == 0);
	if (still)
		qdb_shared->clone.phase = QDB_CLONE_STAGED;
	SpinLockRelease(&qdb_shared->mutex);
	return still && clone->end.flush >= clone->welcome.flush;
}

static void
put_in_place(QdbClone *clone, const char *lost)
{
	QdbStage   *stage = qdb_clone_plan(clone);

	(void) qdb_remove_file(QDB_STAGE_VOID);
	qdb_stage_commit(stage, lost);
	ereport(LOG, (errmsg("[failover] Clone is complete up to %X/%X, restarting the server to apply it",
						 LSN_FORMAT_ARGS(clone->min_recovery))));
	/* The crash cycle begins; the plan is applied in it. */
	qdb_end_sessions();
	_exit(2);
}

/* Returns only after a failure.  Errors of the file system end an attempt like those of the connection. */
static void
guarded_attempt(QdbClone *clone, char *why)
{
	MemoryContext context = CurrentMemoryContext;

	PG_TRY();
	{
		if (attempt(clone, why))
		{
			const char *lost = qdb_clone_save_lost(clone);

			if (hold_still(clone))
				put_in_place(clone, lost);
			strlcpy(why, "this node started following a different primary during the clone", QDB_REASON_SIZE);
		}
	}
	PG_CATCH();
	{
		ErrorData  *edata = qdb_take_error(context);

		strlcpy(why, edata->message, QDB_REASON_SIZE);
		/* Patches lie in the data directory; a tablespace may have more room. */
		clone->whole |= edata->sqlerrcode == ERRCODE_DISK_FULL;
		/* The staged files may be what is damaged. */
		if (edata->sqlerrcode == ERRCODE_DATA_CORRUPTED || edata->sqlerrcode == ERRCODE_IO_ERROR ||
			edata->sqlerrcode == ERRCODE_UNDEFINED_FILE)
			qdb_discard_file(QDB_CLONE_STATE);
		/* Not closed by an error: this process has no transactions. */
		AtEOXact_Files(false);
		qdb_clone_disconnect(clone);
	}
	PG_END_TRY();
}

static void
pause_ms(int ms)
{
	int64		until = qdb_now_us() + ms * INT64CONST(1000);
	int64		left;

	while ((left = until - qdb_now_us()) > 0)
		qdb_nap(left / 1000 + 1, qdb_wait_event(QDB_WAIT_RESYNC));
}

static void
note_attempt(const QdbClone *clone, const char *why)
{
	ereport(LOG, (errmsg("[failover] Clone was interrupted: %s", why)));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->clone.attempts++;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_clone_set_phase(QDB_CLONE_CONNECTING, why, "", clone->met_damage ? ERRCODE_DATA_CORRUPTED : 0);
}

void
qdb_clone_run(const QdbIdentity *self, bool joining)
{
	char		why[QDB_REASON_SIZE] = "";
	QdbClone   *clone = palloc0(sizeof(QdbClone));
	uint64		best = 0;
	int64		deadline = qdb_now_us() + GIVE_UP_US;

	clone->self = *self;
	clone->joining = joining;
	clone->whole = qdb_shared->clone.requested || qdb_file_exists(QDB_STAGE_VOID);
	clone->begun_us = qdb_now_us();
	qdb_clone_set_phase(QDB_CLONE_CONNECTING, "", "", 0);
	while (qdb_now_us() < deadline && !clone->fatal)
	{
		if (!qdb_clone_find_source(clone))
		{
			deadline = qdb_now_us() + GIVE_UP_US;
			pause_ms(NO_PRIMARY_MS);
			continue;
		}
		why[0] = '\0';
		clone->exhausted = clone->undecided = clone->met_damage = false;
		guarded_attempt(clone, why);

		/* The old data can still follow the primary, and may be the only intact copy. */
		clone->fatal |= clone->exhausted && qdb_shared->clone.requested;
		note_attempt(clone, why);
		/* What came no further than the best attempt is no progress. */
		if (clone->state.bytes_done > best)
			deadline = qdb_now_us() + GIVE_UP_US;
		best = Max(best, clone->state.bytes_done);
		if (!clone->fatal)
			pause_ms(clone->exhausted ? DAMAGED_RETRY_MS : RETRY_MS);
	}
	qdb_set_progress("", 0, 0);
	qdb_stage_drop_outside();
	(void) qdb_remove_file(QDB_STAGE_VOID);
	qdb_clone_set_phase(QDB_CLONE_FAILED, why, clone->hint, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE);
	pfree(clone);
	ereport(LOG, (errmsg("[failover] Clone was abandoned: %s", why)));
}
