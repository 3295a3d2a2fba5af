/*-------------------------------------------------------------------------
 *
 * check.c
 *		Check WAL as a stream of bytes: page headers, links and CRCs.
 *
 * Padding is not checked, because recovery does not read it.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/check.h"

#include <string.h>

#include "core/wire/frame.h"

#define HEADER_BYTES	sizeof(QdbWalRecordHeader)
#define LINK_OFFSET		offsetof(QdbWalRecordHeader, previous)
#define LINK_END		(LINK_OFFSET + sizeof(uint64_t))

static uint64_t
least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* All units are powers of two. */
static uint64_t
round_up(uint64_t position, uint64_t unit)
{
	return (position + unit - 1) & ~(unit - 1);
}

void
qdb_wal_check_begin(QdbWalCheck *check, const QdbWalFormat *format, uint64_t position)
{
	*check = (QdbWalCheck) {.format = *format,.position = position,.end = position,.safe = position};
}

void
qdb_wal_check_seek(QdbWalCheck *check, const QdbWalFormat *format, uint64_t page)
{
	qdb_wal_check_begin(check, format, page);
	check->seeking = true;
}

static void
leave_record(QdbWalCheck *check)
{
	check->start = check->skip_to = 0;
	check->done = check->crc = 0;
	check->confirmed = check->headless = false;
}

void
qdb_wal_check_retry(QdbWalCheck *check)
{
	leave_record(check);
	check->position = check->safe = check->end;
	check->unused_from = 0;
	check->error = NULL;
}

static const char *
judge_page(const QdbWalCheck *check, const QdbWalPageHeader *page, uint64_t address)
{
	const QdbWalFormat *format = &check->format;
	bool		first = (address & (format->segment_size - 1)) == 0;

	if (page->magic != format->magic || page->address != address || (page->flags & ~format->all_flags) != 0 ||
		((page->flags & QDB_WAL_LONG_HEADER) != 0) != first)
		return "invalid page header";
	if (first && (page->system_identifier != format->system_identifier ||
				  page->segment_size != format->segment_size || page->page_size != format->page_size))
		return "invalid segment header";
	if (page->timeline == 0 || page->timeline > check->timeline ||
		(address >= check->timeline_begin && page->timeline != check->timeline))
		return "incorrect timeline in a page header";
	return NULL;
}

bool
qdb_wal_header_is_valid(const QdbWalCheck *check, uint64_t address, const void *page)
{
	QdbWalPageHeader header;

	memcpy(&header, page, sizeof(header));
	return judge_page(check, &header, address) == NULL;
}

static const char *
enter_page(QdbWalCheck *check, uint64_t address)
{
	bool		continues = (check->page.flags & QDB_WAL_CONTINUES) != 0;

	if (continues && check->seeking && address == check->end)
	{
		check->start = address;
		check->headless = true;
		check->record.length = check->page.remaining;
	}

	/* Crash recovery has abandoned an incomplete record.  The next one links to its predecessor. */
	if (check->page.flags & check->format.overwrite_flag)
		leave_record(check);
	if (continues != (check->start != 0) ||
		(continues && (check->page.remaining == 0 || check->page.remaining != check->record.length - check->done)))
		return "a page header contradicts the length of a record";
	check->confirmed = continues;
	return NULL;
}

static bool
crc_matches(const QdbWalRecordHeader *record, uint32_t body_crc)
{
	return qdb_crc32c(body_crc, record, offsetof(QdbWalRecordHeader, crc)) == record->crc;
}

static const char *
judge_record_header(const QdbWalCheck *check)
{
	if (check->done >= sizeof(uint32_t) && check->record.length < HEADER_BYTES)
		return "invalid record length";
	if (check->done >= LINK_END &&
		(check->last != 0 ? check->record.previous != check->last : check->record.previous >= check->start))
		return "incorrect link to the previous record";
	return NULL;
}

static void
complete_record(QdbWalCheck *check)
{
	check->skip_to = round_up(check->position, QDB_WAL_ALIGN);
	if (check->headless)
		return;
	if (!crc_matches(&check->record, check->crc))
		check->error = "incorrect checksum of a record";
	else if (check->record.manager == 0 && (check->record.info & 0xF0) == QDB_WAL_SWITCH)
	{
		check->unused_from = check->position;
		check->skip_to = round_up(check->position, check->format.segment_size);
	}
}

