/*-------------------------------------------------------------------------
 *
 * extend.c
 *		Extend a file once for all the new pages of the records that replay has decoded.
 *
 * PostgreSQL's replay adds one page at a time, and writes it twice: first as zeros.  A larger step only allocates the
 * space.  If the later records are never replayed, pages of zeros remain at the end, as after a crash of a primary.
 * postgres.md 178 says how far ahead the records reach.
 *
 * Process: startup; any that reads a page of zeros.
 *
 *-------------------------------------------------------------------------
 */
#include "replay/replay.h"

#include "access/xlog.h"
#include "storage/shmem.h"

#include "server/replay_files.h"

/* The server writes zeros for fewer blocks than this. */
#define LEAST_BLOCKS	9

/* A relation that cannot be extended in bulk is looked at again after this many blocks. */
#define RETRY_BLOCKS	8

#define NGROWING		16

typedef struct Growing
{
	RelFileLocator locator;
	BlockNumber used;			/* the length that the replayed records need */
	BlockNumber allocated;
	BlockNumber retry_at;
} Growing;

/* Only the startup process writes here, so it reads without the lock. */
typedef struct SharedGrowth
{
	slock_t		mutex;
	Growing		relations[NGROWING];	/* one that loses its place is only slower */
} SharedGrowth;

static SharedGrowth *shared = NULL;

void
qdb_request_growth_shmem(void)
{
	RequestAddinShmemSpace(sizeof(SharedGrowth));
}

void
qdb_attach_growth_shmem(void)
{
	bool		found;

	shared = ShmemInitStruct("quantadb growing relations", sizeof(SharedGrowth), &found);
	if (found)
		return;
	memset(shared, 0, sizeof(SharedGrowth));
	SpinLockInit(&shared->mutex);
}

static Growing *
place_of(RelFileLocator locator)
{
	return &shared->relations[locator.relNumber % NGROWING];
}

static void
publish(Growing relation)
{
	SpinLockAcquire(&shared->mutex);
	*place_of(relation.locator) = relation;
	SpinLockRelease(&shared->mutex);
}

static bool
initializes(const DecodedBkpBlock *block)
{
	return block->in_use && block->forknum == MAIN_FORKNUM &&
		((block->flags & BKPBLOCK_WILL_INIT) != 0 || block->apply_image);
}

static BlockNumber
length_needed(const DecodedXLogRecord *record, RelFileLocator locator)
{
	BlockNumber length = 0;

	for (; record != NULL; record = qdb_next_with_same_files(record))
	{
		for (const DecodedBkpBlock *block = record->blocks; block <= record->blocks + record->max_block_id; block++)
		{
			if (initializes(block) && RelFileLocatorEquals(block->rlocator, locator))
				length = Max(length, block->blkno + 1);
		}
	}
	return length;
}

BlockNumber
qdb_replayed_length(RelFileLocator locator)
{
	const Growing *relation = place_of(locator);
	BlockNumber length = qdb_known_length(locator);

	return RelFileLocatorEquals(relation->locator, locator) && relation->allocated == length ? relation->used : length;
}

bool
qdb_block_awaits_replay(RelFileLocator locator, BlockNumber block)
{
	Growing		relation;

	SpinLockAcquire(&shared->mutex);
	relation = *place_of(locator);
	SpinLockRelease(&shared->mutex);
	return RelFileLocatorEquals(relation.locator, locator) && block >= relation.used && block < relation.allocated &&
		RecoveryInProgress();
}

static void
extend_for_block(const DecodedXLogRecord *record, const DecodedBkpBlock *block)
{
	const Growing *old = place_of(block->rlocator);
	BlockNumber length = qdb_known_length(block->rlocator);
	BlockNumber needed;

	if (block->blkno < length ||
		(RelFileLocatorEquals(old->locator, block->rlocator) && length >= old->allocated && length < old->retry_at))
		return;
	needed = length_needed(record, block->rlocator);
	if (needed - length >= LEAST_BLOCKS)
	{
		/* A query must know of the zeros before it can read them. */
		publish((Growing) {block->rlocator, length, needed});
		qdb_extend_with_zeros(block->rlocator, length, needed - length);
	}
	else if (old->used >= old->allocated)
		publish((Growing) {block->rlocator, length, length, length + RETRY_BLOCKS});
}

bool
qdb_extend_for_record(XLogReaderState *record)
{
	bool		initializes_any = false;

	for (int id = 0; QDB_CAN_EXTEND_IN_BULK && id <= XLogRecMaxBlockId(record); id++)
	{
		if (!initializes(XLogRecGetBlock(record, id)))
			continue;
		extend_for_block(record->record, XLogRecGetBlock(record, id));
		initializes_any = true;
	}
	return initializes_any;
}

void
qdb_note_initialized_blocks(XLogReaderState *record)
{
	for (int id = 0; id <= XLogRecMaxBlockId(record); id++)
	{
		const DecodedBkpBlock *block = XLogRecGetBlock(record, id);
		Growing		relation;

		if (!initializes(block))
			continue;
		relation = *place_of(block->rlocator);
		if (!RelFileLocatorEquals(relation.locator, block->rlocator) || block->blkno < relation.used)
			continue;
		relation.used = block->blkno + 1;
		publish(relation);
	}
}
