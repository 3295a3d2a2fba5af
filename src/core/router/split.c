/*-------------------------------------------------------------------------
 *
 * split.c
 *		Decide which requests of a session with the route auto are offered to a replica, and which responses count.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/split.h"

#include <string.h>

#include "core/router/standing.h"

#define HEADER_BYTES	5

/* Many short Bind messages can refer to one long text. */
#define HASHED_BYTES	4096

/* ---- requests ---- */

static uint32_t
hash_without_literals(uint32_t hash, const char *text)
{
	bool		quoted = false;

	for (int i = 0; i < HASHED_BYTES && text[i] != '\0'; i++)
	{
		quoted ^= text[i] == '\'';
		if (!quoted && text[i] != '-' && (text[i] < '0' || text[i] > '9'))
			hash = (hash ^ (uint8_t) text[i]) * 16777619U;
	}
	return hash;
}

static bool
is_query(const char *text)
{
	return qdb_begins_with(text, "select") || qdb_begins_with(text, "with") || qdb_begins_with(text, "values") ||
		qdb_begins_with(text, "table") || text[0] == '(';
}

static bool
ends_block(const char *text)
{
	return qdb_begins_with(text, "commit") || qdb_begins_with(text, "rollback") || qdb_begins_with(text, "end") ||
		qdb_begins_with(text, "abort");
}

static bool
sets_local(const char *text)
{
	return qdb_begins_with(text, "set") && qdb_begins_with(qdb_first_word(text + strlen("set")), "local");
}

/* Returns false if no replica would run it. */
static bool
survey_text(QdbSurvey *survey, const char *text)
{
	if (text == NULL)
		return false;
	text = qdb_first_word(text);
	if (is_query(text))
		survey->reads = true;
	else if (qdb_opens_block(text))
		survey->begins = true;
	else if (!sets_local(text))
	{
		/* A semicolon at the end is common.  Any other one may precede a query. */
		const char *semicolon = strchr(text, ';');

		survey->looks |= semicolon != NULL && semicolon[1] != '\0';
		return text[0] == '\0' || ends_block(text);
	}
	survey->looks = true;
	survey->key = hash_without_literals(survey->key, text);
	return true;
}

bool
qdb_survey_message(QdbSurvey *survey, char type, QdbBytes body, const char *text)
{
	const char *name = NULL;
	bool		names = qdb_names_statement(type, body, &name);

	survey->bytes += HEADER_BYTES + body.length;
	if (++survey->messages > QDB_SPLIT_MESSAGES || survey->bytes > QDB_SPLIT_BYTES || (names && name == NULL))
		return false;
	survey->executes |= type == QDB_MSG_QUERY || type == QDB_MSG_EXECUTE;
	survey->looks |= type == QDB_MSG_DESCRIBE && names;
	switch (type)
	{
		case QDB_MSG_QUERY:
			/* After an error in an earlier message, the server would skip this one and never answer. */
			survey->complete = survey->messages == 1 && survey_text(survey, text);
			return false;
		case QDB_MSG_SYNC:
			survey->complete = true;
			return false;
		case QDB_MSG_PARSE:
			survey->parsed = name;
			return survey_text(survey, text);
		case QDB_MSG_BIND:
			return (survey->parsed != NULL && strcmp(name, survey->parsed) == 0) || survey_text(survey, text);
		case QDB_MSG_CLOSE:
			/* The primary is never told to drop a named statement, except by the client. */
			return !names || name[0] == '\0';
		default:
			return type == QDB_MSG_DESCRIBE || type == QDB_MSG_EXECUTE || type == QDB_MSG_FLUSH;
	}
}

void
qdb_learn(QdbLessons *lessons, uint32_t key, bool declined)
{
	QdbLesson  *lesson = &lessons->entries[key % QDB_LESSONS];
	uint16_t	last = lesson->key == key ? lesson->last_skips : 0;
	uint16_t	skips = last == 0 ? QDB_FIRST_SKIPS : last < QDB_MAX_SKIPS ? 2 * last : last;

	if (declined)
		*lesson = (QdbLesson) {key, skips, skips};
	else if (lesson->key == key)
		lesson->skips = lesson->last_skips = 0;
}

bool
qdb_offers_request(const QdbSurvey *survey, const QdbSplitFacts *facts, QdbLessons *lessons)
{
	QdbLesson  *lesson = &lessons->entries[survey->key % QDB_LESSONS];

	if (!survey->complete || facts->is_tied)
		return false;
	if (facts->status == 'I' ? !facts->has_primary : !facts->away || facts->status != 'T')
		return false;
	if (!survey->reads && !survey->begins)
		return facts->away;
	if (facts->status == 'I' && survey->begins && facts->writing_blocks >= QDB_WRITING_BLOCKS)
		return false;
	if (lesson->key != survey->key || lesson->skips == 0)
		return true;
	lesson->skips--;
	return false;
}

