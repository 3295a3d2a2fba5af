/*-------------------------------------------------------------------------
 *
 * rewind_aside.c
 *		Keep what a rewind would remove, if the source lacks it and WAL does not say why.
 *
 * The source may have lost the file, or its end.  But the file can also be the remainder of a crashed transaction,
 * which is no reason for a clone.  So the rewind goes on, and the file is kept in a directory of its own.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog_internal.h"
#include "catalog/pg_tablespace_d.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "storage/bufpage.h"
#include "storage/copydir.h"
#include "storage/fd.h"

#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "base/datadir/statuses.h"
#include "failover/file_changes.h"
#include "resync/rewind.h"
#include "server/files.h"
#include "server/replay.h"

typedef struct Removal
{
	char	   *path;
	bool		is_truncated;	/* or else removed */
	uint64		from;			/* the bytes before this stay */
	uint64		size;
	RelFileLocator locator;		/* zeros for what the path does not say */
	ForkNumber	fork;
	uint32		segment;
	bool		is_status;		/* a segment that the checkpoint needs */
} Removal;

/* What the WAL of the source removes after the redo point. */
typedef struct Explanations
{
	HTAB	   *relations;		/* QdbDivergedRelation */
	List	   *databases;
	bool		truncates_statuses;
} Explanations;

/* Returns false if the file is in no directory for relations.  The other files are small, and follow the WAL. */
static bool
locate(Removal *removal)
{
	RelFileLocator *locator = &removal->locator;
	const char *path = removal->path;

	if (strncmp(path, "global/", strlen("global/")) == 0)
		locator->spcOid = GLOBALTABLESPACE_OID;
	else if (sscanf(path, "base/%u/", &locator->dbOid) == 1)
		locator->spcOid = DEFAULTTABLESPACE_OID;
	else if (sscanf(path, "pg_tblspc/%u/%*[^/]/%u/", &locator->spcOid, &locator->dbOid) != 2)
		return false;
	if (!qdb_parse_relation_file(strrchr(path, '/') + 1, &locator->relNumber, &removal->fork, &removal->segment))
		locator->relNumber = InvalidOid;
	return true;
}

static bool
is_disposable(const Removal *removal)
{
	const RelFileLocator *locator = &removal->locator;
	char		init[MAXPGPATH];

	if (!OidIsValid(locator->relNumber))
		return !qdb_served_path_ok(removal->path) || looks_like_temp_rel_name(strrchr(removal->path, '/') + 1);
	if (removal->fork != MAIN_FORKNUM)
		return removal->fork != INIT_FORKNUM;
	qdb_relation_path(locator->dbOid, locator->spcOid, locator->relNumber, INIT_FORKNUM, 0, init, sizeof(init));
	return qdb_file_exists(init);
}

static bool
is_from_diverged_wal(const QdbRewind *rewind, const RelFileLocator *locator)
{
	QdbDatabaseKey database = {locator->spcOid, locator->dbOid};
	const QdbDivergedRelation *relation = hash_search(rewind->relations, locator, HASH_FIND, NULL);

	return (relation != NULL && relation->recreated) ||
		hash_search(rewind->databases, &database, HASH_FIND, NULL) != NULL;
}

static void
note_file(QdbRewind *rewind, const char *path, const struct stat *status, int64 from)
{
	Removal		removal = {.path = pstrdup(path),.is_truncated = from != QDB_WHOLE_FILE,.from = Max(from, 0)};

	if (!S_ISREG(status->st_mode) || (removal.size = status->st_size) <= removal.from)
		return;
	removal.is_status = qdb_rewind_needs_statuses(rewind, path);
	if (removal.is_status ||
		(locate(&removal) && !is_disposable(&removal) && !is_from_diverged_wal(rewind, &removal.locator)))
		rewind->removals = lappend(rewind->removals, memcpy(palloc(sizeof(removal)), &removal, sizeof(removal)));
}

static bool
note_file_in_tree(const char *path, const struct stat *status, void *rewind)
{
	note_file(rewind, path, status, QDB_WHOLE_FILE);
	return true;
}

void
qdb_rewind_note_removal(QdbRewind *rewind, const char *path, int64 from)
{
	struct stat st;

	if (stat(path, &st) != 0)
	{
		if (errno != ENOENT)
			ereport(ERROR, (errcode_for_file_access(), errmsg("could not stat file \"%s\": %m", path)));
	}
	else if (S_ISDIR(st.st_mode))
		(void) qdb_visit_tree(path, QDB_RAISE_FAILURE, note_file_in_tree, rewind);
	else
		note_file(rewind, path, &st, from);
}

static void
note_cut(Explanations *known, const RelFileLocator *locator, BlockNumber block)
{
	bool		found;
	QdbDivergedRelation *relation = hash_search(known->relations, locator, HASH_ENTER, &found);

	relation->cut = found ? Min(relation->cut, block) : block;
}

