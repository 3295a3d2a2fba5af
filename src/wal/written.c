/*-------------------------------------------------------------------------
 *
 * written.c
 *		Find WAL that this primary has written but not yet flushed.
 *
 * PostgreSQL writes WAL to its file and then syncs the file, which takes much
 * longer.  We send the WAL to the synchronous voters between these steps, so
 * that their syncs overlap with the local one (I4).  The server does not
 * publish how far it has written (postgres.md 79).  Instead, inotify reports
 * that a file in pg_wal has changed, and we look for the end of the last
 * complete record in that file.
 *
 * A page can be written while other backends are still inserting into it, and
 * a recycled file has old records after the new ones.  Each record must
 * therefore link to the previous one and have a valid CRC.  It must also not
 * end in zeros: a partially copied record has zeros in place of its remainder,
 * and the CRC alone would accept one in 2^32 of those.  We send the same
 * buffer that we validated.
 *
 * core/wal/check.h is not used, because this runs for every commit.  That code
 * copies each header into its state and takes a record in several steps, so
 * that it can resume at any byte.  Here a record is whole in the buffer, or is
 * tried again.
 *
 * Only unflushed WAL is read here, and at most WINDOW_BYTES of it.  A backend
 * that writes more than that is not waiting for a commit.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/inotify.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecord.h"
#include "catalog/pg_control.h"
#include "port/pg_crc32c.h"
#include "utils/memutils.h"

#include "wal/streamer.h"

#define WINDOW_BYTES			(512 * 1024)
#define TAIL_BYTES				8	/* a record must not end in this many
									 * zeros */

/* Buffered contents of the WAL file. */
typedef struct WrittenWal
{
	TimeLineID	timeline;
	char	   *bytes;
	XLogRecPtr	base;			/* LSN of the first byte; page aligned */
	XLogRecPtr	read;			/* end of the buffered bytes */
	XLogRecPtr	last;			/* start of the last complete record, or 0 */
	XLogRecPtr	end;			/* end of that record, or 0 */
} WrittenWal;

static WrittenWal known;
static int	watch_fd = -1;		/* inotify descriptor */
static bool watch_failed = false;
static bool has_changed = false;	/* since the file was last read */

/* ---- reading WAL ---- */

/* Make sure that the whole page containing "at" is in the buffer. */
static bool
read_page(XLogRecPtr at)
{
	XLogRecPtr	upto = at - at % XLOG_BLCKSZ + XLOG_BLCKSZ;
	QdbRefusal	why;

	if (upto <= known.read)
		return true;
	if (upto > known.base + WINDOW_BYTES ||
		!qdb_read_wal(known.timeline, known.read, known.bytes + (known.read - known.base), upto - known.read, &why))
		return false;
	known.read = upto;
	return true;
}

/* Return the header of the given page, or NULL if it is not written yet. */
static XLogPageHeader
page_header(XLogRecPtr page)
{
	XLogPageHeader header;

	if (!read_page(page))
		return NULL;
	header = (XLogPageHeader) (known.bytes + (page - known.base));
	return header->xlp_magic == XLOG_PAGE_MAGIC && header->xlp_pageaddr == page ? header : NULL;
}

/*
 * Return the contiguous part of a record that starts at *at, or NULL if it is
 * not available.  "rest" is the number of bytes remaining in the record, or 0
 * at its start.  *at is advanced past a page header, which must agree with
 * "rest".
 */
static const char *
next_piece(XLogRecPtr *at, uint32 rest, uint32 *length)
{
	if (*at % XLOG_BLCKSZ == 0)
	{
		XLogPageHeader header = page_header(*at);

		if (header == NULL || ((header->xlp_info & XLP_FIRST_IS_CONTRECORD) != 0) != (rest != 0) ||
			(rest != 0 && header->xlp_rem_len != rest))
			return NULL;
		*at += XLogPageHeaderSize(header);
	}
	else if (!read_page(*at))
		return NULL;
	*length = XLOG_BLCKSZ - *at % XLOG_BLCKSZ;
	if (rest != 0)
		*length = Min(*length, rest);
	return known.bytes + (*at - known.base);
}

/*
 * Advance over the next record.  Returns false if it is incomplete, or must
 * not be sent before it is flushed.  The latter applies to a segment switch,
 * because the rest of that segment has not been written yet.
 */
static bool
next_record(XLogRecPtr flush)
{
	XLogRecPtr	at = known.end;
	XLogRecPtr	begin;
	XLogRecord	header;
	pg_crc32c	crc;
	uint32		length;
	uint32		total;
	const char *piece = next_piece(&at, 0, &length);

	if (piece == NULL)
		return false;
	begin = at;
	memcpy(&total, piece, sizeof(total));
	if (total < SizeOfXLogRecord || total > WINDOW_BYTES)
		return false;
	length = Min(length, total);
	INIT_CRC32C(crc);
	for (uint32 done = 0;;)
	{
		uint32		skip = 0;

		if (done < SizeOfXLogRecord)
		{
			skip = Min(length, SizeOfXLogRecord - done);
			memcpy((char *) &header + done, piece, skip);
		}
		COMP_CRC32C(crc, piece + skip, length - skip);
		done += length;
		at += length;
		if (done == total)
			break;
		piece = next_piece(&at, total - done, &length);
		if (piece == NULL)
			return false;
	}
	COMP_CRC32C(crc, (char *) &header, offsetof(XLogRecord, xl_crc));
	FIN_CRC32C(crc);
	at = MAXALIGN64(at);
	if (!EQ_CRC32C(crc, header.xl_crc) || (known.last != InvalidXLogRecPtr && header.xl_prev != known.last))
		return false;
	if (at > flush)
	{
		static const char zeros[TAIL_BYTES];
		uint32		tail = Min(length, TAIL_BYTES);

		if (known.last == InvalidXLogRecPtr || memcmp(piece + length - tail, zeros, tail) == 0 ||
			(header.xl_rmid == RM_XLOG_ID && (header.xl_info & ~XLR_INFO_MASK) == XLOG_SWITCH))
			return false;
	}
	known.last = begin;
	known.end = at;
	return true;
}

