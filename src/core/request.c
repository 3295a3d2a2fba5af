/*-------------------------------------------------------------------------
 *
 * request.c
 *		Follow a turn of PostgreSQL's protocol, and decide what becomes of it when its server is lost.
 *
 *-------------------------------------------------------------------------
 */
#include "core/request.h"

#include <string.h>

/* PQ_SMALL_MESSAGE_LIMIT and PQ_LARGE_MESSAGE_LIMIT, which leave out the type byte */
#define SMALL_REQUEST_BYTES		10000U
#define LARGE_REQUEST_BYTES		0x3ffffffeU

static bool
is_one_of(char type, const char *types)
{
	return type != '\0' && strchr(types, type) != NULL;
}

bool
qdb_begins_client_request(char type)
{
	return is_one_of(type, "QBESPDCF");
}

bool
qdb_is_request(char type)
{
	return qdb_begins_client_request(type) || is_one_of(type, "HdcfX");
}

bool
qdb_request_fits(char type, uint32_t size)
{
	return size - 1 <= (is_one_of(type, "QFBPd") ? LARGE_REQUEST_BYTES : SMALL_REQUEST_BYTES);
}

/* After an error in the extended protocol the server skips everything up to a Sync. */
static bool
skips_to_sync(const QdbClientRequest *turn)
{
	return turn->failed && turn->replies < turn->requests;
}

void
qdb_request_add_message(QdbClientRequest *turn, char type)
{
	turn->open = true;
	if (type == 'S')
		turn->closed = !turn->copying;
	else if (type == 'Q' || type == 'F')
		turn->closed = turn->simple = !skips_to_sync(turn);
	else if (is_one_of(type, "PBDEC"))
		turn->requests++;
	else if (turn->copying && (type == 'c' || type == 'f'))
	{
		turn->copying = false;
		turn->closed = turn->simple;
	}
}

bool
qdb_request_add_answer(QdbClientRequest *turn, char type)
{
	/* Notices, notifications and parameters come at any time. */
	if (is_one_of(type, "NAS"))
		return true;
	if (is_one_of(type, "123TnCIsV"))
		turn->replies++;
	if (type == 'E')
	{
		turn->failed = true;
		turn->copying = false;
		if (turn->simple)
			turn->closed = turn->simple = !skips_to_sync(turn);
		return true;
	}
	if (++turn->seen <= turn->told)
		return false;
	turn->told++;
	turn->has_results |= !is_one_of(type, "123tTn");
	if (type == 'G')
	{
		turn->copying = true;
		turn->closed = false;
	}
	return true;
}

void
qdb_request_rewind(QdbClientRequest *turn)
{
	turn->seen = turn->replies = 0;
}

QdbRequestAction
qdb_request_action(const QdbClientRequest *turn, QdbOutcome outcome, char status, bool may_resend)
{
	if (turn->failed)
		return QDB_ACTION_FINISH;
	switch (outcome)
	{
		case QDB_OUTCOME_COMMITTED:
			return turn->replies >= turn->requests + turn->simple ? QDB_ACTION_FINISH : QDB_ACTION_PARTLY_DONE;
		case QDB_OUTCOME_UNANSWERED:
			return QDB_ACTION_RESULT_LOST;
		case QDB_OUTCOME_PARTLY:
			return QDB_ACTION_PARTLY_DONE;
		case QDB_OUTCOME_UNKNOWN:
			return QDB_ACTION_UNKNOWN;
		case QDB_OUTCOME_NOTHING:
			break;
	}
	if (turn->crashed)
		return QDB_ACTION_CRASHED;
	if (turn->cancelled)
		return QDB_ACTION_CANCELLED;
	if (turn->has_results || turn->too_long || turn->deaths > 1)
		return QDB_ACTION_ROLLED_BACK;

	/*
	 * In a lost transaction nothing runs: the turn is sent so that PostgreSQL
	 * answers it, since only PostgreSQL knows a COMMIT or a ROLLBACK.
	 */
	return may_resend || status != 'I' ? QDB_ACTION_RESEND : QDB_ACTION_ROLLED_BACK;
}

static const char *
first_word(const char *text)
{
	size_t		depth = 0;

	while (*text != '\0')
	{
		if (strncmp(text, "/*", 2) == 0 || (depth > 0 && strncmp(text, "*/", 2) == 0))
		{
			depth = *text == '/' ? depth + 1 : depth - 1;
			text += 2;
		}
		else if (depth > 0 || is_one_of(*text, "; \t\r\n\f\v"))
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
	return *first_word(text) != '\0';
}

/* In either case, whatever the locale says. */
static bool
begins_with(const char *text, const char *letters)
{
	while (*letters != '\0' && (*text++ | 0x20) == *letters)
		letters++;
	return *letters == '\0';
}

bool
qdb_opens_block(const char *text)
{
	text = first_word(text);
	return begins_with(text, "begin") || begins_with(text, "start");
}
