/*-------------------------------------------------------------------------
 *
 * layout.c
 *		Check that the running server has the struct layout we were compiled
 *		for.
 *
 * A minor upgrade replaces the server executable but not this library.
 * PostgreSQL keeps the ABI that extensions normally use stable, but we also
 * read the shared memory structs of walsenders, the walreceiver, slots and
 * processes.  With the wrong sizes, we could wake the wrong process or
 * acknowledge a commit too early.  We therefore compare our sizes with the
 * server's before doing anything else.
 *
 *-------------------------------------------------------------------------
 */
#include "server/server.h"

#include "access/xlog.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "server/layout.h"

/*
 * The oldest supported minor release. server.h has the same check at compile
 * time.
 */
#if PG_VERSION_NUM < 160000
#define LEAST_MINOR		150013
#elif PG_VERSION_NUM < 170000
#define LEAST_MINOR		160009
#elif PG_VERSION_NUM < 180000
#define LEAST_MINOR		170005
#else
#define LEAST_MINOR		0
#endif

static void
refuse(const char *what)
{
	ereport(FATAL,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("quantadb was built for PostgreSQL %s and is incompatible with server version %s",
					PG_VERSION, GetConfigOption("server_version", false, false)),
			 errdetail("%s.", what),
			 errhint("Install a quantadb build for this minor release, or remove quantadb from \"shared_preload_libraries\".")));
}

#define RECEIVER_SIZE	sizeof(WalRcvData)
#define SENDERS_SIZE	(offsetof(WalSndCtlData, walsnds) + max_wal_senders * sizeof(WalSnd))
#define RECEIVER_DIFFERS	"The shared memory layout of the WAL receiver is different"
#define SENDERS_DIFFER		"The shared memory layout of WAL senders is different"
#define SLOTS_DIFFER		"The shared memory layout of replication slots is different"

static Size
size_of_slots(int n)
{
	return offsetof(ReplicationSlotCtlData, replication_slots) + n * sizeof(ReplicationSlot);
}

void
qdb_check_layout(void)
{
	if (atoi(GetConfigOption("server_version_num", false, false)) < LEAST_MINOR)
		refuse("The minimum supported minor releases are 15.13, 16.9 and 17.5");
#if PG_VERSION_NUM < 190000
	if (WalRcvShmemSize() != RECEIVER_SIZE)
		refuse(RECEIVER_DIFFERS);
	if (WalSndShmemSize() != SENDERS_SIZE)
		refuse(SENDERS_DIFFER);
	if (max_replication_slots > 0 && ReplicationSlotsShmemSize() != size_of_slots(max_replication_slots))
		refuse(SLOTS_DIFFER);
#endif
}

/*
 * Since 19, no function returns these sizes, but attaching with a different
 * size raises an error.
 */
#if PG_VERSION_NUM >= 190000
static void
attach(const char *name, Size size, const char *what)
{
	bool		found = false;

	PG_TRY();
	{
		(void) ShmemInitStruct(name, size, &found);
	}
	PG_CATCH();
	{
		FlushErrorState();
		refuse(what);
	}
	PG_END_TRY();
	if (!found)
		refuse(what);
}
#endif

/*
 * The server has initialized empty lock lists in each PGPROC.  If our layout
 * is right, the last list of the second PGPROC points to itself.
 */
void
qdb_check_shared_layout(void)
{
	void	   *list = &ProcGlobal->allProcs[1].myProcLocks[NUM_LOCK_PARTITIONS - 1];

	if (*(void **) list != list)
		refuse("The shared memory layout of server processes is different");
#if PG_VERSION_NUM >= 190000
	attach("Wal Receiver Ctl", RECEIVER_SIZE, RECEIVER_DIFFERS);
	attach("Wal Sender Ctl", SENDERS_SIZE, SENDERS_DIFFER);
	if (max_replication_slots > 0)
		attach("ReplicationSlot Ctl", size_of_slots(max_replication_slots + max_repack_replication_slots), SLOTS_DIFFER);
#endif
}

/* The beginning of XLogCtlData, which is private to the server. */
typedef struct InsertionState
{
	slock_t		lock;
	uint64		positions[2];
	char		padding[PG_CACHE_LINE_SIZE];
	XLogRecPtr	redo;
} InsertionState;

/* No restartpoint can have begun yet, so if our layout is right, the field equals its public copy. */
volatile XLogRecPtr *
qdb_find_insertion_redo(void)
{
	bool		found;
#if PG_VERSION_NUM >= 190000
	InsertionState *state = ShmemInitStruct("XLOG Ctl", SHMEM_ATTACH_UNKNOWN_SIZE, &found);
#else
	InsertionState *state = ShmemInitStruct("XLOG Ctl", XLOGShmemSize(), &found);
#endif

	if (!found || state->redo != GetRedoRecPtr())
		refuse("The shared memory layout of WAL insertion is different");
	return &state->redo;
}
