/*-------------------------------------------------------------------------
 *
 * stored.h
 *		Version compatibility for reading stored data without opening a relation, also multixacts and prune records.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_STORED_H
#define QDB_SERVER_STORED_H

#include "server/server.h"

#include "access/heapam_xlog.h"
#include "access/htup_details.h"
#include "access/multixact.h"
#include "access/transam.h"
#include "catalog/pg_control.h"
#include "storage/buf_internals.h"
#include "storage/bufmgr.h"
#include "storage/smgr.h"
#include "utils/relmapper.h"

#if PG_VERSION_NUM < 160000
#define RelationMapOidToFilenumber	RelationMapOidToFilenode
#define RelationMapFilenumberToOid	RelationMapFilenodeToOid
#endif
#if PG_VERSION_NUM < 170000
#define TransamVariables			ShmemVariableCache
#endif

/* Since 19, offsets have 64 bits, and the files of members have long names. */
#define QDB_WIDE_OFFSETS	(sizeof(MultiXactOffset) == sizeof(uint64))

/* The present counters, in the members of a checkpoint that are about multixacts. */
static inline void
qdb_read_multixact_counters(CheckPoint *counters)
{
	MultiXactGetCheckptMulti(false, &counters->nextMulti, &counters->nextMultiOffset, &counters->oldestMulti,
							 &counters->oldestMultiDB);
}

/* Can this record of RM_HEAP2_ID remove or freeze rows of its block 0? */
static inline bool
qdb_heap_record_prunes(XLogReaderState *record)
{
	uint8		kind = XLogRecGetInfo(record) & XLOG_HEAP_OPMASK;

#if PG_VERSION_NUM >= 170000
	return kind == XLOG_HEAP2_PRUNE_ON_ACCESS || kind == XLOG_HEAP2_PRUNE_VACUUM_SCAN;
#else
	return kind == XLOG_HEAP2_PRUNE || kind == XLOG_HEAP2_FREEZE_PAGE;
#endif
}

/* Lists the line pointers whose rows such a record removes.  Returns -1 if it also freezes.  It must have no image. */
static inline int
qdb_list_pruned_rows(XLogReaderState *record, OffsetNumber rows[MaxHeapTuplesPerPage])
{
	Size		length;
	char	   *data = XLogRecGetBlockData(record, 0, &length);
	xl_heap_prune prune = {0};
	OffsetNumber *redirected;
	OffsetNumber *dead;
	OffsetNumber *unused;
	int			nredirected;
	int			ndead;
	int			nunused;
	int			count = 0;

#if PG_VERSION_NUM >= 170000
	xlhp_freeze_plan *plans;
	OffsetNumber *frozen;
	int			nplans;

	memcpy(&prune, XLogRecGetData(record), SizeOfHeapPrune);
	heap_xlog_deserialize_prune_and_freeze(data, prune.flags, &nplans, &plans, &frozen, &nredirected, &redirected,
										   &ndead, &dead, &nunused, &unused);
	if (nplans > 0)
		return -1;
#else
	if ((XLogRecGetInfo(record) & XLOG_HEAP_OPMASK) != XLOG_HEAP2_PRUNE)
		return -1;
	memcpy(&prune, XLogRecGetData(record), SizeOfHeapPrune);
	nredirected = prune.nredirected;
	ndead = prune.ndead;
	nunused = (int) (length / sizeof(OffsetNumber)) - 2 * nredirected - ndead;
	redirected = (OffsetNumber *) data;
	dead = redirected + 2 * nredirected;
	unused = dead + ndead;
#endif
	if (nunused < 0 || nredirected + ndead + nunused > MaxHeapTuplesPerPage)
		return -1;
	for (int i = 0; i < nredirected; i++)
		rows[count++] = redirected[2 * i];
	for (int i = 0; i < ndead; i++)
		rows[count++] = dead[i];
	for (int i = 0; i < nunused; i++)
		rows[count++] = unused[i];
	return count;
}

#endif							/* QDB_SERVER_STORED_H */
