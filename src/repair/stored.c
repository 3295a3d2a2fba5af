/*-------------------------------------------------------------------------
 *
 * stored.c
 *		Read and replace pages in this member's files while the server uses them.
 *
 * A page is replaced in its file, without WAL, because its logical contents do not change.
 * A write that a crash interrupts leaves a page that still fails its checksum.
 *
 * Process: quantadb pages; startup, for truncations and overwrite.c.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "storage/fd.h"
#include "storage/proc.h"

#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "server/buffer_table.h"
#include "server/files.h"
#include "server/hooks.h"
#include "wal/streamer.h"

static const RmgrData *next_rmgr;

static void
redo_storage(XLogReaderState *record)
{
	qdb_shared_repair->replaying_truncation = true;
	next_rmgr->rm_redo(record);
	qdb_shared_repair->replaying_truncation = false;
}

void
qdb_install_truncation_watch(void)
{
	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_SMGR_ID, &(RmgrData) {.rm_redo = redo_storage});
}

/* Of any relation (postgres.md 109). */
bool
qdb_truncation_is_running(void)
{
	pg_memory_barrier();
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		if ((ProcGlobal->allProcs[i].delayChkptFlags & DELAY_CHKPT_COMPLETE) != 0)
			return true;
	}
	return qdb_shared_repair->replaying_truncation;
}

QdbPagePosition
qdb_page_position(void)
{
	QdbPagePosition own = {.is_primary = !RecoveryInProgress(),.redo = GetRedoRecPtr()};
	TimeLineID	timeline;

	if (own.is_primary && qdb_shared->node_state == QDB_NODE_PRIMARY)
	{
		own.timeline = GetWALInsertionTimeLine();
		own.complete = own.begun = qdb_insert_end();
	}
	else if (qdb_shared->node_state == QDB_NODE_REPLICA && qdb_followed_epoch(&timeline) != 0)
	{
		own.complete = GetXLogReplayRecPtr(NULL);
		own.begun = GetCurrentReplayRecPtr(&own.timeline);
		if (own.timeline != timeline || !RecoveryInProgress())
			own.timeline = 0;
	}
	return own;
}

/* The result is palloc'd. */
char *
qdb_page_path(const QdbPageId *page)
{
	const QdbRelationName *name = &page->relation;
	char		path[MAXPGPATH];

	qdb_relation_path(name->database, name->tablespace, name->relation, (ForkNumber) name->fork,
					  page->block / RELSEG_SIZE, path, sizeof(path));
	return pstrdup(path);
}

/* The result is palloc'd. */
char *
qdb_describe_page(const QdbPageId *page)
{
	QdbPageId	first = {page->relation, 0};

	return psprintf("block %u of relation %s", page->block, qdb_page_path(&first));
}

/* Saves a page for the administrator.  Logs why it did not. */
bool
qdb_keep_page(const char *prefix, const QdbPageId *page, const char *bytes)
{
	const QdbRelationName *name = &page->relation;

	return qdb_keep_damaged(psprintf("%s-%u-%u-%u-%s-%u", prefix, name->tablespace, name->database, name->relation,
									 forkNames[name->fork], page->block), bytes, BLCKSZ);
}

static off_t
offset_of(const QdbPageId *page)
{
	return (off_t) (page->block % RELSEG_SIZE) * BLCKSZ;
}

static RelFileLocator
locator_of(const QdbPageId *page)
{
	return (RelFileLocator) {page->relation.tablespace, page->relation.database, page->relation.relation};
}

bool
qdb_page_is_unlogged(const QdbPageId *page)
{
	QdbPageId	init = {page->relation, 0};
	char	   *path;

	if (page->relation.fork == INIT_FORKNUM)
		return false;
	init.relation.fork = INIT_FORKNUM;
	path = qdb_page_path(&init);
	if (access(path, F_OK) == 0)
		return true;
	if (errno != ENOENT)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not access file \"%s\": %m", path)));
	return false;
}