/*
 * Restart the scan at the first record that begins on the page with the last
 * flushed byte.  Returns false if there is none; a later flush will resolve
 * that.
 */
static bool
find_records(TimeLineID timeline, XLogRecPtr flush)
{
	XLogPageHeader header;

	known.timeline = timeline;
	known.base = known.read = (flush - 1) - (flush - 1) % XLOG_BLCKSZ;
	known.last = known.end = InvalidXLogRecPtr;
	header = page_header(known.base);
	if (header == NULL)
		return false;
	known.end = known.base + XLogPageHeaderSize(header);
	if (header->xlp_info & XLP_FIRST_IS_CONTRECORD)
		known.end += MAXALIGN64(header->xlp_rem_len);
	while (known.end < flush && next_record(flush))
		;
	if (known.end < flush || known.last == InvalidXLogRecPtr)
		known.end = InvalidXLogRecPtr;
	return known.end != InvalidXLogRecPtr;
}

/* Free buffer space by discarding the pages before the flush position. */
static void
forget_flushed(XLogRecPtr flush)
{
	XLogRecPtr	from = Min(flush, known.end);

	from -= from % XLOG_BLCKSZ;
	if (from == known.base || known.end - known.base < WINDOW_BYTES / 2)
		return;
	memmove(known.bytes, known.bytes + (from - known.base), known.end - from);
	known.base = from;
}

/* Advance known.end to the end of the last complete record. */
static void
find_end(TimeLineID timeline, XLogRecPtr flush)
{
	if (known.bytes == NULL)
		known.bytes = MemoryContextAllocExtended(TopMemoryContext, WINDOW_BYTES, MCXT_ALLOC_NO_OOM);
	if (known.bytes == NULL)
		return;
	if ((known.timeline != timeline || known.end < flush) && !find_records(timeline, flush))
		return;
	forget_flushed(flush);
	/* The last page may have been extended since we read it. */
	known.read = known.end;
	while (next_record(flush))
		;
}

/* ---- write notifications ---- */

static void
watch(bool wanted)
{
	if (wanted == (watch_fd >= 0) || (wanted && watch_failed))
		return;
	qdb_wait_set_stale = true;
	if (!wanted)
	{
		close(watch_fd);
		watch_fd = -1;
		return;
	}
	watch_fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	if (watch_fd >= 0 && inotify_add_watch(watch_fd, XLOGDIR, IN_MODIFY) >= 0)
	{
		has_changed = true;
		return;
	}
	watch_failed = true;
	ereport(LOG, (errmsg("[replication] could not watch pg_wal for changes, WAL will only be sent after it is flushed: %m"),
				  errhint("Check the inotify limits in /proc/sys/fs/inotify.")));
	if (watch_fd >= 0)
		close(watch_fd);
	watch_fd = -1;
}

int
qdb_written_fd(void)
{
	return watch_fd;
}

void
qdb_written_event(void)
{
	char		events[4096];

	while (read(watch_fd, events, sizeof(events)) == sizeof(events))
		;
	has_changed = true;
}

/* ---- recipients ---- */

static bool
find_recipients(void)
{
	bool		found = false;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < qdb_nstreams; i++)
	{
		QdbStream  *stream = &qdb_streams[i];

		stream->takes_unflushed = stream->channel != NULL && stream->streaming && !stream->historic &&
			qdb_takes_unflushed(&qdb_shared->state, stream->member);
		found |= stream->takes_unflushed;
	}
	LWLockRelease(qdb_shared->state_lock);
	return found;
}

void
qdb_written_tick(void)
{
	bool		is_primary = qdb_seat.epoch != 0 && qdb_seat.taker == 0 && !qdb_seat.relay;

	qdb_seat.written = qdb_seat.flush;
	watch(find_recipients() && is_primary && qdb_send_unflushed);
	if (watch_fd < 0)
		return;
	if (has_changed)
		find_end(qdb_seat.timeline, qdb_seat.flush);
	has_changed = false;
	if (known.timeline != qdb_seat.timeline || known.end <= qdb_seat.flush)
		return;
	qdb_seat.written = known.end;

	/*
	 * Record this before sending: a restarted streamer must know what members
	 * may have received.
	 */
	if (known.end > pg_atomic_read_u64(&qdb_shared->quorum.sent))
		pg_atomic_write_u64(&qdb_shared->quorum.sent, known.end);
}

bool
qdb_copy_written(XLogRecPtr start, char *buf, size_t count, QdbRefusal *why)
{
	if (known.timeline != qdb_seat.timeline || start < known.base || start + count > known.end)
		return qdb_set_refusal(why, QDB_REFUSED_NO_CODE, "WAL at %X/%X has not been flushed yet",
							   LSN_FORMAT_ARGS(start));
	memcpy(buf, known.bytes + (start - known.base), count);
	return true;
}
