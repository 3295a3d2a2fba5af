/*-------------------------------------------------------------------------
 *
 * sessions.c
 *		The list of this server's routed sessions in shared memory, and the SQL functions that show
 *		them and the router.
 *
 * Each backend writes its own entry.  A session's new backend uses the list to find the previous one.
 * During a switchover, the primary uses it to wait until no transaction is open.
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
#include "server/wait_event.h"

typedef struct Entry
{
	pid_t		pid;			/* 0 if the entry is free */
	pid_t		client_pid;		/* PID of its first backend, if it has moved */
	uint64		link;
	uint64		member;			/* the member that runs its router */
	bool		tls;			/* between client and router */
	bool		moved;
	bool		busy;			/* in a statement or a transaction */
} Entry;

typedef struct SessionList
{
	pid_t		drainer;		/* PID of the coordinator, while it blocks new
								 * transactions */
	Entry		entries[FLEXIBLE_ARRAY_MEMBER]; /* indexed like PGPROCs */
} SessionList;

static volatile SessionList *sessions = NULL;
static volatile Entry *own = NULL;

PG_FUNCTION_INFO_V1(qdb_sql_routed_sessions);
PG_FUNCTION_INFO_V1(qdb_sql_router);

static Size
session_list_size(void)
{
	return offsetof(SessionList, entries) + MaxBackends * sizeof(Entry);
}

void
qdb_routed_shmem_request(void)
{
	RequestAddinShmemSpace(session_list_size());
}

void
qdb_routed_shmem_startup(void)
{
	bool		found;
	SessionList *memory = ShmemInitStruct("quantadb routed sessions", session_list_size(), &found);

	if (!found)
		memset(memory, 0, session_list_size());
	sessions = memory;
}

/* An on_shmem_exit callback, so it runs after the last transaction has ended. */
static void
unregister_session(int code, Datum arg)
{
	own->pid = 0;
}

void
qdb_register_routed_session(void)
{
	own = &sessions->entries[MyProc - ProcGlobal->allProcs];
	own->client_pid = (pid_t) qdb_route_hello->client_pid;
	own->link = qdb_route_hello->link.id;
	own->member = qdb_route_hello->member;
	own->tls = qdb_route_hello->server_certificate.length > 0;
	own->moved = qdb_route_hello->resumes;
	own->busy = false;
	pg_write_barrier();
	own->pid = MyProcPid;
	on_shmem_exit(unregister_session, 0);
}

/*
 * Returns the number of moved sessions whose clients know them by this PID, and sets *backend for one
 * of them.
 */
int
qdb_find_moved_session(pid_t client_pid, pid_t *backend)
{
	int			matches = 0;

	for (int i = 0; client_pid != 0 && i < MaxBackends; i++)
	{
		pid_t		pid = sessions->entries[i].pid;

		pg_read_barrier();
		if (pid != 0 && sessions->entries[i].client_pid == client_pid)
		{
			*backend = pid;
			matches++;
		}
	}
	return matches;
}

static void
wait_briefly(void)
{
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 5, qdb_wait_event(QDB_WAIT_ROUTER));
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

/*
 * If only the link was broken, its backend may still be about to commit.  Terminate it and wait.  It
 * exits only once a quorum has its commits (api/commit.c).
 */
void
qdb_end_former_backend(uint64 link)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		volatile Entry *entry = &sessions->entries[i];
		pid_t		pid = entry->pid;

		pg_read_barrier();
		if (pid == 0 || entry->link != link)
			continue;
		(void) kill(pid, SIGTERM);
		while (entry->pid == pid)
			wait_briefly();
	}

	/* Postmaster death also interrupts that wait for a quorum. */
	if (!PostmasterIsAliveInternal())
		proc_exit(1);
}

static bool
is_draining(void)
{
	return sessions->drainer != 0 && sessions->drainer == qdb_shared->workers.coordinator_pid;
}

/*
 * During a switchover, a new transaction waits here until the switchover is canceled or the session is
 * terminated.
 */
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
			wait_briefly();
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
	sessions->drainer = drain ? MyProcPid : 0;
	pg_memory_barrier();
	for (int i = 0; i < MaxBackends; i++)
	{
		pid_t		pid = sessions->entries[i].pid;

		if (pid != 0 && sessions->entries[i].busy && !qdb_awaits_promotion(pid))
			return false;
	}
	return true;
}

Datum
qdb_sql_routed_sessions(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rows = (ReturnSetInfo *) fcinfo->resultinfo;
	const QdbState *state = sessions != NULL ? qdb_copy_state() : NULL;

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; state != NULL && i < MaxBackends; i++)
	{
		Entry		entry = sessions->entries[i];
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
	pid_t		pid = sessions != NULL ? qdb_router_pid() : 0;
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
