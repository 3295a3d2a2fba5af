/*-------------------------------------------------------------------------
 *
 * wal_path.h
 *		Read WAL files along a timeline history.
 *
 * The segment in which timelines change exists once for each of them, and the newest file has all of it.  If that
 * one is missing, an ancestor's file stands in, as in recovery.  A caller that wants no such file leaves the ancestors
 * out of the history, or sets "tip_only".
 *
 * The bytes are not checked.  A preallocated file has zeros after the end of WAL, and a recycled one old records.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WAL_PATH_H
#define QDB_BASE_WAL_PATH_H

#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogreader.h"

#include "core/wal/history.h"

typedef enum QdbWalRead
{
	QDB_WAL_BYTES,				/* all that were asked for */
	QDB_WAL_END,				/* the file is missing (errno is ENOENT) or ends earlier (ENODATA) */
	QDB_WAL_FAILED				/* see errno; whether there is more WAL is unknown */
} QdbWalRead;

typedef struct QdbWalPath
{
	QdbHistory	history;		/* is borrowed */
	const char *folder;			/* where the segments lie */
	const char *fallback;		/* directory for segments that are not in folder, or NULL */
	bool		transient;		/* the cleanup after an error closes the file, and opening it can raise one */

	/*
	 * The tip's file is read if there is one, even before the switch point: a promotion by hand can have given the
	 * number to a timeline that begins earlier.  No ancestor stands in from the segment of the switch point on.
	 */
	bool		tip_only;

	int			read_error;		/* errno of the last open or read that failed, or 0 */
	int			fd;				/* -1: none open */
	XLogRecPtr	segment;		/* start of the segment that was last looked for */
	TimeLineID	timeline;		/* of the file that was last tried for it */

	/* For qdb_wal_reader(). */
	uint64		system_identifier;	/* that the pages must name */
	XLogRecPtr	limit;			/* no page from here on is read; 0: none */
	bool		met_limit;		/* the reader has asked for such a page */
} QdbWalPath;

/* ---- bytes ---- */

/* A path through pg_wal.  Unless it is made transient, the functions of this section raise no errors. */
extern QdbWalPath qdb_path_along(QdbHistory history);

/* Opens the file that holds the byte at this position. */
extern QdbWalRead qdb_open_wal_file(QdbWalPath *path, XLogRecPtr position);

/* Preserves errno.  A later read opens the file again. */
extern void qdb_close_wal_file(QdbWalPath *path);

/*
 * Sets *done to the number of bytes read.  A read that reaches a bad sector is short, and only the next one fails.
 *
 * This is inline, with a loop of its own, because the streamer calls it for every commit.
 */
static inline QdbWalRead
qdb_read_wal_bytes(QdbWalPath *path, XLogRecPtr position, void *buffer, size_t length, size_t *done)
{
	for (*done = 0; *done < length;)
	{
		uint64		offset = position + *done - path->segment;
		ssize_t		got;

		if (unlikely(path->fd < 0 || offset >= (uint64) wal_segment_size))
		{
			QdbWalRead	opened = qdb_open_wal_file(path, position + *done);

			if (opened != QDB_WAL_BYTES)
				return opened;
			continue;
		}
		got = pg_pread(path->fd, (char *) buffer + *done, Min(length - *done, wal_segment_size - offset), offset);
		if (likely(got > 0))
			*done += got;
		else if (got == 0)
		{
			errno = ENODATA;
			return QDB_WAL_END;
		}
		else if (errno != EINTR)
		{
			path->read_error = errno;
			return QDB_WAL_FAILED;
		}
	}
	return QDB_WAL_BYTES;
}

/* What cannot be read is filled with zeros. */
extern QdbWalRead qdb_read_wal_page(QdbWalPath *path, XLogRecPtr page, char *buffer);

/* ---- records, with PostgreSQL's reader ---- */

extern XLogReaderState *qdb_wal_reader(QdbWalPath *path);

/* Also closes the file. */
extern void qdb_wal_reader_free(XLogReaderState *reader);

/* A reader also stops if a read fails.  Call this, or check read_error, before taking a stop for the end of WAL. */
extern void qdb_raise_read_error(const QdbWalPath *path);

/* Where the first record at or after this position begins. */
extern XLogRecPtr qdb_record_start(XLogRecPtr position);

/* Has the reader read all records that begin before "upto"? */
extern bool qdb_reader_has_reached(const XLogReaderState *reader, XLogRecPtr upto);

/* Reads the next one of those.  Returns false if there is none, or if it is invalid or unreadable. */
extern bool qdb_read_record(XLogReaderState *reader, XLogRecPtr upto);

#endif							/* QDB_BASE_WAL_PATH_H */
