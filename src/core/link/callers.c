/*-------------------------------------------------------------------------
 *
 * callers.c
 *		Record and compare the epochs of calling clusters (I19).
 *
 *-------------------------------------------------------------------------
 */
#include "core/link/callers.h"

#include <string.h>

#include "core/link/link_commands.h"
#include "core/rules.h"
#include "core/state/state_internal.h"
#include "core/wire/walk.h"

_Static_assert(QDB_CALLER_ID_SIZE == QDB_CLUSTER_ID_SIZE, "a caller is named by its cluster ID");

/* Returns callers->count if there is no such entry. */
static uint32_t
caller_index(const QdbCallers *callers, const char *cluster_id)
{
	uint32_t	i = 0;

	while (i < callers->count && strncmp(callers->entries[i].cluster_id, cluster_id, QDB_CALLER_ID_SIZE) != 0)
		i++;
	return i;
}

uint64_t
qdb_recorded_caller_epoch(const QdbCallers *callers, const char *cluster_id)
{
	uint32_t	i = caller_index(callers, cluster_id);

	return i < callers->count ? callers->entries[i].epoch : 0;
}

QdbCallerVerdict
qdb_judge_caller(uint64_t recorded, uint64_t epoch)
{
	if (QDB_KEEPS(QDB_CALLER_RULE_PRIMARY, epoch == 0))
		return QDB_CALLER_NOT_PRIMARY;
	if (QDB_KEEPS(QDB_CALLER_RULE_REFUSE_OLDER, epoch != 0 && epoch < recorded))
		return QDB_CALLER_DEPOSED;
	return QDB_KEEPS(QDB_CALLER_RULE_RECORD_FIRST, epoch > recorded) ? QDB_CALLER_UNRECORDED : QDB_CALLER_CURRENT;
}

QdbResult
qdb_apply_caller_epoch(QdbState *state, const QdbCommand *command)
{
	QdbCmdCallerEpoch args = qdb_unpack_caller_epoch(command);
	QdbCallers *callers = &state->callers;
	uint32_t	i = caller_index(callers, args.cluster_id);
	QdbCallerEpoch *entry;

	if (!qdb_is_filled_text(args.cluster_id, QDB_CALLER_ID_SIZE) || args.epoch == 0)
		return QDB_BAD_VALUE;
	if (i == QDB_MAX_CALLERS)
		return QDB_TOO_MANY;
	entry = &callers->entries[i];
	if (i < callers->count && QDB_KEEPS(QDB_CALLER_RULE_NEVER_BACK, args.epoch <= entry->epoch))
		return QDB_UNCHANGED;
	callers->count += i == callers->count;
	qdb_copy_text(entry->cluster_id, sizeof(entry->cluster_id), args.cluster_id, sizeof(args.cluster_id));
	entry->epoch = args.epoch;
	entry->recorded_us = command->time_us;
	return QDB_OK;
}

QdbResult
qdb_apply_caller_forget(QdbState *state, const QdbCommand *command)
{
	QdbCmdCallerForget args = qdb_unpack_caller_forget(command);
	QdbCallers *callers = &state->callers;
	uint32_t	i = caller_index(callers, args.cluster_id);

	if (i == callers->count)
		return QDB_UNCHANGED;
	callers->count--;
	memmove(&callers->entries[i], &callers->entries[i + 1], (callers->count - i) * sizeof(QdbCallerEpoch));
	memset(&callers->entries[callers->count], 0, sizeof(QdbCallerEpoch));
	return QDB_OK;
}

void
qdb_walk_callers(QdbWalker *w, QdbCallers *callers)
{
	uint32_t	n = qdb_walk_count(w, &callers->count, QDB_MAX_CALLERS);

	for (uint32_t i = 0; i < n; i++)
	{
		QdbCallerEpoch *entry = &callers->entries[i];

		qdb_walk_text(w, entry->cluster_id, sizeof(entry->cluster_id));
		qdb_walk_u64(w, &entry->epoch);
		qdb_walk_i64(w, &entry->recorded_us);
		w->bad |= entry->cluster_id[0] == '\0' || entry->epoch == 0 || caller_index(callers, entry->cluster_id) != i;
	}
}
