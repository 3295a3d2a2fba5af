/*-------------------------------------------------------------------------
 *
 * clone_patch.c
 *		Incremental clone: reuse local files and fetch only the pages that
 *		differ.
 *
 * A reused file is called "borrowed".  The staging directory holds a hard link
 * to it, and a patch file with the source's pages.  The patch is only written
 * into the file when the plan is applied, so the old data stays intact until
 * the new data is complete (I11).
 *
 * The running server may write to a borrowed file after it was compared.  To
 * detect that, the file and its patch get the same modification time in the
 * past, so that any write changes the file's time.  A modified file is copied
 * and compared again.  The postmaster makes the final check when no other
 * process is left (apply.c).
 *
 * A patch consists of staged blocks (stage.h), followed by the length of the
 * source's file in 8 bytes.
 *
 * Process: quantadb resync.  File system errors are raised with
 * ereport(ERROR).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/copydir.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#include "base/digest.h"
#include "base/datadir/datadir.h"
#include "base/datadir/file.h"
#include "resync/checksums.h"
#include "resync/clone.h"

#define PAST_SECONDS	2		/* coarsest file timestamp resolution */
#define SPACE_CHECK_BYTES		(16 * 1024 * 1024)	/* between free space
													 * checks */
#define KEEPALIVE_US		INT64CONST(60000000)

typedef struct Paths
{
	char		own[MAXPGPATH];
	char		staged[MAXPGPATH];
	char		patch[MAXPGPATH];
} Paths;

typedef struct Comparison
{
	QdbClone   *clone;
	Paths		paths;
	int			fd;
	FILE	   *patch;
	BlockNumber length;			/* of the source's file, which may shrink */
	bool	   *differs;		/* one entry per block */
	uint64		npages;			/* in the patch */
	int			read_error;		/* errno for the borrowed file, or 0 */
	int64		alive_us;		/* time of the last request to the primary */
} Comparison;

static void
require(bool done, const char *what, const char *path)
{
	if (!done)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not %s \"%s\": %m", what, path)));
}

/* Check the file system of this path, since a tablespace may have its own. */
static void
require_space(const char *path, uint64 bytes)
{
	uint64		available = qdb_free_space(path);

	errno = ENOSPC;
	require(available >= bytes + QDB_MIN_FREE_SPACE, "find enough disk space for", path);
}

static uint64
size_of(const char *path)
{
	struct stat st;

	require(stat(path, &st) == 0, "stat file", path);
	return st.st_size;
}

static void
name_files(const QdbRelationName *name, Paths *paths)
{
	qdb_name_segment_file(name, paths->own, MAXPGPATH);
	snprintf(paths->staged, MAXPGPATH, QDB_CLONE_DIR "/%s", paths->own);
	snprintf(paths->patch, MAXPGPATH, QDB_CLONE_PATCHES "/%u.%u.%u.%u.%u",
			 name->tablespace, name->database, name->relation, name->fork, name->segment);
}

/*
 * Checksums of reused pages are not computed, so both nodes must have the same
 * checksum setting, and the clone must not change it.
 */
bool
qdb_clone_may_borrow(const QdbClone *clone)
{
	return !clone->whole && clone->welcome.system_identifier == GetSystemIdentifier() &&
		(DataChecksumsEnabled() || !qdb_require_checksums || clone->lacks_room) &&
		DataChecksumsEnabled() == (clone->control.data_checksum_version != 0);
}

/*
 * Try to borrow a file.  A small file is faster to fetch than to compare.  A
 * file that has grown much is not borrowed, because the added part is stored
 * twice.  A file with another hard link may be part of a backup, and a file on
 * a different file system than its destination cannot be linked.
 */
uint64
qdb_clone_borrow(const QdbManifestEntry *entry)
{
	Paths		paths;
	struct stat st;

	name_files(&entry->relation, &paths);
	if (entry->size <= QDB_TRANSFER_CHUNK || entry->size > (uint64) RELSEG_SIZE * BLCKSZ ||
		lstat(paths.own, &st) != 0 || !S_ISREG(st.st_mode) || st.st_nlink != 1 || (uint64) st.st_size <= entry->size / 2 ||
		link(paths.own, paths.staged) != 0)
		return 0;
	qdb_stage_mkdir(QDB_CLONE_PATCHES);
	qdb_stage_text(paths.patch, "");
	return entry->size - 2 * (entry->size - Min((uint64) st.st_size, entry->size));
}

