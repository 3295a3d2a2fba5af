/*-------------------------------------------------------------------------
 *
 * repair_schedule.c
 *		Decide which WAL is checked and repaired next.
 *
 * Each cause has at most one range, which is tried until it is sound or no longer needed.  One worker runs at a time,
 * and only while it has something to read.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlogrecovery.h"
#include "postmaster/bgwriter.h"
#include "replication/walreceiver.h"

#include "core/wal/history.h"
#include "wal/repair.h"
#include "wal/wal.h"

#define SECOND_US			INT64CONST(1000000)
#define RETRY_US			SECOND_US
#define ASKED_US			(10 * SECOND_US)	/* the scan repeats its request while it needs the range */
#define STEP_DOWN_US		(3 * SECOND_US)
#define UNANSWERED_US		(10 * SECOND_US)
#define CLONE_US			(60 * SECOND_US)
#define SCRUB_STEP_BYTES	(16 * 1024 * 1024)
#define SCRUB_PAUSE_BYTES	(1024 * 1024 * 1024)	/* between passes, as long as this would take */

/* Counts of the seconds in which replay has requested a stream without advancing. */
#define RESTARTS_TO_CHECK	2
#define RESTARTS_TO_RECEIVE	4

/* In order of urgency. */
typedef enum Cause
{
	BELOW_FLOOR,				/* the scan for the end of WAL has read too little */
	REPLAY_STUCK,
	SUSPECTED,					/* by a stream or the archiver */
	SCRUB,
	NCAUSES
} Cause;

typedef struct Range
{
	QdbWalJob	job;			/* "from" is 0 if there is nothing to do */
	int64		due_us;
	int64		asked_us;
	int64		failed_us;		/* when its damage was first left unrepaired, or 0 */
	QdbWalDamage damage;
} Range;

static Range ranges[NCAUSES];
static QdbWorker worker = {"quantadb wal check", "qdb_wal_repair_main", BgWorkerStart_PostmasterStart,.notifies = true};
static Range *running = NULL;	/* NULL if the worker's job was canceled */
static QdbWalJob started;

/* This pass of the scrub has left damage before this position unrepaired, because no member needs that WAL. */
static XLogRecPtr scrub_start = 1;

static void
forget(Range *range)
{
	memset(range, 0, sizeof(*range));
}

bool
qdb_stop_wal_repair(void)
{
	QdbWalJob	outdated;
	bool		writing;

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_wal_repair->serial++;
	writing = qdb_wal_repair->writing;
	SpinLockRelease(&qdb_shared->mutex);
	running = NULL;
	(void) qdb_take_wal_repair(&outdated.timeline, &outdated.from, &outdated.upto);
	forget(&ranges[BELOW_FLOOR]);
	forget(&ranges[REPLAY_STUCK]);
	return !writing;
}

/* Sets the end of this node's flushed WAL.  Returns false unless that WAL is known to be in the cluster's history. */
static bool
find_limit(QdbWalJob *job)
{
	TimeLineID	timeline;
	XLogRecPtr	received = GetWalRcvFlushRecPtr(NULL, &timeline);

	if (!RecoveryInProgress())
	{
		job->limit = GetFlushRecPtr(&job->timeline);
		return qdb_shared->seat.epoch == job->epoch;
	}
	if (qdb_shared->donation.epoch == job->epoch)
	{
		job->timeline = qdb_shared->donation.timeline;
		job->limit = qdb_shared->donation.end;
		return true;
	}
	job->limit = GetXLogReplayRecPtr(&job->timeline);
	if (timeline >= job->timeline && received > job->limit)
	{
		job->timeline = timeline;
		job->limit = received;
	}
	return qdb_shared->target.epoch == job->epoch;
}

/* I3: WAL past a switch point must not return after a trim. */
static bool
limit_to_history(const QdbState *state, QdbWalJob *job)
{
	const QdbGrant *grant = qdb_current_grant(state);
	XLogRecPtr	limit = PG_UINT64_MAX;

	while (grant != NULL && job->timeline >= state->grants[0].timeline &&
		   !qdb_history_limit(state, grant, job->timeline, &limit))
	{
		const QdbGrant *abandoned = qdb_grant_of_timeline(state, job->timeline);

		if (!qdb_grant_has_parent(abandoned))
			return false;
		job->timeline = abandoned->parent_timeline;
		job->upto = Min(job->upto, abandoned->fork);
		limit = PG_UINT64_MAX;
	}
	job->limit = Min(job->upto, limit);
	return job->from < job->limit;
}

static bool
prepare_job(const QdbState *state, Cause cause, QdbWalJob *job)
{
	const QdbGrant *grant = qdb_current_grant(state);

	*job = ranges[cause].job;
	job->epoch = qdb_shared->promise.making;
	if (cause == BELOW_FLOOR)
		return RecoveryInProgress() && !qdb_effects.promoting() && limit_to_history(state, job);
	if (job->epoch == 0 || !find_limit(job))
		return false;
	if (cause != SCRUB)
		return true;
	job->oldest = qdb_segment_start(scrub_start);
	job->upto = job->from + SCRUB_STEP_BYTES;

	/* While replay is on an older timeline, its last segment may exist only under a later one's name. */
	return grant != NULL && job->timeline == grant->timeline;
}

