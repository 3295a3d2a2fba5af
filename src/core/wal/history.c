/*-------------------------------------------------------------------------
 *
 * history.c
 *		Timeline histories: which timeline and file has a byte, and whether a file agrees with the grants.
 *
 * The file has a line for each ancestor.  It can also have lines for abandoned timelines that recovery was following
 * at a promotion.  Those contain no WAL of this history.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/history.h"

#include <stdio.h>
#include <string.h>

#include "core/election/steps.h"

/* ---- timelines and their files ---- */

QdbHistory
qdb_sole_timeline(uint32_t timeline, QdbTimelinePart *part)
{
	*part = (QdbTimelinePart) {timeline, 0, UINT64_MAX};
	return (QdbHistory) {.parts = part,.nparts = 1};
}

QdbHistory
qdb_granted_history(const QdbState *state, uint32_t timeline, QdbTimelinePart parts[QDB_MAX_GRANTS + 1])
{
	QdbHistory	history = qdb_sole_timeline(timeline, &parts[QDB_MAX_GRANTS]);
	const QdbGrant *grant;

	while (qdb_grant_has_parent(grant = qdb_grant_of_timeline(state, history.parts->timeline)))
	{
		history.parts->begin = grant->fork;
		*--history.parts = (QdbTimelinePart) {grant->parent_timeline, 0, grant->fork};
		history.nparts++;
	}
	return history;
}

const QdbTimelinePart *
qdb_history_tip(const QdbHistory *history)
{
	return history->nparts > 0 ? &history->parts[history->nparts - 1] : NULL;
}

const QdbTimelinePart *
qdb_history_parent(const QdbHistory *history)
{
	return history->nparts > 1 ? &history->parts[history->nparts - 2] : NULL;
}

const QdbTimelinePart *
qdb_history_find(const QdbHistory *history, uint32_t timeline)
{
	return qdb_history_from(history, timeline).parts;
}

QdbHistory
qdb_history_from(const QdbHistory *history, uint32_t timeline)
{
	for (int i = history->nparts - 1; i >= 0; i--)
	{
		if (history->parts[i].timeline == timeline)
			return (QdbHistory) {.parts = &history->parts[i],.nparts = history->nparts - i};
	}
	return (QdbHistory) {0};
}

/* The oldest timeline also gets what precedes it, as in the result of qdb_history_from(). */
const QdbTimelinePart *
qdb_timeline_at(const QdbHistory *history, uint64_t position)
{
	int			i = history->nparts - 1;

	while (i > 0 && history->parts[i].begin > position)
		i--;
	return &history->parts[i];
}

/* Unlike recovery, this lists no file past the end of its timeline, where it has diverged or recycled WAL. */
const QdbTimelinePart *
qdb_segment_holder(const QdbHistory *history, uint64_t position, uint32_t segment_size, const QdbTimelinePart *after)
{
	uint64_t	start = position - position % segment_size;
	QdbHistory	older = {.parts = history->parts,.nparts = after ? (int) (after - history->parts) : history->nparts};
	const QdbTimelinePart *part = older.nparts > 0 ? qdb_timeline_at(&older, start + segment_size - 1) : NULL;

	return part != NULL && part->end >= start ? part : NULL;
}

/* ---- the text of a file ---- */

/* Returns the place after the delimiter, or NULL unless one to eight digits precede that. */
static const char *
take_number(const char *text, uint32_t base, char delimiter, uint32_t *number)
{
	int			n = 0;

	for (*number = 0; n < 8; n++)
	{
		if (text[n] >= '0' && text[n] <= '9')
			*number = *number * base + (uint32_t) (text[n] - '0');
		else if (base == 16 && text[n] >= 'A' && text[n] <= 'F')
			*number = *number * base + (uint32_t) (text[n] - 'A' + 10);
		else
			break;
	}
	return n > 0 && text[n] == delimiter ? text + n + 1 : NULL;
}

/* Like recovery, this accepts whatever sscanf() does.  That is slow, so it gets only the unusual lines. */
QdbHistoryLine
qdb_parse_history_line(const char *line, uint32_t *timeline, uint64_t *end, int *used)
{
	char		first;
	uint32_t	high;
	uint32_t	low;
	int			length = 0;
	const char *rest;

	if ((rest = take_number(line, 10, '\t', timeline)) != NULL && (rest = take_number(rest, 16, '/', &high)) != NULL &&
		(rest = take_number(rest, 16, '\t', &low)) != NULL)
		length = (int) (rest - 1 - line);
	else if (strcmp(line, "\n") == 0 || sscanf(line, " %c", &first) != 1 || first == '#')
		return QDB_LINE_COMMENT;
	else if (sscanf(line, "%u %X/%X%n", timeline, &high, &low, &length) != 3)
		return QDB_LINE_MALFORMED;
	if (used != NULL)
		*used = length;
	*end = (uint64_t) high << 32 | low;
	return QDB_LINE_ENTRY;
}

