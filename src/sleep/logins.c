/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Know every session of this server, and refuse new ones while it is about to sleep.
 *
 * A login registers itself and then looks for the seal.  The coordinator sets the seal and then looks
 * for sessions.  So one of them always sees the other.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/shmem.h"

#include "base/router/pool.h"
#include "router/backend/distributed.h"
#include "server/hooks.h"
#include "sleep/sleep.h"

typedef struct Login
{
	pid_t		pid;			/* 0 if the entry is free */
	uint64		router;			/* member that routes it, or 0 */
} Login;

typedef struct Logins
{
	pg_atomic_uint64 router;	/* the router member that last asked */
	pg_atomic_uint64 sealed_until_us;
	pg_atomic_uint64 left_us;	/* when the last session from elsewhere ended */
	volatile Login entries[FLEXIBLE_ARRAY_MEMBER];	/* indexed like PGPROCs */
} Logins;

static Logins *logins = NULL;
static ClientAuthentication_hook_type next_authentication = NULL;

static Size
logins_size(void)
{
	return offsetof(Logins, entries) + MaxBackends * sizeof(Login);
}

void
qdb_sleep_logins_shmem_request(void)
{
	RequestAddinShmemSpace(logins_size());
}

void
qdb_sleep_logins_shmem_startup(void)
{
	bool		found;

	logins = ShmemInitStruct("quantadb sleep logins", logins_size(), &found);
	if (found)
		return;
	memset(logins, 0, logins_size());
	pg_atomic_init_u64(&logins->router, 0);
	pg_atomic_init_u64(&logins->sealed_until_us, 0);
	pg_atomic_init_u64(&logins->left_us, 0);
}

static bool
is_from_elsewhere(const volatile Login *login)
{
	return login->router == 0 || login->router != pg_atomic_read_u64(&logins->router);
}

bool
qdb_is_sealed(void)
{
	return qdb_now_us() < (int64) pg_atomic_read_u64(&logins->sealed_until_us);
}

void
qdb_seal_logins(uint64 router, int64 until_us)
{
	pg_atomic_write_u64(&logins->router, router);
	pg_atomic_write_u64(&logins->sealed_until_us, until_us);
	pg_memory_barrier();
}

static void
unregister_login(int code, Datum index)
{
	volatile Login *login = &logins->entries[DatumGetInt32(index)];

	/* A login can still fail after its authentication, for example because the database does not exist. */
	if (is_from_elsewhere(login) && IsNormalProcessingMode())
		pg_atomic_write_u64(&logins->left_us, qdb_now_us());
	pg_write_barrier();
	login->pid = 0;
}

/* The router member's own sessions are let in: it sends them only after it has given up the attempt. */
static void
authenticated(Port *port, int status)
{
	int			index = MyProc - ProcGlobal->allProcs;
	volatile Login *login = &logins->entries[index];

	if (next_authentication != NULL)
		next_authentication(port, status);
	if (status != STATUS_OK || qdb_login_repeats)
		return;
	login->router = qdb_route_hello != NULL ? qdb_route_hello->member : 0;
	pg_write_barrier();
	login->pid = MyProcPid;
	on_shmem_exit(unregister_login, Int32GetDatum(index));
	pg_memory_barrier();
	if (is_from_elsewhere(login) && qdb_is_sealed())
		ereport(FATAL,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("the cluster is idle and is being stopped"),
				 errhint("Connect through the router member, which starts the cluster when it is needed.")));
}

void
qdb_install_sleep_logins(void)
{
	qdb_wrap_login(QDB_LAYER_SLEEP, authenticated, &next_authentication);
}

void
qdb_count_logins(QdbSleepMessage *report)
{
	int64		left_us;

	for (int i = 0; i < MaxBackends && report->idleness != QDB_NOT_IDLE; i++)
	{
		const volatile Login *login = &logins->entries[i];
		int			pid = login->pid;

		pg_read_barrier();
		if (pid == 0 || !(report->seal || is_from_elsewhere(login)))
			continue;

		/* A login that has no database yet may still fail, so it only delays the attempt. */
		report->idleness = is_from_elsewhere(login) && OidIsValid(ProcGlobal->allProcs[i].databaseId) ?
			QDB_NOT_IDLE : QDB_IDLE_SOON;
		snprintf(report->why, sizeof(report->why), "process %d is %s", pid,
				 login->router == 0 ? "a direct connection" :
				 is_from_elsewhere(login) ? "a session of another router" : "a session that has not ended yet");
	}
	left_us = pg_atomic_read_u64(&logins->left_us);
	report->idle_us = left_us == 0 ? PG_INT64_MAX : qdb_now_us() - left_us;
}
