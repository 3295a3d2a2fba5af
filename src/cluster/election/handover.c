/*-------------------------------------------------------------------------
 *
 * handover.c
 *		The holder gives its seat up: for a MOVE, because it is sick, or because it
 *		shuts down.
 *
 *	near		the target streams and is nearly there, its replay too; a checkpoint; writes go on
 *				features prepare, for as long as they need (cluster/part.h)
 *	drain		transactions of routed sessions get time to end (core/router/drain.c)
 *	freeze		fenced: no write is acknowledged any more; WAL ends for good
 *	amend		if a feature's preparation is outdated; then freeze again, or resume writes and prepare again
 *	catch up	a quorum and the target have all of it
 *	release		sessions with LISTEN or advisory locks depart;
 *				RELEASE is proposed until its outcome is known
 *	linger		others choose; this node, frozen, keeps the sessions that wait
 *
 * A sick holder (health.c) has no target: whoever has the most takes over.  Where WAL
 * does not reach its disk it cannot freeze either, and goes from the fence to the
 * release at once; what it has not acknowledged is then thrown away.
 *
 * A major upgrade takes the same steps, with every data node as the target.  Between
 * the fence and the freeze, it lets logical consumers finish (slots/upgrade.c).  Before
 * the release, it waits for the archiver, because the new version has none of this WAL.
 *
 * The leader opens the next epoch and the reports decide as always, so a target
 * that does not have the most WAL cannot win (I6), except by force.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <stdio.h>

#include "access/xlog.h"

#include "base/feature.h"
#include "base/router/shmem.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"
#include "core/router/carry.h"
#include "core/state/facts.h"
#include "core/upgrade/upgrade.h"

#define NEAR_US				(5 * 1000 * 1000)
#define HARM_US				(2500 * 1000)	/* for news of a repair to arrive */
#define FREEZE_US			(2 * 1000 * 1000)
#define GRACE_US			(50 * 1000) /* for transactions to end by
										 * themselves */
#define CATCH_UP_US			(2 * 1000 * 1000)
#define SWITCH_CATCH_UP_US	(5 * 1000 * 1000)	/* with the rest of a segment */
#define SWITCH_BYTES		(64 * 1024 * 1024)	/* of up to this size */
#define MAX_SWITCHES		3
#define AMEND_US			(1000 * 1000)
#define MAX_AMENDS			8
#define LEAVE_US			(10 * 1000 * 1000)
#define RELEASE_US			(200 * 1000)
#define ALONE_US			(300 * 1000)
#define LINGER_US			(1000 * 1000)
#define SWAP_LINGER_US		(3 * 1000 * 1000)
#define ANSWER_US			(250 * 1000)
#define SICK_AGAIN_US		(10 * 1000 * 1000)	/* after the seat was kept */

typedef enum Step
{
	STEP_NONE,
	STEP_NEAR,
	STEP_PREPARE,
	STEP_DRAIN,
	STEP_CONSUME,
	STEP_FREEZE,
	STEP_AMEND,
	STEP_CATCH_UP,
	STEP_ARCHIVE,
	STEP_RELEASE
} Step;

static Step step = STEP_NONE;
static int64 step_us;			/* when it began */
static int64 move_time_us = 0;	/* of the MOVE that is worked on, or was given
								 * up */
static uint64 epoch;			/* the seat that is given up */
static XLogRecPtr goal;
static int64 next_release_us;
static int64 released_us;
static int64 opened_us;
static char sickness[QDB_REASON_SIZE];	/* why, without a MOVE; "": with one */
static QdbCmdRelease release;	/* its trouble goes with sickness */
static int64 next_sick_us = 0;
static uint64 upgrade = 0;		/* the attempt that this is for, or 0 */
static uint64 last_upgrade = 0;
static int	amends = 0;
static bool is_prepared = false;	/* each feature's preparation holds for the frozen WAL */

static void
go_to(Step next)
{
	step = next;
	step_us = qdb_co.now_us;
}

/* Flush position of a streaming member, 0: it does not stream; *apply (may be NULL): of its replay. */
static XLogRecPtr
stream_flush(uint64 member, XLogRecPtr *apply)
{
	XLogRecPtr	flush = 0;

	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_shared->streams[i].member != member || !qdb_shared->streams[i].streaming)
			continue;
		flush = qdb_shared->streams[i].flush;
		if (apply != NULL)
			*apply = qdb_shared->streams[i].apply;
	}
	SpinLockRelease(&qdb_shared->mutex);
	return flush;
}

