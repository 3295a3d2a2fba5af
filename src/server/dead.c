/*-------------------------------------------------------------------------
 *
 * dead.c
 *		Storage for dead items that VACUUM has yet to remove from the indexes.
 *
 * This is a sorted array up to PostgreSQL 16, and a TID store since 17.  We
 * use the server's representation because its parallel workers and bulk
 * deletion code read it.
 *
 *-------------------------------------------------------------------------
 */
#include "server/dead.h"

#include "access/htup_details.h"
#include "commands/progress.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/autovacuum.h"
#include "server/vacuum.h"
#include "storage/bufmgr.h"
#include "utils/memutils.h"
#include "utils/rel.h"

/* As in heap: below this size, index vacuuming may be skipped. */
#define FEW_BYTES		(32 * 1024 * 1024)

static int
memory_kb(void)
{
	return AmAutoVacuumWorkerProcess() && autovacuum_work_mem != -1 ? autovacuum_work_mem : maintenance_work_mem;
}

/*
 * "limit" is in kilobytes, or in items before 17.  Returns NULL if the vacuum
 * is not parallel.
 */
static ParallelVacuumState *
begin_parallel(Relation rel, Relation *indexes, int nindexes, int workers, int limit,
			   bool verbose, BufferAccessStrategy strategy)
{
	if (workers < 0 || nindexes <= 1)
		return NULL;
	if (!RelationUsesLocalBuffers(rel))
		return parallel_vacuum_init(rel, indexes, nindexes, workers, limit, verbose ? INFO : DEBUG2, strategy);
	if (workers > 0)
		ereport(WARNING,
				(errmsg("disabling parallel option of vacuum on \"%s\" --- cannot vacuum temporary tables in parallel",
						RelationGetRelationName(rel))));
	return NULL;
}

#if PG_VERSION_NUM >= 170000

void
qdb_dead_begin(QdbDead *dead, Relation rel, Relation *indexes, int nindexes, int workers,
			   bool verbose, BufferAccessStrategy strategy)
{
	dead->parallel = begin_parallel(rel, indexes, nindexes, workers, memory_kb(), verbose, strategy);
	if (dead->parallel != NULL)
	{
		dead->items = parallel_vacuum_get_dead_items(dead->parallel, &dead->info);
		return;
	}
	dead->info = palloc0(sizeof(VacDeadItemsInfo));
	dead->info->max_bytes = memory_kb() * (Size) 1024;
	dead->items = TidStoreCreateLocal(dead->info->max_bytes, true);
}

int64
qdb_dead_count(const QdbDead *dead)
{
	return dead->info->num_items;
}

int64
qdb_dead_limit(const QdbDead *dead)
{
	return dead->info->max_bytes;
}

bool
qdb_dead_is_full(const QdbDead *dead)
{
	return dead->info->num_items > 0 && TidStoreMemoryUsage(dead->items) > dead->info->max_bytes;
}

bool
qdb_dead_are_few(const QdbDead *dead)
{
	return TidStoreMemoryUsage(dead->items) < FEW_BYTES;
}

void
qdb_dead_add(QdbDead *dead, BlockNumber blk, const OffsetNumber *offs, int n)
{
	TidStoreSetBlockOffsets(dead->items, blk, (OffsetNumber *) offs, n);
	dead->info->num_items += n;
	pgstat_progress_update_param(PROGRESS_VACUUM_NUM_DEAD_ITEM_IDS, dead->info->num_items);
	pgstat_progress_update_param(PROGRESS_VACUUM_DEAD_TUPLE_BYTES, TidStoreMemoryUsage(dead->items));
}

BlockNumber
qdb_dead_next(QdbDead *dead, QdbDeadItems *found)
{
	TidStoreIterResult *page;

	if (dead->walk == NULL)
		dead->walk = TidStoreBeginIterate(dead->items);
	page = TidStoreIterateNext(dead->walk);
	if (page == NULL)
		return InvalidBlockNumber;
#if PG_VERSION_NUM >= 180000
	found->n = TidStoreGetBlockOffsets(page, found->offs, lengthof(found->offs));
#else
	found->n = page->num_offsets;
	memcpy(found->offs, page->offsets, found->n * sizeof(OffsetNumber));
#endif
	return page->blkno;
}

