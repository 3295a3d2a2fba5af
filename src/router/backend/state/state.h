/*-------------------------------------------------------------------------
 *
 * state.h
 *		The state of a session: what a move restores, and the pins that prevent one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_STATE_STATE_H
#define QDB_ROUTER_BACKEND_STATE_STATE_H

#include "core/router/sharing.h"
#include "router/backend/session/session.h"

#include "storage/lockdefs.h"
#include "tcop/cmdtag.h"

/* ---- track.c ---- */
extern void qdb_track_before_utility(CommandTag tag);
extern void qdb_track_utility(CommandTag tag, const PlannedStmt *pstmt, const char *text);
extern void qdb_undo_login_trigger(void);
extern void qdb_pin_long_statement(void);
extern void qdb_track_close(void);
extern void qdb_track_function(Oid function);
extern void qdb_track_set_clause(Oid function);
extern bool qdb_may_have_changed_settings(void);
extern bool qdb_track_before_commit(void);	/* true if the commit changes the settings */
extern void qdb_track_after_transaction(bool committed);
extern void qdb_put_state_in_receipt(StringInfo answer);
extern void qdb_report_session_state(bool idle);

/* For a shared backend.  The version changes when a session changes its settings. */
extern uint64 qdb_settings_version;
extern QdbBytes qdb_reported_settings(void);
extern QdbPlanEffect qdb_adopt_settings(QdbBytes packed);
extern void qdb_adopt_commit(XLogRecPtr end);
extern void qdb_report_settings_again(void);

/* The kinds of state that travel with the settings.  Each item is a line that begins with its kind. */
typedef enum QdbExtraKind
{
	QDB_EXTRA_LIBRARY = 'L',
	QDB_EXTRA_DEFAULT = 'P',	/* from the primary's configuration; see defaults.c */
	QDB_EXTRA_CUSTOM = 'N',		/* the primary's custom settings; see custom.c */
	QDB_EXTRA_ROLE = 'R',		/* the role that RESET ROLE returns to */
	QDB_EXTRA_DRAWN = 'C',		/* a sequence that has a value for currval() */
	QDB_EXTRA_LOST = 'X',		/* one that had it in an earlier backend */
	QDB_EXTRA_UNLOGGED = 'U',	/* the generation of the unlogged relations in use */
	QDB_EXTRA_DEALLOCATED = 'D' /* a statement of a login trigger */
} QdbExtraKind;

/* ---- settings.c ---- */
extern void qdb_save_server_defaults(void);
extern void qdb_pack_settings(StringInfo packed);
extern uint64 qdb_hash_changed_settings(void);
extern void qdb_reset_settings(void);
extern void qdb_unpack_settings(QdbBytes packed, bool reloaded);
extern Oid	qdb_unpack_extras(QdbBytes packed, List **defaults);
extern void qdb_report_parameters(void);

/* ---- entries.c ---- */
extern void qdb_refuse_other_role(void);

/* ---- exchange.c ---- */

/* Called outside a transaction. */
extern QdbPlanEffect qdb_exchange_settings(QdbBytes old, QdbBytes new);
extern uint64 qdb_hash_defaults(QdbBytes packed);

/* ---- pins.c ---- */
extern bool qdb_has_pins(void);
extern void qdb_watch_seed(void);
extern bool qdb_may_have_used_sequence(void);
extern void qdb_pin_before_commit(void);
extern void qdb_pin_starting_query(const QueryDesc *query);
extern void qdb_pin_query(const QueryDesc *query);
extern void qdb_pin_new_relation(Oid oid);
extern void qdb_pin_utility(CommandTag tag, const PlannedStmt *pstmt);
extern void qdb_pin_function(Oid function);
extern bool qdb_is_slot_function(Oid function);
extern bool qdb_is_transaction_lock(Oid function);
extern bool qdb_acquires_session_lock(Oid function);
extern uint16 qdb_pins_to_carry(void);
extern void qdb_restore_pins(uint16 carried);
extern void qdb_recheck_pins(void);
extern void qdb_drop_unused_pins(void);
extern void qdb_report_pins(void);
extern void qdb_adopt_pins(bool is_known, bool resend);
extern void qdb_put_pins_in_receipt(StringInfo answer);
extern void qdb_forbid_resend_now(void);

/* ---- libraries.c ---- */
extern void qdb_pin_function_library(Oid function);
extern void qdb_check_function_library(Oid function);
extern bool qdb_check_new_libraries(void);
extern void qdb_pack_libraries(StringInfo packed);
extern void qdb_restore_library(const char *path);

/* ---- currval.c ---- */
extern void qdb_watch_lost_values(void);
extern void qdb_lose_all_values(void);
extern void qdb_forget_sequence_names(void);
extern bool qdb_has_new_sequences(void);
extern void qdb_pack_sequence_names(StringInfo packed);
extern void qdb_restore_sequence_name(Oid sequence, bool is_lost);
extern void qdb_find_lost_values(void);

/* ---- values.c ---- */

/* Called at a switch, outside a transaction.  "keeps_cache" is as for qdb_unpack_sequence_values(). */
extern void qdb_adopt_values(QdbBytes values, Oid last, bool keeps_cache);
extern void qdb_provide_values(Oid function);
extern void qdb_discard_values(void);
extern bool qdb_values_may_have_changed(void);	/* since the switch */

/* Called outside a transaction.  Returns false if a new backend could not restore them. */
extern bool qdb_describe_values(QdbParting *parting);

/* ---- unlogged.c ---- */
extern bool qdb_has_used_unlogged(void);
extern bool qdb_note_unlogged_use(void);
extern void qdb_forget_unlogged_use(void);
extern bool qdb_unlogged_use_is_unreported(void);
extern void qdb_mark_unlogged_use_reported(void);
extern void qdb_pack_unlogged_use(StringInfo packed);
extern void qdb_restore_unlogged_use(uint64 generation);

/* ---- login_trigger.c ---- */
extern void qdb_track_login_statement(const char *name, bool exists);
extern bool qdb_find_closed_login_statement(void);
extern void qdb_pack_login_statements(StringInfo packed);
extern void qdb_drop_login_statement(int hash);
extern void qdb_drop_login_objects(void);

#endif							/* QDB_ROUTER_BACKEND_STATE_STATE_H */
