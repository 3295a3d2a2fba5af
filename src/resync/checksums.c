/*-------------------------------------------------------------------------
 *
 * checksums.c
 *		Gives pages the checksums that their source does not keep.
 *
 * A page may be torn, because the source wrote it while it was read: replay puts
 * its image there before anybody looks at it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "resync/checksums.h"
#include "core/transfer.h"
#include "storage/bufpage.h"
#include "storage/checksum.h"

const uint8 *
qdb_with_checksums(const ControlFileData *source, const uint8 *data, uint32 length, BlockNumber first)
{
	static union
	{
		char		bytes[QDB_TRANSFER_CHUNK + BLCKSZ]; /* more than a frame
														 * holds */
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
