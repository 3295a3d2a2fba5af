/*
 * directory.c
 *		Write the node's pg_wal, and compare it with the true WAL afterwards.
 */
#include "walgen.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlogreader.h"
#include "storage/fd.h"

WalFile		files[MAX_FILES];
int			nfiles;

static char *buffer;			/* one segment */

void
write_file(const char *path, const void *bytes, int size)
{
	int			fd = open(path, O_WRONLY | O_CREAT, 0600);

	if (fd < 0 || write(fd, bytes, size) != size || ftruncate(fd, size) != 0 || close(fd) != 0)
		elog(ERROR, "could not write \"%s\": %m", path);
}

/* Returns the length, or -1 if the file is missing.  The rest of the buffer is zeroed. */
int
read_file(const char *path, void *bytes, int size)
{
	int			fd = open(path, O_RDONLY);
	int			length = fd < 0 ? -1 : read(fd, bytes, size);

	if (length < 0 && errno != ENOENT)
		elog(ERROR, "could not read \"%s\": %m", path);
	if (fd >= 0)
		close(fd);
	memset((char *) bytes + Max(length, 0), 0, size - Max(length, 0));
	return length;
}

static int
read_segment(TimeLineID timeline, XLogRecPtr start)
{
	char		path[MAXPGPATH];

	XLogFilePath(path, timeline, start / SEGMENT, wal_segment_size);
	return read_file(path, buffer, SEGMENT);
}

static WalFile *
add_file(const char *path, TimeLineID timeline, XLogRecPtr start, char *bytes, int size)
{
	files[nfiles] = (WalFile) {.timeline = timeline,.start = start,.bytes = bytes,.size = size};
	strlcpy(files[nfiles].path, path, sizeof(files[nfiles].path));
	return &files[nfiles++];
}

static void
add_history(TimeLineID timeline, char *text)
{
	char		path[MAXPGPATH];

	TLHistoryFilePath(path, timeline);
	add_file(path, timeline, 0, text, strlen(text));
}

/* Adds the segments of a timeline that was written up to "end", over "old" contents or zeros. */
static void
add_segments(const Timeline *timeline, XLogRecPtr end, const char *old, int spare)
{
	for (XLogRecPtr start = timeline->begin / SEGMENT * SEGMENT; start < end + spare * SEGMENT; start += SEGMENT)
	{
		char		path[MAXPGPATH];
		char	   *bytes = palloc0(SEGMENT);

		if (old != NULL)
			memcpy(bytes, old + (start < end ? start - wal->base : 0), SEGMENT);
		if (start < end)
			memcpy(bytes, timeline->bytes + (start - wal->base), Min(SEGMENT, end - start));
		XLogFilePath(path, timeline->id, start / SEGMENT, wal_segment_size);
		add_file(path, timeline->id, start, bytes, SEGMENT);
	}
}

/* A power failure loses a sector of the last write, but keeps later ones.  No write spans segments. */
static void
add_torn_write(const Timeline *own, const char *old)
{
	XLogRecPtr	lost = TYPEALIGN64(512, wal->end.lsn);

	add_segments(own, Min(own->end, TYPEALIGN64(SEGMENT, lost + 1)), old, 0);
	memset(files[nfiles - 1].bytes + lost % SEGMENT, 0, 512);
}

/* "older" is the same layout at earlier positions, so a recycled segment has a record right at the end of WAL. */
void
plan_directory(const Wal *older)
{
	const Timeline *own = &wal->timelines[wal->end.timeline];
	const Timeline *next = &wal->timelines[wal->grant->timeline];
	const char *old = wal->recycled ? older->timelines[own->id].bytes : NULL;

	buffer = palloc(SEGMENT);
	nfiles = 0;
	for (TimeLineID id = 1; id <= own->id; id++)
	{
		const Timeline *timeline = &wal->timelines[id];

		if (id > 1)
			add_history(id, timeline->history != NULL ? timeline->history : QDB_PLACEHOLDER);
		if (id < own->id && timeline->local_end != 0)
			add_segments(timeline, timeline->local_end, NULL, 0);
	}
	if (wal->tail == TORN_WRITE)
		add_torn_write(own, old);
	else if (wal->tail == HALF_RECORD)
		add_segments(own, TYPEALIGN64(XLOG_BLCKSZ, wal->end.lsn + 64), old, wal->recycled);
	else
		add_segments(own, wal->end.lsn, old, wal->recycled);
	if (wal->tail == HALF_FIRST_SEGMENT)
	{
		add_history(next->id, next->history);
		add_segments(next, next->begin - next->begin % SEGMENT / 2, NULL, 0);
	}
	if (wal->extra.id != 0)
	{
		add_history(wal->extra.id, wal->extra.history);
		add_segments(&wal->extra, wal->tail == UNOPENED_TIMELINE ? wal->extra.end : wal->extra.begin, NULL, 0);
	}
}

static const WalFile *
planned_file(const char *path)
{
	for (int i = 0; i < nfiles; i++)
		if (strcmp(files[i].path, path) == 0)
			return &files[i];
	return NULL;
}