static void
start_job(const QdbState *state, int64 now)
{
	worker.extra = &started;
	worker.extra_size = sizeof(started);
	for (Cause cause = 0; cause < NCAUSES; cause++)
	{
		Range	   *range = &ranges[cause];

		if (range->job.from == InvalidXLogRecPtr || now < range->due_us || !prepare_job(state, cause, &started))
			continue;
		SpinLockAcquire(&qdb_shared->mutex);
		started.serial = ++qdb_wal_repair->serial;
		qdb_wal_repair->result.outcome = QDB_REPAIR_PENDING;
		SpinLockRelease(&qdb_shared->mutex);
		range->due_us = now + RETRY_US;
		if (qdb_start_worker(&worker))
			running = range;
		return;
	}
}

/* The next step begins at "from", when these bytes would have been read at the scrub's rate. */
static void
schedule_scrub(XLogRecPtr from, int64 bytes, int64 now)
{
	forget(&ranges[SCRUB]);
	if (qdb_scrub_rate == 0)
		return;
	ranges[SCRUB].job.from = from;
	ranges[SCRUB].due_us = now + bytes / 1024 * SECOND_US / qdb_scrub_rate;
}

static void
note_failure(Range *range, const QdbWalDamage *damage, int64 now)
{
	if (range->failed_us == 0 || range->damage.from != damage->from)
	{
		range->failed_us = now;

		/* Crash recovery must not depend on this WAL. */
		if (!RecoveryInProgress() && damage->noticed >= GetRedoRecPtr() && !qdb_may_give_up_wal(damage->noticed))
			RequestCheckpoint(CHECKPOINT_FORCE);
	}
	range->damage = *damage;
	if (range->job.from == started.from)
		range->job.from = Max(started.from, Min(damage->from, started.upto - 1));
}

static void
finish_job(Range *range, int64 now)
{
	QdbWalDamage result;
	XLogRecPtr	reached;

	SpinLockAcquire(&qdb_shared->mutex);
	result = qdb_wal_repair->result;
	reached = qdb_wal_repair->reached;
	SpinLockRelease(&qdb_shared->mutex);
	range->due_us = now + RETRY_US;
	if (result.outcome == QDB_REPAIR_PENDING)
		return;
	if (result.outcome != QDB_REPAIR_SOUND)
	{
		note_failure(range, &result, now);
		if (result.noticed >= qdb_needed_wal())
			return;
		reached = qdb_segment_end(result.noticed);
		if (range == &ranges[SCRUB])
			scrub_start = reached;
	}
	if (range == &ranges[SCRUB] && reached < started.limit)
		schedule_scrub(reached, SCRUB_STEP_BYTES, now);
	else if (range == &ranges[SCRUB])
	{
		scrub_start = 1;
		schedule_scrub(scrub_start, SCRUB_PAUSE_BYTES, now);
	}
	else if (range != &ranges[REPLAY_STUCK] || range->failed_us == 0 || reached > range->damage.noticed)
	{
		forget(range);
		range->due_us = now + RETRY_US / 4;
	}
}

static void
take_requests(int64 now)
{
	static int	scrub_rate = 0;
	Range	   *range = &ranges[BELOW_FLOOR];
	QdbWalJob	wanted = {0};

	if (qdb_take_wal_repair(&wanted.timeline, &wanted.from, &wanted.upto))
	{
		range->job = wanted;
		range->asked_us = now;
	}
	else if (now - range->asked_us > ASKED_US)
		forget(range);
	SpinLockAcquire(&qdb_shared->mutex);
	if (qdb_wal_repair->suspect_from != InvalidXLogRecPtr)
	{
		ranges[SUSPECTED].job.from = qdb_wal_repair->suspect_from;
		ranges[SUSPECTED].job.upto = qdb_wal_repair->suspect_upto;
		qdb_wal_repair->suspect_from = InvalidXLogRecPtr;
	}
	SpinLockRelease(&qdb_shared->mutex);
	if (scrub_rate != qdb_scrub_rate)
		schedule_scrub(scrub_start, SCRUB_PAUSE_BYTES / 4, now);
	scrub_rate = qdb_scrub_rate;
}

/*
 * At an invalid record in flushed WAL, replay starts and ends receivers in a loop (postgres.md 107).  If the repair
 * fails, as with members of older releases, that WAL is received again.
 */