/* The same for the target, which in an upgrade is the slowest of the other data nodes. */
static XLogRecPtr
target_flush(const QdbMove *move, XLogRecPtr *apply)
{
	XLogRecPtr	flush = GetFlushRecPtr(NULL);

	if (upgrade == 0)
		return stream_flush(move->target, apply);
	*apply = flush;
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];
		XLogRecPtr	applied = 0;
		XLogRecPtr	flushed = stream_flush(member->id, &applied);

		if (member->witness || member->id == qdb_co.self.member)
			continue;
		flush = Min(flush, flushed);
		*apply = Min(*apply, applied);
	}
	return flush;
}

static bool
quorum_has(XLogRecPtr lsn)
{
	return pg_atomic_read_u64(&qdb_shared->quorum.epoch) == qdb_shared->seat.epoch &&
		pg_atomic_read_u64(&qdb_shared->quorum.lsn) >= lsn;
}

static void
resume_writes(void)
{
	qdb_thaw_wal();
	qdb_effects.cancel_carry();
	(void) qdb_effects.drain_routed(false);
	qdb_co.handing_over = false;
	is_prepared = false;
}

/* The seat is kept after all: writes go on. */
static void
keep_seat(void)
{
	/* A drain repeats a refused switchover, which must not keep a sick primary in place. */
	if (qdb_co.handing_over)
		next_sick_us = qdb_co.now_us + SICK_AGAIN_US;
	resume_writes();
	qdb_call_parts(handover_canceled);
	amends = 0;
	sickness[0] = '\0';
	release = (QdbCmdRelease) {0};
	upgrade = 0;
	go_to(STEP_NONE);
}

void
qdb_abort_upgrade(const char *why)
{
	QdbCmdUpgradeAbort args = {.attempt = qdb_co.state->upgrade.number};
	QdbCommand	command;

	strlcpy(args.reason, why, sizeof(args.reason));
	command = qdb_pack_upgrade_abort(&args);
	(void) qdb_propose(&command, NULL, 0, 0);
}

/* Tells the cluster why the MOVE came to nothing. */
static void
give_up(const char *why)
{
	QdbCommand	command;

	if (upgrade != 0)
	{
		char		reason[QDB_REASON_SIZE];

		if (step == STEP_PREPARE || step == STEP_FREEZE)
			strlcpy(reason, why, sizeof(reason));
		else
			snprintf(reason, sizeof(reason), "not every node has the primary's WAL: %.200s", why);
		keep_seat();
		qdb_abort_upgrade(reason);
		return;
	}
	ereport(LOG, (errmsg("[failover] switchover canceled: %s", why)));
	if (sickness[0] != '\0')
	{
		keep_seat();
		return;
	}
	keep_seat();
	memset(&command, 0, sizeof(command));
	command.type = QDB_CMD_MOVE;
	command.epoch = qdb_co.state->epoch;
	strlcpy(command.text, why, sizeof(command.text));
	(void) qdb_propose(&command, NULL, 0, 0);
}

/*
 * Once it is proposed it is repeated and never taken back: it may have been committed, and it is
 * refused only where its epoch is over.
 */
static void
propose_release(const QdbGrant *grant, const char *reason)
{
	QdbCmdUpgradeFreeze freeze = {.attempt = upgrade,.end_lsn = goal};
	QdbCommand	command;

	if (qdb_now_us() < next_release_us)
		return;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->seat.releasing_epoch = grant->epoch;
	SpinLockRelease(&qdb_shared->mutex);
	if (!qdb_effects.send_off_carried(&release.carried))
		return;
	next_release_us = qdb_now_us() + RELEASE_US;
	freeze.carried = release.carried;
	command = upgrade != 0 ? qdb_pack_upgrade_freeze(&freeze) : qdb_pack_release(&release);
	qdb_call_parts(before_release, &command, is_prepared ? goal : InvalidXLogRecPtr);
	command.epoch = grant->epoch;
	command.grant = *grant;
	command.since_us = qdb_co.fenced_unix_us;
	qdb_describe_release(command.text, sizeof(command.text), reason, release.carried);
	(void) qdb_propose(&command, NULL, 0, 0);
}