static bool
find_patch(const QdbManifestEntry *entry, Paths *paths, struct stat *patch)
{
	name_files(&entry->relation, paths);
	if (stat(paths->patch, patch) == 0)
		return true;
	require(errno == ENOENT, "stat file", paths->patch);
	return false;
}

bool
qdb_clone_has_borrowed(const QdbManifestEntry *entry)
{
	Paths		paths;
	struct stat patch;

	return find_patch(entry, &paths, &patch);
}

bool
qdb_clone_find_patch(const QdbRelationName *name, char *path)
{
	Paths		paths;

	name_files(name, &paths);
	strlcpy(path, paths.patch, MAXPGPATH);
	return qdb_file_exists(path);
}

/* Send a request, and keep the primary from closing its connection as idle. */
static bool
send_request(Comparison *comparison, const QdbTransferRequest *request, QdbFetchTake take)
{
	QdbSourcePosition position;

	CHECK_FOR_INTERRUPTS();
	if (qdb_now_us() - comparison->alive_us > KEEPALIVE_US)
	{
		comparison->alive_us = qdb_now_us();
		if (!qdb_fetch_position(comparison->clone->primary, &position))
			return false;
	}
	return qdb_fetch_ask(comparison->clone->fetch, request, take, comparison);
}

/* Equal digests prove nothing if both nodes have the same damage, as after a clone by an earlier release. */
static bool
is_intact(Comparison *comparison, uint32 segment, BlockNumber block)
{
	PGAlignedBlock page;
	ssize_t		n = pg_pread(comparison->fd, &page, BLCKSZ, (off_t) block * BLCKSZ);

	if (n < 0)
		comparison->read_error = errno;
	return n == BLCKSZ &&
		qdb_examine_page(&comparison->clone->control, &page, segment * RELSEG_SIZE + block) != QDB_PAGE_IS_INVALID;
}

static bool
take_digests(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	Comparison *comparison = arg;
	uint8		digests[QDB_MAX_DIGESTS * QDB_DIGEST_SIZE];
	BlockNumber first = request->offset / BLCKSZ;
	uint32		theirs = answer->length / QDB_DIGEST_SIZE;
	int			ours = qdb_digest_pages(comparison->fd, request, digests);

	if (ours < 0)
		comparison->read_error = errno;
	if (theirs > request->nblocks)
		return qdb_fetch_fail(fetch, "response from the source node is too long");
	if (theirs < request->nblocks)
		comparison->length = Min(comparison->length, first + theirs);
	for (int i = 0, at = 0; i < (int) theirs; i++, at += QDB_DIGEST_SIZE)
		comparison->differs[first + i] = i >= ours || memcmp(digests + at, answer->data + at, QDB_DIGEST_SIZE) != 0 ||
			!is_intact(comparison, request->relation.segment, first + i);
	return true;
}

static bool
find_differences(Comparison *comparison, const QdbRelationName *name)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_DIGESTS,.relation = *name};

	request.flag = comparison->clone->control.data_checksum_version == 0;
	if (!pg_strong_random(request.key, sizeof(request.key)))
		elog(ERROR, "could not generate a random key for page digests");
	for (BlockNumber block = 0; block < comparison->length; block += request.nblocks)
	{
		request.offset = (uint64) block * BLCKSZ;
		request.nblocks = Min(QDB_MAX_DIGESTS, comparison->length - block);
		if (!send_request(comparison, &request, take_digests))
			return false;
	}
	return qdb_fetch_finish(comparison->clone->fetch);
}

