/*-------------------------------------------------------------------------
 *
 * statistics.h
 *		Version compatibility for cumulative statistics, and for the counts that a backend has not reported.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_STATISTICS_H
#define QDB_SERVER_STATISTICS_H

#include "server/server.h"

#include <assert.h>

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "utils/pgstat_internal.h"
#include "utils/timestamp.h"

/* Access a counter of PgStat_StatDBEntry by the name that it has since 16. */
#if PG_VERSION_NUM >= 160000
#define qdb_database_counter(db, name)	((db)->name)
#else
#define qdb_database_counter(db, name)	((db)->n_##name)
#endif

#define QDB_SERVER_MAJOR	PG_MAJORVERSION_NUM

/* Calls F(NAME, member) for each member of PgStat_StatTabEntry.  NAME is the same on all versions. */
#define QDB_RELATION_COUNTS(F) \
	F(SCANS, numscans) F(RETURNED, tuples_returned) F(FETCHED, tuples_fetched) \
	F(BLOCKS_FETCHED, blocks_fetched) F(BLOCKS_HIT, blocks_hit) \
	F(INSERTED, tuples_inserted) F(UPDATED, tuples_updated) F(DELETED, tuples_deleted) \
	F(HOT_UPDATED, tuples_hot_updated) F(VACUUMS, vacuum_count) F(ANALYZES, analyze_count) \
	QDB_COUNTS_OF_16(F) QDB_COUNTS_OF_18(F) QDB_COUNTS_OF_19(F)

#if PG_VERSION_NUM >= 160000
#define QDB_COUNTS_OF_16(F) \
	F(LAST_SCAN, lastscan) F(NEWPAGE_UPDATED, tuples_newpage_updated) F(LIVE, live_tuples) F(DEAD, dead_tuples) \
	F(MODIFIED_SINCE_ANALYZE, mod_since_analyze) F(INSERTED_SINCE_VACUUM, ins_since_vacuum) \
	F(AUTOVACUUMS, autovacuum_count) F(AUTOANALYZES, autoanalyze_count) \
	F(LAST_VACUUM, last_vacuum_time) F(LAST_AUTOVACUUM, last_autovacuum_time) \
	F(LAST_ANALYZE, last_analyze_time) F(LAST_AUTOANALYZE, last_autoanalyze_time)
#else
#define QDB_COUNTS_OF_16(F) \
	F(LIVE, n_live_tuples) F(DEAD, n_dead_tuples) \
	F(MODIFIED_SINCE_ANALYZE, changes_since_analyze) F(INSERTED_SINCE_VACUUM, inserts_since_vacuum) \
	F(AUTOVACUUMS, autovac_vacuum_count) F(AUTOANALYZES, autovac_analyze_count) \
	F(LAST_VACUUM, vacuum_timestamp) F(LAST_AUTOVACUUM, autovac_vacuum_timestamp) \
	F(LAST_ANALYZE, analyze_timestamp) F(LAST_AUTOANALYZE, autovac_analyze_timestamp)
#endif

#if PG_VERSION_NUM >= 180000
#define QDB_COUNTS_OF_18(F) \
	F(VACUUM_TIME, total_vacuum_time) F(AUTOVACUUM_TIME, total_autovacuum_time) \
	F(ANALYZE_TIME, total_analyze_time) F(AUTOANALYZE_TIME, total_autoanalyze_time)
#else
#define QDB_COUNTS_OF_18(F)
#endif

#if PG_VERSION_NUM >= 190000
#define QDB_COUNTS_OF_19(F)	F(LAST_RESET, stat_reset_time)
#else
#define QDB_COUNTS_OF_19(F)
#endif

static inline Oid
qdb_counted_object(const PgStat_HashKey *key)
{
#if PG_VERSION_NUM >= 180000
	return (Oid) key->objid;
#else
	return key->objoid;
#endif
}

static inline Oid
qdb_dropped_object(const xl_xact_stats_item *item)
{
#if PG_VERSION_NUM >= 180000
	return item->objid_lo;
#else
	return item->objoid;
#endif
}

#if PG_VERSION_NUM >= 160000
#define QDB_PENDING(table, name)	((table)->counts.name)
#define QDB_ALL_PENDING(table)		((table)->counts)
#else
#define QDB_PENDING(table, name)	((table)->t_counts.t_##name)
#define QDB_ALL_PENDING(table)		((table)->t_counts)
#endif

#define QDB_ADD_SIZE(name, member)	+ sizeof(int64)
static_assert(sizeof(PgStat_StatTabEntry) == 0 QDB_RELATION_COUNTS(QDB_ADD_SIZE),
			  "QDB_RELATION_COUNTS lacks a member");