static bool
is_late(int64 limit_us)
{
	return qdb_co.now_us - step_us > limit_us;
}

static void
begin_freeze(void)
{
	qdb_fence_seat();
	next_release_us = 0;
	released_us = opened_us = 0;
	go_to(upgrade != 0 ? STEP_CONSUME : STEP_FREEZE);
}

/* This has no time limit of its own, because the upgrade is aborted if it takes too long. */
static void
await_consumers(void)
{
	if (qdb_effects.slots_logged(step_us))
		go_to(STEP_FREEZE);
	else if (is_late(GRACE_US))
		qdb_end_writers();
}

/* Force does not wait: the leader takes the seat away from a holder that is slow then. */
static void
drain(bool force)
{
	if (qdb_effects.drain_routed(true) || force)
		begin_freeze();
}

/* One follows the other, because the last one makes the users of unlogged relations wait once it is ready. */
static QdbHandoverStatus
prepare_features(const QdbMove *move, char *why)
{
	qdb_foreach_part(part, prepare_handover)
	{
		QdbHandoverStatus status = part->prepare_handover(upgrade != 0 ? 0 : move->target, why);

		if (status != QDB_HANDOVER_READY)
			return status;
	}
	return QDB_HANDOVER_READY;
}

static bool
preparations_hold(void)
{
	qdb_foreach_part(part, handover_holds)
	{
		if (!part->handover_holds())
			return false;
	}
	return true;
}

/* If that has taken time, the target may have fallen behind again. */
static void
prepare(const QdbMove *move)
{
	char		why[QDB_REASON_SIZE];
	QdbHandoverStatus status = prepare_features(move, why);
	XLogRecPtr	applied = 0;
	XLogRecPtr	flush = target_flush(move, &applied);

	if (status == QDB_HANDOVER_BUSY)
		step_us = qdb_co.now_us;
	else if (status == QDB_HANDOVER_READY && qdb_target_is_near(flush, applied, GetFlushRecPtr(NULL), why))
		go_to(STEP_DRAIN);
	else if (status == QDB_HANDOVER_FAILED || is_late(NEAR_US))
		give_up(why);
}

/* What takes long is done while writes go on. */
static void
amend(const QdbMove *move)
{
	char		why[QDB_REASON_SIZE];
	QdbHandoverStatus status = prepare_features(move, why);

	if (status == QDB_HANDOVER_READY)
		go_to(STEP_FREEZE);
	else if (status == QDB_HANDOVER_FAILED || is_late(AMEND_US))
	{
		ereport(LOG, (errmsg("[failover] resuming writes, because the handover must be prepared again")));
		resume_writes();
		go_to(STEP_PREPARE);
	}
}

static void
wait_until_near(const QdbMove *move)
{
	XLogRecPtr	applied = 0;
	XLogRecPtr	flush = target_flush(move, &applied);
	XLogRecPtr	end = GetFlushRecPtr(NULL);
	bool		planned = !move->force && upgrade == 0;
	bool		late = is_late(move->force ? NEAR_US / 5 : NEAR_US);
	char		why[QDB_REASON_SIZE];

	if (planned && qdb_switchover_is_unsafe(move->target, why))
	{
		if (is_late(HARM_US))
			give_up(why);
	}
	else if (qdb_target_is_near(flush, applied, end, why) && (!planned || qdb_switchover_is_prepared(late, why)))
		go_to(planned || upgrade != 0 ? STEP_PREPARE : STEP_DRAIN);
	else if (late && move->force)
		begin_freeze();
	else if (late)
		give_up(why);
}

/* The time does not count against that of the freeze. */
static bool
features_delay_freeze(void)
{
	bool		delays = false;

	qdb_foreach_part(part, delays_freeze)
		delays |= part->delays_freeze();
	if (delays)
		step_us = qdb_now_us();
	return delays;
}

/* A NOTIFY in progress must finish first: once WAL is frozen, it could not. */
static bool
try_freeze(void)
{
	return (sickness[0] != '\0' || (!features_delay_freeze() && qdb_effects.prepare_carry())) && qdb_freeze_wal(&goal);
}

static bool
archives_first(void)
{
	return upgrade != 0 && qdb_upgrade_archives();
}

