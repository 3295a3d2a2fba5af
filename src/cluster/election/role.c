/*-------------------------------------------------------------------------
 *
 * role.c
 *		This node's own steps, by what the replicated state says.
 *
 * Which step it is decides qdb_node_step (core/election/steps.c); here it is carried out:
 *
 *	stop		fence, demote
 *	answer		a voter: park, wait for leases, promise, scan, report; others: park, promise
 *	follow		promise, match histories, stream
 *	the rest	seat.c
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "server/receiver.h"

#include "base/status.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"
#include "core/election/progress.h"
#include "core/election/raft_loss.h"
#include "core/rules.h"
#include "core/upgrade/upgrade.h"
#include "server/server.h"

#define REPORT_US			(200 * 1000)
#define DEMOTE_US			(1000 * 1000)
#define LIMITS_US			(500 * 1000)
#define MATCH_US			(1000 * 1000)

static int64 next_report_us = 0;
static int64 next_demote_us = 0;
static int64 next_match_us = 0;
static uint64 matched_epoch = 0;	/* histories were compared for it */

/* A writable server without the seat becomes a standby; does not return when it works (I15). */
static void
stop_primary(const char *reason)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->seat.open_epoch = 0;
	qdb_shared->seat.fenced = true;
	SpinLockRelease(&qdb_shared->mutex);

	/*
	 * Fenced it is; a postmaster that hangs would only leave it without a
	 * coordinator.
	 */
	if (qdb_co.now_us < next_demote_us || qdb_postmaster_hangs())
		return;
	next_demote_us = qdb_co.now_us + DEMOTE_US;
	qdb_effects.demote(reason);
}

/*
 * I2: from promising on no WAL of an older epoch is taken or acknowledged, then
 * the receiver ends, then the promise becomes durable.  True once it is.
 */
static bool
make_promise(uint64 epoch, bool will_report)
{
	bool		held;

	if (qdb_shared->promise.epoch >= epoch)
		return true;
	SpinLockAcquire(&qdb_shared->mutex);
	held = qdb_clone_holds();
	if (!held)
	{
		qdb_shared->promise.making = epoch;
		qdb_shared->target.epoch = 0;
		qdb_shared->target.member = 0;
		qdb_shared->target.donor = false;
	}
	SpinLockRelease(&qdb_shared->mutex);
	if (held)
		return false;
	qdb_forget_end_of_wal();
	if (!qdb_effects.park_receiver())
		return false;
	if (will_report && qdb_lease_blocks_report())	/* I9 */
		return false;
	if (!qdb_promise_store(epoch))
	{
		qdb_set_problem("could not write the current election epoch to disk");
		return false;
	}
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->promise.epoch = epoch;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_skip_scan_delay();
	next_report_us = 0;
	return true;
}

/* Without a majority a report is repeated for as long as that lasts; one line says it all. */
static void
log_report(const QdbCommand *command)
{
	static uint64 logged_epoch = 0;
	static uint64 logged_end = 0;

	if (logged_epoch == command->epoch && logged_end == command->report.end_lsn)
		return;
	logged_epoch = command->epoch;
	logged_end = command->report.end_lsn;
	ereport(LOG, (errmsg("[failover] reporting WAL position for the election of epoch %llu: WAL ends at %X/%X of timeline %u, epoch %llu",
						 (unsigned long long) command->epoch, LSN_FORMAT_ARGS((XLogRecPtr) command->report.end_lsn),
						 command->report.last_timeline, (unsigned long long) command->report.last_epoch)));
}

