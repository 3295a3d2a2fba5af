/*-------------------------------------------------------------------------
 *
 * checksums.c
 *		Verify pages, and add checksums if the source node has them disabled.
 *
 * Without checksums, a page that the source wrote while it was being read may
 * be torn unnoticed.  Replay restores its full-page image before it is used.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "resync/checksums.h"
#include "core/wire/transfer.h"
#include "storage/bufpage.h"
#include "storage/checksum.h"

/* PostgreSQL's own function uses this server's settings, and reports what it finds (postgres.md 118). */
QdbPageState
qdb_examine_page(const ControlFileData *control, const void *data, BlockNumber block)
{
	static const char zeros[BLCKSZ];
	PGAlignedBlock page;
	PageHeader	header = (PageHeader) page.data;

	memcpy(page.data, data, BLCKSZ);
	if (PageIsNew((Page) page.data))
		return memcmp(page.data, zeros, BLCKSZ) == 0 ? QDB_PAGE_IS_ZERO : QDB_PAGE_IS_INVALID;
	if ((header->pd_flags & ~PD_VALID_FLAG_BITS) != 0 || header->pd_lower > header->pd_upper ||
		header->pd_upper > header->pd_special || header->pd_special > BLCKSZ ||
		header->pd_special != MAXALIGN(header->pd_special))
		return QDB_PAGE_IS_INVALID;
	if (control->data_checksum_version == PG_DATA_CHECKSUM_VERSION &&
		pg_checksum_page(page.data, block) != header->pd_checksum)
		return QDB_PAGE_IS_INVALID;
	return QDB_PAGE_IS_VALID;
}

const uint8 *
qdb_with_checksums(const ControlFileData *source, const uint8 *data, uint32 length, BlockNumber first)
{
	static union
	{
		char		bytes[QDB_TRANSFER_CHUNK + BLCKSZ]; /* larger than any frame */
		double		align;
	}			copy;

	if (source->data_checksum_version != 0)
		return data;
	Assert(length <= sizeof(copy));
	memcpy(copy.bytes, data, length);
	for (uint32 at = 0; at + BLCKSZ <= length; at += BLCKSZ)
	{
		char	   *page = copy.bytes + at;

		if (!PageIsNew((Page) page))
			((PageHeader) page)->pd_checksum = pg_checksum_page(page, first + at / BLCKSZ);
	}
	return (const uint8 *) copy.bytes;
}
