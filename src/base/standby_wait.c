/*-------------------------------------------------------------------------
 *
 * standby_wait.c
 *		Store the standbys for which commits wait.
 *
 * The file has a header, the names, a zero byte and a checksum.  A file of a release before 0.5.0 has only the
 * first two parts.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/file.h"
#include "base/standby_wait.h"
#include "core/wire/frame.h"

#include <unistd.h>

#include "storage/fd.h"
#include "storage/proc.h"
#include "utils/guc.h"
#include "utils/varlena.h"

#define WAIT_PATH	QDB_DIR "/standby_wait"
#define HEADER		"format=1\nvoters=%u\ndissolving=%d\n"
#define CHECKSUM	"\ncrc=%08x\""

QdbStandbyWait *
qdb_copy_standby_wait(void)
{
	QdbStandbyWait *wait = palloc(sizeof(QdbStandbyWait));

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	*wait = qdb_shared->standby_wait.wait;
	LWLockRelease(qdb_shared->state_lock);
	return wait;
}

static const char *
show_names(void)
{
	if (qdb_shared == NULL || MyProc == NULL || !qdb_shared->member)
		return "";
	return qdb_copy_standby_wait()->names;
}

/* A setting, because a replication connection can show it. */
void
qdb_define_standby_wait(void)
{
	static char *unused = NULL;

	DefineCustomStringVariable(QDB_AWAITED_STANDBYS, "Shows the standbys for which commits wait while the cluster has a single voter.",
							   NULL, &unused, "", PGC_INTERNAL, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE,
							   NULL, NULL, show_names);
}

static char *
checksum_of(const char *text)
{
	return psprintf(CHECKSUM, (unsigned int) qdb_crc32c(0, text, strlen(text)));
}

static bool
parse_wait(const char *text, size_t size, QdbStandbyWait *wait)
{
	size_t		length = strlen(text);
	int			dissolving;
	int			start;

	if (length == size ? strstr(text, "\ncrc=") != NULL : strcmp(text + length + 1, checksum_of(text)) != 0)
		return false;
	if (sscanf(text, HEADER "%n", &wait->fewest_voters, &dissolving, &start) != 2)
		return false;
	wait->dissolving = dissolving != 0;
	return strlcpy(wait->names, text + start, sizeof(wait->names)) < sizeof(wait->names) && text[length - 1] == '"';
}

static bool
write_wait(const QdbStandbyWait *wait)
{
	StringInfoData text;

	initStringInfo(&text);
	appendStringInfo(&text, HEADER "%s", wait->fewest_voters, (int) wait->dissolving, wait->names);
	appendStringInfo(&text, "%c%s", '\0', checksum_of(text.data));
	return qdb_write_file(WAIT_PATH, text.data, text.len);
}

void
qdb_standby_wait_load(void)
{
	size_t		size;
	const char *text = qdb_read_whole_file(WAIT_PATH, &size);

	if (text == NULL && errno == ENOENT)
		return;
	if (text == NULL)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not read file \"%s\": %m", WAIT_PATH)));
	if (!parse_wait(text, size, &qdb_shared->standby_wait.wait))
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] file \"%s\" is damaged or has an unknown format", WAIT_PATH),
				 errhint("If you remove the file, commits do not wait for a standby while the cluster has a single voter.")));
	qdb_shared->standby_wait.active = true;
	qdb_shared->standby_wait.generation = 1;
}

bool
qdb_standby_wait_store(const QdbStandbyWait *wait)
{
	QdbSharedStandbyWait *shared = &qdb_shared->standby_wait;
	bool		ends = wait->names[0] == '\0';

	if (!ends)
	{
		if (!write_wait(wait))
			return false;
	}
	else if (qdb_file_presence(WAIT_PATH) != QDB_ABSENT && durable_unlink(WAIT_PATH, LOG) != 0)
		return false;
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	shared->wait = *wait;
	SpinLockAcquire(&qdb_shared->mutex);
	shared->active = !ends;
	shared->generation++;
	shared->flush = shared->apply = InvalidXLogRecPtr;
	SpinLockRelease(&qdb_shared->mutex);
	LWLockRelease(qdb_shared->state_lock);
	return true;
}

bool
qdb_standby_is_listed(const char *names, const char *name)
{
	char	   *copy = pstrdup(names);
	List	   *list;
	ListCell   *cell;
	bool		found = false;

	(void) SplitGUCList(copy, ',', &list);
	foreach(cell, list)
		found |= strcmp(lfirst(cell), "*") == 0 || pg_strcasecmp(lfirst(cell), name) == 0;
	list_free(list);
	pfree(copy);
	return found;
}

void
qdb_list_standby(QdbStandbyWait *wait, const char *name)
{
	StringInfoData names;

	if (qdb_standby_is_listed(wait->names, name))
		return;
	initStringInfo(&names);
	appendStringInfo(&names, "%s%s\"", wait->names, wait->names[0] != '\0' ? ", " : "");
	for (; *name != '\0'; name++)
		appendBinaryStringInfo(&names, *name == '"' ? "\"\"" : name, *name == '"' ? 2 : 1);
	appendStringInfoChar(&names, '"');
	if (strlcpy(wait->names, names.data, sizeof(wait->names)) >= sizeof(wait->names))
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("the list of synchronous standbys is longer than %zu bytes", sizeof(wait->names) - 1)));
}
