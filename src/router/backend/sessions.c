/*-------------------------------------------------------------------------
 *
 * sessions.c
 *		The routed sessions of this server, in shared memory, and what SQL shows of them and the router.
 *
 * Each backend writes its own entry.  The next backend of a session finds the former one here, and
 * a primary that hands its seat over waits here until no transaction is open.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/internal.h"

#include <signal.h>

#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/shmem.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"
#include "utils/wait_event.h"

#include "base/router_shmem.h"

typedef struct Entry
{
	pid_t		pid;			/* 0: free */
	pid_t		client_pid;		/* of its first backend, if it has moved */
	uint64		link;
	uint64		member;			/* whose router it came through */
	bool		tls;			/* between client and router */
	bool		moved;
	bool		busy;			/* in a statement or a transaction */
} Entry;

typedef struct Roster
{
	pid_t		drainer;		/* the coordinator that wants no new
								 * transactions */
	Entry		entries[FLEXIBLE_ARRAY_MEMBER]; /* by PGPROC */
} Roster;

static volatile Roster *roster = NULL;
static volatile Entry *own = NULL;

PG_FUNCTION_INFO_V1(qdb_sql_routed_sessions);
PG_FUNCTION_INFO_V1(qdb_sql_router);

static Size
roster_size(void)
{
	return offsetof(Roster, entries) + MaxBackends * sizeof(Entry);
}

void
qdb_routed_shmem_request(void)
{
	RequestAddinShmemSpace(roster_size());
}

void
qdb_routed_shmem_startup(void)
{
	bool		found;
	Roster	   *memory = ShmemInitStruct("quantadb routed sessions", roster_size(), &found);

	if (!found)
		memset(memory, 0, roster_size());
	roster = memory;
}

/* on_shmem_exit: the last transaction has ended by then. */
static void
leave_roster(int code, Datum arg)
{
	own->pid = 0;
}

void
qdb_register_routed_session(void)
{
	own = &roster->entries[MyProc - ProcGlobal->allProcs];
	own->client_pid = (pid_t) qdb_route_hello->client_pid;
	own->link = qdb_route_hello->link.id;
	own->member = qdb_route_hello->member;
	own->tls = qdb_route_hello->shown_certificate.length > 0;
	own->moved = qdb_route_hello->resumes;
	own->busy = false;
	pg_write_barrier();
	own->pid = MyProcPid;
	on_shmem_exit(leave_roster, 0);
}

/* Returns how many moved sessions their clients know by this ID, and the backend of one of them. */
int
qdb_find_moved_session(pid_t client_pid, pid_t *backend)
{
	int			matches = 0;

	for (int i = 0; client_pid != 0 && i < MaxBackends; i++)
	{
		pid_t		pid = roster->entries[i].pid;

		pg_read_barrier();
		if (pid != 0 && roster->entries[i].client_pid == client_pid)
		{
			*backend = pid;
			matches++;
		}
	}
	return matches;
}

static void
wait_a_moment(void)
{
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 5, PG_WAIT_EXTENSION);
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

/*
 * Where only the link broke, its backend may still be on its way to a commit.  It ends only when a
 * quorum has what it committed (api/commit.c).
 */
void
qdb_end_former_backend(uint64 link)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		volatile Entry *entry = &roster->entries[i];
		pid_t		pid = entry->pid;

		pg_read_barrier();
		if (pid == 0 || entry->link != link)
			continue;
		(void) kill(pid, SIGTERM);
		while (entry->pid == pid)
			wait_a_moment();
	}

	/* The death of the postmaster also ends that wait for a quorum. */
	if (!PostmasterIsAliveInternal())
		proc_exit(1);
}

static bool
is_draining(void)
{
	return roster->drainer != 0 && roster->drainer == qdb_shared->workers.coordinator_pid;
}

/* During a handover the statement waits here, until the seat is kept or the session is dismissed. */
void
qdb_become_busy(void)
{
	while (own != NULL && !own->busy)
	{
		own->busy = true;
		pg_memory_barrier();
		if (!is_draining())
			return;
		own->busy = false;
		while (is_draining())
			wait_a_moment();
	}
}

bool
qdb_is_busy(void)
{
	return own != NULL && own->busy;
}

void
qdb_become_idle(void)
{
	if (own == NULL)
		return;
	own->busy = false;
	if (is_draining())
		qdb_wake_coordinator();
}

bool
qdb_drain_routed(bool drain)
{
	roster->drainer = drain ? MyProcPid : 0;
	pg_memory_barrier();
	for (int i = 0; i < MaxBackends; i++)
	{
		pid_t		pid = roster->entries[i].pid;

		if (pid != 0 && roster->entries[i].busy && !qdb_awaits_promotion(pid))
			return false;
	}
	return true;
}

Datum
qdb_sql_routed_sessions(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rows = (ReturnSetInfo *) fcinfo->resultinfo;
	const QdbState *state = roster != NULL ? qdb_copy_state() : NULL;

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; state != NULL && i < MaxBackends; i++)
	{
		Entry		entry = roster->entries[i];
		const QdbMember *member = qdb_member_by_id(state, entry.member);
		Datum		values[] = {Int32GetDatum(entry.pid), 0, BoolGetDatum(entry.tls), BoolGetDatum(entry.moved)};
		bool		nulls[] = {false, member == NULL, false, false};

		if (entry.pid == 0)
			continue;
		if (member != NULL)
			values[1] = CStringGetTextDatum(pg_any_to_server(member->name, strlen(member->name), PG_UTF8));
		tuplestore_putvalues(rows->setResult, rows->setDesc, values, nulls);
	}
	return (Datum) 0;
}

Datum
qdb_sql_router(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rows = (ReturnSetInfo *) fcinfo->resultinfo;
	pid_t		pid = roster != NULL ? qdb_router_pid() : 0;
	Datum		values[1 + QDB_ROUTER_NCOUNTS] = {Int32GetDatum(pid)};
	bool		nulls[1 + QDB_ROUTER_NCOUNTS] = {false};

	InitMaterializedSRF(fcinfo, 0);
	if (pid == 0)
		return (Datum) 0;
	for (int i = 0; i < QDB_ROUTER_NCOUNTS; i++)
	{
		uint64		count = pg_atomic_read_u64(qdb_router_count(i));

		values[1 + i] = i == QDB_ROUTER_LISTENS ? BoolGetDatum(count != 0) : Int64GetDatum(count);
	}
	tuplestore_putvalues(rows->setResult, rows->setDesc, values, nulls);
	return (Datum) 0;
}
