/*-------------------------------------------------------------------------
 *
 * checksums.c
 *		Add checksums to pages from a source node that has them disabled.
 *
 * A page may be torn, if the source wrote it while it was being read.  That is
 * harmless: replay restores its full-page image before the page is used.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "resync/checksums.h"
#include "core/wire/transfer.h"
#include "storage/bufpage.h"
#include "storage/checksum.h"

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
