/*-------------------------------------------------------------------------
 *
 * seat.c
 *		From a granted seat to an open gate.
 *
 *	in recovery			the log ends at the fork: promote onto the granted timeline
 *	promoted			write the epoch record: the seat is taken; secure the next boot
 *	record on a quorum	propose GATE_OPEN (I8)
 *	opened				serve
 *
 * Process: coordinator.  Writes the seat fields of QdbShared.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "postmaster/bgwriter.h"
#include "postmaster/pgarch.h"

#include "cluster/election/election.h"
#include "cluster/part.h"
#include "core/election/progress.h"

#define PROMOTE_US			(500 * 1000)
#define GATE_US				(100 * 1000)
#define CHECKPOINT_US		(1000 * 1000)	/* clients come back first */
#define AWAIT_US			(500 * 1000)	/* below any connect_timeout */
#define REPLAYED_BYTES		(16 * 1024 * 1024)

static uint64 secured_epoch = 0;	/* its holder's next boot is a standby's,
									 * durably */
static uint64 promoting_epoch = 0;
static int64 next_promote_us = 0;
static int64 next_gate_us = 0;
static int64 checkpoint_us = 0; /* when it is due; 0: it is not */

/* I6: opens only if the log ended exactly at the report that won. */
static bool
ends_at_fork(const QdbGrant *grant)
{
	const QdbEndOfWal *end = qdb_own_end_of_wal();
	char		why[QDB_REASON_SIZE];

	if (end == NULL)
		return false;
	if (end->end == grant->fork && end->timeline == grant->parent_timeline)
		return true;
	snprintf(why, sizeof(why), "WAL ends at %X/%X, but the node was elected with the timeline switch point %X/%X",
			 LSN_FORMAT_ARGS(end->end), LSN_FORMAT_ARGS((XLogRecPtr) grant->fork));
	qdb_set_problem(why);
	return false;
}

/*
 * A promotion that was begun and is superseded takes a crash cycle, and then replay
 * begins again at the last restartpoint: where there is more to replay than
 * open_timeout allows for, nobody would ever open.  So it is begun when replay is about
 * through, and what is replayed until then is replayed for the next seat too.
 *
 * Once it is told to promote, replay can end before a later timeline, or before WAL that was received ahead of it
 * (postgres.md 121).
 */
static bool
is_replayed(const QdbGrant *grant)
{
	TimeLineID	timeline;
	XLogRecPtr	replayed = GetXLogReplayRecPtr(&timeline);

	return timeline >= grant->parent_timeline && replayed >= Min(qdb_shared->ahead.end.lsn, grant->fork) &&
		replayed + (qdb_effects.recovery_awaits_wal() ? REPLAYED_BYTES : QDB_CURRENT_BYTES) >= grant->fork;
}

static bool
features_are_ready(const QdbGrant *grant)
{
	bool		ready = true;

	qdb_foreach_part(part, before_promotion)
		ready &= part->before_promotion(grant);
	return ready;
}

static void
promote(const QdbGrant *grant)
{
	char		why[QDB_REASON_SIZE] = "";

	qdb_clear_replay();
	if (promoting_epoch == grant->epoch)
	{
		if (qdb_effects.promotion_done(grant, why) < 0)
		{
			qdb_set_problem(why);
			promoting_epoch = 0;
			next_promote_us = qdb_co.now_us + PROMOTE_US;
		}
		return;
	}
	if (qdb_co.now_us < next_promote_us || qdb_shared->promise.epoch != grant->epoch ||
		!ends_at_fork(grant) || !is_replayed(grant) || !features_are_ready(grant))
		return;
	qdb_effects.expect_carried(qdb_co.state);
	if (qdb_effects.promote(qdb_co.state, grant, why))
	{
		promoting_epoch = grant->epoch;
		qdb_set_problem("");
		return;
	}
	qdb_set_problem(why);
	next_promote_us = qdb_co.now_us + PROMOTE_US;
}

/* I15: before the gate opens, and while the others get the epoch record. */
static bool
secure_next_boot(const QdbGrant *grant)
{
	if (secured_epoch == grant->epoch)
		return true;
	if (!qdb_effects.secure_boot())
	{
		qdb_set_problem("could not write file \"standby.signal\"");
		return false;
	}

	/*
	 * I26: the startup process holds this lock from the end of recovery until
	 * pg_control says that the server is a primary.
	 */
	LWLockAcquire(ControlFileLock, LW_SHARED);
	LWLockRelease(ControlFileLock);
	secured_epoch = grant->epoch;
	qdb_set_problem("");
	return true;
}