/* The bytes are within one page. */
static void
take_record_bytes(QdbWalCheck *check, const uint8_t *bytes, size_t length)
{
	bool		in_header = !check->headless && check->done < HEADER_BYTES;

	if (check->start == 0)
		check->start = check->position;
	length = least(length, (in_header ? HEADER_BYTES : check->record.length) - check->done);
	if (in_header)
		memcpy((uint8_t *) &check->record + check->done, bytes, length);
	else
		check->crc = qdb_crc32c(check->crc, bytes, length);
	check->done += length;
	check->position += length;
	if (in_header && ((check->error = judge_record_header(check)) != NULL || check->done < HEADER_BYTES))
		return;
	if (check->done == check->record.length)
		complete_record(check);
}

static void
take_bytes(QdbWalCheck *check, const uint8_t *bytes, size_t length)
{
	uint32_t	offset = check->position & (check->format.page_size - 1);
	uint64_t	address = check->position - offset;
	bool		first = (address & (check->format.segment_size - 1)) == 0;
	size_t		header = first ? sizeof(QdbWalPageHeader) : offsetof(QdbWalPageHeader, system_identifier);

	if (check->skip_to != 0)
		check->position = least(check->position + length, check->skip_to);
	else if (offset >= header)
		take_record_bytes(check, bytes, least(length, check->format.page_size - offset));
	else
	{
		length = least(length, header - offset);
		memcpy((uint8_t *) &check->page + offset, bytes, length);
		check->position += length;
		if (offset + length == header && (check->error = judge_page(check, &check->page, address)) == NULL)
			check->error = enter_page(check, address);
	}
	if (check->error != NULL || check->position != check->skip_to)
		return;

	/* Only the next record shows whether the length of a headless one was right. */
	if (!check->headless)
	{
		check->last = check->start;
		check->end = check->safe = check->position;
		check->seeking = false;
	}
	leave_record(check);
}

/*
 * A length that damage has increased hides the true end of the record, and any commits after it, until the next
 * page header.  That can take long, because the WAL writer flushes only full pages.  So look for the true end: a
 * link to this record, or, where no link would fit, a length with which the CRC is right.
 */
bool
qdb_record_hides_end(uint64_t start, const uint8_t *bytes, uint32_t length)
{
	QdbWalRecordHeader shorter;
	uint32_t	crc;

	for (size_t next = HEADER_BYTES; next + LINK_END <= length; next += QDB_WAL_ALIGN)
	{
		if (memcmp(bytes + next + LINK_OFFSET, &start, sizeof(uint64_t)) == 0)
			return true;
	}
	if (length < HEADER_BYTES)
		return false;
	memcpy(&shorter, bytes, HEADER_BYTES);
	shorter.length = length - least(LINK_END, length - HEADER_BYTES);
	crc = qdb_crc32c(0, bytes + HEADER_BYTES, shorter.length - HEADER_BYTES);
	while (!crc_matches(&shorter, crc))
	{
		if (shorter.length == length)
			return false;
		crc = qdb_crc32c(crc, bytes + shorter.length++, 1);
	}
	return true;
}

bool
qdb_wal_check(QdbWalCheck *check, const void *bytes, size_t length)
{
	uint64_t	base = check->position;

	while (check->error == NULL && check->position < base + length)
		take_bytes(check, (const uint8_t *) bytes + (check->position - base), base + length - check->position);
	if (check->error != NULL)
		return false;
	if (check->start == 0 || check->confirmed || check->skip_to != 0 ||
		(check->position % check->format.page_size == 0 && check->start >= base &&
		 !qdb_record_hides_end(check->start, (const uint8_t *) bytes + (check->start - base), check->done)))
		check->safe = check->position;
	return true;
}

bool
qdb_wal_check_record(QdbWalCheck *check, const void *bytes, size_t length)
{
	uint64_t	base = check->position;
	uint64_t	end = check->end;

	while (check->error == NULL && check->end == end && check->position < base + length)
	{
		take_bytes(check, (const uint8_t *) bytes + (check->position - base), base + length - check->position);

		/* Padding, which fills the segment after a switch, need not be read. */
		if (check->error == NULL && check->skip_to != 0)
			take_bytes(check, bytes, check->skip_to - check->position);
	}
	return check->end != end;
}

bool
qdb_wal_check_flushed(QdbWalCheck *check)
{
	if (check->error == NULL && check->safe < check->position && check->position % check->format.page_size != 0)
		check->error = "a record is longer than the WAL that contains it";
	return check->error == NULL;
}
