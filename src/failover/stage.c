/*-------------------------------------------------------------------------
 *
 * stage.c
 *		Prepare work on data files; see stage.h.
 *
 * The plan is written to journal.tmp step by step, so that its size is not
 * bound by memory: a database has as many steps as files.
 *
 * Process: whoever plans, one at a time (the resync worker).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base.h"
#include "base/datadir/datadir.h"
#include "base/datadir/tablespaces.h"
#include "common/file_perm.h"
#include "common/relpath.h"
#include "failover/stage.h"
#include "failover/wal_files.h"
#include "miscadmin.h"
#include "storage/fd.h"

#define TEMP_JOURNAL	QDB_STAGE_DIR "/journal.tmp"

struct QdbStage
{
	FILE	   *file;			/* AllocateFile: closed at the end of the
								 * process at the latest */
	bool		complete;		/* the control file was the last step */
	QdbPlanHeader header;
};

static void
report_error(const char *what, const char *path)
{
	ereport(ERROR,
			(errcode_for_file_access(),
			 errmsg("could not %s \"%s\": %m", what, path)));
}

bool
qdb_stage_pending(void)
{
	return qdb_file_exists(QDB_STAGE_JOURNAL);
}

void
qdb_stage_require_space(uint64 more)
{
	uint64		room = qdb_least_free_space();

	if (room != UINT64_MAX && room < more + QDB_MIN_FREE_SPACE)
		ereport(ERROR,
				(errcode(ERRCODE_DISK_FULL),
				 errmsg("not enough disk space: " UINT64_FORMAT " MB available, at least " UINT64_FORMAT " MB required",
						room >> 20, (more + QDB_MIN_FREE_SPACE) >> 20)));
}

void
qdb_stage_mkdir(const char *path)
{
	char		copy[MAXPGPATH];

	if (strcmp(path, QDB_STAGE_DIR) != 0 && !qdb_plan_is_staged(path))
		elog(ERROR, "path \"%s\" is not in the staging directory", path);
	strlcpy(copy, path, sizeof(copy));
	if (pg_mkdir_p(copy, pg_dir_create_mode) != 0)
		report_error("create directory", path);
}

void
qdb_stage_text(const char *path, const char *text)
{
	if (!qdb_plan_is_staged(path))
		elog(ERROR, "path \"%s\" is not in the staging directory", path);
	if (!qdb_put_file(path, text, strlen(text), false, -1))
		report_error("write file", path);
}

void
qdb_stage_drop_outside(void)
{
	QdbListing	links = {QDB_CLONE_DIR "/" QDB_TABLESPACE_LINKS,.may_be_absent = true};
	QdbTablespace space;

	while (qdb_next_tablespace(&links, &space))
	{
		if (space.location[0] == '\0')
			continue;

		/* The next clone has to fetch again what was there. */
		(void) unlink(QDB_CLONE_STATE);
		(void) rmtree(psprintf("%s/%s", space.location, TABLESPACE_VERSION_DIRECTORY), true);
	}
}

void
qdb_stage_clear(void)
{
	if (qdb_stage_pending())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("a staged rewind or clone has not been applied yet"),
				 errhint("Restart the server.")));
	/* No clone may go on from half a stage. */
	if (!qdb_remove_file(QDB_CLONE_STATE))
		report_error("remove file", QDB_CLONE_STATE);
	qdb_stage_drop_outside();
	if (qdb_file_exists(QDB_STAGE_DIR) && !rmtree(QDB_STAGE_DIR, true))
		report_error("remove directory", QDB_STAGE_DIR);
}

QdbStage *
qdb_stage_begin(bool keep)
{
	QdbStage   *stage = palloc0(sizeof(QdbStage));
	uint8		zeroes[QDB_PLAN_HEADER_SIZE] = {0};
	struct stat st;

	if (!keep || qdb_stage_pending())
		qdb_stage_clear();
	qdb_stage_mkdir(QDB_STAGE_DIR);
	if (stat(".", &st) != 0)
		report_error("stat directory", DataDir);
	stage->header.inode = (uint64) st.st_ino;
	if (!qdb_remove_file(QDB_STAGE_PROGRESS))
		report_error("remove file", QDB_STAGE_PROGRESS);
	if (!qdb_remove_file(QDB_STAGE_MOVED))
		report_error("remove file", QDB_STAGE_MOVED);
	stage->file = AllocateFile(TEMP_JOURNAL, PG_BINARY_W);
	if (stage->file == NULL)
		report_error("create file", TEMP_JOURNAL);
	if (fwrite(zeroes, sizeof(zeroes), 1, stage->file) != 1)
		report_error("write file", TEMP_JOURNAL);
	return stage;
}

