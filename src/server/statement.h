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

#endif							/* QDB_SERVER_STATEMENT_H */
