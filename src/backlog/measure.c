/*-------------------------------------------------------------------------
 *
 * measure.c
 *		Sample the replay of this standby.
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

#include "cluster/internal.h"
#include "core/backlog/meter.h"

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
}
