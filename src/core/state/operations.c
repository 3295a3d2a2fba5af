/*-------------------------------------------------------------------------
 *
 * operations.c
 *		Encode QdbOperations, and carry it over to a recovered cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/operations.h"

#include <string.h>

#include "core/state/state.h"
#include "core/wire/walk.h"

void
qdb_walk_config_version(QdbWalker *w, QdbConfigVersion *version)
{
	qdb_walk_u64(w, &version->number);
	qdb_walk_bytes(w, version->digest, sizeof(version->digest));
}

static void
walk_restart(QdbWalker *w, QdbRestart *restart)
{
	_Static_assert(sizeof(restart->awaited) == QDB_MAX_MEMBERS * sizeof(uint64_t), "each member needs an entry");

	qdb_walk_u64(w, &restart->number);
	qdb_walk_bool(w, &restart->active);
	qdb_walk_bool(w, &restart->pending_only);
	qdb_walk_u8(w, &restart->passes);
	qdb_walk_bool(w, &restart->progressed);
	qdb_walk_u64(w, &restart->lowering_epoch);
	qdb_walk_u64(w, &restart->replay_lsn);
	qdb_walk_u64(w, &restart->member);
	qdb_walk_i64(w, &restart->started_us);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		qdb_walk_u64(w, &restart->awaited[i]);
	qdb_walk_text(w, restart->error, sizeof(restart->error));
}

void
qdb_walk_operations(QdbWalker *w, QdbOperations *operations)
{
	qdb_walk_config_version(w, &operations->config);
	walk_restart(w, &operations->restart);
}

void
qdb_walk_operation_records(QdbWalker *w, QdbOperations *operations)
{
	for (QdbOperationRecord *record = operations->records; record < operations->records + QDB_NRECORDS; record++)
	{
		qdb_walk_u64(w, &record->member);
		qdb_walk_i64(w, &record->since_us);
		qdb_walk_u64(w, &record->next_member_id);
	}
}

/* The survivor may lack the newest text.  As primary, it publishes the one that it has. */
void
qdb_recover_operations(QdbOperations *operations)
{
	memset(operations->config.digest, 0, sizeof(operations->config.digest));
	memset(&operations->restart, 0, sizeof(operations->restart));
	memset(operations->records, 0, sizeof(operations->records));
}