/* Repeated until the state has the report, of this very boot. */
static void
send_report(const QdbEndOfWal *end)
{
	const QdbReport *report = qdb_report_of(qdb_co.state, qdb_co.self.member);
	QdbCommand	command;

	if (report != NULL && report->boot == qdb_co.self.boot &&
		report->incarnation == qdb_co.self.incarnation && report->end_lsn == end->end &&
		report->last_epoch == end->epoch)
		return;
	if (qdb_co.now_us < next_report_us)
		return;
	next_report_us = qdb_co.now_us + REPORT_US;
	memset(&command, 0, sizeof(command));
	command.type = QDB_CMD_REPORT;
	command.epoch = qdb_shared->promise.epoch;
	command.report.member = qdb_co.self.member;
	command.report.incarnation = qdb_co.self.incarnation;
	command.report.boot = qdb_co.self.boot;
	command.report.last_epoch = end->epoch;
	command.report.last_timeline = end->timeline;
	command.report.end_lsn = end->end;
	log_report(&command);

	/* The leader has to know of damage, and of commits that this node lacks, before it decides. */
	qdb_check_floor();
	qdb_send_heartbeat_now(qdb_raft_leader(qdb_co.raft));
	(void) qdb_propose(&command, NULL, 0, 0);
}

/* I29: the report then counts only for a winner that has all that this node may have acknowledged. */
static void
report_damaged(const QdbState *state, QdbWalMark upto)
{
	const QdbGrant *grant = qdb_grant_of_timeline(state, upto.timeline);
	QdbEndOfWal had = {.timeline = upto.timeline,.end = upto.lsn};

	if (grant == NULL)
		return;
	had.epoch = grant->epoch;
	send_report(&had);
}

/* An epoch is open and this node is in recovery. */
static void
answer_epoch(const QdbState *state)
{
	bool		voter = qdb_counts_as_voter(state, qdb_co.self.member);
	const QdbEndOfWal *end;

	qdb_clear_replay();
	if (!make_promise(state->epoch, voter) || !voter)
		return;
	if (qdb_take_donation(state))
	{
		next_report_us = 0;		/* the next one is no repetition */
		return;
	}
	end = qdb_own_end_of_wal();
	if (end == NULL)
		end = qdb_own_early_end();
	if (end == NULL || (end->consistent_at != InvalidXLogRecPtr && !qdb_may_report_early(state, qdb_co.self.member)))
		return;
	if (QDB_KEEPS(QDB_RULE_FLOOR, qdb_wal_is_damaged()))
		report_damaged(state, end->damaged_upto);
	else
		send_report(end);
	qdb_give_donation(state, end);
}

/* I26: before consistency, a node cannot choose between a trim and a rewind.  It follows only if it needs neither. */
static const QdbEndOfWal *
end_to_follow_from(const QdbState *state, const QdbGrant *grant)
{
	const QdbEndOfWal *end = qdb_own_end_of_wal();
	uint64		limit;

	if (end != NULL)
		return end;
	end = qdb_own_early_end();
	if (end == NULL || !qdb_history_limit(state, grant, end->last_timeline, &limit))
		return NULL;
	return end->last <= limit ? end : NULL;
}

/* Somebody else holds the seat and this node is in recovery (I3). */
static void
follow_holder(const QdbState *state, const QdbGrant *grant)
{
	const QdbMember *holder = qdb_member_by_id(state, grant->holder);
	const QdbMember *source;
	const QdbEndOfWal *end;
	char		why[QDB_REASON_SIZE] = "";
	int			match;

	if (!grant->opened)
		qdb_clear_replay();
	if (!make_promise(grant->epoch, false) || holder == NULL)
		return;
	/* An earlier process of this boot may have set the target already. */
	if (qdb_shared->target.epoch == grant->epoch)
	{
		source = qdb_stream_source(grant, holder);
		if (qdb_shared->target.member != source->id ||
			qdb_shared->target.port != source->replication_port ||
			strcmp(qdb_shared->target.host, source->host) != 0)
			qdb_set_target(source, grant->epoch, false);
		qdb_leave_other_source();
		return;
	}
	if (matched_epoch == grant->epoch || qdb_co.now_us < next_match_us)
		return;
	end = end_to_follow_from(state, grant);
	if (end == NULL)
		return;
	match = qdb_effects.match_history(state, grant, end, why);
	if (match < 0)
	{
		qdb_set_problem(why[0] != '\0' ? why : "WAL has diverged from the primary's timeline history");
		next_match_us = qdb_now_us() + MATCH_US;
		if (match != QDB_NEEDS_REWIND)
			return;
		matched_epoch = grant->epoch;
		qdb_want_rewind(why);
		return;
	}
	matched_epoch = grant->epoch;
	qdb_note_trim();
	qdb_forget_rewind();
	qdb_set_problem("");
	qdb_set_target(holder, grant->epoch, false);
}