/* The archive takes only whole segments.  The switch thaws WAL, and does not count against the time of the freeze. */
static bool
try_freeze_for_archive(void)
{
	if (!try_freeze())
		return false;
	if (goal % wal_segment_size == 0)
		return true;
	qdb_switch_segment();
	step_us = qdb_now_us();
	return try_freeze() && goal % wal_segment_size == 0;
}

/* A transaction that is still open can never commit, and may be what keeps changing things. */
static void
check_preparations(void)
{
	is_prepared = preparations_hold();
	if (is_prepared)
		go_to(STEP_CATCH_UP);
	else if (++amends > MAX_AMENDS)
		give_up("the unlogged relations kept changing while writes were paused");
	else
	{
		qdb_thaw_wal();
		if (amends > 1)
			qdb_end_writers();
		go_to(STEP_AMEND);
	}
}

static void
freeze(bool force)
{
	if (archives_first() ? try_freeze_for_archive() : try_freeze())
		check_preparations();
	else if (is_late(FREEZE_US))
	{
		if (!force)
		{
			give_up("writes on the primary did not finish in time");
			return;
		}
		goal = GetFlushRecPtr(NULL);
		go_to(STEP_CATCH_UP);
	}
	else if (is_late(GRACE_US))
		qdb_end_writers();
}

/* Like the wait for consumers, this is limited by the longest pause of the upgrade. */
static void
await_archive(void)
{
	bool		begins = step != STEP_ARCHIVE;
	bool		failed;

	if (begins)
		go_to(STEP_ARCHIVE);
	if (qdb_last_segment_is_archived(begins, &failed))
		go_to(STEP_RELEASE);
	else if (failed)
	{
		keep_seat();
		qdb_abort_upgrade("the primary could not archive its last WAL");
	}
}

/* Does who shall have the last WAL have it?  Force does not wait for that long. */
static void
catch_up(const QdbMove *move)
{
	bool		sick = sickness[0] != '\0';
	XLogRecPtr	applied;
	bool		arrived;
	int64		limit_us = CATCH_UP_US;

	if (archives_first())
		limit_us = SWITCH_CATCH_UP_US * (int64) Max(wal_segment_size / SWITCH_BYTES, 1);
	qdb_wake_streamer();
	arrived = quorum_has(goal) && (sick || target_flush(move, &applied) >= goal);
	if (arrived && archives_first())
		await_archive();
	else if (arrived)
		go_to(STEP_RELEASE);
	else if (is_late(CATCH_UP_US) && (sick ? !qdb_is_async(qdb_co.state) : move->force))
		go_to(STEP_RELEASE);
	else if (is_late(limit_us))
		give_up("the last WAL did not reach the required nodes in time");
}

/*
 * qdb_give_seat_up_for
 *		This node is sick and another can take the seat.
 *
 * stuck: WAL does not reach the disk.  Strict reads end with the fence here, not
 * with the next turn: the RELEASE lets the others go on without a wait (I9).
 */
void
qdb_give_seat_up_for(QdbTrouble trouble, uint32 number, const char *why, bool stuck)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	if ((step != STEP_NONE && step != STEP_PREPARE) || grant == NULL || !qdb_grant_is_ours(grant) ||
		qdb_shared->seat.open_epoch != grant->epoch || qdb_co.now_us < next_sick_us)
		return;

	/* That step takes as long as the unlogged relations need. */
	if (step == STEP_PREPARE)
		give_up("the primary is unhealthy, and steps down instead");
	ereport(LOG, (errmsg("[failover] stepping down as primary: %s", why)));
	strlcpy(sickness, why, sizeof(sickness));
	release = (QdbCmdRelease) {.for_fault = true,.trouble = trouble,.step_downs = number};
	epoch = grant->epoch;
	begin_freeze();
	pg_atomic_write_u64(&qdb_shared->seat.lease_until, 0);
	if (stuck)
		go_to(STEP_RELEASE);
}

void
qdb_give_seat_up(const char *why, bool stuck)
{
	qdb_give_seat_up_for(0, 0, why, stuck);
}

static bool
begin_upgrade(const QdbGrant *grant)
{
	const QdbUpgrade *wanted = &qdb_co.state->upgrade;

	if (wanted->phase != QDB_UPGRADE_DRAINING || wanted->number == last_upgrade || wanted->epoch != grant->epoch ||
		qdb_shared->seat.open_epoch != grant->epoch)
		return false;
	upgrade = last_upgrade = wanted->number;
	epoch = grant->epoch;
	ereport(LOG, (errmsg("[failover] pausing writes for the upgrade to PostgreSQL %u", wanted->target)));
	go_to(STEP_NEAR);
	return true;
}

