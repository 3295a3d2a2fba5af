/*-------------------------------------------------------------------------
 *
 * vacuum.h
 *		Version compatibility for VACUUM and ANALYZE.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_VACUUM_H
#define QDB_SERVER_VACUUM_H

#include "server/server.h"

#include "access/genam.h"
#include "commands/progress.h"
#include "commands/vacuum.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/autovacuum.h"
#include "utils/rel.h"

#if PG_VERSION_NUM >= 190000
typedef const VacuumParams QdbVacuumParams;
#define qdb_vacuum_log_after(params)	((params)->log_vacuum_min_duration)
#define qdb_parallel_delete(parallel, tuples, scans) \
	parallel_vacuum_bulkdel_all_indexes(parallel, tuples, scans, &(PVWorkerStats) {0})
#define qdb_parallel_cleanup(parallel, tuples, scans, estimated) \
	parallel_vacuum_cleanup_all_indexes(parallel, tuples, scans, estimated, &(PVWorkerStats) {0})
#else
typedef VacuumParams QdbVacuumParams;
#define qdb_vacuum_log_after(params)	((params)->log_min_duration)
#define qdb_parallel_delete		parallel_vacuum_bulkdel_all_indexes
#define qdb_parallel_cleanup	parallel_vacuum_cleanup_all_indexes
#endif

static inline void
qdb_set_index_table(IndexVacuumInfo *info, Relation rel)
{
#if PG_VERSION_NUM >= 160000
	info->heaprel = rel;
#endif
}

static inline void
qdb_end_vacuum_delays(void)
{
#if PG_VERSION_NUM >= 160000
	VacuumFailsafeActive = true;	/* else a reload re-enables cost delays */
#endif
	VacuumCostActive = false;
	VacuumCostBalance = 0;
}

#if PG_VERSION_NUM < 170000
#define AmAutoVacuumWorkerProcess	IsAutoVacuumWorkerProcess
#endif
#if PG_VERSION_NUM >= 180000
#define qdb_delay_vacuum()		vacuum_delay_point(false)
#else
#define qdb_delay_vacuum()		vacuum_delay_point()
#endif

#if PG_VERSION_NUM >= 170000
#define QDB_PROGRESS_MAX_DEAD	PROGRESS_VACUUM_MAX_DEAD_TUPLE_BYTES
#else
#define QDB_PROGRESS_MAX_DEAD	PROGRESS_VACUUM_MAX_DEAD_TUPLES
#endif

/* Returns true if the vacuum must be aggressive. */
static inline bool
qdb_vacuum_limits(Relation rel, QdbVacuumParams *params, TransactionId *oldest_xmin, MultiXactId *oldest_multi,
				  TransactionId *freeze_limit, MultiXactId *multi_cutoff)
{
#if PG_VERSION_NUM >= 160000
	struct VacuumCutoffs cutoffs;
	bool		aggressive = vacuum_get_cutoffs(rel, params, &cutoffs);

	*oldest_xmin = cutoffs.OldestXmin;
	*oldest_multi = cutoffs.OldestMxact;
	*freeze_limit = cutoffs.FreezeLimit;
	*multi_cutoff = cutoffs.MultiXactCutoff;
	return aggressive;
#else
	return vacuum_set_xid_limits(rel, params->freeze_min_age, params->freeze_table_age,
								 params->multixact_freeze_min_age, params->multixact_freeze_table_age,
								 oldest_xmin, oldest_multi, freeze_limit, multi_cutoff);
#endif
}

static inline bool
qdb_wraparound_is_near(Relation rel)
{
#if PG_VERSION_NUM >= 160000
	struct VacuumCutoffs cutoffs = {
		.relfrozenxid = rel->rd_rel->relfrozenxid,.relminmxid = rel->rd_rel->relminmxid
	};

	return vacuum_xid_failsafe_check(&cutoffs);
#else
	return vacuum_xid_failsafe_check(rel->rd_rel->relfrozenxid, rel->rd_rel->relminmxid);
#endif
}

static inline void
qdb_update_relstats(Relation rel, BlockNumber pages, double tuples, BlockNumber visible, BlockNumber frozen,
					bool has_index, TransactionId frozenxid, MultiXactId minmulti)
{
#if PG_VERSION_NUM >= 180000
	vac_update_relstats(rel, pages, tuples, visible, frozen, has_index, frozenxid, minmulti, NULL, NULL, false);
#else
	vac_update_relstats(rel, pages, tuples, visible, has_index, frozenxid, minmulti, NULL, NULL, false);
#endif
}

static inline void
qdb_report_vacuum(Relation rel, int64 live, int64 dead, TimestampTz start)
{
#if PG_VERSION_NUM >= 190000
	pgstat_report_vacuum(rel, live, dead, start);
#elif PG_VERSION_NUM >= 180000
	pgstat_report_vacuum(RelationGetRelid(rel), rel->rd_rel->relisshared, live, dead, start);
#else
	pgstat_report_vacuum(RelationGetRelid(rel), rel->rd_rel->relisshared, live, dead);
#endif
}

#endif							/* QDB_SERVER_VACUUM_H */