static void
note_change(const QdbFileChange *change, void *arg)
{
	Explanations *known = arg;

	if (change->kind == QDB_DATABASE_DROPPED)
		known->databases = lappend_oid(known->databases, change->locator.dbOid);
	else if (change->main_fork && (change->kind == QDB_RELATION_TRUNCATED || change->kind == QDB_RELATION_DROPPED))
		note_cut(known, &change->locator, change->block);
}

static Explanations
read_source_wal(const QdbRewind *rewind)
{
	HASHCTL		ctl = {.keysize = sizeof(RelFileLocator),.entrysize = sizeof(QdbDivergedRelation)};
	Explanations known = {0};
	QdbWalPath *path = qdb_wal_path(QDB_REWIND_WAL, rewind->history);
	XLogReaderState *reader;

	ctl.hcxt = CurrentMemoryContext;
	known.relations = hash_create("removed relations", 256, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	path->fallback = XLOGDIR;
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, qdb_record_start(rewind->checkpoint.redo));
	while (qdb_read_record(reader, rewind->min_recovery))
	{
		known.truncates_statuses |= qdb_record_truncates_statuses(reader);
		qdb_visit_file_changes(reader, note_change, &known);
	}
	qdb_wal_reader_free(reader);
	qdb_raise_read_error(path);
	return known;
}

/* This node can have extended the relation after the fork.  A page that cannot be read may be old. */
static bool
has_common_page(const QdbRewind *rewind, const Removal *removal, uint64 end)
{
	int			fd = OpenTransientFile(removal->path, O_RDONLY | PG_BINARY);
	bool		found = fd < 0;
	PGAlignedBlock page;

	for (uint64 at = removal->from - removal->from % BLCKSZ; !found && at + BLCKSZ <= end; at += BLCKSZ)
	{
		CHECK_FOR_INTERRUPTS();
		if (qdb_read_range(fd, page.data, BLCKSZ, at) != BLCKSZ)
			found = errno != 0;
		else
			found = PageGetLSN(page.data) != InvalidXLogRecPtr && PageGetLSN(page.data) <= rewind->fork;
	}
	if (fd >= 0)
		CloseTransientFile(fd);
	return found;
}

static bool
is_explained(const QdbRewind *rewind, const Removal *removal, const Explanations *known)
{
	const QdbDivergedRelation *relation = hash_search(known->relations, &removal->locator, HASH_FIND, NULL);
	uint64		start = (uint64) removal->segment * RELSEG_SIZE * BLCKSZ;
	uint64		end = removal->size;

	if (list_member_oid(known->databases, removal->locator.dbOid))
		return true;
	if (relation != NULL)
		end = Min(end, Max((uint64) relation->cut * BLCKSZ, start) - start);
	return end <= removal->from ||
		((removal->is_truncated || removal->segment > 0) && !has_common_page(rewind, removal, end));
}

/* A link costs no space, but a truncation would reach it.  An attempt that has failed may have left the name. */
static void
keep_file(const Removal *removal, const char *directory)
{
	char	   *kept = psprintf("%s/%s", directory, removal->path);
	char	   *parent = pstrdup(kept);

	get_parent_directory(parent);
	if (pg_mkdir_p(parent, pg_dir_create_mode) != 0 || (unlink(kept) != 0 && errno != ENOENT))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create file \"%s\": %m", kept)));
	if (removal->is_truncated || link(removal->path, kept) != 0)
	{
		qdb_stage_require_space(removal->size);
		copy_file(removal->path, kept);
	}
	ereport(LOG,
			(errmsg("[failover] Rewind keeps file \"%s\" as \"%s\"", removal->path, kept),
			 errdetail("The primary lacks the file or its end, and WAL does not explain that."),
			 errhint("Run \"quantadb verify\". You can remove the copy if no table lacks rows.")));
}

int
qdb_rewind_keep_aside(QdbRewind *rewind)
{
	char	   *directory = psprintf(QDB_DAMAGED_DIR "/rewind-%u-%X-%X", rewind->own_timeline,
									 LSN_FORMAT_ARGS(rewind->fork));
	Explanations known;
	ListCell   *cell;
	uint64		synced = 0;
	int			kept = 0;

	if (rewind->removals == NIL)
		return 0;
	known = read_source_wal(rewind);
	foreach(cell, rewind->removals)
	{
		const Removal *removal = lfirst(cell);

		if (removal->is_status && !known.truncates_statuses)
			qdb_rewind_impossible("file \"%s\" is missing on the primary", removal->path);
		if (removal->is_status || is_explained(rewind, removal, &known))
			continue;
		keep_file(removal, directory);
		kept++;
	}
	if (kept == 0)
		return 0;
	qdb_stage_sync_tree(directory, &synced);
	fsync_fname(QDB_DAMAGED_DIR, true);
	fsync_fname(QDB_DIR, true);
	return kept;
}