static bool
is_withdrawn(const QdbMove *move)
{
	if (upgrade != 0)
		return qdb_co.state->upgrade.phase != QDB_UPGRADE_DRAINING || qdb_co.state->upgrade.number != upgrade;
	return sickness[0] == '\0' && (move->target == 0 || move->time_us != move_time_us);
}

static void
take_step(const QdbGrant *grant, const QdbMove *move)
{
	switch (step)
	{
		case STEP_NONE:
			if (begin_upgrade(grant) || move->target == 0 || move->target == qdb_co.self.member ||
				move->epoch != grant->epoch || move->time_us == move_time_us ||
				!grant->opened || qdb_shared->seat.open_epoch != grant->epoch)
				return;
			move_time_us = move->time_us;
			epoch = grant->epoch;
			ereport(LOG, (errmsg("[failover] starting switchover to %s", qdb_member_label(move->target))));
			qdb_begin_preparation(move->target);
			go_to(STEP_NEAR);
			break;
		case STEP_NEAR:
			wait_until_near(move);
			break;
		case STEP_PREPARE:
			prepare(move);
			break;
		case STEP_AMEND:
			amend(move);
			break;
		case STEP_DRAIN:
			drain(move->force);
			break;
		case STEP_CONSUME:
			await_consumers();
			break;
		case STEP_FREEZE:
			freeze(move->force || sickness[0] != '\0');
			break;
		case STEP_CATCH_UP:
			catch_up(move);
			break;
		case STEP_ARCHIVE:
			await_archive();
			break;
		case STEP_RELEASE:
			propose_release(grant, sickness[0] != '\0' ? sickness : upgrade != 0 ? "major upgrade" : "switchover");
			break;
	}
}

void
qdb_handover_turn(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbMove *move = &qdb_co.state->move;
	Step		before;

	if (grant == NULL || !qdb_grant_is_ours(grant) || qdb_co.state->seat_released)
		return;
	if (step != STEP_RELEASE && qdb_shared->seat.releasing_epoch == grant->epoch)
	{
		/* An earlier process of this boot sent it: nothing takes it back. */
		qdb_fence_seat();
		epoch = grant->epoch;
		go_to(STEP_RELEASE);
	}
	if (step != STEP_NONE && step != STEP_RELEASE && is_withdrawn(move))
		keep_seat();

	/* A step that is done waits for no turn of the loop. */
	do
	{
		before = step;
		take_step(grant, move);
	} while (step > before);
}

bool
qdb_connected_are_majority(bool with_self)
{
	uint64		ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	if (with_self)
		ids[n++] = qdb_co.self.member;
	for (int i = 0; i < QDB_MAX_MEMBERS && n < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && qdb_peer_connected(peer))
			ids[n++] = peer->member;
	}
	return qdb_is_majority(qdb_co.state, ids, n);
}

/*
 * A frozen holder whose seat is released need not hurry to become a standby where the
 * others are a majority without it: until the next primary is open, it keeps the
 * session that asked for the switchover, and a moment longer for its answer.
 */
bool
qdb_handover_lingers(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	if (step != STEP_RELEASE || qdb_co.released_epoch != epoch || !qdb_connected_are_majority(false))
		return false;
	if (released_us == 0)
	{
		released_us = qdb_co.now_us;
		qdb_effects.dismiss_sessions();
	}
	if (upgrade != 0)
		return false;
	if (opened_us == 0 && grant != NULL && grant->opened && grant->epoch > epoch)
		opened_us = qdb_co.now_us;
	if (opened_us != 0)
		return qdb_co.now_us - opened_us < ANSWER_US;

	/* A primary in another region takes longer to open. */
	return qdb_co.now_us - released_us < (qdb_co.state->swap.active ? SWAP_LINGER_US : LINGER_US);
}

/* ---- the same steps for the last member, which restarts as an ordinary primary ---- */

