/*-------------------------------------------------------------------------
 *
 * history_file.c
 *		Read timeline history files.
 *
 *-------------------------------------------------------------------------
 */
#include "base/wal/history_file.h"

#include "access/xlog_internal.h"

#include "base/epoch_record.h"

/* Returns false if the line is malformed. */
static bool
add_line(QdbHistory *history, const char *line)
{
	const QdbTimelinePart *parent = qdb_history_parent(history);
	QdbTimelinePart entry = {.begin = qdb_history_tip(history)->begin};
	QdbHistoryLine kind = qdb_parse_history_line(line, &entry.timeline, &entry.end, NULL);
	TimeLineID	tip = qdb_history_tip(history)->timeline;

	if (kind != QDB_LINE_ENTRY)
		return kind == QDB_LINE_COMMENT;
	if (parent != NULL && entry.timeline <= parent->timeline)
		return false;
	history->parts = repalloc(history->parts, (history->nparts + 1) * sizeof(QdbTimelinePart));
	history->parts[history->nparts - 1] = entry;
	history->parts[history->nparts++] = (QdbTimelinePart) {tip, entry.end, PG_UINT64_MAX};
	return true;
}

static bool
add_file(QdbHistory *history, const char *path)
{
	FILE	   *file = fopen(path, "r");
	char		line[MAXPGPATH];
	bool		ok = true;
	bool		marked = false;

	if (file == NULL)
	{
		if (errno == ENOENT)
			return true;
		ereport(LOG, (errcode_for_file_access(), errmsg("[failover] could not open \"%s\": %m", path)));
		return false;
	}
	while (ok && fgets(line, sizeof(line), file) != NULL)
	{
		marked |= strcmp(line, QDB_PLACEHOLDER) == 0;
		ok = add_line(history, line);
	}
	ok = ok && !ferror(file);
	fclose(file);
	if (!ok)
		ereport(LOG, (errmsg("[failover] could not read history file \"%s\"", path)));
	history->exists = true;
	history->placeholder = marked && history->nparts == 1;
	return ok;
}

bool
qdb_history_read_in(const char *folder, TimeLineID timeline, QdbHistory *history)
{
	char		name[MAXFNAMELEN];
	char		path[MAXPGPATH];

	TLHistoryFileName(name, timeline);
	snprintf(path, sizeof(path), "%s/%s", folder, name);
	*history = qdb_sole_timeline(timeline, palloc(sizeof(QdbTimelinePart)));
	if (timeline == 1 || add_file(history, path))
		return true;
	qdb_history_free(history);
	return false;
}

bool
qdb_history_read(TimeLineID timeline, QdbHistory *history)
{
	return qdb_history_read_in(XLOGDIR, timeline, history);
}

QdbHistory
qdb_require_history(TimeLineID timeline)
{
	QdbHistory	history;

	if (!qdb_history_read(timeline, &history) ||
		(qdb_history_parent(&history) != NULL && qdb_history_parent(&history)->timeline >= timeline))
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not read the history of timeline %u", timeline)));
	return history;
}

void
qdb_history_free(QdbHistory *history)
{
	if (history->parts != NULL)
		pfree(history->parts);
	*history = (QdbHistory) {0};
}
