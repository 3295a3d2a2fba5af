/*-------------------------------------------------------------------------
 *
 * history.c
 *		Check the text of a timeline history file against the grants.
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
		char		first;
		unsigned	timeline;
		unsigned	high;
		unsigned	low;
		int			used = 0;

		while (cursor->offset > 0 && cursor->text[cursor->offset - 1] != '\n')
			cursor->offset--;
		if (end - cursor->offset >= sizeof(line))
			end = cursor->offset + sizeof(line) - 1;
		memcpy(line, cursor->text + cursor->offset, end - cursor->offset);
		if (line[0] != '\0' && (sscanf(line, " %c", &first) != 1 || first == '#'))
			continue;
		if (sscanf(line, "%u %X/%X%n", &timeline, &high, &low, &used) != 3 ||
			timeline == 0 || timeline >= cursor->timeline)
		{
			cursor->malformed = true;
			return false;
		}
		cursor->timeline = timeline;
		cursor->end = (uint64_t) high << 32 | low;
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
	const QdbGrant *grant = qdb_grant_of_timeline(state, last);

	if (!qdb_history_limit(state, grant, timeline, end) || position >= *end)
		return timeline;
	while (grant != NULL && grant->timeline > timeline)
	{
		if (grant->fork / segment_size <= position / segment_size)
			return grant->timeline;
		grant = qdb_grant_of_timeline(state, grant->parent_timeline);
	}
	return timeline;
}
