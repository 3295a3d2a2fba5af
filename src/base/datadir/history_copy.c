/*-------------------------------------------------------------------------
 *
 * history_copy.c
 *		A copy of the member's timeline history, with a checksum.
 *
 * History files have no checksum (postgres.md 115).  The grants can repair them, but are unknown when recovery
 * begins, and cover only the recent timelines.  The copy is not synced: the coordinator replaces an invalid one.
 *
 * The file has a line with the checksum and the timeline, as eight hexadecimal digits each, and then the history.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "access/xlog_internal.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "base/datadir/history_copy.h"
#include "core/wal/history.h"

#define HEADER_LENGTH	18

/* Another cluster, or an upgrade that was rolled back, can have used the same timeline number. */
static uint32
checksum(TimeLineID timeline, const char *text, size_t length)
{
	char		owner[QDB_CLUSTER_ID_SIZE + 64];

	snprintf(owner, sizeof(owner), "%s " UINT64_FORMAT " %d %u", qdb_shared->identity.cluster_id,
			 qdb_shared->identity.incarnation, (int) (qdb_server_version() / 10000), timeline);
	return qdb_crc32c(qdb_crc32c(0, owner, strlen(owner)), text, length);
}

void
qdb_save_history(TimeLineID timeline, const char *text)
{
	char	   *content = psprintf("%08X %08X\n%s", checksum(timeline, text, strlen(text)), timeline, text);

	if (!qdb_replace_file(QDB_HISTORY_COPY, content, strlen(content)))
		ereport(LOG, (errcode_for_file_access(), errmsg("[failover] could not write \"%s\": %m", QDB_HISTORY_COPY)));
	pfree(content);
}

static char *
load_copy(TimeLineID *timeline)
{
	size_t		length;
	char	   *content = qdb_read_whole_file(QDB_HISTORY_COPY, &length);
	uint32		crc;

	if (content == NULL)
	{
		if (errno != ENOENT)
			ereport(LOG, (errcode_for_file_access(), errmsg("[failover] could not read \"%s\": %m", QDB_HISTORY_COPY)));
		return NULL;
	}
	if (length > HEADER_LENGTH && sscanf(content, "%8X %8X", &crc, timeline) == 2 &&
		crc == checksum(*timeline, content + HEADER_LENGTH, length - HEADER_LENGTH))
		return memmove(content, content + HEADER_LENGTH, length - HEADER_LENGTH + 1);
	pfree(content);
	return NULL;
}

TimeLineID
qdb_saved_timeline(void)
{
	TimeLineID	timeline;
	char	   *text = load_copy(&timeline);

	if (text == NULL)
		return 0;
	pfree(text);
	return timeline;
}

char *
qdb_saved_history(TimeLineID timeline)
{
	TimeLineID	saved;
	char	   *text = timeline > 1 ? load_copy(&saved) : NULL;

	if (text == NULL || saved == timeline)
		return text;
	text[qdb_history_prefix(text, strlen(text), timeline)] = '\0';
	if (text[0] != '\0')
		return text;
	pfree(text);
	return NULL;
}

bool
qdb_replace_history(TimeLineID timeline, const char *text, bool needed)
{
	char		path[MAXPGPATH];
	char		temp[MAXPGPATH];
	char		what[QDB_REASON_SIZE];
	size_t		length;
	char	   *old;
	bool		damaged;

	TLHistoryFilePath(path, timeline);
	old = qdb_read_whole_file(path, &length);
	damaged = needed || old != NULL || errno != ENOENT;
	snprintf(what, sizeof(what), "history file of timeline %u", timeline);
	if (damaged)
		qdb_damage_found(QDB_DAMAGE_FILE, what);
	if (old != NULL)
	{
		(void) qdb_keep_damaged(path + strlen(XLOGDIR "/"), old, length);
		pfree(old);
	}

	/* Several processes can repair the same file at once. */
	snprintf(temp, sizeof(temp), XLOGDIR "/xlogtemp.%d", MyProcPid);
	if (!qdb_put_file(temp, text, strlen(text), true, -1) || durable_rename(temp, path, LOG) != 0)
	{
		ereport(LOG, (errcode_for_file_access(), errmsg("[failover] could not replace \"%s\": %m", path)));
		qdb_discard_file(temp);
		return false;
	}
	if (damaged)
		qdb_damage_repaired(QDB_DAMAGE_FILE, what);
	else
		ereport(LOG, (errmsg("[failover] created the missing %s", what)));
	return true;
}

/* A single comment, or nothing at all. */
static bool
is_placeholder(const char *text, size_t length)
{
	return length == 0 || (text[0] == '#' && strchr(text, '\n') == text + length - 1);
}

bool
qdb_restore_history(TimeLineID timeline, bool needed)
{
	char	   *good = qdb_saved_history(timeline);
	char		path[MAXPGPATH];
	size_t		length;
	char	   *text;
	bool		replace;

	if (good == NULL)
		return false;
	TLHistoryFilePath(path, timeline);
	text = qdb_read_whole_file(path, &length);
	if (text == NULL)
		replace = errno == EIO || (errno == ENOENT && needed);
	else
	{
		replace = (length != strlen(good) || strcmp(text, good) != 0) && (needed || !is_placeholder(text, length));
		pfree(text);
	}
	replace = replace && qdb_replace_history(timeline, good, needed);
	pfree(good);
	return replace;
}

bool
qdb_accepts_history(TimeLineID timeline, const char *text, size_t length)
{
	QdbState   *state = qdb_copy_state();
	const QdbGrant *grant = qdb_current_grant(state);
	bool		tip = grant != NULL && grant->timeline == timeline;
	bool		acceptable = qdb_history_is_acceptable(state, timeline, tip, text, length);

	pfree(state);
	return acceptable;
}