/* Reads the entries from the last to the first. */
typedef struct Cursor
{
	const char *text;
	size_t		offset;			/* of the current line */
	uint32_t	timeline;
	uint64_t	end;
	bool		usual_reason;
	bool		malformed;
} Cursor;

static bool
previous_entry(Cursor *cursor)
{
	while (cursor->offset > 0)
	{
		size_t		end = cursor->offset--;
		char		line[96] = "";
		QdbHistoryLine kind;
		uint32_t	timeline;
		uint64_t	switch_point;
		int			used = 0;

		while (cursor->offset > 0 && cursor->text[cursor->offset - 1] != '\n')
			cursor->offset--;
		if (end - cursor->offset >= sizeof(line))
			end = cursor->offset + sizeof(line) - 1;
		memcpy(line, cursor->text + cursor->offset, end - cursor->offset);
		kind = qdb_parse_history_line(line, &timeline, &switch_point, &used);

		/* Recovery takes a line of zeros for a blank one, but it is damage. */
		if (kind == QDB_LINE_COMMENT && line[0] != '\0')
			continue;
		if (kind != QDB_LINE_ENTRY || timeline == 0 || timeline >= cursor->timeline)
		{
			cursor->malformed = true;
			return false;
		}
		cursor->timeline = timeline;
		cursor->end = switch_point;
		cursor->usual_reason = strcmp(line + used, "\t" QDB_HISTORY_REASON "\n") == 0;
		return true;
	}
	return false;
}

bool
qdb_grant_has_parent(const QdbGrant *grant)
{
	return grant != NULL && grant->parent_timeline != 0 && grant->parent_timeline < grant->timeline;
}

/* Consumes the entries back to that of the grant's parent. */
static bool
agrees_with_grant(Cursor *cursor, const QdbState *state, const QdbGrant *grant, bool *altered)
{
	const QdbGrant *successor = grant;

	while (previous_entry(cursor) && cursor->end >= grant->fork &&
		   (cursor->end == grant->fork || successor == NULL || cursor->end == successor->fork))
	{
		*altered |= !cursor->usual_reason;
		if (cursor->timeline <= grant->parent_timeline)
			return cursor->timeline == grant->parent_timeline;
		successor = qdb_grant_of_timeline(state, cursor->timeline);
	}
	return false;
}

QdbHistoryVerdict
qdb_judge_history(const QdbState *state, uint32_t timeline, const char *text, size_t length)
{
	Cursor		cursor = {.text = text,.offset = length,.timeline = timeline};
	Cursor		syntax = cursor;
	const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);
	bool		altered = false;

	while (previous_entry(&syntax))
		continue;
	if (syntax.malformed || length == 0)
		return QDB_HISTORY_MALFORMED;
	if (syntax.timeline == timeline)
		return QDB_HISTORY_NO_ENTRIES;
	for (; qdb_grant_has_parent(grant); grant = qdb_grant_of_timeline(state, grant->parent_timeline))
	{
		if (!agrees_with_grant(&cursor, state, grant, &altered))
			return grant->timeline == timeline ? QDB_HISTORY_OTHER_FORK : QDB_HISTORY_OTHER_ANCESTRY;
	}
	return altered ? QDB_HISTORY_ALTERED : QDB_HISTORY_GOOD;
}

/* A crash can leave a placeholder empty. */
bool
qdb_history_is_acceptable(const QdbState *state, uint32_t timeline, bool tip, const char *text, size_t length)
{
	QdbHistoryVerdict verdict = qdb_judge_history(state, timeline, text, length);

	if (verdict == QDB_HISTORY_NO_ENTRIES || length == 0)
		return !tip || !qdb_grant_has_parent(qdb_grant_of_timeline(state, timeline));
	return verdict == QDB_HISTORY_GOOD || verdict == QDB_HISTORY_ALTERED;
}

size_t
qdb_history_prefix(const char *text, size_t length, uint32_t ancestor)
{
	Cursor		cursor = {.text = text,.offset = length,.timeline = UINT32_MAX};

	while (previous_entry(&cursor))
	{
		/* PostgreSQL adds an empty line before the entry. */
		if (cursor.timeline == ancestor)
			return cursor.offset - (cursor.offset == 1 || (cursor.offset > 1 && text[cursor.offset - 2] == '\n'));
	}
	return 0;
}

uint32_t
qdb_timeline_with_copy(const QdbState *state, uint32_t last, uint32_t timeline, uint64_t position,
					   uint32_t segment_size, uint64_t *end)
{
	QdbTimelinePart parts[QDB_MAX_GRANTS + 1];
	QdbHistory	history = qdb_granted_history(state, last, parts);

	if (!qdb_history_limit(state, qdb_grant_of_timeline(state, last), timeline, end) || position >= *end)
		return timeline;
	history = qdb_history_from(&history, timeline);
	return qdb_segment_holder(&history, position, segment_size, NULL)->timeline;
}
