/*-------------------------------------------------------------------------
 *
 * dead.h
 *		Storage for dead items that VACUUM has yet to remove from the indexes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_DEAD_H
#define QDB_SERVER_DEAD_H

#include "server/server.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "commands/vacuum.h"
#if PG_VERSION_NUM >= 170000
#include "access/tidstore.h"
#endif

typedef struct QdbDead
{
	ParallelVacuumState *parallel;	/* NULL if indexes are vacuumed serially */
#if PG_VERSION_NUM >= 170000
	TidStore   *items;
	VacDeadItemsInfo *info;
	TidStoreIter *walk;			/* iterator of qdb_dead_next */
#else
	VacDeadItems *items;
	int			walk;
#endif
} QdbDead;

typedef struct QdbDeadItems
{
	int			n;
	OffsetNumber offs[MaxHeapTuplesPerPage];
} QdbDeadItems;

/*
 * *dead must be zeroed.  "workers" is as in VacuumParams.nworkers: -1 for
 * none.
 */
extern void qdb_dead_begin(QdbDead *dead, Relation rel, Relation *indexes, int nindexes, int workers,
						   bool verbose, BufferAccessStrategy strategy);
extern int64 qdb_dead_count(const QdbDead *dead);
extern int64 qdb_dead_limit(const QdbDead *dead);	/* as shown in
													 * pg_stat_progress_vacuum */

/* True if the items of another page might not fit. */
extern bool qdb_dead_is_full(const QdbDead *dead);

/* True if there are so few that heap would leave them for the next VACUUM. */
extern bool qdb_dead_are_few(const QdbDead *dead);
extern void qdb_dead_add(QdbDead *dead, BlockNumber blk, const OffsetNumber *offs, int n);

/*
 * Return the items of the next page.  After the last page, returns
 * InvalidBlockNumber until qdb_dead_forget() is called.
 */
extern BlockNumber qdb_dead_next(QdbDead *dead, QdbDeadItems *found);
extern void qdb_dead_forget(QdbDead *dead);
extern IndexBulkDeleteResult *qdb_dead_delete_from(QdbDead *dead, IndexVacuumInfo *index,
												   IndexBulkDeleteResult *stats);

#endif							/* QDB_SERVER_DEAD_H */
