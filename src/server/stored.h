/*-------------------------------------------------------------------------
 *
 * stored.h
 *		Version compatibility for reading stored data without opening a relation.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_STORED_H
#define QDB_SERVER_STORED_H

#include "server/server.h"

#include "access/transam.h"
#include "storage/buf_internals.h"
#include "storage/bufmgr.h"
#include "storage/smgr.h"
#include "utils/relmapper.h"

#if PG_VERSION_NUM < 160000
#define RelationMapOidToFilenumber	RelationMapOidToFilenode
#endif
#if PG_VERSION_NUM < 170000
#define TransamVariables			ShmemVariableCache
#endif

/* Pins the buffer that has this page of a main fork, or returns InvalidBuffer.  Never reads the file. */
static inline Buffer
qdb_pin_if_cached(RelFileLocator locator, BlockNumber block)
{
	BufferTag	tag;
	uint32		hash;
	int			id;

#if PG_VERSION_NUM >= 160000
	InitBufferTag(&tag, &locator, MAIN_FORKNUM, block);
#else
	INIT_BUFFERTAG(tag, locator, MAIN_FORKNUM, block);
#endif
	hash = BufTableHashCode(&tag);
	LWLockAcquire(BufMappingPartitionLock(hash), LW_SHARED);
	id = BufTableLookup(&tag, hash);
	LWLockRelease(BufMappingPartitionLock(hash));
	return id >= 0 && ReadRecentBuffer(locator, MAIN_FORKNUM, block, id + 1) ? id + 1 : InvalidBuffer;
}

/* A share lock is enough. */
static inline bool
qdb_buffer_needs_write(Buffer buffer)
{
#if PG_VERSION_NUM >= 190000
	return (pg_atomic_read_u64(&GetBufferDescriptor(buffer - 1)->state) & BM_DIRTY) != 0;
#else
	return (pg_atomic_read_u32(&GetBufferDescriptor(buffer - 1)->state) & BM_DIRTY) != 0;
#endif
}

/* In the startup process: the blocks of a main fork, or InvalidBlockNumber if replay has not used it yet. */
static inline BlockNumber
qdb_known_length(RelFileLocator locator)
{
#if PG_VERSION_NUM >= 170000
	return smgrnblocks_cached(smgropen(locator, INVALID_PROC_NUMBER), MAIN_FORKNUM);
#else
	return smgrnblocks_cached(smgropen(locator, InvalidBackendId), MAIN_FORKNUM);
#endif
}

#endif							/* QDB_SERVER_STORED_H */
