/*-------------------------------------------------------------------------
 *
 * citus.h
 *		Recognize Citus by its catalogs, its connections and its plans.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SHARDS_CITUS_H
#define QDB_SHARDS_CITUS_H

#include "nodes/plannodes.h"

/* Did Citus open this session for its own use, from another node? */
extern bool qdb_is_citus_session(void);

/* The following must be called in a transaction. */
extern bool qdb_database_has_citus(void);
extern bool qdb_citus_lists_prepared(const PlannedStmt *plan);
extern bool qdb_is_citus_function(Oid function);

/* Citus calls these in ordinary queries.  They are volatile, but what they do ends with the transaction. */
extern bool qdb_is_citus_query_function(Oid function);
extern bool qdb_is_harmless_citus_function(Oid function);

/* Called while this error is being raised or handled. */
extern void qdb_correct_citus_sqlstate(const ErrorData *error);

/* ---- citus_plan.c: what a plan does on the workers ---- */

/* What the plans of Citus do not show.  shards/citus_planner.c sets these. */
typedef enum QdbPlanMark
{
	QDB_MARK_MODIFIES,			/* has a data-modifying WITH clause */
	QDB_MARK_DELEGATES,			/* is a function call that runs on a worker */
	QDB_MARK_EFFECTS,			/* calls a volatile function that is not built
								 * in */
	QDB_MARK_VOLATILE,			/* calls any volatile function */
	QDB_MARK_IDENTITY,			/* generates values for an identity column */
	QDB_MARK_COPIES				/* may send its rows to the workers with COPY */
} QdbPlanMark;

extern void qdb_mark_plan(PlannedStmt *plan, QdbPlanMark mark);
extern bool qdb_plan_has_mark(const PlannedStmt *plan, QdbPlanMark mark);

/* Returns the name of the plan's Citus scan, or NULL if the plan is local. */
extern const char *qdb_citus_scan_name(const PlannedStmt *plan);

/* Can the plan change a table on a worker?  A worker refuses writes in any other (shards/citus_task.c). */
extern bool qdb_plan_writes_remotely(const PlannedStmt *plan);

#endif							/* QDB_SHARDS_CITUS_H */
