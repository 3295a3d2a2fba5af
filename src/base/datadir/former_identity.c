/*-------------------------------------------------------------------------
 *
 * former_identity.c
 *		The identities that were set aside in this data directory.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/former_identity.h"

#include <unistd.h>

#include "storage/fd.h"

#include "base/datadir/control_file.h"
#include "base/datadir/durable_file.h"
#include "base/datadir/file.h"
#include "base/datadir/listing.h"

#define PREFIX			QDB_DIR ".stranger."
#define MARK_SIZE		32

int
qdb_newest_aside(void)
{
	QdbListing	dir = {"."};
	int			newest = 0;

	while (qdb_next_name(&dir))
	{
		int			number;
		char		rest;

		if (sscanf(dir.name, PREFIX "%9d%c", &number, &rest) == 1)
			newest = Max(newest, number);
	}
	return newest;
}

void
qdb_aside_path(char *path, int number, const char *file)
{
	snprintf(path, MAXPGPATH, PREFIX "%d%s%s", number, file != NULL ? "/" : "", file != NULL ? file : "");
}

bool
qdb_aside_has(const char *file)
{
	char		path[MAXPGPATH];

	qdb_aside_path(path, qdb_newest_aside(), file);
	return qdb_name_exists(path);
}

bool
qdb_aside_create(const char *file, int elevel)
{
	char		path[MAXPGPATH];
	int			number = qdb_newest_aside();

	qdb_aside_path(path, number, file);
	if (!qdb_create_file(path))
	{
		ereport(elevel,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not create file \"%s\": %m", path)));
		return false;
	}
	if (fsync_fname_ext(path, false, false, elevel) != 0)
		return false;
	qdb_aside_path(path, number, NULL);
	return fsync_fname_ext(path, true, false, elevel) == 0;
}

/* Fills mark (MARK_SIZE bytes) from the control file, and returns that file's state. */
static DBState
make_mark(char *mark)
{
	ControlFileData control;

	(void) qdb_read_control(&control);
	snprintf(mark, MARK_SIZE, "format=1\ncontrol=%08x\n", (unsigned int) control.crc);
	return control.state;
}

void
qdb_mark_copy(bool is_backup)
{
	char		mark[MARK_SIZE];

	(void) make_mark(mark);
	if (!is_backup || qdb_write_file(QDB_DIR "/" QDB_ASIDE_BACKUP, "", 0))
		(void) qdb_write_file(QDB_DIR "/" QDB_ASIDE_COPY, mark, strlen(mark));
}

bool
qdb_is_marked_copy(void)
{
	return qdb_aside_has(QDB_ASIDE_COPY) && !qdb_aside_has(QDB_ASIDE_RETIRED);
}

bool
qdb_is_volume_copy(void)
{
	return qdb_is_marked_copy() && !qdb_aside_has(QDB_ASIDE_BACKUP);
}

/*
 * The copy of a primary has that primary's control file until recovery starts,
 * so the state alone does not tell.
 */
bool
qdb_copy_has_run_as_primary(void)
{
	char		path[MAXPGPATH];
	char		mark[MARK_SIZE];
	char		stored[MARK_SIZE] = "";
	DBState		state = make_mark(mark);

	if (state != DB_IN_PRODUCTION && state != DB_SHUTDOWNING && state != DB_SHUTDOWNED)
		return false;
	qdb_aside_path(path, qdb_newest_aside(), QDB_ASIDE_COPY);
	if (qdb_read_file(path, stored, sizeof(stored) - 1) < 0)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not read file \"%s\": %m", path)));
	return strcmp(mark, stored) != 0;
}

void
qdb_retire_copy(int elevel)
{
	if (qdb_is_marked_copy())
		(void) qdb_aside_create(QDB_ASIDE_RETIRED, elevel);
}
