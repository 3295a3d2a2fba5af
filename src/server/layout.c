/*-------------------------------------------------------------------------
 *
 * layout.c
 *		Is the server that runs laid out as this library was compiled for?
 *
 * A minor release replaces the server's program and leaves the library as it is.
 * PostgreSQL keeps what extensions use, but this library also reads structs of the
 * server's shared memory: those of walsenders, of the walreceiver, of slots and of
 * processes.  The server knows their sizes, and a library that has others would
 * wake the wrong process or acknowledge a commit too early.  So it is asked before anything
 * else is done.
 *
 *-------------------------------------------------------------------------
 */
#include "server/server.h"

#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "server/layout.h"

/* The first minor release whose structs the code reads; server.h has the same for the compiler. */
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

/* From 19 on no function tells these sizes, but the server raises an error for who attaches with another. */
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

/* The server has made empty lists of locks in each process's struct: the second one's last list points to itself. */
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