static bool
take_pages(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	Comparison *comparison = arg;
	QdbClone   *clone = comparison->clone;
	BlockNumber block = request->offset / BLCKSZ;

	if (answer->length > request->length)
		return qdb_fetch_fail(fetch, "response from the source node is too long");
	for (uint32 at = 0; at + BLCKSZ <= answer->length; at += BLCKSZ, block++)
	{
		uint64		offset = comparison->npages++ * QDB_STAGED_BLOCK_SIZE + sizeof(block);
		const uint8 *page = qdb_verify_pages(&clone->pages, &request->relation,
											 request->relation.segment * RELSEG_SIZE + block,
											answer->data + at, BLCKSZ, comparison->paths.patch, offset);

		if (clone->patched++ % (SPACE_CHECK_BYTES / BLCKSZ) == 0)
			require_space(comparison->paths.patch, SPACE_CHECK_BYTES);
		require(fwrite(&block, sizeof(block), 1, comparison->patch) == 1 &&
				fwrite(page, BLCKSZ, 1, comparison->patch) == 1,
				"write file", comparison->paths.patch);
	}
	if (answer->length < request->length)
		comparison->length = Min(comparison->length, block);
	return true;
}

static bool
fetch_differences(Comparison *comparison, const QdbRelationName *name)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_RELATION,.relation = *name};

	for (BlockNumber block = 0, run; block < comparison->length; block += Max(run, 1))
	{
		run = 0;
		while (run < QDB_TRANSFER_CHUNK / BLCKSZ && block + run < comparison->length && comparison->differs[block + run])
			run++;
		request.offset = (uint64) block * BLCKSZ;
		request.length = run * BLCKSZ;
		if (run > 0 && !send_request(comparison, &request, take_pages))
			return false;
	}
	return qdb_fetch_finish(comparison->clone->fetch);
}

static void
forbid_borrowing(int code, Datum arg)
{
	if (!qdb_create_file(QDB_STAGE_VOID))
		ereport(LOG, (errcode_for_file_access(), errmsg("could not create file \"%s\": %m", QDB_STAGE_VOID)));
}

/*
 * Flush dirty buffers, which would otherwise modify their files later; a
 * standby that receives no WAL performs no restartpoint.  An error must
 * terminate this process, because nothing else would release the buffer.
 * The next process then copies all files, because the error may be permanent.
 */
static void
flush_buffers(QdbClone *clone, Oid database)
{
	if (clone->flushed == database)
		return;
	ExitOnAnyError = true;
	before_shmem_exit(forbid_borrowing, (Datum) 0);
	FlushDatabaseBuffers(database);
	cancel_before_shmem_exit(forbid_borrowing, (Datum) 0);
	ExitOnAnyError = false;
	clone->flushed = database;
}

static void
set_time(const char *path, time_t seconds)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = seconds}};

	require(utimensat(AT_FDCWD, path, times, 0) == 0, "set modification time of", path);
}

/* Writing into a file may not make it readable, so an empty file takes its place. */
static void
replace_unreadable(Comparison *comparison, time_t past)
{
	const Paths *paths = &comparison->paths;

	errno = comparison->read_error;
	ereport(LOG, (errcode_for_file_access(),
				  errmsg("[failover] could not read file \"%s\", fetching all of it: %m", paths->own)));
	require(unlink(paths->staged) == 0 || errno == ENOENT, "remove file", paths->staged);
	qdb_stage_text(paths->staged, "");
	set_time(paths->staged, past);
	memset(comparison->differs, true, comparison->length * sizeof(bool));
}

bool
qdb_clone_compare(QdbClone *clone, const QdbManifestEntry *entry)
{
	Comparison	comparison = {.clone = clone,.length = entry->size / BLCKSZ,.alive_us = qdb_now_us()};
	const Paths *paths = &comparison.paths;
	time_t		past = time(NULL) - PAST_SECONDS;
	uint64		length;
	bool		ok;

	name_files(&entry->relation, &comparison.paths);
	flush_buffers(clone, entry->relation.database);
	comparison.fd = OpenTransientFile(paths->staged, O_RDWR | PG_BINARY);
	if (comparison.fd < 0)
		comparison.read_error = errno;
	else
		set_time(paths->staged, past);
	comparison.patch = AllocateFile(paths->patch, PG_BINARY_W);
	require(comparison.patch != NULL, "create file", paths->patch);
	comparison.differs = palloc0(comparison.length * sizeof(bool));

	ok = comparison.fd < 0 || find_differences(&comparison, &entry->relation);
	if (comparison.read_error != 0)
		replace_unreadable(&comparison, past);
	ok = ok && fetch_differences(&comparison, &entry->relation);

	pfree(comparison.differs);
	if (comparison.fd >= 0)
		CloseTransientFile(comparison.fd);
	length = (uint64) comparison.length * BLCKSZ;
	require(fwrite(&length, sizeof(length), 1, comparison.patch) == 1 && FreeFile(comparison.patch) == 0,
			"write file", paths->patch);
	if (comparison.length < entry->size / BLCKSZ)
		qdb_note_missing_page(&clone->pages, &entry->relation, comparison.length);
	ok = ok && qdb_replace_suspects(&clone->pages);
	if (ok)
		set_time(paths->patch, past);
	return ok;
}

