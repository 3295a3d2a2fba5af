/*-------------------------------------------------------------------------
 *
 * executor.h
 *		Hooks of the executor.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_EXECUTOR_H
#define QDB_SERVER_EXECUTOR_H

#include "server/server.h"

#include "executor/executor.h"

#if PG_VERSION_NUM >= 180000
#define QDB_EXECUTOR_RUN_PARAMS	QueryDesc *query, ScanDirection direction, uint64 count
#define QDB_EXECUTOR_RUN_ARGS	query, direction, count
#else
#define QDB_EXECUTOR_RUN_PARAMS	QueryDesc *query, ScanDirection direction, uint64 count, bool execute_once
#define QDB_EXECUTOR_RUN_ARGS	query, direction, count, execute_once
#endif

/* WAIT FOR LSN. */
#if PG_VERSION_NUM >= 190000
#define qdb_is_wait(parsetree)	IsA(parsetree, WaitStmt)
#else
#define qdb_is_wait(parsetree)	false
#endif

#endif							/* QDB_SERVER_EXECUTOR_H */
