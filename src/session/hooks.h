/* hooks.h - the parts behind hooks.c */
#ifndef QDB_HOOKS_H
#define QDB_HOOKS_H

#include "access/xact.h"
#include "server/server.h"
#include "access/xlogdefs.h"
#include "executor/execdesc.h"
#include "nodes/parsenodes.h"
#include "nodes/plannodes.h"
#include "tcop/utility.h"
#include "utils/snapshot.h"

/* A read that has waited for this long tries to move to another server. */
#define QDB_STALLED_US		INT64CONST(1000000)

/* The utility command that encloses the current query.  Of nested commands, the highest value counts. */
typedef enum QdbEnclosingCommand
{
	QDB_IN_NO_COMMAND,
	QDB_IN_QUERY_COMMAND,		/* one around a single query, such as EXPLAIN */
	QDB_IN_CODE_COMMAND			/* DO or CALL */
} QdbEnclosingCommand;

/* catalog.c: qdb_watches_catalog is set in sessions that began on a standby. */
extern bool qdb_watches_catalog;
extern QdbEnclosingCommand qdb_enclosing_command;
extern void qdb_watch_catalog(void);
extern void qdb_watch_query(MemoryContext query_context);
extern void qdb_finish_query(void);
extern void qdb_expect_statement(void);
extern void qdb_finish_command(void);
extern bool qdb_catalog_must_wait(void);
extern bool qdb_message_has_waited(void);
extern void qdb_wait_for_catalog(TransactionId xmin);
extern void qdb_wait_for_catalog_and_snapshot(TransactionId xmin);
extern XLogRecPtr qdb_take_answer(TransactionId xmin);
extern void qdb_check_plan(QueryDesc *query, int eflags);

/* collations.c */
extern void qdb_check_collations_of_query(const PlannedStmt *plan);
extern void qdb_check_collations_of_copy(const CopyStmt *copy);
extern void qdb_check_collations_of_apply(void);

/* commit.c: no signal may end a commit's wait for its quorum. */
extern void qdb_hold_signals(void);
extern void qdb_release_signals(void);

/* rollback.c */
extern void qdb_flush_abort(void);
extern void qdb_watch_rollbacks(void);

/* fence.c */
typedef enum QdbGate
{
	QDB_GATE_INERT,				/* no member: all as without the library */
	QDB_GATE_STANDBY,			/* in recovery */
	QDB_GATE_CLOSED,			/* not in recovery, without an open seat (I8) */
	QDB_GATE_FENCED,			/* open seat, but may not write now */
	QDB_GATE_OPEN				/* the primary */
} QdbGate;

extern QdbGate qdb_check_gate(void);
extern void qdb_check_commit(void);
extern void qdb_check_commit_while_joining(void);
extern void qdb_check_commit_while_bootstrapping(void);
extern void qdb_refuse_bootstrapping(int elevel);
extern bool qdb_fence_is_overdue(void);
extern bool qdb_outwait_fence(int64 since_us, bool (*is_lifted) (void));
extern void qdb_wait_out_recent_fence(void);
extern void qdb_refuse_if_marked(bool writes);
extern void qdb_wait_for_election(void);
extern void qdb_check_query(QdbGate gate, const PlannedStmt *plan);
extern void qdb_check_utility(QdbGate gate, Node *parsetree, bool writes);
extern void qdb_enforce_route(void);
extern void qdb_explain_refusal(QdbGate gate, MemoryContext context);
pg_noreturn extern void qdb_refuse_write(void);
pg_noreturn extern void qdb_refuse_closed(void);

/* doubt.c: a plan of NULL stands for a read of user data that has no plan. */
extern bool qdb_is_user_data(Oid relation);
extern bool qdb_reads_user_data(const PlannedStmt *plan);
extern void qdb_refuse_doubtful_read(QdbGate gate, const PlannedStmt *plan);

/* first_snapshot.c */
extern void qdb_watch_first_snapshot(void);

/* indexes.c: only a query that must be checked may be passed to the two functions after that test. */
extern void qdb_watch_indexes(void);
extern bool qdb_must_check_indexes(const QueryDesc *query);
extern bool qdb_indexes_fit(const QueryDesc *query);

/* Replaces the plan, and returns the new memory context that has it. */
extern MemoryContext qdb_plan_for_snapshot(QueryDesc *query, int eflags);
extern void qdb_explain_missing_value(Snapshot snapshot, MemoryContext context);

/* lock_wait.c */
extern void qdb_watch_lock_waits(void);
extern void qdb_schedule_lock_checks(bool settings_change);

