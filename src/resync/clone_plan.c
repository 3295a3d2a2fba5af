/*-------------------------------------------------------------------------
 *
 * clone_plan.c
 *		WAL, control file and the plan of a clone.
 *
 * Replay starts at the checkpoint that the source made before the first file was
 * copied and has to reach the source's flush position after the last one.  All WAL
 * between is staged too, so that nothing but this disk is needed once the plan
 * counts (I11).  A flush may end in the middle of a record, and what comes after it may
 * never be written: so the minimum recovery point is the end of the last whole one,
 * after which no page that was copied can have changed.
 *
 * The plan never takes pg_control away, since a postmaster reads it before it loads
 * any library; the folder "global" is changed file by file therefore, and the
 * control file last.  pg_wal may be a link to another disk: it stays, its content goes.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/catalog.h"
#include "catalog/pg_control.h"
#include "common/file_perm.h"
#include "base/datadir/control_file.h"
#include "base/datadir/file.h"
#include "base/datadir/tablespaces.h"
#include "resync/clone.h"
#include "failover/database_copy.h"
#include "failover/own_wal.h"
#include "failover/wal_files.h"
#include "server/replay.h"
#include "storage/bufpage.h"
#include "storage/fd.h"

#define CATCH_UP_ROUNDS		5
#define RENAME_PROBE		QDB_STAGE_DIR "/probe"
#define STAGED_WAL			QDB_CLONE_DIR "/pg_wal"

/* ---- WAL ---- */

typedef struct WalSink
{
	QdbClone   *clone;
	int			fd;
	TimeLineID	timeline;
	XLogSegNo	segno;
} WalSink;

static bool
open_segment(WalSink *sink, TimeLineID timeline, XLogSegNo segno)
{
	char		name[MAXFNAMELEN];
	char		path[MAXPGPATH];

	if (sink->fd >= 0 && sink->segno == segno && sink->timeline == timeline)
		return true;
	if (sink->fd >= 0)
		close(sink->fd);
	XLogFileName(name, timeline, segno, wal_segment_size);
	snprintf(path, sizeof(path), STAGED_WAL "/%s", name);
	sink->timeline = timeline;
	sink->fd = open(path, O_WRONLY | O_CREAT | PG_BINARY | O_CLOEXEC, pg_file_create_mode);
	sink->segno = segno;
	/* What follows the last byte is zero. */
	if (sink->fd < 0 || ftruncate(sink->fd, wal_segment_size) != 0)
		return qdb_fetch_fail(sink->clone->fetch, "could not create file \"%s\": %m", path);
	return true;
}

static bool
take_wal(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	WalSink    *sink = arg;
	XLogSegNo	segno;

	if (answer->status != QDB_TRANSFER_OK || answer->length != request->length)
		return qdb_fetch_fail(fetch, "WAL at %X/%X is not available on the source node", LSN_FORMAT_ARGS(request->lsn));
	XLByteToSeg(request->lsn, segno, wal_segment_size);
	if (!open_segment(sink, request->timeline, segno))
		return false;
	errno = 0;
	if (pg_pwrite(sink->fd, answer->data, answer->length,
				  XLogSegmentOffset(request->lsn, wal_segment_size)) != answer->length)
	{
		if (errno == 0)
			errno = ENOSPC;
		return qdb_fetch_fail(fetch, "could not write WAL: %m");
	}
	return true;
}

/* Placeholders too: a gap in the numbers would hide what comes after it. */
static bool
fetch_histories(QdbClone *clone)
{
	bool		ok = true;
	QdbState   *state = qdb_copy_state();

	for (TimeLineID timeline = 2; ok && timeline <= clone->welcome.timeline; timeline++)
	{
		char		name[MAXFNAMELEN];
		char		path[MAXPGPATH];
		char	   *content = NULL;
		XLogRecPtr	limit;

		TLHistoryFileName(name, timeline);
		snprintf(path, sizeof(path), STAGED_WAL "/%s", name);
		if (timeline == clone->welcome.timeline ||
			qdb_history_limit(state, qdb_current_grant(state), timeline, &limit))
			ok = qdb_fetch_history(clone->fetch, timeline, &content);
		if (ok && !qdb_place_file(path, content != NULL ? content : QDB_PLACEHOLDER))
			ok = qdb_fetch_fail(clone->fetch, "could not write file \"%s\"", path);
		if (content != NULL)
			pfree(content);
	}
	pfree(state);
	return ok;
}

