/*-------------------------------------------------------------------------
 *
 * request.c
 *		Track a client request, and decide what to do with it if its server is lost.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/request.h"

#include <string.h>

/* PQ_SMALL_MESSAGE_LIMIT and PQ_LARGE_MESSAGE_LIMIT, which exclude the type byte */
#define SMALL_REQUEST_BYTES		10000U
#define LARGE_REQUEST_BYTES		0x3ffffffeU

/* Is this a message of the extended query protocol that gets its own response? */
static bool
is_extended_query_message(char type)
{
	switch (type)
	{
		case QDB_MSG_PARSE:
		case QDB_MSG_BIND:
		case QDB_MSG_DESCRIBE:
		case QDB_MSG_EXECUTE:
		case QDB_MSG_CLOSE:
			return true;
		default:
			return false;
	}
}

/* Does this server message complete the response to one client message? */
static bool
completes_response(char type)
{
	switch (type)
	{
		case QDB_MSG_PARSE_COMPLETE:
		case QDB_MSG_BIND_COMPLETE:
		case QDB_MSG_CLOSE_COMPLETE:
		case QDB_MSG_ROW_DESCRIPTION:
		case QDB_MSG_NO_DATA:
		case QDB_MSG_COMMAND_COMPLETE:
		case QDB_MSG_EMPTY_QUERY_RESPONSE:
		case QDB_MSG_PORTAL_SUSPENDED:
		case QDB_MSG_FUNCTION_CALL_RESPONSE:
			return true;
		default:
			return false;
	}
}

/* Does this server message only acknowledge or describe, so that a resent request would produce it again? */
static bool
is_description(char type)
{
	switch (type)
	{
		case QDB_MSG_PARSE_COMPLETE:
		case QDB_MSG_BIND_COMPLETE:
		case QDB_MSG_CLOSE_COMPLETE:
		case QDB_MSG_PARAMETER_DESCRIPTION:
		case QDB_MSG_ROW_DESCRIPTION:
		case QDB_MSG_NO_DATA:
			return true;
		default:
			return false;
	}
}

/* Such a message is not part of a response, and can arrive at any time. */
static bool
is_asynchronous(char type)
{
	return type == QDB_MSG_NOTICE || type == QDB_MSG_NOTIFICATION || type == QDB_MSG_PARAMETER_STATUS;
}

bool
qdb_begins_client_request(char type)
{
	return is_extended_query_message(type) ||
		type == QDB_MSG_QUERY || type == QDB_MSG_FUNCTION_CALL || type == QDB_MSG_SYNC;
}

bool
qdb_is_client_message(char type)
{
	return qdb_begins_client_request(type) || type == QDB_MSG_FLUSH || type == QDB_MSG_TERMINATE ||
		type == QDB_MSG_COPY_DATA || type == QDB_MSG_COPY_DONE || type == QDB_MSG_COPY_FAIL;
}

bool
qdb_starts_work(char type)
{
	return qdb_begins_client_request(type) && type != QDB_MSG_SYNC;
}

bool
qdb_names_statement(char type, QdbBytes body, const char **name)
{
	switch (type)
	{
		case QDB_MSG_QUERY:
			*name = "";
			return true;
		case QDB_MSG_PARSE:
			*name = qdb_take_string(&body);
			return true;
		case QDB_MSG_BIND:
			*name = qdb_take_string(&body) != NULL ? qdb_take_string(&body) : NULL;
			return true;
		case QDB_MSG_DESCRIBE:
		case QDB_MSG_CLOSE:
			*name = qdb_take_string(&body);
			return *name != NULL && *(*name)++ == 'S';
		default:
			return false;
	}
}

bool
qdb_client_message_fits(char type, uint32_t size)
{
	bool		large = type == QDB_MSG_QUERY || type == QDB_MSG_FUNCTION_CALL || type == QDB_MSG_BIND ||
	type == QDB_MSG_PARSE || type == QDB_MSG_COPY_DATA;

	/* The server would skip to the next Sync, which nothing in its response shows. */
	if (type == QDB_MSG_FLUSH)
		return size == 1 + sizeof(uint32_t);
	return size - 1 <= (large ? LARGE_REQUEST_BYTES : SMALL_REQUEST_BYTES);
}

