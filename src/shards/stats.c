/*-------------------------------------------------------------------------
 *
 * stats.c
 *		Allocate the shared memory of src/shards.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "storage/ipc.h"
#include "storage/shmem.h"

#include "shards/stats.h"

QdbShardStats *qdb_shard_stats = NULL;

void
qdb_shard_stats_shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbShardStats));
}

void
qdb_shard_stats_shmem_startup(void)
{
	bool		found;

	qdb_shard_stats = ShmemInitStruct("quantadb shards", sizeof(QdbShardStats), &found);
	if (found)
		return;
	memset(qdb_shard_stats, 0, sizeof(QdbShardStats));
	pg_atomic_init_u32(&qdb_shard_stats->groups, 0);
	pg_atomic_init_u32(&qdb_shard_stats->unfit, 0);
	pg_atomic_init_u32(&qdb_shard_stats->in_doubt, 0);
	pg_atomic_init_u64(&qdb_shard_stats->resolved, 0);
	pg_atomic_init_u32(&qdb_shard_stats->changes, 0);
}
