/*-------------------------------------------------------------------------
 *
 * internal.h
 *		Declarations shared by the files in this directory.  See src/router/README.md for an
 *		overview.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_INTERNAL_H
#define QDB_ROUTER_BACKEND_INTERNAL_H

#include "base/base.h"

#include "executor/execdesc.h"
#include "lib/stringinfo.h"
#include "libpq/libpq-be.h"
#include "nodes/parsenodes.h"
#include "nodes/plannodes.h"
#include "tcop/cmdtag.h"
#include "utils/plancache.h"

#include "router/backend/distributed.h"
#include "router/backend/routed.h"

/* ---- login.c ---- */
extern void qdb_accept_router(Port *port);
extern void qdb_admit_router(Port *port);
extern void qdb_restore_ssl_in_use(Port *port);
extern void qdb_after_sasl_offer(Port *port);
extern void qdb_finish_login(Port *port);
extern void qdb_report_connection_limits(void);

/* Does this node still have the role that the router expects? */
extern bool qdb_serves_route(void);

/* ---- hba.c ---- */
extern void qdb_skip_password(void);

/* Does a login by this method satisfy the rule that matches the session on this server? */
extern bool qdb_rule_accepts(UserAuth method);

/* ---- grace.c: called once a routed session has logged in ---- */
extern void qdb_install_shutdown_grace(void);

/* ---- history.c ---- */
extern void qdb_check_history(void);
extern bool qdb_is_behind_session(void);
extern void qdb_report_seen(void);

/* ---- output.c ---- */
extern void qdb_watch_output(void);
extern void qdb_discard_output(void);
extern uint32 qdb_flushed_length(void);
extern uint32 qdb_sent_length(void);
extern void qdb_receive_note(QdbNoteKind kind, QdbNote *note);
extern bool qdb_receive_announcement(QdbNote *note);

/* Appends the note to a receipt's response, or sends it to the router if "into" is NULL. */
extern void qdb_put_note(StringInfo into, const QdbNote *note);

/* Sends and flushes a note that is not part of a response, in any phase. */
extern void qdb_send_note_now(const QdbNote *note);
extern void qdb_append_message(StringInfo into, char type, const char *body, size_t length);

/* Raises 40001 if the client is in a transaction that was lost with its previous backend. */
extern void qdb_check_lost_transaction(void);
extern void qdb_forget_lost_transaction(void);
extern void qdb_check_chain(void);

/* ---- cancel.c ---- */
extern void qdb_begin_keeping_cancel(void);
extern void qdb_end_keeping_cancel(void);
extern void qdb_check_kept_cancel(void);
extern void qdb_forget_kept_cancel(void);

/* ---- state.c ---- */
extern void qdb_track_utility(NodeTag kind, const PlannedStmt *pstmt, const char *text);
extern void qdb_track_close(void);
extern void qdb_track_function(Oid function);
extern void qdb_track_set_clause(Oid function);
extern void qdb_track_before_commit(void);
extern void qdb_track_after_transaction(bool committed);
extern bool qdb_has_unsent_settings(void);
extern void qdb_put_state_in_receipt(StringInfo answer);
extern void qdb_report_session_state(bool idle);

/* The kinds of state that travel with the settings.  Each item is a line that begins with its kind. */
typedef enum QdbExtraKind
{
	QDB_EXTRA_LIBRARY = 'L',
	QDB_EXTRA_DRAWN = 'C',		/* a sequence that has a value for currval() */
	QDB_EXTRA_LOST = 'X',		/* one that had it in an earlier backend */
	QDB_EXTRA_DEALLOCATED = 'D' /* a statement of a login trigger */
} QdbExtraKind;

/* ---- libraries.c ---- */
extern void qdb_pin_function_library(Oid function);
extern void qdb_check_function_library(Oid function);
extern bool qdb_check_new_libraries(void);
extern void qdb_pack_libraries(StringInfo packed);
extern void qdb_restore_library(const char *path);

/* ---- currval.c ---- */
extern void qdb_watch_lost_values(void);
extern void qdb_lose_all_values(void);
extern void qdb_forget_lost_values(void);
extern bool qdb_has_new_sequences(void);
extern void qdb_pack_sequence_names(StringInfo packed);
extern void qdb_restore_sequence_name(Oid sequence, bool is_lost);
extern void qdb_find_lost_values(void);

