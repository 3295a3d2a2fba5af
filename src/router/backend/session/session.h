/*-------------------------------------------------------------------------
 *
 * session.h
 *		What all subjects of a routed backend build on.  See src/router/README.md for an overview.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_SESSION_SESSION_H
#define QDB_ROUTER_BACKEND_SESSION_SESSION_H

#include "base/base.h"

#include "executor/execdesc.h"
#include "lib/stringinfo.h"
#include "libpq/libpq.h"
#include "nodes/parsenodes.h"

#include "router/backend/distributed.h"
#include "router/backend/routed.h"

#define QDB_SPANS_COMMIT	"The transaction began with AND CHAIN or after other statements of its request."

/* All that the hooks and the other subjects ask of replay.  The table ends router/backend/replay/transcript.c. */
typedef struct QdbReplayHooks
{
	bool		(*is_replayable) (void);
	bool		(*is_replaying) (void); /* safe in a signal handler */
	void		(*forbid) (const char *why);
	void		(*will_write) (void);	/* or lock, or draw a sequence value */
	void		(*before_executor_start) (const PlannedStmt *plan);
	void		(*after_executor_start) (QueryDesc *query);
	int			(*before_run) (const EState *estate);	/* returns "outer" */
	void		(*after_run) (const EState *estate, int outer);
	void		(*before_utility) (const Node *node, bool top_level);
	void		(*before_function) (Oid function);
	void		(*before_message) (char type, const char *body, size_t length);
	void		(*after_transaction) (void);
	bool		(*after_replayed_request) (char status);
	bool		(*must_linger) (void);
	void		(*linger) (void);
} QdbReplayHooks;

/* Set from a recorded BEGIN, or from the start of a replay, until the session is idle.  Otherwise NULL. */
extern const QdbReplayHooks *qdb_replay;

#define qdb_tell_replay(hook, ...)		(qdb_replay != NULL ? qdb_replay->hook(__VA_ARGS__) : (void) 0)
#define qdb_transaction_is_replayable()	(qdb_replay != NULL && qdb_replay->is_replayable())
#define qdb_is_replaying()				(qdb_replay != NULL && qdb_replay->is_replaying())

/* ---- session.c ---- */
#define QDB_LOST_MESSAGE	"transaction was rolled back because the session moved to another server"
#define QDB_LOST_DETAIL		"The router moves a session after a switchover, a failover, or a broken connection between nodes."
#define QDB_LOST_HINT		"Retry the transaction."

/* output.c describes the phases, and advances them. */
typedef enum QdbPhase
{
	QDB_PHASE_STARTUP,			/* the router is not yet admitted */
	QDB_PHASE_LOGIN,			/* until the first ReadyForQuery */
	QDB_PHASE_RESTORING,		/* the state of a moved session is being applied */
	QDB_PHASE_REPLAYING,		/* the router is sending the open transaction again */
	QDB_PHASE_SERVING,
	QDB_PHASE_LEAVING,			/* a carried session is about to send LEAVE */
	QDB_PHASE_LEFT				/* the router has given up this link; discard all output */
} QdbPhase;

extern QdbPhase qdb_phase;
extern const PQcommMethods *qdb_server_methods; /* those that output.c wraps */
extern bool qdb_request_has_receipt;

/* The session has the route auto. */
extern bool qdb_session_splits;

/* The router has a pool, and may give this backend to other sessions; see share/lease.c. */
extern bool qdb_router_shares;

/* That of the last SWITCH note, or 0. */
extern uint64 qdb_lease;

/* The current response must go through the link, because something else has. */
extern bool qdb_needs_link;

/* Code has run here that may have left something which another session must not find. */
extern bool qdb_is_tainted;

/* The open transaction block is a placeholder for one that was lost with the previous backend. */
extern bool qdb_transaction_lost;

/* Exits without sending an ErrorResponse, which the peer would not understand during a handshake. */
pg_noreturn extern void qdb_reject_link(const char *why);

extern void *qdb_use_shmem(const char *name, Size size, bool starts, bool *is_new);
extern void qdb_discard_output(void);
extern void qdb_receive_any_note(char type, uint32 kinds, QdbNote *note);
extern void qdb_receive_note(QdbNoteKind kind, QdbNote *note);
extern bool qdb_next_message_is(char type);

/* Appends the note to a receipt's response, or sends it to the router if "into" is NULL. */
extern void qdb_put_note(StringInfo into, const QdbNote *note);

/* Sends a note that is no part of a response, so no receipt or transcript has it. */
extern void qdb_put_note_aside(const QdbNote *note, bool flushes);
extern void qdb_append_message(StringInfo into, char type, const char *body, size_t length);

/* Raises 40001 if the client is in a transaction that was lost with its previous backend. */
extern void qdb_check_lost_transaction(void);

/* ---- exposure.c ---- */