/* Returns whether WAL is frozen and the features are prepared.  If "why" is set instead, writes have resumed. */
bool
qdb_freeze_for_leaving(char why[QDB_REASON_SIZE])
{
	char		failure[QDB_REASON_SIZE] = "writes did not finish in time";
	QdbHandoverStatus status = prepare_features(&(QdbMove) {0}, failure);

	if (!qdb_co.handing_over)
		step_us = qdb_co.now_us;
	if (status == QDB_HANDOVER_READY)
	{
		qdb_fence_seat();
		if (qdb_freeze_wal(&goal))
		{
			if (preparations_hold())
				return true;
			qdb_thaw_wal();
		}
		if (is_late(GRACE_US))
			qdb_end_writers();
	}
	if (status == QDB_HANDOVER_FAILED || is_late(LEAVE_US))
	{
		strlcpy(why, failure, QDB_REASON_SIZE);
		keep_seat();
	}
	return false;
}

/* Unless the server leaves after all, writes resume. */
void
qdb_end_freeze_for_leaving(bool leaves)
{
	if (leaves)
		qdb_call_parts(before_release, &(QdbCommand) {0}, goal);
	else
		keep_seat();
}

/* ---- the same steps at a shutdown, where they block ---- */

/* All backends end by themselves; what they insert until then is flushed. */
static bool
freeze_for_shutdown(void)
{
	qdb_co.now_us = qdb_now_us();
	begin_freeze();
	while (!is_late(FREEZE_US))
	{
		if (try_freeze())
			return true;
		if (is_late(GRACE_US))
			qdb_end_writers();
		qdb_shutdown_turn();
	}
	goal = GetFlushRecPtr(NULL);
	return false;
}

/* Another process can insert a record between the switch and the freeze. */
static bool
freeze_at_segment_end(void)
{
	bool		frozen = freeze_for_shutdown();

	for (int i = 0; frozen && i < MAX_SWITCHES && goal % wal_segment_size != 0; i++)
	{
		qdb_switch_segment();
		frozen = freeze_for_shutdown();
	}
	if (!frozen)
	{
		qdb_switch_segment();
		goal = GetFlushRecPtr(NULL);
	}
	return frozen;
}

/* Without a majority nobody takes over: there is nothing to wait for. */
static bool
is_alone(void)
{
	static int64 since_us = 0;

	if (qdb_connected_are_majority(true))
		since_us = 0;
	else if (since_us == 0)
		since_us = qdb_now_us();
	return since_us != 0 && qdb_now_us() - since_us > ALONE_US;
}

/* A switchover that has frozen WAL has not proposed its end yet. */
void
qdb_prepare_for_shutdown(bool hands_over)
{
	if (qdb_handover_is_for_sickness() || (qdb_shared->seat.epoch != 0 &&
										   qdb_shared->seat.releasing_epoch == qdb_shared->seat.epoch))
		return;
	qdb_thaw_wal();
	is_prepared = false;
	qdb_call_parts(before_shutdown, hands_over);
}

void
qdb_release_at_shutdown(bool switches)
{
	const QdbGrant *grant;

	epoch = qdb_shared->seat.epoch;
	upgrade = 0;
	if (switches ? freeze_at_segment_end() : freeze_for_shutdown())
		is_prepared = (is_prepared && qdb_shared->seat.releasing_epoch == epoch) || preparations_hold();
	else
		ereport(LOG, (errmsg("[failover] writes did not finish before shutdown, this node may restart with WAL that no other node has")));
	go_to(STEP_CATCH_UP);
	while (!quorum_has(goal) && !is_late(switches ? SWITCH_CATCH_UP_US : CATCH_UP_US) && !is_alone())
	{
		qdb_wake_streamer();
		qdb_shutdown_turn();
	}
	go_to(STEP_RELEASE);

	/* Without a majority nothing is proposed, but the features must still learn that WAL has ended. */
	qdb_call_parts(before_release, &(QdbCommand) {0}, is_prepared ? goal : InvalidXLogRecPtr);
	while (qdb_co.released_epoch != epoch && !is_late(10 * RELEASE_US) && !is_alone())
	{
		grant = qdb_current_grant(qdb_co.state);
		if (grant == NULL || !qdb_grant_is_ours(grant))
			break;
		propose_release(grant, "shutdown");
		qdb_shutdown_turn();
	}
}

bool
qdb_handover_is_released(void)
{
	return qdb_co.released_epoch == epoch;
}

bool
qdb_handover_is_for_sickness(void)
{
	return sickness[0] != '\0';
}