/* ---- login_trigger.c ---- */
extern void qdb_track_login_statement(const char *name, bool exists);
extern bool qdb_find_closed_login_statement(void);
extern void qdb_pack_login_statements(StringInfo packed);
extern void qdb_drop_login_statement(int hash);
extern void qdb_undo_login_trigger(void);

/* ---- reasons.c ---- */
typedef enum QdbReasonKind
{
	QDB_REASON_LIBRARY,			/* the last one that set QDB_PIN_EXTENSION */
	QDB_REASON_STAYS,			/* of the last PARTING note */
	QDB_REASON_NO_REPLAY,
	QDB_REASON_LOST,
	QDB_NUM_REASONS
} QdbReasonKind;

extern void qdb_reasons_shmem_request(void);
extern void qdb_reasons_shmem_startup(void);
extern void qdb_publish_reason(QdbReasonKind kind, const char *text);
extern void qdb_leave_replay_failure(const char *why);
extern void qdb_explain_lost_transaction(void);

/* "backend" is the index of a PGPROC.  The result is empty if there is no reason. */
extern char *qdb_read_reason(int backend, QdbReasonKind kind);
extern char *qdb_describe_pins(int backend, uint16 pins);

/* ---- parting.c ---- */
extern bool qdb_router_has_version3;
extern bool qdb_login_is_superuser;
extern bool qdb_has_lost_statement; /* one could not be prepared again */

extern void qdb_report_parting(void);
extern void qdb_restore_parting(const QdbParting *parting);
extern bool qdb_overtake_results(const QdbNote *note);
extern void qdb_put_leave(const QdbNote *leave);
extern void qdb_leave_stalled_replica(void);

/* ---- pins.c ---- */
extern bool qdb_has_pins(void);
extern void qdb_watch_seed(void);
extern bool qdb_may_have_used_sequence(void);
extern void qdb_pin_before_commit(void);
extern void qdb_pin_starting_query(const QueryDesc *query);
extern void qdb_pin_query(const QueryDesc *query);
extern void qdb_pin_new_relation(Oid oid);
extern void qdb_pin_utility(NodeTag kind, const PlannedStmt *pstmt);
extern void qdb_pin_function(Oid function);
extern bool qdb_acquires_session_lock(Oid function);
extern uint16 qdb_pins_to_carry(void);
extern void qdb_restore_pins(uint16 carried);
extern void qdb_recheck_pins(void);
extern void qdb_drop_unused_pins(void);
extern void qdb_report_pins(void);
extern void qdb_put_pins_in_receipt(StringInfo answer);
extern void qdb_forbid_resend_now(void);

/* ---- effects.c ---- */
extern void qdb_watch_effects(void);
extern void qdb_check_query_effects(const PlannedStmt *plan);
extern void qdb_check_utility_effects(const Node *node);
extern void qdb_check_function_effects(Oid function);
extern void qdb_reset_effects(void);
extern bool qdb_is_slot_function(Oid function);

/* ---- caller_fence.c ---- */

/* Raises "cannot <action>" if the session came through a link from a deposed primary. */
extern void qdb_fence_caller(const char *action);
extern void qdb_release_caller(void);

/* ---- replay.c ---- */
extern bool qdb_transaction_is_replayable(void);
extern void qdb_replay_begin_block(void);
extern void qdb_replay_after_transaction(void);
extern void qdb_digest_answer(char type, const char *body, size_t length);
extern void qdb_report_transcript(char status);
extern void qdb_start_replay(uint32 nrequests);
extern bool qdb_continue_replay(char status);

/* ---- signature.c ---- */
extern void qdb_watch_signatures(void);
extern void qdb_receive_signatures(uint32 count);
extern void qdb_restore_parameter_types(PrepareStmt *prepare);
extern void qdb_finish_restored_statement(void);
extern bool qdb_have_same_result(const char *source, const Query *a, const Query *b);

/* The next Parse is the router's, and restores the unnamed statement.  The second is called at its end. */
extern void qdb_expect_unnamed(QdbBytes signature);
extern void qdb_forget_unnamed(void);