/* After an error in the extended query protocol, the server discards messages until a Sync. */
static bool
skips_to_sync(const QdbClientRequest *request)
{
	return request->failed && request->replies < request->messages;
}

void
qdb_request_add_message(QdbClientRequest *request, char type)
{
	request->open = true;
	if (type == QDB_MSG_BIND || type == QDB_MSG_EXECUTE)
		request->bound = type == QDB_MSG_BIND;
	if (type == QDB_MSG_SYNC)
		request->closed = !request->copying;
	else if (type == QDB_MSG_QUERY || type == QDB_MSG_FUNCTION_CALL)
	{
		request->closed = request->simple = !skips_to_sync(request);
		request->calls = type == QDB_MSG_FUNCTION_CALL;
	}
	else if (is_extended_query_message(type))
		request->messages++;
	else if (request->copying && (type == QDB_MSG_COPY_DONE || type == QDB_MSG_COPY_FAIL))
	{
		request->copying = false;
		request->closed = request->simple;
	}
	else if (type == QDB_MSG_COPY_DONE || type == QDB_MSG_COPY_FAIL)
		request->copied_early = request->messages;
}

bool
qdb_request_add_answer(QdbClientRequest *request, char type)
{
	if (is_asynchronous(type))
		return true;
	if (completes_response(type))
		request->replies++;
	if (type == QDB_MSG_ERROR)
	{
		request->failed = true;
		request->copying = false;
		if (request->simple)
			request->closed = request->simple = !skips_to_sync(request);
		return true;
	}
	if (++request->seen <= request->forwarded)
		return false;
	request->forwarded++;
	request->answered += completes_response(type);

	/* A client that sees BindComplete before it sends Execute knows that the snapshot has been taken. */
	request->has_results |= !is_description(type) || (type == QDB_MSG_BIND_COMPLETE && request->bound && !request->closed);
	if (type == QDB_MSG_COPY_IN_RESPONSE && request->copied_early <= request->replies)
	{
		request->copying = true;
		request->closed = false;
	}
	return true;
}

bool
qdb_request_add_begin(QdbClientRequest *request)
{
	bool		had_results = request->has_results;
	bool		is_new = qdb_request_add_answer(request, QDB_MSG_COMMAND_COMPLETE);

	request->has_results = had_results;
	return is_new;
}

bool
qdb_request_awaits_nothing(const QdbClientRequest *request)
{
	return request->open && !request->closed && !request->copying && request->messages > 0 && request->answered >= request->messages;
}

void
qdb_request_rewind(QdbClientRequest *request)
{
	request->seen = request->replies = 0;
}

/* Each sign alone is common in an ordinary failover, so it takes two. */
static bool
may_have_killed_server(const QdbClientRequest *request)
{
	return request->killed + request->ran_long + (request->server_failures > 1) >= 2 &&
		!qdb_request_awaits_nothing(request);
}

QdbRequestAction
qdb_request_action(const QdbClientRequest *request, QdbOutcome outcome, char status, bool may_resend)
{
	if (request->failed)
		return QDB_ACTION_FINISH;
	switch (outcome)
	{
		case QDB_OUTCOME_COMMITTED:
			return request->replies >= request->messages + request->simple ? QDB_ACTION_FINISH : QDB_ACTION_PARTLY_DONE;
		case QDB_OUTCOME_UNANSWERED:
			return QDB_ACTION_RESULT_LOST;
		case QDB_OUTCOME_PARTLY:
			return QDB_ACTION_PARTLY_DONE;
		case QDB_OUTCOME_UNKNOWN:
			return QDB_ACTION_UNKNOWN;
		case QDB_OUTCOME_NOTHING:
			break;
	}
	if (request->crashed)
		return QDB_ACTION_CRASHED;
	if (may_have_killed_server(request))
		return QDB_ACTION_SUSPECTED;
	if (request->cancelled)
		return QDB_ACTION_CANCELLED;
	if (request->has_results || request->too_long || request->server_failures > 1)
		return QDB_ACTION_ROLLED_BACK;

	/*
	 * In a transaction block the request is always sent.  If the transaction
	 * is not replayed, nothing is executed, but only PostgreSQL can recognize
	 * a COMMIT or ROLLBACK in the request.
	 */
	return may_resend || status != 'I' ? QDB_ACTION_RESEND : QDB_ACTION_ROLLED_BACK;
}