static bool
compare_if_changed(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *changed)
{
	Paths		paths;
	struct stat patch;
	char		copy[MAXPGPATH];

	if (!find_patch(entry, &paths, &patch) || qdb_is_unchanged(paths.staged, patch.st_mtime))
		return true;
	*(bool *) changed = true;
	ereport(LOG, (errmsg("[failover] File \"%s\" was modified during the clone, comparing a copy of it", paths.own)));
	/* These pages may be newer than the saved clone state accounts for. */
	require(unlink(QDB_CLONE_STATE) == 0 || errno == ENOENT, "remove file", QDB_CLONE_STATE);
	snprintf(copy, sizeof(copy), "%s.copy", paths.staged);
	require_space(paths.staged, size_of(paths.staged));
	copy_file(paths.staged, copy);
	require(rename(copy, paths.staged) == 0, "rename file", copy);
	return qdb_clone_compare(clone, entry);
}

bool
qdb_clone_compare_changed(QdbClone *clone, bool *changed)
{
	*changed = false;
	return qdb_clone_visit_relations(clone, 0, compare_if_changed, changed);
}

typedef struct Planner
{
	QdbStage   *stage;
	uint64		bytes;			/* total size of the borrowed files */
	uint64		pages;			/* number of pages in their patches */
	uint64		growth;			/* bytes that the patches will add to the
								 * files */
} Planner;

static bool
plan_unchanged_check(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *stage)
{
	Paths		paths;
	struct stat patch;

	if (find_patch(entry, &paths, &patch))
		qdb_stage_add_unchanged(stage, paths.staged, patch.st_mtime);
	return true;
}

static bool
plan_patch(QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *arg)
{
	Planner    *planner = arg;
	Paths		paths;
	struct stat patch;
	uint64		pages;
	uint64		bytes = 0;
	int			fd;

	if (!find_patch(entry, &paths, &patch))
		return true;
	pages = patch.st_size / QDB_STAGED_BLOCK_SIZE;
	fd = OpenTransientFile(paths.patch, O_RDONLY | PG_BINARY);
	require(fd >= 0 && pg_pread(fd, &bytes, sizeof(bytes), pages * QDB_STAGED_BLOCK_SIZE) == sizeof(bytes), "read file", paths.patch);
	CloseTransientFile(fd);
	if (bytes > size_of(paths.staged))
	{
		planner->growth += bytes - size_of(paths.staged);
		require_space(paths.staged, planner->growth);
	}
	if (pages > 0)
		qdb_stage_add_blocks(planner->stage, paths.patch, paths.staged, pages);
	qdb_stage_add_truncate(planner->stage, paths.staged, bytes);
	planner->bytes += bytes;
	planner->pages += pages;
	return true;
}

void
qdb_clone_plan_patches(QdbClone *clone, QdbStage *stage)
{
	Planner		planner = {stage};

	(void) qdb_clone_visit_relations(clone, 0, plan_unchanged_check, stage);
	(void) qdb_clone_visit_relations(clone, 0, plan_patch, &planner);
	if (planner.bytes > 0)
		ereport(LOG, (errmsg("[failover] Clone reuses " UINT64_FORMAT " MB of existing files, in which " UINT64_FORMAT " pages differ",
							 planner.bytes >> 20, planner.pages)));
}