/* A router that takes longer to answer is treated as lost, and the log of locks protects its blocks. */
#define QDB_RECALL_US	INT64CONST(5000000)

extern void qdb_exposure_shmem(bool starts);
extern void qdb_expose_session(void);
extern void qdb_end_exposure(void);
extern bool qdb_is_exposed(void);
extern bool qdb_is_recalled(void);

/* Returns the number of sessions whose answer is still awaited. */
extern int	qdb_recall_sessions(Oid database);

/* ---- registry.c ---- */
extern void qdb_registry_shmem(bool starts);
extern void qdb_register_routed_session(void);
extern bool qdb_session_is_superseded(void);
extern int	qdb_find_moved_session(pid_t client_pid, pid_t *backend);
extern bool qdb_publish_client_pid(pid_t client_pid);
extern void qdb_end_former_backend(uint64 link);
extern void qdb_cancel_backend_of_link(uint64 link);
extern bool qdb_is_draining(void);
extern bool qdb_drain_blocks(void);	/* new transactions */
extern bool qdb_is_repeatable(void);
extern void qdb_wait_at_most(long ms);
extern void qdb_publish_pins(uint16 pins);
extern bool qdb_session_is_carried(void);
extern void qdb_mark_departed(void);
extern bool qdb_has_carried_listeners(void);
extern void qdb_terminate_carried_sessions(void);
extern bool qdb_count_departed_sessions(uint32 *count);
extern bool qdb_coordinator_is_alive(void);

/* Does this node still have the role that the router expects? */
extern bool qdb_serves_route(void);

/* ---- reasons.c ---- */
typedef enum QdbReasonKind
{
	QDB_REASON_LIBRARY,			/* the last one that set QDB_PIN_EXTENSION */
	QDB_REASON_STAYS,			/* of the last PARTING note */
	QDB_REASON_NO_REPLAY,
	QDB_REASON_LOST,
	QDB_NUM_REASONS
} QdbReasonKind;

extern void qdb_reasons_shmem(bool starts);
extern void qdb_publish_reason(QdbReasonKind kind, const char *text);
extern void qdb_leave_replay_failure(const char *why);
extern void qdb_explain_lost_transaction(void);

/* "backend" is the index of a PGPROC.  The result is empty if there is no reason. */
extern char *qdb_read_reason(int backend, QdbReasonKind kind);
extern char *qdb_describe_pins(int backend, uint16 pins);

/* ---- history.c ---- */
extern void qdb_check_history(void);
extern bool qdb_primary_has_position(const QdbCommitEnd *position);
extern bool qdb_has_history(const QdbCommitEnd *position);
extern void qdb_adopt_seen(QdbCommitEnd seen);
extern bool qdb_is_behind_session(void);
extern void qdb_report_seen(void);

/* ---- session.c: unacknowledged output ---- */

extern int64 qdb_short_output_left;

extern void qdb_begin_long_output(void);
extern void qdb_end_output(void);	/* called before ReadyForQuery */

/* Called before a message with a body of this length is sent. */
static inline void
qdb_count_output(size_t length)
{
	qdb_short_output_left -= (int64) length + 5;
	if (qdb_short_output_left < 0)
		qdb_begin_long_output();
}

/* ---- cancel.c ---- */
extern void qdb_begin_keeping_cancel(void);
extern void qdb_end_keeping_cancel(void);
extern void qdb_keep_cancel(void);
extern bool qdb_has_kept_cancel(void);
extern void qdb_check_kept_cancel(void);
extern void qdb_forget_kept_cancel(void);

/* ---- signal.c ---- */
extern bool qdb_is_signal_function(Oid function);
extern void qdb_redirect_signals(PlanState *plan);

/* ---- caller.c: sessions that come from another cluster through a cluster link ---- */

/* The ID of the token that this connection's router presented; 0 if it is a member's router. */
extern uint64 qdb_caller_token;

/* After a restart, the coordinator replays old states, which may lack a valid token. */
extern bool qdb_knows_link_tokens(void);

/* Looks up an offered token without taking locks, and copies its key of QDB_MAC_SIZE bytes. */
extern bool qdb_accept_link_token(uint64 id, const char *cluster_id, uint8 *key);

/* Raises FATAL if the token has been revoked since. */
extern void qdb_check_link_token(void);

/* The following do nothing in a session that came through a member's router. */
extern void qdb_seal_ticket(QdbTicket *ticket);
extern void qdb_append_seal(const char *purpose, StringInfo packed);

/* Returns false if the seal is not that of this purpose, and of this session's user and database. */
extern bool qdb_remove_seal(const char *purpose, QdbBytes *packed);

/* ---- caller_fence.c ---- */

/* Raises "cannot <action>" if the session came through a link from a deposed primary. */
extern void qdb_fence_caller(const char *action);
extern void qdb_release_caller(void);

#endif							/* QDB_ROUTER_BACKEND_SESSION_SESSION_H */
