/*-------------------------------------------------------------------------
 *
 * request.h
 *		Follow a turn of PostgreSQL's protocol, and decide what becomes of it when its server is lost.
 *
 * A turn is all that a client sends for one ReadyForQuery: a Query, a FunctionCall, or messages up to
 * a Sync.  A router has one turn of a session under way at a time, so at most one is ever in doubt.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REQUEST_H
#define QDB_CORE_REQUEST_H

#include "core/route.h"

typedef struct QdbClientRequest
{
	bool		open;			/* the client has begun it */
	bool		closed;			/* the server has all that it needs to end it */
	bool		simple;			/* a Query or a FunctionCall closed it */
	bool		copying;		/* the server takes CopyData, and ignores Sync */
	bool		failed;			/* the client has an error */
	bool		has_results;	/* the client has more than descriptions */
	uint64_t	requests;		/* Parse, Bind, Describe, Execute and Close */
	uint64_t	replies;		/* messages that end the answer to one of
								 * these */
	uint64_t	seen;			/* messages of the answer that is coming */
	uint64_t	told;			/* messages that the client has, of any answer */

	/* What the router knows besides. */
	bool		too_long;		/* to keep */
	bool		cancelled;
	bool		crashed;		/* its backend died alone */
	int			deaths;			/* of servers while they ran it */
} QdbClientRequest;

typedef enum QdbRequestAction
{
	QDB_ACTION_RESEND,
	QDB_ACTION_FINISH,			/* the client lacks only ReadyForQuery */
	QDB_ACTION_ROLLED_BACK,		/* each of the rest is an error for the client */
	QDB_ACTION_CANCELLED,
	QDB_ACTION_CRASHED,
	QDB_ACTION_RESULT_LOST,
	QDB_ACTION_PARTLY_DONE,
	QDB_ACTION_UNKNOWN
} QdbRequestAction;

/* May a client that has logged in send this type?  Does it begin a turn? */
extern bool qdb_is_request(char type);
extern bool qdb_begins_client_request(char type);

/* Does PostgreSQL accept a request of this size, its header included? */
extern bool qdb_request_fits(char type, uint32_t size);

extern void qdb_request_add_message(QdbClientRequest *turn, char type);

/* A message of the server, but for ReadyForQuery.  False: the client has it already. */
extern bool qdb_request_add_answer(QdbClientRequest *turn, char type);

/* The answer will come again from its beginning. */
extern void qdb_request_rewind(QdbClientRequest *turn);

/*
 * The answer of a receipt has gone through qdb_request_add_answer before.  status: of the
 * transaction when the turn began.
 */
extern QdbRequestAction qdb_request_action(const QdbClientRequest *turn, QdbOutcome outcome, char status, bool may_resend);

/* Is there more in this SQL than white space, semicolons and comments? */
extern bool qdb_has_statement(const char *text);

/* Is its first statement BEGIN or START TRANSACTION? */
extern bool qdb_opens_block(const char *text);

#endif							/* QDB_CORE_REQUEST_H */
