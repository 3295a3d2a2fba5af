/*-------------------------------------------------------------------------
 *
 * preload.c
 *		Have the processor fetch the pages of the next record, while it replays this one.
 *
 * Within shared buffers, redo waits for memory at each page.  The server's prefetcher has noted the likely buffers in
 * the decoded records.  A wrong one does no harm, because a prefetch changes nothing.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "replay/replay.h"

#include "access/htup_details.h"
#include "storage/buf_internals.h"

#define LINE_BYTES		64
#define HEADER_BYTES	(4 * LINE_BYTES)
#define POINTER_BYTES	(SizeOfPageHeaderData + MaxHeapTuplesPerPage * sizeof(ItemIdData))

static void
preload_page(Buffer buffer, int bytes)
{
	const char *page = BufferGetBlock(buffer);

	__builtin_prefetch(GetBufferDescriptor(buffer - 1), 1);
	for (int at = 0; at < bytes; at += LINE_BYTES)
		__builtin_prefetch(page + at);
}

void
qdb_preload_next_pages(const DecodedXLogRecord *record)
{
	const DecodedXLogRecord *next = record->next;

	/* This is not called for a commit. */
	if (next != NULL && next->max_block_id < 0)
		next = next->next;
	for (int id = 0; next != NULL && id <= next->max_block_id; id++)
	{
		const DecodedBkpBlock *block = &next->blocks[id];

		/* Pruning reads all line pointers. */
		if (block->in_use && block->prefetch_buffer > InvalidBuffer)
			preload_page(block->prefetch_buffer, next->header.xl_rmid == RM_HEAP2_ID ? POINTER_BYTES : HEADER_BYTES);
	}
}
