/*-------------------------------------------------------------------------
 *
 * statements.h
 *		Prepared statements, which the router stores and gives to the next backend.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_STATEMENTS_STATEMENTS_H
#define QDB_ROUTER_PROXY_STATEMENTS_STATEMENTS_H

#include "router/proxy/session/session.h"

typedef enum QdbStatementOp
{
	QDB_OP_PARSE = QDB_SUPPLY_PARSE,
	QDB_OP_PREPARE = QDB_SUPPLY_PREPARE,
	QDB_OP_CLOSE,
	QDB_OP_CLOSE_NAMED,			/* all but the unnamed one */
	QDB_OP_NONE					/* closes a portal */
} QdbStatementOp;

/* A statement, or a change to the statements that is not yet applied. */
typedef struct QdbStatement
{
	QdbStatementOp operation;
	char		name[NAMEDATALEN];
	uint32		repeats;		/* number of further identical messages */
	uint64		position;		/* of its message in the request */
	uint64		serial;			/* orders the statements of a session */
	uint64		supplied;		/* the last round in which it was sent; see
								 * supply.c */
	QdbBytes	shape;			/* for the unnamed one, its signature, which may be empty */
	uint32		first_word;		/* its offset in the body of a Parse message */
	uint32		length;
	uint8		body[FLEXIBLE_ARRAY_MEMBER];	/* body of the message that
												 * prepares it */
} QdbStatement;

/* ---- statements.c ---- */
extern void qdb_statement_requested(QdbStatements *all, const QdbMessage *request, uint64 position, bool unkept);
extern bool qdb_statements_have_room(const QdbStatements *all);
extern void qdb_statement_confirmed(QdbStatements *all);
extern void qdb_statement_noted(QdbStatements *all, const char *name, QdbBytes text);
extern void qdb_statement_analyzed(QdbStatements *all, QdbBytes signature);
extern void qdb_statement_shaped(QdbStatements *all, QdbBytes shape);
extern void qdb_statement_failed(QdbStatements *all, uint64 position);
extern void qdb_forget_statement_notes(QdbStatements *all);
extern void qdb_rewind_statements(QdbStatements *all);
extern void qdb_settle_statements(QdbStatements *all, bool drop_unnamed);
extern const char *qdb_request_text(const QdbStatements *all, const QdbMessage *request);
extern void qdb_mark_statements(QdbStatements *all);
extern void qdb_forget_statement_mark(QdbStatements *all);

/* Only for a session that has ended, or has deallocated its statements: its backend may have yet to get them. */
extern void qdb_free_statements(QdbStatements *all);

/*
 * These two return only statements whose serial is at most "newest".  "displaced" includes those that the open
 * transaction has closed.  The list has all of them, oldest first.  The caller frees it, but not its elements.
 */
extern QdbStatement *qdb_find_statement(const QdbStatements *all, const char *name, uint64 newest, bool displaced);
extern List *qdb_list_statements(const QdbStatements *all, uint64 newest);

/* Called at a move.  Returns the serial of the newest statement that the new backend will not prepare itself. */
extern uint64 qdb_bequeath_statements(QdbStatements *all);

/* ---- supply.c ---- */
extern void qdb_begin_supply(QdbSession *session);
extern void qdb_send_supplied_transcript(QdbSession *session);
extern void qdb_send_supplied_request(QdbSession *session);

/* Has too little of a long message arrived to tell which statement it names? */
extern bool qdb_supply_needs_more(const QdbSession *session, const QdbMessage *message);
extern bool qdb_supply_for_message(QdbSession *session, const QdbMessage *message);
extern void qdb_supply_after_request(QdbSession *session);
extern void qdb_take_want_note(QdbSession *session, const char *name);
extern void qdb_answer_want(QdbSession *session);
extern void qdb_take_unread_note(QdbSession *session, QdbBytes messages, bool last);
extern bool qdb_withholds_eof(const QdbSession *session);
extern void qdb_end_supply(QdbLink *link);

/* Called when a backend that has rested gets its turn.  Returns true if it may lack named statements. */
extern bool qdb_resume_supply(QdbSession *session, bool drops);
extern bool qdb_begin_lease_supply(QdbSession *session);
extern void qdb_supply_note(QdbLink *link, const QdbNote *note);
extern void qdb_supply_rest_if_due(QdbLink *link);
extern void qdb_supply_cancel(QdbLink *link);

#endif							/* QDB_ROUTER_PROXY_STATEMENTS_STATEMENTS_H */