/* Returns the number of statistics entries that a record of RM_XACT_ID drops.  The list lies within the record. */
static inline int
qdb_dropped_statistics(XLogReaderState *record, const xl_xact_stats_item **items)
{
	uint8		info = XLogRecGetInfo(record);
	uint8		kind = info & XLOG_XACT_OPMASK;

	if ((info & XLOG_XACT_HAS_INFO) == 0)
		return 0;
	if (kind == XLOG_XACT_COMMIT || kind == XLOG_XACT_COMMIT_PREPARED)
	{
		xl_xact_parsed_commit commit;

		ParseCommitRecord(info, (xl_xact_commit *) XLogRecGetData(record), &commit);
		*items = commit.stats;
		return commit.nstats;
	}
	if (kind == XLOG_XACT_ABORT || kind == XLOG_XACT_ABORT_PREPARED)
	{
		xl_xact_parsed_abort ended;

		ParseAbortRecord(info, (xl_xact_abort *) XLogRecGetData(record), &ended);
		*items = ended.stats;
		return ended.nstats;
	}
	return 0;
}

/* Adds or subtracts what a rollback of all open levels would count. */
static inline void
qdb_count_rollback(PgStat_TableStatus *table, int sign)
{
	for (const PgStat_TableXactStatus *level = table->trans; level != NULL; level = level->upper)
	{
		PgStat_Counter inserted = level->truncdropped ? level->inserted_pre_truncdrop : level->tuples_inserted;
		PgStat_Counter updated = level->truncdropped ? level->updated_pre_truncdrop : level->tuples_updated;
		PgStat_Counter deleted = level->truncdropped ? level->deleted_pre_truncdrop : level->tuples_deleted;

		QDB_PENDING(table, tuples_inserted) += sign * inserted;
		QDB_PENDING(table, tuples_updated) += sign * updated;
		QDB_PENDING(table, tuples_deleted) += sign * deleted;
		QDB_PENDING(table, delta_dead_tuples) += sign * (inserted + updated);
	}
}

/* The server would date the scans with the end of the transaction, and thereby fix its commit time too early. */
static inline void
qdb_report_scans(PgStat_EntryRef *ref, PgStat_TableStatus *table)
{
	PgStat_StatTabEntry *shared = &((PgStatShared_Relation *) ref->shared_stats)->stats;

	if (QDB_PENDING(table, numscans) == 0)
		return;
	(void) pgstat_lock_entry(ref, false);
	shared->numscans += QDB_PENDING(table, numscans);
#if PG_VERSION_NUM >= 160000
	shared->lastscan = GetCurrentTimestamp();
#endif
	pgstat_unlock_entry(ref);
	QDB_PENDING(table, numscans) = 0;
}

/*
 * The list of pending entries is private, but it is a ring, and new entries go to its end.  So the head is the
 * successor of an entry that was just added.  No caller keeps a pointer to the pending entry of a database.
 */
static inline dlist_node *
qdb_find_pending_list(void)
{
	PgStat_EntryRef *ref = pgstat_fetch_pending_entry(PGSTAT_KIND_DATABASE, MyDatabaseId, InvalidOid);

	if (ref != NULL)
	{
		(void) pgstat_database_flush_cb(ref, false);
		pgstat_delete_pending_entry(ref);
	}
	return pgstat_prep_pending_entry(PGSTAT_KIND_DATABASE, MyDatabaseId, InvalidOid, NULL)->pending_node.next;
}

/*
 * Within a transaction, reports the counts of relations as if it had been rolled back.  When it does end, it reports
 * only the difference.  This changes the values in pg_stat_xact_all_tables.  Unlike pgstat_report_stat(), it keeps
 * the pending entries, to which relations and the transaction point.
 */
static inline void
qdb_report_counts_as_aborted(void)
{
	dlist_node *head = qdb_find_pending_list();

	for (dlist_node *node = head->next; node != head; node = node->next)
	{
		PgStat_EntryRef *ref = dlist_container(PgStat_EntryRef, pending_node, node);
		PgStat_TableStatus *table = ref->pending;

		if (ref->shared_entry->key.kind != PGSTAT_KIND_RELATION)
			continue;
		qdb_report_scans(ref, table);
		qdb_count_rollback(table, 1);
		(void) pgstat_relation_flush_cb(ref, false);
		memset(&QDB_ALL_PENDING(table), 0, sizeof(QDB_ALL_PENDING(table)));
		qdb_count_rollback(table, -1);
	}
}

#endif							/* QDB_SERVER_STATISTICS_H */