/*
 * The primary's limits count as soon as it has said them, what the WAL demands for as long as
 * it lasts; replay may be paused at either.
 */
static const char *
lacking_limits(bool in_recovery)
{
	static char why[QDB_REASON_SIZE];
	static int64 next_us = 0;
	int32		own[QDB_NLIMITS];
	int32		wanted[QDB_NLIMITS];

	if (!in_recovery || qdb_is_witness())
		return "";
	if (qdb_co.now_us < next_us)
		return why;
	next_us = qdb_co.now_us + LIMITS_US;
	qdb_own_limits(own);
	qdb_wanted_limits(wanted);
	if (qdb_limits_suffice(own, wanted, why))
		(void) qdb_effects.limits_demanded(why);
	return why;
}

/*
 * If replay is paused because a limit is too low, the existing stream still acknowledges commits.
 * But only the startup process can start another stream or finish recovery, so from then on the
 * node is of no use to the quorum.  A crash restart raises the limit.
 */
static void
restart_for_limits(void)
{
	char		why[QDB_REASON_SIZE];

	if (qdb_co.now_us < next_demote_us || qdb_postmaster_hangs() || qdb_effects.limits_demanded(why))
		return;
	next_demote_us = qdb_co.now_us + DEMOTE_US;
	qdb_effects.demote(why);
}

/* I22.  The state may also be one from before the upgrade, while the log is applied again. */
static const char *
version_reason(void)
{
	if (qdb_upgrade_admits(qdb_co.state, qdb_server_version() / 10000))
		return "";
	return "the cluster has another major version of PostgreSQL; run \"quantadb upgrade\" on this node";
}

/* Reasons that do not come from a step. */
static const char *
standing_reason(const QdbMember *self)
{
	if (self == NULL)
		return qdb_why_not_in_state();
	if (self->role == QDB_ROLE_LEARNER)
		return "the node is a learner, and becomes a voter once it has caught up and the number of voters would be odd";
	if (self->role != QDB_ROLE_VOTER)
		return "the node is not a voter";
	if (!qdb_is_data_voter(self))
		return QDB_WITNESS_WHY;
	if (self->priority <= 0)
		return "quantadb.priority is 0";
	return qdb_why_features_object();
}

static XLogRecPtr
current_wal_end(bool in_recovery)
{
	TimeLineID	timeline;
	XLogRecPtr	end;

	if (!in_recovery)
		return GetFlushRecPtr(NULL);
	end = GetXLogReplayRecPtr(NULL);
	if (qdb_shared->receiver.epoch != 0)
		end = Max(end, qdb_received_end(&timeline));
	return Max(end, qdb_scanned_end());
}

void
qdb_refresh_wal_end(void)
{
	if (qdb_shared->node_state == QDB_NODE_REPLICA && !qdb_shared->joining && RecoveryInProgress())
		qdb_co.wal_end = current_wal_end(true);
}

/* Such a node acknowledges commits, but can neither answer queries nor be elected. */
static bool
follows_early(bool in_recovery)
{
	return in_recovery && GetXLogReplayRecPtr(NULL) < qdb_shared->target.consistent_at;
}

static int
current_node_state(bool in_recovery)
{
	if (!in_recovery)
	{
		if (qdb_shared->seat.open_epoch != 0 && !qdb_shared->seat.fenced)
			return QDB_NODE_PRIMARY;
		return QDB_NODE_FENCED;
	}
	if (follows_early(in_recovery))
		return QDB_NODE_STANDBY;
	if (qdb_shared->target.epoch != 0 && qdb_shared->receiver.epoch == qdb_shared->target.epoch)
		return qdb_receiver_lacks_space(qdb_co.now_us) ? QDB_NODE_FOLLOWER : QDB_NODE_REPLICA;
	return qdb_problem()[0] != '\0' ? QDB_NODE_STANDBY : QDB_NODE_FOLLOWER;
}