static void
add_step(QdbStage *stage, QdbStepKind kind, uint64 number, const char *path, const char *other)
{
	QdbStep		step = {0};
	uint8		buf[QDB_PLAN_STEP_MAX];
	QdbWriter	w = {.buf = buf,.size = sizeof(buf)};
	const char *problem;

	step.kind = kind;
	step.number = number;
	if (strlcpy(step.path, path, sizeof(step.path)) >= sizeof(step.path) ||
		strlcpy(step.other, other, sizeof(step.other)) >= sizeof(step.other))
		ereport(ERROR,
				(errcode(ERRCODE_NAME_TOO_LONG),
				 errmsg("path \"%s\" is too long to be staged", path)));
	problem = qdb_step_problem(&step);
	if (problem != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("cannot stage a change to \"%s\": %s", path, problem)));
	if (stage->complete)
		elog(ERROR, "the control file must be the last step of a plan");
	stage->complete = strcmp(path, "global/pg_control") == 0;
	qdb_step_encode(&step, &w);
	if (fwrite(buf, w.used, 1, stage->file) != 1)
		report_error("write file", TEMP_JOURNAL);
	stage->header.crc = qdb_crc32c(stage->header.crc, buf, w.used);
	stage->header.length += w.used;
	stage->header.nsteps++;
}

void
qdb_stage_add_unchanged(QdbStage *stage, const char *path, time_t modified)
{
	add_step(stage, QDB_STEP_UNCHANGED, (uint64) modified, path, "");
}

void
qdb_stage_add_put(QdbStage *stage, const char *staged, const char *path)
{
	add_step(stage, QDB_STEP_PUT, 0, path, staged);
}

void
qdb_stage_add_blocks(QdbStage *stage, const char *staged, const char *path, uint64 nblocks)
{
	add_step(stage, QDB_STEP_BLOCKS, nblocks, path, staged);
}

void
qdb_stage_add_truncate(QdbStage *stage, const char *path, uint64 size)
{
	add_step(stage, QDB_STEP_TRUNCATE, size, path, "");
}

void
qdb_stage_add_remove(QdbStage *stage, const char *path)
{
	add_step(stage, QDB_STEP_REMOVE, 0, path, "");
}

void
qdb_stage_add_empty_dir(QdbStage *stage, const char *path)
{
	add_step(stage, QDB_STEP_EMPTY_DIR, 0, path, "");
}

void
qdb_stage_add_mkdir(QdbStage *stage, const char *path)
{
	add_step(stage, QDB_STEP_MKDIR, 0, path, "");
}

void
qdb_stage_add_rename(QdbStage *stage, const char *from, const char *to)
{
	add_step(stage, QDB_STEP_RENAME, 0, to, from);
}

void
qdb_stage_add_remove_tree(QdbStage *stage, const char *path)
{
	add_step(stage, QDB_STEP_REMOVE_TREE, 0, path, "");
}

void
qdb_stage_add_symlink(QdbStage *stage, const char *target, const char *path)
{
	add_step(stage, QDB_STEP_SYMLINK, 0, path, target);
}

static bool
sync_entry(const char *path, const struct stat *status, void *arg)
{
	uint64	   *synced = arg;
	bool		is_directory = S_ISDIR(status->st_mode);

	if ((is_directory || S_ISREG(status->st_mode)) && !qdb_fsync_path(path, is_directory))
		report_error(is_directory ? "fsync directory" : "fsync file", path);
	*synced += status->st_size;
	qdb_set_progress(QDB_REWIND_SYNC, *synced, 0);
	return true;
}

/*
 * Fsyncs a tree, depth first: a folder after what it names.  syncfs before it has
 * written the bulk; the single fsyncs are what reports an error reliably.
 */
void
qdb_stage_sync_tree(const char *path, uint64 *synced)
{
	(void) qdb_visit_tree(path, QDB_RAISE_FAILURE, sync_entry, synced);
	if (!qdb_fsync_path(path, true))
		report_error("fsync directory", path);
}

static void
sync_stage(const char *also)
{
	int			fd = OpenTransientFile(QDB_STAGE_DIR, O_RDONLY | PG_BINARY);
	uint64		synced = 0;

	qdb_set_progress(QDB_REWIND_SYNC, 0, 0);
	if (fd < 0 || syncfs(fd) != 0)
		report_error("synchronize directory", QDB_STAGE_DIR);
	CloseTransientFile(fd);
	qdb_stage_sync_tree(QDB_STAGE_DIR, &synced);
	if (also[0] != '\0')
		qdb_stage_sync_tree(also, &synced);
	if (!qdb_fsync_path("quantadb", true) || !qdb_fsync_path(".", true))
		report_error("fsync directory", DataDir);
}

void
qdb_stage_commit(QdbStage *stage, const char *also)
{
	uint8		buf[QDB_PLAN_HEADER_SIZE];

	qdb_plan_header_encode(&stage->header, buf);
	if (fseek(stage->file, 0, SEEK_SET) != 0 ||
		fwrite(buf, sizeof(buf), 1, stage->file) != 1 || fflush(stage->file) != 0)
		report_error("write file", TEMP_JOURNAL);
	if (FreeFile(stage->file) != 0)
		report_error("close file", TEMP_JOURNAL);
	stage->file = NULL;
	sync_stage(also);
	if (rename(TEMP_JOURNAL, QDB_STAGE_JOURNAL) != 0)
		report_error("rename file", TEMP_JOURNAL);
	if (!qdb_fsync_path(QDB_STAGE_DIR, true))
	{
		/* Nobody knows whether it counts: a crash cycle finds out. */
		ereport(PANIC,
				(errcode_for_file_access(),
				 errmsg("could not fsync file \"%s\": %m", QDB_STAGE_JOURNAL)));
	}
	pfree(stage);
}