/* The source's timelines, by the history that is staged; NULL: unreadable. */
static QdbWalPath *
open_path(QdbClone *clone)
{
	TimeLineID	tip = clone->welcome.timeline;
	QdbHistory	history;
	QdbWalPath *path;

	if (!qdb_history_read_in(STAGED_WAL, tip, &history))
	{
		(void) qdb_fetch_fail(clone->fetch, "could not read the source node's history of timeline %u", tip);
		return NULL;
	}
	path = qdb_wal_path(STAGED_WAL, history);
	path->system_identifier = clone->welcome.system_identifier;
	return path;
}

/* WAL between two positions, of each timeline that has some of it. */
static bool
fetch_range(QdbClone *clone, const QdbWalPath *path, XLogRecPtr from, XLogRecPtr to, WalSink *sink)
{
	for (int i = 0; i < path->history.nparts; i++)
	{
		const QdbTimelinePart *part = &path->history.parts[i];
		XLogRecPtr	begin = Max(from, part->begin - part->begin % wal_segment_size);
		XLogRecPtr	end = Min(to, part->end);

		if (begin < end && !qdb_fetch_wal(clone->fetch, part->timeline, begin, end, take_wal, sink))
			return false;
	}
	return qdb_fetch_finish(clone->fetch);
}

/* A fetch that broke off has left segments that look complete. */
static void
unstage_wal(void)
{
	QdbListing	dir = {STAGED_WAL};

	while (qdb_next_name(&dir))
	{
		if (IsXLogFileName(dir.name) && unlink(dir.path) != 0)
			ereport(ERROR, (errcode_for_file_access(), errmsg("could not remove file \"%s\": %m", dir.path)));
	}
}

static bool
fail_damaged(QdbClone *clone, XLogRecPtr position)
{
	qdb_fetch_note_damage(clone->fetch);
	return qdb_fetch_fail(clone->fetch, "WAL at %X/%X is damaged on %s",
						  LSN_FORMAT_ARGS(position), qdb_member_label(clone->source.member));
}

/* Replay does not need this WAL, so its damage stops the clone only until all sources have been tried. */
bool
qdb_clone_check_older_wal(QdbClone *clone)
{
	QdbWalPath *path = open_path(clone);
	XLogReaderState *reader;
	XLogRecPtr	first;
	XLogRecPtr	end = clone->oldest_wal;

	if (path == NULL)
		return false;
	reader = qdb_wal_reader(path);
	first = qdb_find_next_record(reader, clone->oldest_wal);
	qdb_wal_reader_free(reader);
	qdb_raise_read_error(path);
	if (first != InvalidXLogRecPtr && qdb_wal_is_intact(path, first, clone->state.redo, &end))
		return true;
	if (!clone->holder_damaged || clone->fetch != clone->primary)
		return fail_damaged(clone, end);
	ereport(WARNING,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("[failover] no member supplied an intact copy of the WAL at %X/%X", LSN_FORMAT_ARGS(end)),
			 errdetail("The clone continues, because its replay starts at %X/%X.",
					   LSN_FORMAT_ARGS(clone->state.redo))));
	return true;
}

bool
qdb_clone_older_wal(QdbClone *clone, XLogRecPtr from)
{
	XLogRecPtr	upto = clone->state.redo - XLogSegmentOffset(clone->state.redo, wal_segment_size);
	WalSink		sink = {.clone = clone,.fd = -1};
	QdbWalPath *path = open_path(clone);
	bool		ok = path != NULL && fetch_range(clone, path, from - XLogSegmentOffset(from, wal_segment_size), upto, &sink);

	clone->oldest_wal = Min(clone->oldest_wal, from - XLogSegmentOffset(from, wal_segment_size));
	if (sink.fd >= 0)
		close(sink.fd);
	return ok;
}

/*
 * The copies of the users' slots need older WAL than replay does.  A source that has not kept it fails
 * an attempt; the next one does without, and its slots are of use when their consumers have come further.
 */
static bool
fetch_for_slots(QdbClone *clone, XLogRecPtr upto)
{
	static bool failed = false;
	XLogRecPtr	from = clone->self.witness ? InvalidXLogRecPtr : qdb_effects.slots_need(QDB_CLONE_DIR "/" QDB_SLOT_LIST);

	unstage_wal();
	clone->oldest_wal = upto;
	if (from == InvalidXLogRecPtr || from >= upto || failed)
		return true;
	failed = !qdb_clone_older_wal(clone, from);
	return !failed;
}

