/*-------------------------------------------------------------------------
 *
 * statement.h
 *		Version compatibility for statements, and for running one without SPI.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_STATEMENT_H
#define QDB_SERVER_STATEMENT_H

#include "server/server.h"

#include "access/sysattr.h"
#include "executor/executor.h"
#include "nodes/parsenodes.h"

/* Rows for commands that exist only since 19. */
#if PG_VERSION_NUM >= 190000
#define QDB_SINCE_19(...)		__VA_ARGS__
#else
#define QDB_SINCE_19(...)
#endif

#if PG_VERSION_NUM >= 180000
#define qdb_run_executor(query)	ExecutorRun(query, ForwardScanDirection, 0)
#else
#define qdb_run_executor(query)	ExecutorRun(query, ForwardScanDirection, 0, true)
#endif

/* Makes the executor skip the privilege checks for the relations at the top level of this query. */
static inline void
qdb_waive_privileges(Query *query)
{
	ListCell   *cell;

#if PG_VERSION_NUM >= 160000
	foreach(cell, query->rteperminfos)
	{
		RTEPermissionInfo *entry = lfirst(cell);

		entry->requiredPerms = 0;
	}
#else
	foreach(cell, query->rtable)
	{
		RangeTblEntry *entry = lfirst(cell);

		entry->requiredPerms = 0;
	}
#endif
}

/* Does the query read this column of any of its tables? */
static inline bool
qdb_selects_column(const PlannedStmt *plan, AttrNumber column)
{
	int			member = column - FirstLowInvalidHeapAttributeNumber;
	bool		found = false;
	ListCell   *cell;

#if PG_VERSION_NUM >= 160000
	foreach(cell, plan->permInfos)
	{
		found |= bms_is_member(member, ((const RTEPermissionInfo *) lfirst(cell))->selectedCols);
	}
#else
	foreach(cell, plan->rtable)
	{
		found |= bms_is_member(member, ((const RangeTblEntry *) lfirst(cell))->selectedCols);
	}
#endif
	return found;
}

#endif							/* QDB_SERVER_STATEMENT_H */
