/*-------------------------------------------------------------------------
 *
 * check.h
 *		Check WAL as a stream of bytes: page headers, links and CRCs.
 *
 * Unlike PostgreSQL's reader, this never assembles a record, so it needs constant memory and one pass.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WAL_CHECK_H
#define QDB_CORE_WAL_CHECK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* PostgreSQL's XLogLongPageHeaderData and XLogRecord.  wal_format.c compares the layouts. */
typedef struct QdbWalPageHeader
{
	uint16_t	magic;
	uint16_t	flags;
	uint32_t	timeline;
	uint64_t	address;
	uint32_t	remaining;
	uint64_t	system_identifier;	/* from here on, only in a segment's first page */
	uint32_t	segment_size;
	uint32_t	page_size;
} QdbWalPageHeader;

typedef struct QdbWalRecordHeader
{
	uint32_t	length;
	uint32_t	xid;
	uint64_t	previous;
	uint8_t		info;
	uint8_t		manager;
	uint32_t	crc;
} QdbWalRecordHeader;

#define QDB_WAL_ALIGN			_Alignof(QdbWalRecordHeader)
#define QDB_WAL_CONTINUES		0x0001
#define QDB_WAL_LONG_HEADER		0x0002
#define QDB_WAL_SWITCH			0x40

typedef struct QdbWalFormat
{
	uint64_t	system_identifier;
	uint32_t	segment_size;
	uint32_t	page_size;
	uint16_t	magic;
	uint16_t	all_flags;
	uint16_t	overwrite_flag;
} QdbWalFormat;

typedef struct QdbWalCheck
{
	QdbWalFormat format;

	/* Set by the caller.  Pages from timeline_begin on must name this timeline, and no page a later one. */
	uint32_t	timeline;
	uint64_t	timeline_begin;

	uint64_t	position;		/* of the next byte */
	uint64_t	last;			/* start of the last valid record; 0 unknown */
	uint64_t	end;			/* its end, or where the check began */
	uint64_t	safe;			/* no record that is yet to be checked ends at or before this */
	uint64_t	unused_from;	/* first byte after the latest segment switch record, or 0 */
	const char *error;			/* NULL while all is valid */
	QdbWalPageHeader page;		/* the latest that was met */
	QdbWalRecordHeader record;	/* of the record that is being checked, or has just ended */

	/* Private. */
	bool		seeking;		/* "end" is the start of a page, which may continue a record */
	bool		confirmed;		/* a page header agrees with the record's length */
	bool		headless;		/* the record began before the check */
	uint64_t	start;			/* of the current record; 0 between records */
	uint64_t	skip_to;		/* end of its padding, once it is complete; else 0 */
	uint32_t	done;			/* bytes of it so far */
	uint32_t	crc;
} QdbWalCheck;

/* Begins between two records. */
extern void qdb_wal_check_begin(QdbWalCheck *check, const QdbWalFormat *format, uint64_t position);

/* Begins at any page.  Of a record that this page continues, only the page headers are checked. */
extern void qdb_wal_check_seek(QdbWalCheck *check, const QdbWalFormat *format, uint64_t page);

/* Returns to "end" and forgets the error, so that another copy of the following bytes can be tried. */
extern void qdb_wal_check_retry(QdbWalCheck *check);

/* Takes the bytes at "position".  Returns false after an error; the damage is between "end" and "position". */
extern bool qdb_wal_check(QdbWalCheck *check, const void *bytes, size_t length);

/* The same, but stops where a valid record ends, and returns true only then.  That can be beyond the bytes. */
extern bool qdb_wal_check_record(QdbWalCheck *check, const void *bytes, size_t length);

/* Judges the header of a whole page by itself. */
extern bool qdb_wal_header_is_valid(const QdbWalCheck *check, uint64_t address, const void *page);

/* Call where a flush ended.  That is never inside both a record and a page (postgres.md 106). */
extern bool qdb_wal_check_flushed(QdbWalCheck *check);

/* The bytes run from the start of a record to the end of that page.  Is its claim to continue false? */
extern bool qdb_record_hides_end(uint64_t start, const uint8_t *bytes, uint32_t length);

#endif							/* QDB_CORE_WAL_CHECK_H */
