/*-------------------------------------------------------------------------
 *
 * statement.h
 *		Version compatibility for running a statement without SPI.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_STATEMENT_H
#define QDB_SERVER_STATEMENT_H

#include "server/server.h"

#include "executor/executor.h"
#include "nodes/parsenodes.h"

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