/* login.c */
extern void qdb_watch_logins(void);
extern void qdb_note_login_commit(void);
extern void qdb_lift_read_only(void);
extern void qdb_note_access_choice(Node *parsetree);
extern void qdb_settle_read_only(bool committed);

/* objects.c */
extern void qdb_watch_objects(void);

/* reads.c */
extern bool qdb_wait_for_lease(void);
extern XLogRecPtr qdb_requested_lsn(void);
extern XLogRecPtr qdb_session_lsn(QdbGate gate);
extern void qdb_wait_for_session(XLogRecPtr lsn, TransactionId xmin);
extern bool qdb_snapshot_has_all_replay(void);
extern QdbGate qdb_wait_for_promotion(QdbGate gate);
extern void qdb_check_read_outside(const PlannedStmt *plan);
extern void qdb_check_lag(QdbGate gate, const PlannedStmt *plan);

/* When a wait of a read that begins now ends; monotonic us. */
extern int64 qdb_read_deadline(void);
extern void qdb_check_strict_catalog(void);
extern void qdb_check_postmaster(void);
extern void qdb_check_snapshot(QdbGate gate);

/* Replay was there before any snapshot that is taken from now on. */
extern void qdb_note_replay(void);

/* The transaction has ended. */
extern void qdb_end_reads(void);

/* replan.c */
extern void qdb_watch_planner(void);
extern bool qdb_plan_again(QueryDesc *query, int eflags);

/*
 * replay.c: xmin is that of the snapshot which the transaction has given back to wait, or
 * invalid.
 */
extern bool qdb_wait_for_replay(XLogRecPtr lsn, TransactionId *xmin, int64 timeout_us);
extern bool qdb_wait_to_read(XLogRecPtr lsn, TransactionId xmin, int64 timeout_us);
extern void qdb_leave_if_possible(void);
extern void qdb_release_finished_portal(void);

/* sequences.c */
extern void qdb_note_nextval(void);
extern void qdb_wait_for_sequences(void);
extern void qdb_replicate_sequences(void);
extern void qdb_forget_sequences(void);
extern bool qdb_copies_sequences(const Node *parsetree);
extern void qdb_reset_copied_sequences(const Node *parsetree);

/* snapshot.c */
extern void qdb_forget_snapshot(bool command_has_waited);
extern void qdb_use_snapshot(void);
extern void qdb_note_imported_snapshot(void);
extern void qdb_note_strict_snapshot(void);
extern bool qdb_has_strict_snapshot(void);
extern bool qdb_has_replica_snapshot(void);
extern bool qdb_snapshot_needs_no_answer(bool in_command);
extern bool qdb_wants_new_snapshot(void);
extern bool qdb_drop_unused_snapshot(void);
extern bool qdb_snapshot_is_latest(void);
extern uint32 qdb_mark_snapshot(Snapshot snapshot);
extern void qdb_keep_renewal(uint32 mark, Snapshot renewed);
extern bool qdb_reuse_renewal(Snapshot *registered);

/* strict.c: on a replica */
extern XLogRecPtr qdb_begin_strict_read(TransactionId xmin);
extern void qdb_finish_strict_read(XLogRecPtr known);

/* hooks.c: on a replica, does a query that begins now need an answer from the primary? */
extern bool qdb_read_must_ask(void);

/* hooks.c: called before a command or a FunctionCall message reads data. */
extern void qdb_wait_before_command(ProcessUtilityContext context);
extern bool qdb_begin_copy(QdbGate gate, ProcessUtilityContext context);
extern void qdb_begin_direct_call(QdbGate gate);

/* hooks.c: calls to features that must come between two steps of a hook, so that a layer would not do. */
typedef struct QdbSessionCallbacks
{
	/* On a member, before a query waits for anything that it has to see. */
	void		(*before_read) (QdbGate gate, const PlannedStmt *plan);

	/* On a member, when the fence has let a commit or a PREPARE pass. */
	void		(*before_commit) (void);

	/* These two precede the transaction callback of Citus. */
	void		(*after_commit) (void);
	void		(*after_prepare_or_abort) (void);

	/* Follows the callbacks of all libraries, while a cancel still works. */
	void		(*after_callbacks) (XactEvent event);
} QdbSessionCallbacks;

/* transaction.c: the argument is NULL unless a feature has callbacks. */
extern void qdb_watch_transactions(const QdbSessionCallbacks *of_feature);

/* utility.c */
extern void qdb_watch_commands(void);

#endif							/* QDB_HOOKS_H */