/* PostgreSQL has ended recovery: the epoch record comes before anything is served. */
static void
take_seat(const QdbGrant *grant)
{
	xl_qdb_epoch record = {0};
	XLogRecPtr	end;
	char		why[QDB_REASON_SIZE] = "";
	int			done = qdb_effects.promotion_done(grant, why);

	if (done < 0)
		qdb_set_problem(why);
	if (done <= 0)
		return;
	qdb_foreach_part(part, after_promotion)
	{
		if (!part->after_promotion())
		{
			qdb_set_problem("could not finish the promotion; see the server log");
			return;
		}
	}

	record.format = QDB_EPOCH_FORMAT;
	record.timeline = grant->timeline;
	record.epoch = grant->epoch;
	record.incarnation = qdb_co.self.incarnation;
	record.boot = qdb_co.self.boot;
	record.cluster_hash = qdb_cluster_hash(qdb_co.self.cluster_id);
	(void) qdb_write_epoch_record(&record, &end);

	pg_atomic_write_u64(&qdb_shared->quorum.lsn, 0);
	pg_atomic_write_u64(&qdb_shared->quorum.epoch, grant->epoch);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->seat.record_end = end;
	qdb_shared->seat.timeline = grant->timeline;
	qdb_shared->seat.epoch = grant->epoch;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_set_problem("");
	qdb_wake_streamer();
	(void) secure_next_boot(grant);
}

static void
propose_gate(const QdbGrant *grant)
{
	QdbCommand	command;

	if (qdb_co.now_us < next_gate_us)
		return;
	if (!secure_next_boot(grant))
	{
		next_gate_us = qdb_co.now_us + GATE_US;
		return;
	}
	next_gate_us = qdb_co.now_us + GATE_US;
	memset(&command, 0, sizeof(command));
	command.type = QDB_CMD_GATE_OPEN;
	command.epoch = grant->epoch;
	command.grant = *grant;
	(void) qdb_propose(&command, NULL, 0, 0);
}

/*
 * PostgreSQL spreads the checkpoint after a promotion over minutes.  Until it has ended the
 * control file names the old timeline, which backup tools refuse, and a crash replays all since.
 */
void
qdb_promotion_checkpoint_tick(void)
{
	if (checkpoint_us == 0 || qdb_co.now_us < checkpoint_us)
		return;
	checkpoint_us = 0;
	RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
}

static void
open_gate(const QdbGrant *grant)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->seat.open_epoch = grant->epoch;
	SpinLockRelease(&qdb_shared->mutex);
	ereport(LOG, (errmsg("[failover] primary of epoch %llu is accepting writes on timeline %u",
						 (unsigned long long) grant->epoch, grant->timeline)));
	qdb_wake_streamer();
	checkpoint_us = qdb_co.now_us + CHECKPOINT_US;
	/* It has waited for this. */
	if (XLogArchivingActive())
		PgArchWakeup();
}

/*
 * New sessions wait while the seat may come to this node.  Their clients would otherwise try one node after the
 * other, and each attempt takes a processor from the promotion.  They wait once for each time without a
 * primary, so replicas of a cluster that stays without one let readers in at once.
 */
void
qdb_arrivals_tick(void)
{
	static int64 since_us = 0;	/* no primary from then on; 0: there is one */
	static uint64 served_epoch = 0;
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	bool		ours = grant != NULL && qdb_grant_is_ours(grant);
	bool		may_come;
	uint64		until;

	qdb_effects.carry_tick();
	if (grant != NULL && grant->opened && (!ours || qdb_may_write()))
		served_epoch = grant->epoch;
	if (served_epoch == qdb_co.state->epoch)
		since_us = 0;
	else if (since_us == 0)
		since_us = qdb_co.now_us;
	may_come = grant != NULL ? ours : RecoveryInProgress() && (qdb_co.why_not[0] == '\0' || qdb_co.reserved);
	until = since_us != 0 && may_come ? since_us + AWAIT_US : 0;
	if (pg_atomic_exchange_u64(&qdb_shared->seat.awaited_until, until) != until)
		ConditionVariableBroadcast(&qdb_shared->seat.decided);
}

void
qdb_seat_turn(QdbNodeStep step, const QdbGrant *grant)
{
	switch (step)
	{
		case QDB_STEP_PROMOTE:
			/* The leader may have chosen this node by an older heartbeat. */
			if (qdb_why_features_object()[0] == '\0')
				promote(grant);
			break;
		case QDB_STEP_TAKE_SEAT:
			take_seat(grant);
			break;
		case QDB_STEP_PROPOSE_GATE:
			propose_gate(grant);
			break;
		case QDB_STEP_OPEN_GATE:
			open_gate(grant);
			break;
		default:
			break;
	}
}