/* I35: the next attempt starts at a new checkpoint, which is past the copy.  A witness replays none. */
static bool
check_copies(QdbClone *clone, QdbWalPath *path)
{
	XLogRecPtr	copy = clone->self.witness ? InvalidXLogRecPtr :
		qdb_find_outdated_copy(path, clone->state.redo, clone->min_recovery);

	if (copy == InvalidXLogRecPtr)
		return true;
	qdb_discard_file(QDB_CLONE_STATE);
	return qdb_fetch_fail(clone->fetch, QDB_OUTDATED_COPY_WHY, LSN_FORMAT_ARGS(copy));
}

/*
 * All WAL from the redo point to the source's flush position of this moment, which a replica
 * has to bring past the one that the holder named (I11); what was written while that
 * came is fetched too, a few times.  Later a quorum has to have it (qdb_clone_await), so that a failover
 * cannot make this clone useless.  A second call in one attempt goes on where the first has ended.
 */
bool
qdb_clone_wal(QdbClone *clone)
{
	XLogRecPtr	from = clone->state.redo - XLogSegmentOffset(clone->state.redo, wal_segment_size);
	WalSink		sink = {.clone = clone,.fd = -1};
	QdbWalPath *path = fetch_histories(clone) ? open_path(clone) : NULL;
	bool		ok = path != NULL && qdb_clone_await(clone, false, Max(clone->welcome.flush, clone->pages.reach)) &&
	(clone->end.flush != InvalidXLogRecPtr || fetch_for_slots(clone, from));

	from = Max(from, clone->end.flush);
	for (int round = 0; ok && round < CATCH_UP_ROUNDS; round++)
	{
		if (!qdb_fetch_position(clone->fetch, &clone->end))
		{
			ok = false;
			break;
		}
		if (clone->end.epoch != clone->welcome.epoch || clone->end.timeline != clone->welcome.timeline)
			ok = qdb_fetch_fail(clone->fetch, "the source node is in a different epoch");
		ok = ok && fetch_range(clone, path, from, clone->end.flush, &sink);
		if (clone->end.flush - from < (uint64) wal_segment_size && round > 0)
			break;
		from = clone->end.flush;
	}
	if (sink.fd >= 0)
		close(sink.fd);
	if (ok && (!qdb_wal_is_intact(path, clone->state.redo, clone->end.flush, &clone->min_recovery) ||
			   clone->min_recovery <= clone->state.checkpoint))
		ok = fail_damaged(clone, clone->min_recovery);

	/* No source has this WAL, but a clone that starts at a new checkpoint does not need it. */
	if (clone->holder_damaged && clone->fetch == clone->primary && qdb_fetch_met_damage(clone->fetch))
		qdb_discard_file(QDB_CLONE_STATE);
	return ok && check_copies(clone, path);
}

/* ---- control file and label ---- */

static bool
write_whole(QdbClone *clone, const char *path, const void *data, size_t length)
{
	return qdb_put_file(path, data, length, false, -1) ||
		qdb_fetch_fail(clone->fetch, "could not write file \"%s\": %m", path);
}

/* The source's, after all files; recovery is to end where its WAL did. */
bool
qdb_clone_control(QdbClone *clone)
{
	QdbControlImage control;
	char		label[1024];
	char		name[MAXFNAMELEN];
	XLogSegNo	segno;

	memset(&control, 0, sizeof(control));
	if (!qdb_fetch_control(clone->fetch, &control.data))
		return false;
	if (control.data.system_identifier != clone->welcome.system_identifier)
		return qdb_fetch_fail(clone->fetch, "the source node's control file has a different system identifier");

	/* Every fetched page has a checksum, whatever its source.  A reused one has it only if this node had them. */
	if (DataChecksumsEnabled() || (qdb_require_checksums && !clone->borrows))
		control.data.data_checksum_version = PG_DATA_CHECKSUM_VERSION;
	control.data.state = DB_IN_ARCHIVE_RECOVERY;
	control.data.minRecoveryPoint = clone->min_recovery;
	control.data.minRecoveryPointTLI = clone->end.timeline;
	control.data.backupStartPoint = InvalidXLogRecPtr;
	control.data.backupEndPoint = InvalidXLogRecPtr;
	control.data.backupEndRequired = false;
	control.data.crc = qdb_control_checksum(&control.data);

	XLByteToSeg(clone->state.redo, segno, wal_segment_size);
	XLogFileName(name, clone->state.timeline, segno, wal_segment_size);
	snprintf(label, sizeof(label),
			 "START WAL LOCATION: %X/%X (file %s)\nCHECKPOINT LOCATION: %X/%X\nBACKUP METHOD: quantadb\n"
			 "BACKUP FROM: standby\nLABEL: quantadb clone\nSTART TIMELINE: %u\n",
			 LSN_FORMAT_ARGS(clone->state.redo), name, LSN_FORMAT_ARGS(clone->state.checkpoint),
			 clone->state.timeline);
	return write_whole(clone, QDB_CLONE_DIR "/pg_control", &control, sizeof(control)) &&
		write_whole(clone, QDB_CLONE_DIR "/backup_label", label, strlen(label));
}

