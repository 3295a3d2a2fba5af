/*-------------------------------------------------------------------------
 *
 * old_pages.c
 *		This node's own versions of pages that are damaged or zero on the source of a clone or rewind.
 *
 * Such a page may be the last good copy.  It can be used if this node has replayed only the source's history, and the
 * source's WAL shows no change of the page between this node's redo point and the new one.  The damaged page's header
 * proves nothing, because the disk may have lost just that part of a write.  A node that has diverged cannot use even
 * an unchanged page, whose hint bits can stem from discarded commits.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/bufpage.h"
#include "storage/fd.h"

#include "base/datadir/damage.h"
#include "base/settings/limit_change.h"
#include "base/status.h"
#include "core/election/steps.h"
#include "failover/file_changes.h"
#include "failover/own_wal.h"
#include "resync/checksums.h"
#include "resync/old_pages.h"
#include "server/files.h"

/* A reader of the source's WAL. */
typedef struct Scan
{
	QdbFetch   *fetch;
	TimeLineID	newest;
	XLogRecPtr	redo;			/* where the scan ends */
	const QdbState *state;
	List	   *pages;
	TimeLineID	timeline;		/* of this node's redo point */
	XLogRecPtr	start;			/* of the chunk */
	size_t		length;
	char		chunk[QDB_TRANSFER_CHUNK];
} Scan;

static PGAlignedBlock page;

/* A page that cannot be read is no copy. */
static bool
read_own_page(const QdbRelationName *relation, BlockNumber block)
{
	char		path[MAXPGPATH];
	ssize_t		n;
	int			fd;

	qdb_relation_path(relation->database, relation->tablespace, relation->relation, MAIN_FORKNUM, block / RELSEG_SIZE,
					  path, sizeof(path));
	if ((fd = OpenTransientFile(path, O_RDONLY | PG_BINARY)) < 0)
		return false;
	n = pg_pread(fd, page.data, BLCKSZ, (off_t) (block % RELSEG_SIZE) * BLCKSZ);
	CloseTransientFile(fd);
	return n == BLCKSZ && qdb_examine_page(qdb_control_file(), page.data, block) == QDB_PAGE_IS_VALID;
}

QdbOldPage *
qdb_find_old_page(const QdbFilesWelcome *welcome, const QdbRelationName *relation, BlockNumber block)
{
	QdbOldPage *old;

	if (!qdb_shared->member || welcome->system_identifier != GetSystemIdentifier() ||
		!read_own_page(relation, block) || PageGetLSN(page.data) == InvalidXLogRecPtr)
		return NULL;
	old = palloc(sizeof(QdbOldPage));
	*old = (QdbOldPage) {*relation, block, PageGetLSN(page.data), QDB_OLD_PAGE_IS_DOUBTFUL};
	return old;
}

const uint8 *
qdb_load_old_page(const QdbOldPage *old)
{
	if (!read_own_page(&old->relation, old->block) || PageGetLSN(page.data) != old->lsn)
		return NULL;
	return qdb_with_checksums(qdb_control_file(), (const uint8 *) page.data, BLCKSZ, old->block);
}

bool
qdb_save_old_page(const QdbOldPage *old)
{
	const QdbRelationName *relation = &old->relation;
	const uint8 *bytes = qdb_load_old_page(old);
	char		name[NAMEDATALEN * 2];
	char		pattern[MAXPGPATH];
	glob_t		found;
	bool		is_kept;

	snprintf(name, sizeof(name), "old-%u-%u-%u-%s-%u-%X-%X", relation->tablespace, relation->database,
			 relation->relation, forkNames[relation->fork], old->block, LSN_FORMAT_ARGS(old->lsn));
	snprintf(pattern, sizeof(pattern), QDB_DAMAGED_DIR "/%s.*", name);
	is_kept = glob(pattern, GLOB_NOSORT, NULL, &found) == 0;
	globfree(&found);
	return is_kept || (bytes != NULL && qdb_keep_damaged(name, bytes, BLCKSZ));
}

/* Does the source's history have this timeline up to here? */
static bool
history_has(const Scan *scan, TimeLineID timeline, XLogRecPtr upto)
{
	XLogRecPtr	limit;

	return qdb_history_limit(scan->state, qdb_current_grant(scan->state), timeline, &limit) && upto <= limit;
}

static int
fetch_wal_page(XLogReaderState *reader, XLogRecPtr at, int wanted, XLogRecPtr target, char *buffer)
{
	Scan	   *scan = reader->private_data;
	QdbTransferRequest request = {.kind = QDB_TRANSFER_WAL,.timeline = scan->timeline};
	int			length;

	if (at + wanted > scan->redo)
		return -1;
	request.lsn = at - at % QDB_TRANSFER_CHUNK;
	if (request.lsn != scan->start)
	{
		request.length = Min(QDB_TRANSFER_CHUNK, scan->redo - request.lsn);
		while (request.timeline < scan->newest &&
			   !history_has(scan, request.timeline, request.lsn + request.length))
			request.timeline++;
		if (!qdb_fetch_one(scan->fetch, &request, scan->chunk, sizeof(scan->chunk), &scan->length, NULL) ||
			scan->length != request.length)
			return -1;
		scan->start = request.lsn;
	}
	length = (int) Min(XLOG_BLCKSZ, scan->start + scan->length - at);
	memcpy(buffer, scan->chunk + (at - scan->start), length);
	return length;
}

