/*-------------------------------------------------------------------------
 *
 * zero_evidence.c
 *		Find out what this member's own files say about a page of zeros.
 *
 * This runs within a read of the server, so it pins no buffer, and can report no error.  What cannot be read is no
 * evidence.
 *
 * Process: any that reads relations.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/zero.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/visibilitymapdefs.h"
#include "catalog/pg_tablespace_d.h"

#include "base/datadir/tablespaces.h"
#include "server/buffer_table.h"
#include "server/files.h"

#define MAX_GAP				1024	/* one extension adds at most 512 pages */
#define BLOCKS_PER_MAP_BYTE (BITS_PER_BYTE / BITS_PER_HEAPBLOCK)
#define MAP_BYTES			(BLCKSZ - MAXALIGN(SizeOfPageHeaderData))

/* Aligned for direct I/O. */
static char *
scratch_page(void)
{
	static char space[2 * BLCKSZ];

	return (char *) TYPEALIGN(BLCKSZ, space);
}

static bool
is_same_file(const char *path, const struct stat *file)
{
	struct stat other;

	return stat(path, &other) == 0 && other.st_dev == file->st_dev && other.st_ino == file->st_ino;
}

/* The kernel's name for a file has no symbolic links, and so lacks the OID of the tablespace. */
static Oid
find_tablespace(const char *tail, const struct stat *file)
{
	QdbListing	links = {QDB_TABLESPACE_LINKS, QDB_RETURN_FAILURE};
	QdbTablespace space;
	Oid			found = InvalidOid;
	char		path[2 * MAXPGPATH];

	snprintf(path, sizeof(path), "base/%s", tail);
	if (is_same_file(path, file))
		return DEFAULTTABLESPACE_OID;
	while (found == InvalidOid && qdb_next_tablespace(&links, &space))
	{
		snprintf(path, sizeof(path), "%s/%s", space.files, tail);
		if (is_same_file(path, file))
			found = space.oid;
	}
	return qdb_end_listing(&links) ? found : InvalidOid;
}

/* Returns false unless the file belongs to the main fork of a permanent relation. */
bool
qdb_identify_segment(int fd, QdbOpenSegment *segment)
{
	QdbRelationName *relation = &segment->first.relation;
	char	   *path = segment->path;
	char		other[MAXPGPATH + 8];
	struct stat file;
	ssize_t		length;
	char	   *name;
	char	   *tail;
	ForkNumber	fork;
	uint32		number;

	*segment = (QdbOpenSegment) {.fd = fd};
	snprintf(other, sizeof(other), "/proc/self/fd/%d", fd);
	length = readlink(other, path, MAXPGPATH - 1);
	if (length <= 0 || (name = strrchr(path, '/')) == NULL || name == path ||
		!qdb_parse_relation_file(name + 1, &relation->relation, &fork, &number) || fork != MAIN_FORKNUM ||
		fstat(fd, &file) != 0)
		return false;
	for (tail = name; tail[-1] != '/';)
		tail--;
	relation->database = atooid(tail);
	relation->tablespace = relation->database == InvalidOid ? GLOBALTABLESPACE_OID : find_tablespace(tail, &file);
	segment->first.block = number * RELSEG_SIZE;
	name[strcspn(name, ".")] = '\0';
	snprintf(other, sizeof(other), "%s_%s", path, forkNames[INIT_FORKNUM]);
	return relation->tablespace != InvalidOid && access(other, F_OK) != 0;
}

/* Returns the state of the page's buffer, or 0.  If that is valid, copies its bytes, which may be changing. */
static uint64
peek_buffer(const QdbOpenSegment *segment, ForkNumber fork, BlockNumber block, char *bytes)
{
	const QdbRelationName *name = &segment->first.relation;
	BufferTag	tag = qdb_buffer_tag((RelFileLocator) {name->tablespace, name->database, name->relation}, fork, block);
	uint32		hash = BufTableHashCode(&tag);
	uint64		state = 0;
	int			id;

	LWLockAcquire(BufMappingPartitionLock(hash), LW_SHARED);
	if ((id = BufTableLookup(&tag, hash)) >= 0)
		state = qdb_buffer_state(id);
	if ((state & BM_VALID) != 0)
		memcpy(bytes, BufferBlocks + (Size) id * BLCKSZ, BLCKSZ);
	LWLockRelease(BufMappingPartitionLock(hash));
	return state;
}

static bool
read_block(int fd, BlockNumber block, char *bytes)
{
	return pg_pread(fd, bytes, BLCKSZ, (off_t) (block % RELSEG_SIZE) * BLCKSZ) == BLCKSZ;
}

/* Zeros in the file mean nothing while the server has the page in a buffer. */
bool
qdb_block_is_blank(const QdbOpenSegment *segment, BlockNumber block)
{
	char	   *page = scratch_page();

	return (peek_buffer(segment, MAIN_FORKNUM, block, page) & BM_VALID) == 0 &&
		read_block(segment->fd, block, page) && PageIsNew(page);
}

static bool
read_map_page(const QdbOpenSegment *segment, BlockNumber block, char *page)
{
	char		path[MAXPGPATH + 8];
	bool		is_valid;
	int			fd;

	if ((peek_buffer(segment, VISIBILITYMAP_FORKNUM, block, page) & BM_VALID) != 0)
		return true;
	snprintf(path, sizeof(path), "%s_%s", segment->path, forkNames[VISIBILITYMAP_FORKNUM]);
	if (block >= RELSEG_SIZE || (fd = open(path, O_RDONLY | PG_BINARY | O_CLOEXEC)) < 0)
		return false;
	is_valid = read_block(fd, block, page) && qdb_server_accepts_page(page, block);
	close(fd);
	return is_valid;
}

/* Only a page that has been logged is marked, and a truncation clears the mark (postgres.md 152). */
bool
qdb_block_is_all_visible(const QdbOpenSegment *segment, BlockNumber block)
{
	char	   *page = scratch_page();
	uint32		byte = block / BLOCKS_PER_MAP_BYTE;
	int			shift = block % BLOCKS_PER_MAP_BYTE * BITS_PER_HEAPBLOCK;

	return read_map_page(segment, byte / MAP_BYTES, page) && PageGetSpecialSize(page) == 0 &&
		((PageGetContents(page)[byte % MAP_BYTES] >> shift) & VISIBILITYMAP_ALL_VISIBLE) != 0;
}

/* Returns InvalidXLogRecPtr if there is no used page in that direction, and the highest LSN if it cannot tell. */
static XLogRecPtr
nearest_lsn(const QdbOpenSegment *segment, int64 block, int step)
{
	char	   *page = scratch_page();

	for (int i = 0; i < MAX_GAP; i++)
	{
		block += step;
		if (block < 0)
			return InvalidXLogRecPtr;
		if (block / RELSEG_SIZE != segment->first.block / RELSEG_SIZE)
			break;
		if ((peek_buffer(segment, MAIN_FORKNUM, block, page) & BM_VALID) == 0 && !read_block(segment->fd, block, page))
			return InvalidXLogRecPtr;
		if (!PageIsNew(page))
			return PageGetLSN(page) != InvalidXLogRecPtr ? PageGetLSN(page) : PG_UINT64_MAX;
	}
	return PG_UINT64_MAX;
}

XLogRecPtr
qdb_neighbor_lsn(const QdbOpenSegment *segment, BlockNumber block)
{
	XLogRecPtr	before = nearest_lsn(segment, block, -1);
	XLogRecPtr	after = nearest_lsn(segment, block, 1);

	return Max(before, after);
}
