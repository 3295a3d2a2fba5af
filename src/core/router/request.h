/*-------------------------------------------------------------------------
 *
 * request.h
 *		Track a client request, and decide what to do with it if its server is lost.
 *
 * A request is everything that a client sends for one ReadyForQuery: a Query, a FunctionCall, or the
 * messages up to a Sync.  The router forwards one request of a session at a time, so at most one
 * request is ever in doubt.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_REQUEST_H
#define QDB_CORE_ROUTER_REQUEST_H

#include "core/router/route.h"

/* Types of the messages that a client sends. */
#define QDB_MSG_BIND					'B'
#define QDB_MSG_CLOSE					'C'
#define QDB_MSG_COPY_DONE				'c'
#define QDB_MSG_COPY_DATA				'd'
#define QDB_MSG_COPY_FAIL				'f'
#define QDB_MSG_DESCRIBE				'D'
#define QDB_MSG_EXECUTE					'E'
#define QDB_MSG_FLUSH					'H'
#define QDB_MSG_FUNCTION_CALL			'F'
#define QDB_MSG_PARSE					'P'
#define QDB_MSG_PASSWORD				'p'
#define QDB_MSG_QUERY					'Q'
#define QDB_MSG_SYNC					'S'
#define QDB_MSG_TERMINATE				'X'

/* Types of the messages that a server sends, as far as the router examines them. */
#define QDB_MSG_AUTHENTICATION			'R'
#define QDB_MSG_BACKEND_KEY_DATA		'K'
#define QDB_MSG_BIND_COMPLETE			'2'
#define QDB_MSG_CLOSE_COMPLETE			'3'
#define QDB_MSG_COMMAND_COMPLETE		'C'
#define QDB_MSG_COPY_IN_RESPONSE		'G'
#define QDB_MSG_EMPTY_QUERY_RESPONSE	'I'
#define QDB_MSG_ERROR					'E'
#define QDB_MSG_FUNCTION_CALL_RESPONSE	'V'
#define QDB_MSG_NEGOTIATE_VERSION		'v'
#define QDB_MSG_NO_DATA					'n'
#define QDB_MSG_NOTICE					'N'
#define QDB_MSG_NOTIFICATION			'A'
#define QDB_MSG_PARAMETER_DESCRIPTION	't'
#define QDB_MSG_PARAMETER_STATUS		'S'
#define QDB_MSG_PARSE_COMPLETE			'1'
#define QDB_MSG_PORTAL_SUSPENDED		's'
#define QDB_MSG_READY_FOR_QUERY			'Z'
#define QDB_MSG_ROW_DESCRIPTION			'T'

typedef struct QdbClientRequest
{
	bool		open;			/* the client has started it */
	bool		closed;			/* the client has sent all of it */
	bool		simple;			/* it ended with Query or FunctionCall */
	bool		calls;			/* it ended with FunctionCall */
	bool		copying;		/* COPY FROM STDIN; Sync is ignored */
	bool		bound;			/* no Execute has followed the last Bind */
	bool		failed;			/* the client has received an error */
	bool		has_results;	/* the client has received more than
								 * descriptions */
	uint64_t	messages;		/* number of Parse, Bind, Describe, Execute
								 * and Close messages */
	uint64_t	copied_early;	/* that number, when the client last ended a COPY that had not begun */
	uint64_t	replies;		/* number of completed responses to messages */
	uint64_t	seen;			/* messages in the current server's response */
	uint64_t	answered;		/* messages whose response the client has */
	uint64_t	forwarded;		/* messages forwarded to the client, from any
								 * server */

	/* Set by the router. */
	bool		too_long;		/* too long to store for resending */
	bool		cancelled;
	bool		crashed;		/* its backend crashed */
	bool		killed;			/* its last server was killed as a whole */
	bool		ran_long;		/* on that server, until it failed */
	int			server_failures;	/* servers that failed while executing it */
} QdbClientRequest;

typedef enum QdbRequestAction
{
	QDB_ACTION_RESEND,
	QDB_ACTION_FINISH,			/* only ReadyForQuery is missing */
	QDB_ACTION_ROLLED_BACK,		/* this and the following report an error */
	QDB_ACTION_CANCELLED,
	QDB_ACTION_CRASHED,
	QDB_ACTION_SUSPECTED,		/* it may have killed its server */
	QDB_ACTION_RESULT_LOST,
	QDB_ACTION_PARTLY_DONE,
	QDB_ACTION_UNKNOWN
} QdbRequestAction;

/* May an authenticated client send this message type?  Does it start a request? */
extern bool qdb_is_client_message(char type);
extern bool qdb_begins_client_request(char type);

/* Can this client message start a statement?  The rest of a COPY cannot, and neither can a lone Sync. */
extern bool qdb_starts_work(char type);

/*
 * Does this client message use, create or destroy a prepared statement?  body may be incomplete, and *name is NULL if
 * the name is not in it.  A Query destroys the unnamed statement.
 */
extern bool qdb_names_statement(char type, QdbBytes body, const char **name);

/* Does PostgreSQL accept a message of this size, including its header? */
extern bool qdb_client_message_fits(char type, uint32_t size);

extern void qdb_request_add_message(QdbClientRequest *request, char type);

/* Records a server message other than ReadyForQuery.  Returns false if the client has already received it. */
extern bool qdb_request_add_answer(QdbClientRequest *request, char type);

/* The same for the CommandComplete of a BEGIN.  That is no result, because another server would give the same one. */
extern bool qdb_request_add_begin(QdbClientRequest *request);

/* Prepares for receiving the response again from its beginning. */
extern void qdb_request_rewind(QdbClientRequest *request);

/*
 * If a receipt contains a response, pass that to qdb_request_add_answer first.  status is the
 * transaction status at the start of the request.
 */
extern QdbRequestAction qdb_request_action(const QdbClientRequest *request, QdbOutcome outcome, char status, bool may_resend);

/* Must a replay produce this server message, and this field of an error or notice, exactly as the original did? */
extern bool qdb_is_compared_in_replay(char type, QdbBytes body);
extern bool qdb_is_compared_error_field(char code);

/*
 * Has a client that has not sent Sync received every response?  PostgreSQL sends no error then, and libpq would
 * take one for a notice.
 */
extern bool qdb_request_awaits_nothing(const QdbClientRequest *request);

/* Skips white space, semicolons and comments. */
extern const char *qdb_first_word(const char *text);

/* "letters" is in lower case.  Ignores ASCII case in the text, regardless of the locale. */
extern bool qdb_begins_with(const char *text, const char *letters);

/* Does the SQL text contain anything but white space, semicolons and comments? */
extern bool qdb_has_statement(const char *text);

/* Is its first statement BEGIN or START TRANSACTION? */
extern bool qdb_opens_block(const char *text);

/* Is it certainly a single COMMIT or PREPARE TRANSACTION, without AND CHAIN? */
extern bool qdb_only_commits(const char *text);

/*
 * Does its first word show that it can make Citus commit on a worker?  status is the transaction status
 * at the start of the request.
 */
extern bool qdb_may_commit_remotely(const char *text, char status);

#endif							/* QDB_CORE_ROUTER_REQUEST_H */