static void
watch_replay(int64 now)
{
	static XLogRecPtr last_replayed = InvalidXLogRecPtr;
	static pg_time_t last_start = 0;
	static int	restarts = 0;
	Range	   *range = &ranges[REPLAY_STUCK];
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);
	XLogRecPtr	flushed;

	SpinLockAcquire(&WalRcv->mutex);
	flushed = WalRcv->flushedUpto;
	if (replayed != last_replayed || flushed <= replayed || qdb_shared->target.epoch == 0)
		restarts = 0;
	else if (WalRcv->startTime != last_start && ++restarts >= RESTARTS_TO_RECEIVE)
		WalRcv->flushedUpto = WalRcv->latestChunkStart = replayed;
	last_start = WalRcv->startTime;
	SpinLockRelease(&WalRcv->mutex);
	last_replayed = replayed;
	if (restarts < RESTARTS_TO_CHECK)
		return;
	if (range->job.from == InvalidXLogRecPtr)
		range->job.from = replayed;
	range->job.upto = Max(range->job.upto, flushed);
	if (range->failed_us != 0 && now - range->failed_us > CLONE_US)
		qdb_request_clone_for_damage(range->damage.what);
}

static bool
others_are_majority(const QdbState *state)
{
	uint64		ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];

		if (peer->member != 0 && peer->member != qdb_shared->identity.member && peer->connected)
			ids[n++] = peer->member;
	}
	return qdb_is_majority(state, ids, n);
}

/* If not, the primary must stay, because it cannot recover past the damage.  The others are then cloned from it. */
static bool
primary_is_replaceable(const QdbState *state)
{
	uint64		holder = state->grants[state->ngrants - 1].holder;

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].id != holder && qdb_may_hold_seat(state, state->members[i].id))
			return state->settings.auto_failover && !qdb_is_async(state);
	}
	return false;
}

static bool
has_successor(const QdbState *state)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];

		if (peer->member != qdb_shared->identity.member && peer->connected && qdb_may_hold_seat(state, peer->member) &&
			(peer->why_not[0] == '\0' || peer->reserved))
			return others_are_majority(state);
	}
	return false;
}

/*
 * If WAL was damaged before a quorum received it, no further commit can complete until it is repaired.  A member that
 * does not answer may have a copy, but the election does not need that.
 */
static void
step_down_if_lost(const QdbState *state, int64 now)
{
	static int64 since_us = 0;
	const Range *range = &ranges[SUSPECTED];
	int64		patience = range->damage.outcome == QDB_REPAIR_NO_COPY ? STEP_DOWN_US : UNANSWERED_US;

	qdb_wal_repair->replaceable = primary_is_replaceable(state);
	if (range->failed_us == 0 || !qdb_may_give_up_wal(range->damage.noticed) || !has_successor(state))
		since_us = now;
	if (now - Max(since_us, range->failed_us) < patience)
		return;
	since_us = now;
	qdb_effects.demote("WAL was damaged before any other member had received it");
}

/* A clone waits while the absent members may bring a valid copy, and while the primary may step down. */
static void
show_unrepaired(const QdbState *state, int64 now)
{
	static int64 needed_us = 0;
	static char shown[QDB_REASON_SIZE] = "unknown";
	char		why[QDB_REASON_SIZE] = "";
	QdbBlockedStream blocked;

	SpinLockAcquire(&qdb_shared->mutex);
	blocked = qdb_wal_repair->blocked;
	SpinLockRelease(&qdb_shared->mutex);
	if (blocked.epoch != 0 && blocked.epoch == qdb_shared->target.epoch && !qdb_shared->target.donor)
	{
		snprintf(why, sizeof(why), "WAL after %X/%X is damaged on the sender", LSN_FORMAT_ARGS(blocked.position));
		if (!others_are_majority(state) ||
			(qdb_shared->target.quorum <= blocked.position && primary_is_replaceable(state)))
			needed_us = now;
		if (now - Max(blocked.since_us, needed_us) > CLONE_US)
			qdb_request_clone_for_damage(why);
	}
	for (Cause cause = 0; cause < NCAUSES && why[0] == '\0'; cause++)
	{
		if (ranges[cause].failed_us != 0)
			snprintf(why, sizeof(why), "waiting for a valid copy of %s", ranges[cause].damage.what);
	}
	if (strcmp(why, shown) != 0)
		qdb_set_unrepaired(QDB_DAMAGE_WAL, why[0] != '\0' ? why : NULL);
	strlcpy(shown, why, sizeof(shown));
}

void
qdb_wal_repair_tick(const QdbState *state)
{
	int64		now = qdb_now_us();

	if (qdb_is_router_member() || state->ngrants == 0 || qdb_worker_is_running(&worker))
		return;
	if (running != NULL)
		finish_job(running, now);
	running = NULL;
	take_requests(now);
	if (RecoveryInProgress())
		watch_replay(now);
	else
		step_down_if_lost(state, now);
	show_unrepaired(state, now);
	if (qdb_shared->clone.worker == 0 && !qdb_worker_shutdown_requested())
		start_job(state, now);
}