/* ---- responses ---- */

static QdbResponseVerdict
judge_note(QdbResponse *response, QdbBytes body)
{
	QdbNote		note;

	if (!qdb_note_decode(body.data, body.length, &note) || note.kind == QDB_NOTE_WANT ||
		(note.kind == QDB_NOTE_HOLDS && note.holds.pins != 0))
		return QDB_RESPONSE_UNFIT;
	response->vouched |= note.kind == QDB_NOTE_READING;
	return note.kind == QDB_NOTE_LEAVE ? QDB_RESPONSE_STALLED : QDB_RESPONSE_PENDING;
}

/* These are caused by an administrator or by a timeout of the session. */
static bool
ends_session(const char *sqlstate)
{
	return strcmp(sqlstate, "57P01") == 0 || strcmp(sqlstate, "57P05") == 0 || strcmp(sqlstate, "25P03") == 0 ||
		strcmp(sqlstate, "25P04") == 0;
}

static void
take_wait(QdbResponse *response, QdbBytes parameter)
{
	const char *name = qdb_take_string(&parameter);
	const char *digit = qdb_take_string(&parameter);

	if (digit == NULL || strcmp(name, QDB_WAIT_PARAMETER) != 0)
		return;
	for (response->wait_us = 0; *digit >= '0' && *digit <= '9' && response->wait_us < INT32_MAX; digit++)
		response->wait_us = 10 * response->wait_us + (*digit - '0');
}

/* Any error could be due to the replica, except for a cancellation, after which the request must not run again. */
QdbResponseVerdict
qdb_judge_response(QdbResponse *response, char type, uint32_t size, QdbBytes body)
{
	if (type == 0 || size > QDB_HELD_BYTES - response->length)
		return QDB_RESPONSE_UNFIT;
	response->length += size;
	if (type == QDB_NOTE)
		return judge_note(response, body);
	if (type == QDB_MSG_READY_FOR_QUERY)
		return response->vouched && !response->failed ? QDB_RESPONSE_ACCEPTED : QDB_RESPONSE_DECLINED;
	if (type == QDB_MSG_PARAMETER_STATUS)
		take_wait(response, body);
	if (type != QDB_MSG_ERROR)
		return QDB_RESPONSE_PENDING;
	if (qdb_error_is_fatal(body))
		return ends_session(qdb_error_field(body, 'C')) ? QDB_RESPONSE_FINAL : QDB_RESPONSE_UNFIT;
	response->failed |= strcmp(qdb_error_field(body, 'C'), "57014") != 0;
	return QDB_RESPONSE_PENDING;
}

/*
 * A response cannot be given up once the client has a part of it, and relaying it takes a buffer of up to twice its
 * length.  So half of the budget is left to the sessions themselves.
 */
bool
qdb_keeps_response(const QdbHoldFacts *facts)
{
	if (facts->length <= QDB_SMALL_BYTES)
		return true;
	if (facts->used + 2 * (int64_t) facts->length > facts->budget / 2)
		return false;
	return facts->is_complete || facts->length <= QDB_SPLIT_BYTES || facts->elapsed_us > QDB_CHEAP_US;
}

bool
qdb_is_relayed_from_replica(char type, QdbBytes body)
{
	uint8_t		kind = type == QDB_NOTE && body.length > 0 ? body.data[0] : 0;

	return type != QDB_MSG_PARAMETER_STATUS && kind != QDB_NOTE_SETTINGS && kind != QDB_NOTE_HOLDS &&
		kind != QDB_NOTE_SEEN;
}

/* ---- positions ---- */

/* A new primary has every acknowledged commit, but its WAL can end before a position of the previous one. */
void
qdb_raise_read_floor(QdbReadFloor *floor, uint64_t epoch, QdbCommitEnd position)
{
	if (epoch > floor->epoch)
		*floor = (QdbReadFloor) {.epoch = epoch,.position = position};
	else if (epoch == floor->epoch && position.lsn > floor->position.lsn)
		floor->position = position;
}

/* A strict read raises the floor too, because the next read may be of a session with the other level. */
void
qdb_note_shown(QdbReadFloor *floor, const QdbReading *reading)
{
	if (reading->position.timeline != floor->position.timeline)
		return;
	if (reading->position.lsn > floor->shown.lsn)
		floor->shown = reading->position;
	qdb_raise_read_floor(floor, floor->epoch, reading->position);
}

void
qdb_merge_read_floors(QdbReadFloor *floor, const QdbReadFloor *other)
{
	qdb_raise_read_floor(floor, other->epoch, other->position);
	if (other->epoch == floor->epoch && other->shown.lsn > floor->shown.lsn)
		floor->shown = other->shown;
}

bool
qdb_has_reached(QdbCommitEnd replayed, QdbCommitEnd wanted)
{
	return replayed.timeline == wanted.timeline && replayed.lsn >= wanted.lsn;
}