void
qdb_dead_forget(QdbDead *dead)
{
	if (dead->walk != NULL)
		TidStoreEndIterate(dead->walk);
	dead->walk = NULL;
	if (dead->parallel != NULL)
	{
		/* This frees the store, so fetch the new one. */
		parallel_vacuum_reset_dead_items(dead->parallel);
		dead->items = parallel_vacuum_get_dead_items(dead->parallel, &dead->info);
		return;
	}
	TidStoreDestroy(dead->items);
	dead->items = TidStoreCreateLocal(dead->info->max_bytes, true);
	dead->info->num_items = 0;
}

IndexBulkDeleteResult *
qdb_dead_delete_from(QdbDead *dead, IndexVacuumInfo *index, IndexBulkDeleteResult *stats)
{
	return vac_bulkdel_one_index(index, stats, dead->items, dead->info);
}

#else

/* As many items as fit in memory, but no more than the table can hold. */
static int
max_items(Relation rel, int nindexes)
{
	BlockNumber pages = RelationGetNumberOfBlocks(rel);
	int64		max;

	if (nindexes == 0)
		return MaxHeapTuplesPerPage;
	max = MAXDEADITEMS(memory_kb() * 1024L);
	max = Min(max, INT_MAX);
	max = Min(max, MAXDEADITEMS(MaxAllocSize));
	if ((BlockNumber) (max / MaxHeapTuplesPerPage) > pages)
		max = (int64) pages * MaxHeapTuplesPerPage;
	return (int) Max(max, MaxHeapTuplesPerPage);
}

void
qdb_dead_begin(QdbDead *dead, Relation rel, Relation *indexes, int nindexes, int workers,
			   bool verbose, BufferAccessStrategy strategy)
{
	int			max = max_items(rel, nindexes);

	dead->parallel = begin_parallel(rel, indexes, nindexes, workers, max, verbose, strategy);
	if (dead->parallel != NULL)
	{
		dead->items = parallel_vacuum_get_dead_items(dead->parallel);
		return;
	}
	dead->items = palloc(vac_max_items_to_alloc_size(max));
	dead->items->max_items = max;
	dead->items->num_items = 0;
}

int64
qdb_dead_count(const QdbDead *dead)
{
	return dead->items->num_items;
}

int64
qdb_dead_limit(const QdbDead *dead)
{
	return dead->items->max_items;
}

bool
qdb_dead_is_full(const QdbDead *dead)
{
	return dead->items->max_items - dead->items->num_items < MaxHeapTuplesPerPage;
}

bool
qdb_dead_are_few(const QdbDead *dead)
{
	return dead->items->num_items < MAXDEADITEMS(FEW_BYTES);
}

void
qdb_dead_add(QdbDead *dead, BlockNumber blk, const OffsetNumber *offs, int n)
{
	VacDeadItems *items = dead->items;

	for (int i = 0; i < n; i++)
		ItemPointerSet(&items->items[items->num_items + i], blk, offs[i]);
	items->num_items += n;
	pgstat_progress_update_param(PROGRESS_VACUUM_NUM_DEAD_TUPLES, items->num_items);
}

BlockNumber
qdb_dead_next(QdbDead *dead, QdbDeadItems *found)
{
	const VacDeadItems *items = dead->items;
	BlockNumber blk;

	if (dead->walk >= items->num_items)
		return InvalidBlockNumber;
	blk = ItemPointerGetBlockNumber(&items->items[dead->walk]);
	for (found->n = 0; dead->walk < items->num_items && ItemPointerGetBlockNumber(&items->items[dead->walk]) == blk; dead->walk++)
		found->offs[found->n++] = ItemPointerGetOffsetNumber(&items->items[dead->walk]);
	return blk;
}

void
qdb_dead_forget(QdbDead *dead)
{
	dead->walk = 0;
	dead->items->num_items = 0;
}

IndexBulkDeleteResult *
qdb_dead_delete_from(QdbDead *dead, IndexVacuumInfo *index, IndexBulkDeleteResult *stats)
{
	return vac_bulkdel_one_index(index, stats, dead->items);
}

#endif