static int
compare_pages(const ListCell *a, const ListCell *b)
{
	const QdbOldPage *x = lfirst(a);
	const QdbOldPage *y = lfirst(b);
	const uint32 first[] = {x->relation.tablespace, x->relation.database, x->relation.relation, x->block};
	const uint32 second[] = {y->relation.tablespace, y->relation.database, y->relation.relation, y->block};

	return memcmp(first, second, sizeof(first));
}

/* The same, for bsearch(). */
static int
compare_cells(const void *a, const void *b)
{
	return compare_pages(a, b);
}

static void
note_write(List *pages, const QdbFileChange *change)
{
	QdbOldPage	key = {{change->locator.spcOid, change->locator.dbOid, change->locator.relNumber}, change->block};
	const ListCell *cell;
	QdbOldPage *old;

	cell = bsearch(&(ListCell) {&key}, list_head(pages), list_length(pages), sizeof(ListCell), compare_cells);
	if (cell != NULL && change->end > (old = lfirst(cell))->lsn)
		old->fate = QDB_OLD_PAGE_IS_DOUBTFUL;
}

/* The source has the file, so after a drop the file has been created again. */
static bool
removes_page(const QdbFileChange *change, const QdbOldPage *old)
{
	const QdbRelationName *name = &old->relation;

	return name->database == change->locator.dbOid &&
		(change->kind == QDB_DATABASE_DROPPED ||
		 (name->tablespace == change->locator.spcOid && name->relation == change->locator.relNumber &&
		  change->block <= old->block));
}

static void
note_removal(List *pages, const QdbFileChange *change)
{
	ListCell   *cell;

	foreach(cell, pages)
	{
		QdbOldPage *old = lfirst(cell);

		if (change->end > old->lsn && removes_page(change, old))
			old->fate = QDB_OLD_PAGE_WAS_REMOVED;
	}
}

static void
note_change(const QdbFileChange *change, void *pages)
{
	if (!change->main_fork)
		return;
	if (change->kind == QDB_BLOCK_WRITTEN)
		note_write(pages, change);
	else if (change->kind != QDB_RELATION_DROPPED && change->kind != QDB_DATABASE_CREATED)
		note_removal(pages, change);
}

/* Returns false if the source no longer has all of that WAL. */
static bool
scan_source_wal(Scan *scan, XLogRecPtr from)
{
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL, XL_ROUTINE(.page_read = fetch_wal_page), scan);
	bool		complete;

	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	XLogBeginRead(reader, qdb_record_start(from));
	while (qdb_read_record(reader, scan->redo))
		qdb_visit_file_changes(reader, note_change, scan->pages);
	complete = qdb_reader_has_reached(reader, scan->redo);
	XLogReaderFree(reader);
	return complete;
}

static bool
own_data_is_trusted(const Scan *scan, XLogRecPtr *replayed)
{
	const ControlFileData *control = qdb_control_file();
	TimeLineID	timeline;

	*replayed = GetXLogReplayRecPtr(&timeline);
	return *replayed != InvalidXLogRecPtr && *replayed >= control->minRecoveryPoint &&
		control->backupStartPoint == InvalidXLogRecPtr && history_has(scan, timeline, *replayed) &&
		!qdb_redo_has_failed && access(QDB_DIFFERS_FILE, F_OK) != 0 && errno == ENOENT;
}

/* A restartpoint may have ended since a page was found.  If it has written that page, qdb_load_old_page() fails. */
bool
qdb_judge_old_pages(QdbFetch *fetch, TimeLineID timeline, XLogRecPtr redo, List *pages, XLogRecPtr *reach)
{
	CheckPoint	own = qdb_control_file()->checkPointCopy;
	QdbState   *state = qdb_copy_state();
	Scan	   *scan = palloc0(sizeof(Scan));
	XLogRecPtr	replayed;
	bool		is_proven;
	ListCell   *cell;

	scan->fetch = fetch;
	scan->newest = timeline;
	scan->redo = redo;
	scan->state = state;
	scan->pages = pages;
	scan->timeline = own.ThisTimeLineID;
	list_sort(pages, compare_pages);
	foreach(cell, pages)
		((QdbOldPage *) lfirst(cell))->fate = QDB_OLD_PAGE_IS_CURRENT;
	is_proven = own_data_is_trusted(scan, &replayed) && scan_source_wal(scan, own.redo);
	foreach(cell, pages)
	{
		QdbOldPage *old = lfirst(cell);

		if (old->fate == QDB_OLD_PAGE_IS_CURRENT && (!is_proven || old->lsn > replayed))
			old->fate = QDB_OLD_PAGE_IS_DOUBTFUL;
		if (old->fate == QDB_OLD_PAGE_IS_CURRENT)
			*reach = Max(*reach, replayed);
	}
	pfree(scan);
	pfree(state);
	return qdb_fetch_excuse_refusal(fetch);
}
