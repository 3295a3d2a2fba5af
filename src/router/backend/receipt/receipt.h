/*-------------------------------------------------------------------------
 *
 * receipt.h
 *		What lets the router find out whether a request has taken effect, or may be resent.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_RECEIPT_RECEIPT_H
#define QDB_ROUTER_BACKEND_RECEIPT_RECEIPT_H

#include "router/backend/state/state.h"

#include "tcop/cmdtag.h"

/* ---- receipt.c ---- */
extern void qdb_keep_answer(char type, const char *body, size_t length);
extern bool qdb_kept_answer(QdbBytes *answer);
extern void qdb_next_receipts(void);
extern void qdb_begin_receipts(uint64 lease);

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

/* ---- effects.c ---- */

/* The callback returns when the router has processed the notes that were sent. */
extern void qdb_watch_effects(void (*confirm) (void));
extern void qdb_check_query_effects(const PlannedStmt *plan);
extern void qdb_check_utility_effects(const Node *node);
extern void qdb_check_function_effects(Oid function);
extern void qdb_reset_effects(void);

/* ---- overtake.c ---- */
extern int	qdb_flush_output(void);
extern bool qdb_can_resend_unnoticed(void);
extern void qdb_put_leave(const QdbNote *leave);

/* Sends and flushes a note that is not part of a response, in any phase. */
extern void qdb_send_note_now(const QdbNote *note);

#endif							/* QDB_ROUTER_BACKEND_RECEIPT_RECEIPT_H */