bool
qdb_page_has_header(const char *bytes)
{
	const PageHeaderData *header = (const PageHeaderData *) bytes;

	return header->pd_lower >= SizeOfPageHeaderData && header->pd_lower <= header->pd_upper &&
		header->pd_upper <= header->pd_special && header->pd_special <= BLCKSZ;
}

QdbPageState
qdb_judge_page(char *bytes, BlockNumber block)
{
	if (!qdb_server_accepts_page(bytes, block))
		return QDB_STORED_INVALID;
	return PageIsNew(bytes) ? QDB_STORED_ZERO : QDB_STORED_SOUND;
}

static void
close_keeping_errno(int fd)
{
	int			saved = errno;

	close(fd);
	errno = saved;
}

/*
 * Reads pages of one file into static memory, and returns the number of bytes, or -1 with errno.  A direct read
 * bypasses the kernel's cache if the file system can do that.
 */
ssize_t
qdb_read_pages(const QdbPageId *first, int count, bool direct, char **bytes)
{
	static char space[(QDB_CHECK_BLOCKS + 1) * BLCKSZ];
	int			fd = BasicOpenFile(qdb_page_path(first), O_RDONLY | PG_BINARY | (direct ? PG_O_DIRECT : 0));
	ssize_t		done = 0;

	*bytes = (char *) TYPEALIGN(BLCKSZ, space);
	if (fd >= 0)
	{
		done = qdb_read_range(fd, *bytes, (size_t) count * BLCKSZ, offset_of(first));
		close_keeping_errno(fd);
	}
	if (direct && errno == EINVAL)
		return qdb_read_pages(first, count, false, bytes);
	return errno != 0 ? -1 : done;
}

static void
read_one_page(const QdbPageId *page, bool direct, QdbStoredPage *stored)
{
	char	   *bytes;
	ssize_t		n = qdb_read_pages(page, 1, direct, &bytes);

	memset(stored, 0, sizeof(*stored));
	if (n == BLCKSZ)
	{
		memcpy(stored->bytes.data, bytes, BLCKSZ);
		stored->state = qdb_judge_page(bytes, page->block);
	}
	else if (n < 0 && errno != ENOENT)
		stored->state = QDB_STORED_UNREADABLE;
	else
		stored->state = n < 0 && page->block < RELSEG_SIZE ? QDB_STORED_NO_FILE : QDB_STORED_MISSING;
}

/* The damage can be in the kernel's cache, or on the disk below it. */
void
qdb_read_stored_page(const QdbPageId *page, QdbStoredPage *stored)
{
	uint32		crc;

	read_one_page(page, false, stored);
	if (stored->state != QDB_STORED_SOUND)
		return;
	crc = qdb_crc32c(0, stored->bytes.data, BLCKSZ);
	read_one_page(page, true, stored);
	stored->cached_crc = crc;
}

/* Returns the page's buffer or -1, and holds *lock. */
static int
lock_mapping(const QdbPageId *page, LWLockMode mode, LWLock **lock)
{
	BufferTag	tag = qdb_buffer_tag(locator_of(page), (ForkNumber) page->relation.fork, page->block);
	uint32		hash = BufTableHashCode(&tag);

	*lock = BufMappingPartitionLock(hash);
	LWLockAcquire(*lock, mode);
	return BufTableLookup(&tag, hash);
}

/* The page as a query would see it.  It is not loaded, because its relation could be dropped meanwhile. */
void
qdb_read_current_page(const QdbPageId *page, QdbStoredPage *current)
{
	Buffer		buffer = qdb_pin_if_cached(locator_of(page), (ForkNumber) page->relation.fork, page->block);
	char	   *bytes = current->bytes.data;

	if (buffer == InvalidBuffer)
	{
		read_one_page(page, false, current);
		return;
	}
	LockBuffer(buffer, BUFFER_LOCK_SHARE);

	/* A setting such as zero_damaged_pages can have admitted a damaged file's page. */
	current->state = QDB_STORED_SOUND;
	if ((qdb_buffer_state(buffer - 1) & BM_DIRTY) == 0)
		read_one_page(page, false, current);
	memcpy(bytes, BufferGetPage(buffer), BLCKSZ);
	UnlockReleaseBuffer(buffer);
	if (current->state != QDB_STORED_INVALID)
		current->state = PageIsNew(bytes) ? QDB_STORED_ZERO : QDB_STORED_SOUND;
}

