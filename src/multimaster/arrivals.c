/*-------------------------------------------------------------------------
 *
 * arrivals.c
 *		When a write of another region last became visible in each table.
 *
 * A transaction that drops a table or a column may have copied its values, and must
 * not have missed such a write.  The rows cannot tell: a delete leaves none, and the
 * order of transaction IDs is not that of commits.
 *
 * The time is stored after the commit has become visible, and before it releases the
 * table's lock.  Tables can share a slot, which at worst causes a retry.
 *
 * PostgreSQL notes the start of a transaction only by the wall clock, which can be
 * set back.  So the stored time is the highest that this clock can have shown.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "storage/spin.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/base.h"
#include "multimaster/peers.h"

#define NSLOTS		8192

PG_FUNCTION_INFO_V1(qdb_sql_has_arrivals);

typedef struct Arrivals
{
	slock_t		mutex;			/* protects the next two members */
	TimestampTz highest;
	int64		offset;			/* of the wall clock from the monotonic one, when it was last read */
	pg_atomic_uint64 times[NSLOTS];
} Arrivals;

static Arrivals *arrivals = NULL;

/* The slots of the current transaction, in its memory context. */
static List *written = NIL;

void
qdb_arrivals_shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(Arrivals));
}

void
qdb_arrivals_shmem_startup(void)
{
	bool		found;

	arrivals = ShmemInitStruct("quantadb arrivals", sizeof(Arrivals), &found);
	if (found)
		return;
	SpinLockInit(&arrivals->mutex);
	arrivals->highest = GetCurrentTimestamp();
	arrivals->offset = arrivals->highest - qdb_now_us();
	for (int i = 0; i < NSLOTS; i++)
		pg_atomic_init_u64(&arrivals->times[i], 0);
}

/* The order of the three readings makes a delay between them err toward a later time. */
TimestampTz
qdb_highest_wall_time(void)
{
	int64		before = qdb_now_us();
	TimestampTz now = GetCurrentTimestamp();
	int64		after = qdb_now_us();
	TimestampTz highest;

	SpinLockAcquire(&arrivals->mutex);
	highest = arrivals->highest = Max(arrivals->highest, Max(now, after + arrivals->offset));
	arrivals->offset = now - before;
	SpinLockRelease(&arrivals->mutex);
	return highest;
}

static int
slot_of(Oid relid)
{
	return (relid + MyDatabaseId * 2654435761U) % NSLOTS;
}

static void
on_transaction(XactEvent event, void *arg)
{
	ListCell   *cell;

	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
		return;
	foreach(cell, event == XACT_EVENT_COMMIT ? written : NIL)
	{
		pg_atomic_uint64 *time = &arrivals->times[lfirst_int(cell)];
		uint64		known = pg_atomic_read_u64(time);

		/* A process that was delayed here must not replace a later time. */
		while (!pg_atomic_compare_exchange_u64(time, &known, qdb_highest_wall_time()))
			;
	}
	written = NIL;
}

void
qdb_note_arrival(Oid relid)
{
	static bool registered = false;
	MemoryContext caller;

	if (arrivals == NULL)
		return;
	if (!registered)
		RegisterXactCallback(on_transaction, NULL);
	registered = true;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	written = list_append_unique_int(written, slot_of(relid));
	MemoryContextSwitchTo(caller);
}

/* quantadb_mm.has_arrivals(relation).  The caller has a lock that keeps writers out. */
Datum
qdb_sql_has_arrivals(PG_FUNCTION_ARGS)
{
	TimestampTz last = arrivals != NULL ? pg_atomic_read_u64(&arrivals->times[slot_of(PG_GETARG_OID(0))]) : 0;

	PG_RETURN_BOOL(last >= GetCurrentTransactionStartTimestamp());
}
