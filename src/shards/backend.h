/*-------------------------------------------------------------------------
 *
 * backend.h
 *		Declarations shared by the code that runs in the sessions of a node of Citus.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SHARDS_BACKEND_H
#define QDB_SHARDS_BACKEND_H

#include "nodes/parsenodes.h"

#include "session/hooks.h"

/* ---- citus_hooks.c ---- */
extern const QdbSessionCallbacks qdb_citus_callbacks;
extern void qdb_install_shard_hooks(void);

/* ---- citus_planner.c ---- */
extern void qdb_install_citus_planner(void);

/* ---- citus_commit.c ---- */
extern void qdb_before_citus_plan(const PlannedStmt *plan);
extern void qdb_before_citus_run(const PlannedStmt *plan);
extern void qdb_before_citus_copy(const CopyStmt *copy);
extern void qdb_before_citus_commit(void);
extern void qdb_after_citus_transaction(void);

/* Returns the query to plan instead, if this is a shard's part of an empty DELETE.  Otherwise returns it unchanged. */
extern Query *qdb_skip_empty_delete(Query *query);

/* ---- citus_task.c ---- */
typedef struct QdbCitusTask
{
	bool		nests;
	bool		restricted;
	bool		was_read_only;
	int			client_level;
	ErrorContextCallback context;
} QdbCitusTask;

/* These enclose each run of the executor and each utility command, for which "plan" is NULL. */
extern void qdb_enter_citus_task(QdbCitusTask *task, const PlannedStmt *plan);
extern void qdb_leave_citus_task(const QdbCitusTask *task);

/* ---- prepared_list.c ---- */
extern void qdb_check_prepared_list(QdbGate gate, const PlannedStmt *plan);
extern void qdb_finish_prepared_list(void);

/* ---- remote_commit.c ---- */
extern void qdb_watch_remote_commit(void);
extern void qdb_check_remote_commit(XactEvent event);
extern void qdb_forget_remote_commit(void);

/* ---- distributed.c ---- */
extern const struct QdbDistributed qdb_routed_citus;

/* ---- shard_transfer.c ---- */
extern void qdb_note_snapshot_import(bool imported);
extern void qdb_check_shard_transfer(const Query *query);

/* ---- shard_split.c ---- */
extern void qdb_note_publication(void);

/* Called when Citus asks for the WAL position, and for its queries with an aggregate. */
extern void qdb_check_split_source(void);
extern void qdb_check_split_target(void);

#endif							/* QDB_SHARDS_BACKEND_H */