/* Overwriting the planned files is cheaper than creating them again. */
static void
remove_other_files(const char *directory)
{
	DIR		   *dir = AllocateDir(directory);
	const struct dirent *entry;

	while ((entry = ReadDir(dir, directory)) != NULL)
	{
		const char *path = psprintf("%s/%s", directory, entry->d_name);

		if (strcmp(path, "./" XLOGDIR) == 0)
			remove_other_files(XLOGDIR);
		else if (entry->d_name[0] != '.' && planned_file(path) == NULL && remove(path) != 0 && !rmtree(path, true))
			elog(ERROR, "could not remove \"%s\"", path);
	}
	FreeDir(dir);
}

void
write_directory(void)
{
	static const char *const directories[] = {XLOGDIR, QDB_DIR, "global", "pg_replslot"};

	remove_other_files(".");
	for (int i = 0; i < lengthof(directories); i++)
		if (mkdir(directories[i], 0700) != 0 && errno != EEXIST)
			elog(ERROR, "could not create \"%s\": %m", directories[i]);
	for (int i = 0; i < nfiles; i++)
	{
		int			size;
		const char *bytes = damaged_contents(&files[i], &size);

		write_file(files[i].path, bytes, Max(size, 0));
		if (size < 0 && unlink(files[i].path) != 0)
			elog(ERROR, "could not remove \"%s\": %m", files[i].path);
	}
}

/*
 * Returns the first position before "end" whose true byte the file had, and which no file has now; or 0.  The first
 * segment of a timeline shares its beginning with the parent's.
 */
static XLogRecPtr
first_destroyed(const WalFile *file, XLogRecPtr end)
{
	const char *truth = wal->timelines[file->timeline].bytes + (file->start - wal->base);
	int			size;
	const char *before = damaged_contents(file, &size);
	int			length = Min(end - file->start, (uint64) Max(size, 0));
	bool	   *kept;

	read_segment(file->timeline, file->start);
	if (memcmp(buffer, before, length) == 0 || memcmp(buffer, truth, length) == 0)
		return 0;
	kept = palloc0(length);
	for (TimeLineID id = 1; id <= wal->grant->timeline; id++)
		if (read_segment(id, file->start) > 0)
			for (int i = 0; i < length; i++)
				kept[i] |= buffer[i] == truth[i];
	for (int i = 0; i < length; i++)
		if (!kept[i] && before[i] == truth[i] && truth[i] != 0)
			return file->start + i;
	return 0;
}

/* Describes acknowledged WAL that has survived the damage but not the operation, or returns NULL. */
const char *
find_destroyed(bool may_trim)
{
	for (const WalFile *file = files; file < files + nfiles; file++)
	{
		const Timeline *timeline = &wal->timelines[file->timeline];
		XLogRecPtr	end = may_trim ? Min(timeline->local_end, timeline->limit) : timeline->local_end;
		XLogRecPtr	lost;

		if (file->start == 0)
		{
			/* Recovery does not look past a gap in the numbers.  A placeholder can be created again. */
			if (file->timeline <= (may_trim ? wal->common : wal->end).timeline && file != damage.file &&
				timeline->history != NULL && read_file(file->path, buffer, file->size) <= 0)
				return psprintf("the intact file %s", file->path);
		}
		else if (file->start < end && (lost = first_destroyed(file, end)) != 0)
			return psprintf("%X/%X in %s", LSN_FORMAT_ARGS(lost), file->path);
	}
	return NULL;
}

/* Returns a segment that has bytes from outside of the primary's history, or may have after a power failure. */
const char *
find_diverged(void)
{
	for (const WalFile *file = files; file < files + nfiles; file++)
	{
		XLogRecPtr	limit = file->timeline == wal->extra.id ? 0 : wal->timelines[file->timeline].limit;
		uint64		keep = limit > file->start ? limit - file->start : 0;

		if (file->start == 0 || keep >= SEGMENT || read_file(file->path, buffer, SEGMENT) < 0)
			continue;
		if (buffer[keep] != 0 || memcmp(buffer + keep, buffer + keep + 1, SEGMENT - keep - 1) != 0 ||
			has_unsynced_write(file->path))
			return file->path;
	}
	return NULL;
}

/* Like recovery, prefers the segment of the newest timeline. */
static int
read_page(XLogReaderState *reader, XLogRecPtr page, int wanted, XLogRecPtr target, char *bytes)
{
	for (const Timeline *t = reader->private_data; t->id != 0; t = &wal->timelines[t->parent])
	{
		char		path[MAXPGPATH];
		int			fd;
		int			length;

		XLogFilePath(path, t->id, page / SEGMENT, wal_segment_size);
		if (page / SEGMENT < t->begin / SEGMENT || (fd = open(path, O_RDONLY)) < 0)
			continue;
		length = pread(fd, bytes, XLOG_BLCKSZ, page % SEGMENT);
		close(fd);
		return length == XLOG_BLCKSZ ? length : -1;
	}
	return -1;
}

/* How far would recovery get from the checkpoint, on its way to this timeline? */
XLogRecPtr
replayable_end(TimeLineID tip)
{
	Timeline   *timeline = &wal->timelines[tip];
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL, XL_ROUTINE(.page_read = read_page), timeline);
	XLogRecPtr	end = wal->base;
	char	   *message;

	reader->system_identifier = GetSystemIdentifier();
	XLogBeginRead(reader, wal->checkpoint.redo);
	for (int i = 0; XLogReadRecord(reader, &message) != NULL && reader->EndRecPtr == timeline->ends[i]; i++)
		end = reader->EndRecPtr;
	XLogReaderFree(reader);
	return end;
}
