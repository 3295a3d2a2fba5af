/*-------------------------------------------------------------------------
 *
 * statements.h
 *		A stored prepared statement, for the files that send it to a backend.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_STATEMENTS_H
#define QDB_ROUTER_PROXY_STATEMENTS_H

#include "router/proxy/internal.h"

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
	QdbBytes	signature;		/* empty if the server has sent none */
	QdbBytes	shape;			/* likewise */
	uint32		first_word;		/* its offset in the body of a Parse message */
	uint32		length;
	uint8		body[FLEXIBLE_ARRAY_MEMBER];	/* body of the message that
												 * prepares it */
} QdbStatement;

/*
 * These two return only statements whose serial is at most "newest".  "displaced" includes those that the open
 * transaction has closed.  The list has all of them, oldest first.  The caller frees it, but not its elements.
 */
extern QdbStatement *qdb_find_statement(const QdbStatements *all, const char *name, uint64 newest, bool displaced);
extern List *qdb_list_statements(const QdbStatements *all, uint64 newest);

/* Called at a move.  Returns the serial of the newest statement that the new backend will not prepare itself. */
extern uint64 qdb_bequeath_statements(QdbStatements *all);

#endif							/* QDB_ROUTER_PROXY_STATEMENTS_H */
