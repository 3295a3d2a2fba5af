/*-------------------------------------------------------------------------
 *
 * local_state.c
 *		Local election state: why this node cannot become primary, where its WAL
 *		ends, whether it is fenced, and which node its WAL receiver follows.
 *
 * The state is set by role.c, seat.c and donation.c.
 *
 */
#include "postgres.h"

#include "access/xlogrecovery.h"
#include "server/receiver.h"

#include "cluster/election/election.h"
#include "cluster/replicas/replicas.h"
#include "core/rules.h"

#define SCAN_US				(100 * 1000)
#define DAMAGED_SCAN_US		(1000 * 1000)
#define LONG_RECOVERY_US	(1500 * 1000)	/* a shorter one is waited for */
#define CLEAR_US			(5 * 1000)

static char problem[QDB_REASON_SIZE];
static bool have_end = false;
static uint64 end_epoch = 0;	/* promised epoch when own_end was scanned */
static TimeLineID end_granted;	/* greatest granted timeline at that time */
static QdbEndOfWal own_end;
static QdbEndOfWal early_end;	/* valid until replay reaches its consistent_at */
static int64 next_scan_us = 0;
static int64 next_clear_us = 0;

void
qdb_set_problem(const char *text)
{
	if (text[0] != '\0' && strcmp(text, problem) != 0)
		ereport(LOG, (errmsg("[failover] %s", text)));
	strlcpy(problem, text, sizeof(problem));
}

const char *
qdb_problem(void)
{
	return problem;
}

void
qdb_clear_replay(void)
{
	if (qdb_co.now_us < next_clear_us)
		return;
	next_clear_us = qdb_co.now_us + CLEAR_US;
	qdb_effects.end_blocking_queries();
}

void
qdb_forget_end_of_wal(void)
{
	have_end = false;
	early_end.consistent_at = InvalidXLogRecPtr;
}

static bool
has_early_end(void)
{
	return GetXLogReplayRecPtr(NULL) < early_end.consistent_at;
}

void
qdb_skip_scan_delay(void)
{
	next_scan_us = 0;
}

XLogRecPtr
qdb_scanned_end(void)
{
	return have_end ? own_end.end : has_early_end() ? early_end.end : 0;
}

bool
qdb_wal_is_damaged(void)
{
	return have_end && own_end.damaged_upto.timeline != 0;
}

bool
qdb_scan_awaits_replay(void)
{
	return own_end.awaits_replay;
}

const QdbEndOfWal *
qdb_own_end_of_wal(void)
{
	static bool was_consistent = false; /* at the last scan */
	bool		consistent = HotStandbyActive();
	char		why[QDB_REASON_SIZE] = "";

	/* WAL that did not count may belong to a grant that this node had not applied yet, as after a restart. */
	if (own_end.timeline != own_end.last_timeline && end_granted != qdb_co.state->greatest_timeline)
		have_end = false;
	/* The WAL may have been repaired. */
	if (qdb_wal_is_damaged() && qdb_co.now_us >= next_scan_us)
		have_end = false;
	if (have_end && end_epoch == qdb_shared->promise.epoch)
		return &own_end;
	/* The streamer wakes this process when recovery reaches consistency. */
	if ((qdb_co.now_us < next_scan_us && consistent == was_consistent) || !qdb_effects.park_receiver())
		return NULL;
	was_consistent = consistent;
	have_end = qdb_effects.end_of_wal(qdb_co.state, &own_end, why);
	end_epoch = qdb_shared->promise.epoch;
	end_granted = qdb_co.state->greatest_timeline;
	next_scan_us = qdb_now_us() + (qdb_wal_is_damaged() ? DAMAGED_SCAN_US : SCAN_US);
	qdb_set_problem(have_end && !qdb_wal_is_damaged() ? "" : why);
	return have_end ? &own_end : NULL;
}

const QdbEndOfWal *
qdb_own_early_end(void)
{
	static int64 next_us = 0;
	static TimeLineID granted;	/* as end_granted */
	char		why[QDB_REASON_SIZE];

	if (HotStandbyActive() || GetXLogReplayRecPtr(NULL) == InvalidXLogRecPtr || qdb_is_witness() ||
		!QDB_KEEPS(QDB_RULE_EARLY_SCAN, qdb_counts_as_voter(qdb_co.state, qdb_co.self.member)))
		return NULL;
	if (next_us == 0)
		next_us = qdb_co.now_us + LONG_RECOVERY_US;
	if (has_early_end() && granted == qdb_co.state->greatest_timeline)
		return &early_end;
	if (qdb_co.now_us < next_us || !qdb_effects.park_receiver())
		return NULL;
	granted = qdb_co.state->greatest_timeline;
	if (!qdb_effects.early_end_of_wal(qdb_co.state, &early_end, why))
		early_end.consistent_at = InvalidXLogRecPtr;
	if (has_early_end())
		return &early_end;
	next_us = qdb_now_us() + DAMAGED_SCAN_US;
	return NULL;
}

void
qdb_fence_seat(void)
{
	if (!qdb_co.handing_over)
		qdb_co.fenced_unix_us = qdb_unix_us();
	qdb_co.handing_over = true;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->seat.fenced = true;
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_clear_target(void)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->target.epoch = 0;
	qdb_shared->target.member = 0;
	qdb_shared->target.donor = false;
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_drop_donor(void)
{
	if (!qdb_shared->target.donor)
		return;
	qdb_clear_target();
	qdb_forget_end_of_wal();
}

void
qdb_set_target(const QdbMember *holder, uint64 epoch, bool donor)
{
	XLogRecPtr	scanned = qdb_scanned_end();
	XLogRecPtr	consistent_at = early_end.consistent_at;

	/* The receiver will append WAL, which invalidates the last scan. */
	qdb_forget_end_of_wal();
	SpinLockAcquire(&qdb_shared->mutex);
	if (scanned != InvalidXLogRecPtr)
		qdb_shared->target.own_end = scanned;
	if (consistent_at != InvalidXLogRecPtr)
		qdb_shared->target.consistent_at = consistent_at;
	if (!qdb_clone_holds())
	{
		strlcpy(qdb_shared->target.host, holder->host, sizeof(qdb_shared->target.host));
		qdb_shared->target.port = holder->replication_port;
		qdb_shared->target.member = holder->id;
		qdb_shared->target.donor = donor;
		qdb_shared->target.epoch = epoch;
	}
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_receiver();		/* it may be waiting for a target */
	ereport(LOG, (errmsg("[replication] following node \"%s\" in epoch %llu",
						 holder->name, (unsigned long long) epoch)));
}