/* ---- shape.c ---- */
typedef struct QdbShaped
{
	char		name[NAMEDATALEN];
	CachedPlanSource *source;	/* not saved */
	TimestampTz prepare_time;
} QdbShaped;

/* Returns false if the shape is too large for a note. */
extern bool qdb_send_shape(const CachedPlanSource *source, int location, int length);
extern void qdb_read_shape(QdbBytes packed, QdbBytes body, bool from_sql, QdbShaped *statement);

/* ---- supply.c ---- */
extern bool qdb_router_supplies;

extern void qdb_receive_supply(uint32 nprepared);

/* Would the next move have to prepare some statements at once, which can fail? */
extern bool qdb_move_prepares_statements(void);
extern void qdb_report_client_check(void);
extern bool qdb_belongs_to_supply(char type, QdbBytes body);
extern void qdb_supply_for_query(const Query *query);
extern void qdb_supply_for_function(Oid function);
extern void qdb_supply_before_utility(const Node *node);
extern void qdb_supply_after_utility(NodeTag kind, const PlannedStmt *pstmt);

/* ---- signal.c ---- */
extern bool qdb_is_signal_function(Oid function);
extern void qdb_redirect_signals(PlanState *plan);

/* ---- settings.c ---- */
extern void qdb_save_server_defaults(void);
extern void qdb_pack_settings(StringInfo packed);
extern uint64 qdb_hash_changed_settings(void);
extern void qdb_reset_settings(void);
extern bool qdb_unpack_settings(QdbBytes packed, bool reloaded);
extern void qdb_report_parameters(void);
extern void qdb_refuse_other_role(void);

/* ---- receipt.c ---- */
extern void qdb_keep_answer(char type, const char *body, size_t length);
extern bool qdb_kept_answer(QdbBytes *answer);
extern void qdb_next_receipts(void);
extern bool qdb_request_has_receipt(void);

/* Records the tag of a completed statement, which PostgreSQL sends only after the commit. */
extern void qdb_expect_tag(CommandTag tag, uint64 rows);
extern void qdb_forget_tag(void);

/* The state that the transaction must reach for the statement to have taken effect. */
typedef enum QdbIntent
{
	QDB_INTENT_COMMIT,
	QDB_INTENT_PREPARE,
	QDB_INTENT_ABORT
} QdbIntent;

/* "continues" is true if the request has more work to do after this commit. */
extern void qdb_write_receipt(TransactionId xid, QdbIntent intent, bool continues);
extern XLogRecPtr qdb_write_receipt_for_effect(void);
extern QdbOutcome qdb_find_receipt(const QdbDoubt *doubt, QdbBytes *answer);

/* ---- sessions.c ---- */
extern void qdb_register_routed_session(void);
extern bool qdb_session_is_superseded(void);
extern int	qdb_find_moved_session(pid_t client_pid, pid_t *backend);
extern void qdb_end_former_backend(uint64 link);
extern void qdb_become_busy(void);
extern bool qdb_is_busy(void);
extern bool qdb_is_repeatable(void);
extern void qdb_become_idle(void);
extern void qdb_wait_at_most(long ms);
extern void qdb_publish_pins(uint16 pins);
extern bool qdb_session_is_carried(void);
extern void qdb_mark_departed(void);
extern bool qdb_has_carried_listeners(void);
extern void qdb_terminate_carried_sessions(void);
extern bool qdb_count_departed_sessions(uint32 *count);

/* ---- carry.c ---- */
extern bool qdb_defer_leave(const QdbNote *leave);
extern void qdb_restore_carried(const QdbNote *note);

/* ---- carry_barrier.c ---- */
extern void qdb_carry_shmem_request(void);
extern void qdb_carry_shmem_startup(void);
extern void qdb_install_carry_barrier(void);
extern bool qdb_switchover_may_carry(void);
extern bool qdb_coordinator_is_alive(void);
extern bool qdb_await_departure(void);
extern bool qdb_notifications_are_sealed(void);
extern void qdb_await_demotion(void);
extern bool qdb_expects_carried(uint64 former_epoch);
extern bool qdb_has_carried_sessions(void);
extern void qdb_count_arrival(void);

#endif							/* QDB_ROUTER_BACKEND_INTERNAL_H */
