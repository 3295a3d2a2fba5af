/*-------------------------------------------------------------------------
 *
 * measure.c
 *		Sample the replay of this standby, and unblock it if the limit requires that.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "backlog/backlog.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "utils/wait_event.h"

#include "cluster/election/election.h"
#include "cluster/internal.h"
#include "core/backlog/meter.h"
#include "core/backlog/throttle.h"

#define REPEAT_US		(60 * 1000 * 1000)

/* During recovery, no auxiliary process but the startup process has one of these waits. */
static void
note_waits(QdbReplaySample *sample)
{
	for (uint32 i = MaxBackends; i < ProcGlobal->allProcCount; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		uint32		event = proc->wait_event_info;

		if (proc->pid == 0)
			continue;

		/* These are among the obstacles that failover/obstacles.c removes in an election. */
		if (proc->waitLock != NULL || event == WAIT_EVENT_RECOVERY_CONFLICT_SNAPSHOT ||
			event == WAIT_EVENT_RECOVERY_CONFLICT_TABLESPACE || event == WAIT_EVENT_PROC_SIGNAL_BARRIER)
			sample->held = true;

		/* A flush ends within a record only at a page boundary (postgres.md 106). */
		if (event == WAIT_EVENT_RECOVERY_WAL_STREAM || event == WAIT_EVENT_RECOVERY_RETRIEVE_RETRY_INTERVAL)
			sample->may_lack_rest = sample->end % XLOG_BLCKSZ == 0;
	}
}

/* A pause is an administrator's decision, which only an election overrules. */
static int64
unblock_after_us(void)
{
	QdbRehearsalNode nodes[QDB_MAX_MEMBERS];
	QdbSuccessors view;

	if (!qdb_co.pace.held || qdb_max_failover_ms == 0 || GetRecoveryPauseState() != RECOVERY_NOT_PAUSED)
		return -1;
	view = qdb_collect_successors(nodes);
	return qdb_unblock_after_us(&view, qdb_co.self.member, qdb_max_failover_ms * INT64CONST(1000));
}

static void
unblock_if_needed(void)
{
	static int64 next_report_us = 0;
	static int64 since_us = 0;
	static XLogRecPtr blocked_at = InvalidXLogRecPtr;
	int64		after_us = unblock_after_us();

	if (after_us < 0 || blocked_at != qdb_co.pace.replayed)
		since_us = qdb_co.now_us;
	blocked_at = qdb_co.pace.replayed;
	if (after_us < 0 || qdb_co.now_us - since_us < after_us)
		return;
	if (qdb_co.now_us >= next_report_us)
	{
		next_report_us = qdb_co.now_us + REPEAT_US;
		ereport(LOG,
				(errmsg("[replication] canceling queries to keep a failover within quantadb.max_failover_time"),
				 errdetail("Replay is blocked or paused on every node that could become the primary.")));
	}
	qdb_clear_replay();
}

void
qdb_measure_replay_tick(void)
{
	static QdbReplayMeter meter;
	QdbReplaySample sample = {.end = qdb_co.wal_end};

	if (!RecoveryInProgress() || qdb_is_router_member())
	{
		qdb_co.pace = (QdbPace) {0};
		return;
	}
	sample.time_us = qdb_now_us();
	sample.replayed = GetXLogReplayRecPtr(NULL);
	sample.held = GetRecoveryPauseState() == RECOVERY_PAUSED || GetStartupBufferPinWaitBufId() >= 0;
	note_waits(&sample);
	qdb_co.pace = qdb_measure_pace(&meter, &sample);
	unblock_if_needed();
}
