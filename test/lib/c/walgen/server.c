/*
 * server.c
 *		The shared memory and recovery state of a standby, as the code under test sees them.
 */
#include "walgen.h"

#include "utils/memutils.h"

#include "base/datadir/floor.h"
#include "base/datadir/history_copy.h"

NodeState  *node;

/* The first violation of a case is kept. */
void
violation(const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	if (node->violation[0] == '\0')
		vsnprintf(node->violation, sizeof(node->violation), format, arguments);
	va_end(arguments);
}

/* Sets the replay position, and writes it to the control file as the minimum recovery point. */
void
set_replayed(Point replayed, DBState state)
{
	ControlFileData *control = &node->control;
	char		bytes[PG_CONTROL_FILE_SIZE] = {0};

	node->replayed = replayed;
	control->system_identifier = GetSystemIdentifier();
	control->pg_control_version = PG_CONTROL_VERSION;
	control->state = state;
	control->checkPoint = wal->checkpoint.redo;
	control->checkPointCopy = wal->checkpoint;
	control->minRecoveryPoint = replayed.lsn;
	control->minRecoveryPointTLI = replayed.timeline;
	control->wal_log_hints = true;
	control->xlog_seg_size = wal_segment_size;
	INIT_CRC32C(control->crc);
	COMP_CRC32C(control->crc, control, offsetof(ControlFileData, crc));
	FIN_CRC32C(control->crc);
	memcpy(bytes, control, sizeof(*control));
	write_file(XLOG_CONTROL_FILE, bytes, sizeof(bytes));
}

void
reset_node(void)
{
	if (node == NULL)
	{
		node = MemoryContextAlloc(TopMemoryContext, sizeof(NodeState));
		qdb_shared = MemoryContextAlloc(TopMemoryContext, sizeof(QdbShared));
	}
	memset(node, 0, offsetof(NodeState, stacks));
	write_directory();
	set_replayed(wal->replayed, DB_IN_ARCHIVE_RECOVERY);
}

/* The first process of a case also writes the member's own files. */
void
become_member(void)
{
	TimeLineID	reached = node->control.minRecoveryPointTLI;

	memset(qdb_shared, 0, sizeof(QdbShared));
	qdb_shared->state = wal->state;
	qdb_shared->member = true;
	qdb_shared->identity.member = qdb_shared->identity.incarnation = qdb_shared->identity.boot = 1;
	qdb_shared->promise.epoch = qdb_shared->promise.making = wal->state.epoch;
	qdb_lost_wal_limit_mb = 64;
	qdb_debug_apply_stop = -1;
	if (node->processes++ > 0)
		return;
	(void) qdb_reset_floor();
	if (!node->skips_floor && !is_removed("floor"))
		qdb_raise_floor(wal->end.timeline, wal->end.lsn);
	if (wal->has_history_copy && reached > 1)
		qdb_save_history(reached, wal->timelines[reached].history);
}

/* ---- functions that are replaced ---- */

static bool
no_repair_runs(void)
{
	return true;
}

/* The real tables would bring in the whole extension. */
const void *__wrap_qdb_features[] = {NULL};
const QdbEffects __wrap_qdb_effects = {.stop_wal_repair = no_repair_runs};

RETURNS(bool, RecoveryInProgress, true)
RETURNS(bool, HotStandbyActive, true)
RETURNS(bool, LWLockAcquire, true)
RETURNS(int, kill, 0)
RETURNS(bool, qdb_hold_replay, true)
RETURNS(bool, qdb_limits_demanded, true)
RETURNS(bool, qdb_await_disk_space, false)
RETURNS(const char *, qdb_why_halted, NULL)
RETURNS(uint64, qdb_least_free_space, PG_UINT64_MAX)
RETURNS(ControlFileData *, qdb_control_file, &node->control)
RETURNS(QdbState *, qdb_copy_state, &wal->state)
IGNORED(qdb_prepare_halt)
IGNORED(qdb_check_commit_log)
IGNORED(LWLockRelease)
IGNORED(qdb_release_replay)
IGNORED(qdb_damage_found)
IGNORED(qdb_damage_repaired)

XLogRecPtr
__wrap_GetXLogReplayRecPtr(TimeLineID *timeline)
{
	if (timeline != NULL)
		*timeline = node->replayed.timeline;
	return node->replayed.lsn;
}

XLogRecPtr	__wrap_GetCurrentReplayRecPtr(TimeLineID *timeline) __attribute__((alias("__wrap_GetXLogReplayRecPtr")));

void
__wrap_qdb_demote(const char *reason)
{
	if (is_removed("restart"))
		return;
	strlcpy(node->why, reason, sizeof(node->why));
	node->restarted = true;
	end_process();
}

void
__wrap_qdb_request_clone_for_damage(const char *why)
{
	strlcpy(node->why, why, sizeof(node->why));
	node->wants_clone = true;
}

/* A node whose recovery is halted waits for a clone. */
void		__wrap_qdb_halt_recovery(const char *why) __attribute__((alias("__wrap_qdb_request_clone_for_damage")));

extern bool __real_qdb_history_limit(const QdbState *state, const QdbGrant *grant, uint32 timeline, uint64 *limit);

bool
__wrap_qdb_history_limit(const QdbState *state, const QdbGrant *grant, uint32 timeline, uint64 *limit)
{
	bool		known = __real_qdb_history_limit(state, grant, timeline, limit);

	if (is_removed("switch point") && *limit != PG_UINT64_MAX)
		*limit -= MAXIMUM_ALIGNOF;
	return known;
}