/* ---- the plan ---- */

typedef void (*NameVisit) (QdbStage *stage, const char *name);

/* Every entry of a folder, but no folders. */
static void
visit_files(QdbStage *stage, const char *path, NameVisit visit)
{
	QdbListing	dir = {path,.with_status = true};

	while (qdb_next_name(&dir))
	{
		if (S_ISREG(dir.status.st_mode))
			visit(stage, dir.name);
	}
}

static void
remove_global(QdbStage *stage, const char *name)
{
	char		path[MAXPGPATH];

	if (strcmp(name, "pg_control") == 0)
		return;
	snprintf(path, sizeof(path), "global/%s", name);
	qdb_stage_add_remove(stage, path);
}

static void
put_global(QdbStage *stage, const char *name)
{
	char		staged[MAXPGPATH];
	char		path[MAXPGPATH];

	snprintf(staged, sizeof(staged), QDB_CLONE_DIR "/global/%s", name);
	snprintf(path, sizeof(path), "global/%s", name);
	qdb_stage_add_put(stage, staged, path);
}

/* A segment, and the note that its archiving is another node's business. */
static void
put_wal(QdbStage *stage, const char *name)
{
	char		staged[MAXPGPATH];
	char		path[MAXPGPATH];

	snprintf(staged, sizeof(staged), STAGED_WAL "/%s", name);
	snprintf(path, sizeof(path), XLOGDIR "/%s", name);
	qdb_stage_add_put(stage, staged, path);
	snprintf(staged, sizeof(staged), QDB_CLONE_DIR "/archive_status/%s.done", name);
	qdb_stage_text(staged, "");
	snprintf(path, sizeof(path), XLOGDIR "/archive_status/%s.done", name);
	qdb_stage_add_put(stage, staged, path);
}

/* Folders of tablespaces that nothing points to any more, for after the boot. */
static void
list_garbage(void)
{
	FILE	   *list = AllocateFile(QDB_CLONE_GARBAGE, PG_BINARY_W);
	QdbListing	links = {QDB_TABLESPACE_LINKS};
	QdbTablespace space;

	if (list == NULL)
		ereport(ERROR, (errcode_for_file_access(),
						errmsg("could not create file \"%s\": %m", QDB_CLONE_GARBAGE)));
	while (qdb_next_tablespace(&links, &space))
	{
		if (space.location[0] != '\0' && strchr(space.location, '\n') == NULL)
			fprintf(list, "%s/%s\n", space.location, TABLESPACE_VERSION_DIRECTORY);
	}
	if (FreeFile(list) != 0)
		ereport(ERROR, (errcode_for_file_access(),
						errmsg("could not write file \"%s\": %m", QDB_CLONE_GARBAGE)));
}

/* Outside the stage, so that committing the plan does not reach it. */
static void
sync_tablespaces(void)
{
	QdbListing	links = {QDB_CLONE_DIR "/" QDB_TABLESPACE_LINKS};
	QdbTablespace space;
	uint64		synced = 0;

	while (qdb_next_tablespace(&links, &space))
	{
		int			fd = OpenTransientFile(space.link, O_RDONLY | PG_BINARY);

		if (fd < 0 || syncfs(fd) != 0)
			ereport(ERROR, (errcode_for_file_access(),
							errmsg("could not fsync \"%s\": %m", space.link)));
		CloseTransientFile(fd);
		qdb_stage_sync_tree(space.link, &synced);
	}
}