/* The router keeps what the notes on prepared statements said the first time, so those must not change either.  A notice can show data. */
bool
qdb_is_compared_in_replay(char type, QdbBytes body)
{
	if (type == QDB_NOTE)
		return body.length > 0 && (body.data[0] == QDB_NOTE_STATEMENT || body.data[0] == QDB_NOTE_SIGNATURE);
	if (type == QDB_MSG_NOTICE)
		return strcmp(qdb_error_field(body, 'V'), "DEBUG") != 0 && strcmp(qdb_error_field(body, 'V'), "LOG") != 0;
	return !is_asynchronous(type);
}

/* The source file, line and routine differ between minor versions. */
bool
qdb_is_compared_error_field(char code)
{
	return code != 'F' && code != 'L' && code != 'R';
}

const char *
qdb_first_word(const char *text)
{
	size_t		depth = 0;

	while (*text != '\0')
	{
		if (strncmp(text, "/*", 2) == 0 || (depth > 0 && strncmp(text, "*/", 2) == 0))
		{
			depth = *text == '/' ? depth + 1 : depth - 1;
			text += 2;
		}
		else if (depth > 0 || strchr("; \t\r\n\f\v", *text) != NULL)
			text++;
		else if (strncmp(text, "--", 2) == 0)
			text += strcspn(text, "\r\n");
		else
			break;
	}
	return text;
}

bool
qdb_has_statement(const char *text)
{
	return *qdb_first_word(text) != '\0';
}

bool
qdb_begins_with(const char *text, const char *letters)
{
	while (*letters != '\0' && (*text++ | 0x20) == *letters)
		letters++;
	return *letters == '\0';
}

bool
qdb_opens_block(const char *text)
{
	text = qdb_first_word(text);
	return qdb_begins_with(text, "begin") || qdb_begins_with(text, "start");
}

/* Skips a key word, and the white space after it.  Any other separator makes the caller give up. */
static bool
skip_word(const char **text, const char *letters)
{
	const char *end;

	if (!qdb_begins_with(*text, letters))
		return false;
	end = *text + strlen(letters);
	if (*end != '\0' && strchr("; \t\r\n\f\v'", *end) == NULL)
		return false;
	*text = end + strspn(end, " \t\r\n\f\v");
	return true;
}

bool
qdb_only_commits(const char *text)
{
	text = qdb_first_word(text);
	if (skip_word(&text, "prepare"))
	{
		if (!skip_word(&text, "transaction") || *text != '\'')
			return false;
		text += 1 + strcspn(text + 1, "'\\");
		return *text == '\'' && !qdb_has_statement(text + 1);
	}
	if (!skip_word(&text, "commit") && !skip_word(&text, "end"))
		return false;
	(void) (skip_word(&text, "work") || skip_word(&text, "transaction"));
	return !qdb_has_statement(text);
}

bool
qdb_may_commit_remotely(const char *text, char status)
{
	text = qdb_first_word(text);
	if (status != 'I')
		return qdb_begins_with(text, "commit") || qdb_begins_with(text, "end");
	return qdb_begins_with(text, "insert") || qdb_begins_with(text, "update") || qdb_begins_with(text, "delete") ||
		qdb_begins_with(text, "merge") || qdb_begins_with(text, "call");
}