static bool
has_same_damage(const QdbPageId *page, const QdbStoredPage *before, QdbStoredPage *now)
{
	qdb_read_stored_page(page, now);
	return now->state == before->state && memcmp(now->bytes.data, before->bytes.data, BLCKSZ) == 0;
}

/* A bad sector can look the same after a write, which then shows only in the kernel's cache. */
static bool
file_is_unchanged(const QdbPageId *page, const QdbStoredPage *before)
{
	QdbStoredPage now;

	return has_same_damage(page, before, &now) && now.cached_crc == before->cached_crc;
}

/* A buffer is dirty until its write has ended, so this is also false if "before" was read during a write. */
bool
qdb_page_is_unchanged(const QdbPageId *page, const QdbStoredPage *before)
{
	LWLock	   *lock;
	int			id = lock_mapping(page, LW_SHARED, &lock);
	bool		is_dirty = id >= 0 && (qdb_buffer_state(id) & BM_DIRTY) != 0;

	LWLockRelease(lock);
	return !is_dirty && file_is_unchanged(page, before);
}

/* The two locks keep other processes from using the page, and from shortening its file (postgres.md 109). */
static QdbReplaceResult
write_exclusively(int fd, const QdbPageId *page, const QdbStoredPage *before, const char *bytes)
{
	LWLock	   *lock;
	int			id = lock_mapping(page, LW_EXCLUSIVE, &lock);
	QdbReplaceResult result = QDB_REPLACE_DONE;
	int			error = 0;

	LWLockAcquire(SInvalWriteLock, LW_EXCLUSIVE);
	if (qdb_truncation_is_running() || (id >= 0 && !qdb_forget_buffer_contents(id)))
		result = QDB_REPLACE_BUSY;
	else if (!file_is_unchanged(page, before))
		result = QDB_REPLACE_CHANGED;
	else
	{
		/* A failed read does not show that the page exists. */
		errno = EIO;
		if (lseek(fd, 0, SEEK_END) < offset_of(page) + BLCKSZ ||
			pg_pwrite(fd, bytes, BLCKSZ, offset_of(page)) != BLCKSZ)
			result = QDB_REPLACE_FAILED;
		error = errno;
	}
	LWLockRelease(SInvalWriteLock);
	LWLockRelease(lock);
	errno = error;
	return result;
}

/* Replaces a page durably, unless it has changed since "before" was read. */
QdbReplaceResult
qdb_replace_page(const QdbPageId *page, const QdbStoredPage *before, const char *bytes)
{
	char	   *path = qdb_page_path(page);
	int			fd = BasicOpenFile(path, O_WRONLY | PG_BINARY);
	QdbReplaceResult result;
	QdbStoredPage now;

	if (fd < 0)
		return errno == ENOENT ? QDB_REPLACE_CHANGED : QDB_REPLACE_FAILED;
	result = write_exclusively(fd, page, before, bytes);

	/* The failure can concern other pages, and the checkpointer might not see it again (postgres.md 78). */
	if (result == QDB_REPLACE_DONE && pg_fsync(fd) != 0)
		ereport(data_sync_elevel(ERROR), (errcode_for_file_access(), errmsg("could not fsync file \"%s\": %m", path)));
	close_keeping_errno(fd);
	if (result == QDB_REPLACE_DONE && has_same_damage(page, before, &now))
	{
		errno = EIO;
		return QDB_REPLACE_FAILED;
	}
	return result;
}