static void
publish_role(bool in_recovery)
{
	const char *reason = lacking_limits(in_recovery);
	int			node_state = current_node_state(in_recovery);

	if (reason[0] != '\0' && node_state != QDB_NODE_REPLICA)
		restart_for_limits();
	if (qdb_lacks_raft_log(qdb_co.self.member))
		reason = QDB_RAFT_LOST_WHY;
	if (reason[0] == '\0')
		reason = version_reason();
	if (reason[0] == '\0')
		reason = qdb_problem();
	if (reason[0] == '\0' && follows_early(in_recovery))
		reason = QDB_NOT_CONSISTENT;
	if (reason[0] == '\0')
		reason = qdb_sickness();
	if (reason[0] == '\0')
		reason = qdb_disqualifying_damage();
	if (reason[0] == '\0')
		reason = standing_reason(qdb_self_member());
	qdb_co.reserved = reason[0] == '\0' && qdb_reservation()[0] != '\0';
	if (qdb_co.reserved)
		reason = qdb_reservation();

	strlcpy(qdb_co.why_not, reason, sizeof(qdb_co.why_not));
	qdb_co.wal_end = current_wal_end(in_recovery);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->node_state = node_state;
	qdb_shared->wal_end = qdb_co.wal_end;
	strlcpy(qdb_shared->why_not, qdb_co.why_not, sizeof(qdb_shared->why_not));
	SpinLockRelease(&qdb_shared->mutex);
}

/* A member that the others have removed stops: nobody else tells it (postgres.md 64). */
static void
leave_cluster(bool in_recovery)
{
	qdb_set_problem("the node was removed from the cluster");
	qdb_clear_target();
	qdb_learn_removal();
	if (!in_recovery)
		stop_primary("this node was removed from the cluster");
}

static void
take_step(const QdbState *state, bool in_recovery)
{
	const QdbGrant *grant = qdb_current_grant(state);
	QdbNodeView view = {
		.self = qdb_self_boot(),
		.in_recovery = in_recovery,
		.promoting = qdb_effects.promoting(),
		.promised = qdb_shared->promise.epoch,
		.seat_epoch = qdb_shared->seat.epoch,
		.open_epoch = qdb_shared->seat.open_epoch,
		.record_end = qdb_shared->seat.record_end,
		.quorum_epoch = pg_atomic_read_u64(&qdb_shared->quorum.epoch),
		.quorum_lsn = pg_atomic_read_u64(&qdb_shared->quorum.lsn)
	};
	QdbNodeStep step = qdb_node_step(state, &view);

	if (version_reason()[0] != '\0' && step != QDB_STEP_STOP && step != QDB_STEP_LEAVE)
		step = QDB_STEP_NONE;
	if (step != QDB_STEP_ANSWER)
		qdb_end_donation();

	switch (step)
	{
		case QDB_STEP_NONE:
			break;
		case QDB_STEP_LEAVE:
			leave_cluster(in_recovery);
			break;
		case QDB_STEP_STOP:
			if (qdb_handover_lingers())
				break;
			stop_primary(grant == NULL ? "an election for a new primary has started" : "this node is not the elected primary");
			break;
		case QDB_STEP_ANSWER:
			answer_epoch(state);
			break;
		case QDB_STEP_FOLLOW:
			follow_holder(state, grant);
			break;
		case QDB_STEP_PROMOTE:

			/*
			 * I1: a reverted disk repeats boot numbers.  The real winner has promised the epoch, and ends recovery
			 * before the gate opens.  The leader calls an election when it sees the next boot.
			 */
			if (grant->opened || view.promised != grant->epoch)
				stop_primary("an earlier instance of this node was elected, and the disk has gone back in time");
			else
				qdb_seat_turn(step, grant);
			break;
		default:
			qdb_seat_turn(step, grant);
	}
}

void
qdb_role_turn(void)
{
	bool		in_recovery = RecoveryInProgress();

	take_step(qdb_co.state, in_recovery);
	qdb_effects.ahead_tick(qdb_co.state);
	qdb_promotion_checkpoint_tick();
	publish_role(in_recovery);
	qdb_lost_floor_tick();
}