static bool
is_swapped(const char *folder)
{
	return strcmp(folder, "global") != 0;
}

/*
 * This moves nothing.  A rename cannot replace a directory that is not empty, and the kernel checks
 * that last: after mount points, permissions and the layers of an overlay.  EISDIR means a symbolic link.
 */
bool
qdb_clone_check_renames(QdbClone *clone)
{
	qdb_stage_mkdir(RENAME_PROBE "/entry");
	for (const char *const *folder = qdb_served_folders; *folder != NULL; folder++)
	{
		/* The plan expects every directory, even one that the disk has lost. */
		if (!qdb_name_exists(*folder) && MakePGDirectory(*folder) != 0)
			return qdb_fetch_fail(clone->fetch, "could not create directory \"%s\": %m", *folder);
		if (is_swapped(*folder) && rename(*folder, RENAME_PROBE) != 0 &&
			errno != ENOTEMPTY && errno != EEXIST && errno != EISDIR && errno != ENOENT)
			return qdb_clone_refuse(clone, "It must not be a mount point, or come from a lower layer of an overlay file system.",
									"cannot move directory \"%s\": %s", *folder, strerror(errno));
	}
	return true;
}

static void
swap_folder(QdbStage *stage, const char *folder)
{
	char		old[MAXPGPATH];
	char		new[MAXPGPATH];

	snprintf(old, sizeof(old), QDB_CLONE_OLD "/%s", folder);
	snprintf(new, sizeof(new), QDB_CLONE_DIR "/%s", folder);
	qdb_stage_mkdir(new);
	qdb_stage_add_rename(stage, folder, old);
	qdb_stage_add_rename(stage, new, folder);
}

/*
 * Raises errors.  Patches and what takes away come first, then the renames, then what puts in
 * place: a plan is done again from its last rename on.
 */
QdbStage *
qdb_clone_plan(QdbClone *clone)
{
	QdbStage   *stage = qdb_stage_begin(true);
	const char *kept;

	/* The plan moves these away, and a damaged node may have lost one. */
	for (int i = 0; qdb_served_folders[i] != NULL; i++)
	{
		if (MakePGDirectory(qdb_served_folders[i]) == 0)
			fsync_fname(".", true);
		else if (errno != EEXIST)
			ereport(ERROR, (errcode_for_file_access(),
							errmsg("could not create directory \"%s\": %m", qdb_served_folders[i])));
	}
	qdb_clone_plan_patches(clone, stage);
	sync_tablespaces();
	list_garbage();
	qdb_stage_mkdir(QDB_CLONE_DIR "/archive_status");
	qdb_stage_mkdir(QDB_CLONE_DIR "/global");
	for (int i = 0; qdb_empty_folders[i] != NULL; i++)
		qdb_stage_add_empty_dir(stage, qdb_empty_folders[i]);
	qdb_stage_add_empty_dir(stage, XLOGDIR);
	visit_files(stage, "global", remove_global);
	qdb_stage_add_remove(stage, "tablespace_map");
	/* Older releases refuse a plan with this step. */
	if (access(QDB_DIFFERS_FILE, F_OK) == 0 || errno != ENOENT)
		qdb_stage_add_remove(stage, QDB_DIFFERS_FILE);
	kept = qdb_clone_plan_kept(clone, stage);
	for (int i = 0; qdb_served_folders[i] != NULL; i++)
	{
		if (is_swapped(qdb_served_folders[i]))
			swap_folder(stage, qdb_served_folders[i]);
	}
	for (int i = 0; qdb_empty_folders[i] != NULL; i++)
		qdb_stage_add_mkdir(stage, qdb_empty_folders[i]);
	qdb_stage_add_mkdir(stage, XLOGDIR "/archive_status");
	visit_files(stage, QDB_CLONE_DIR "/global", put_global);
	visit_files(stage, STAGED_WAL, put_wal);
	qdb_stage_add_put(stage, QDB_CLONE_DIR "/backup_label", "backup_label");
	qdb_stage_text(QDB_CLONE_DIR "/clone.done", kept);
	qdb_stage_add_put(stage, QDB_CLONE_DIR "/clone.done", QDB_CLONE_DONE);
	qdb_stage_add_put(stage, QDB_CLONE_DIR "/pg_control", XLOG_CONTROL_FILE);
	return stage;
}
