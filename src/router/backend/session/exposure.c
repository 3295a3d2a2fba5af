/*-------------------------------------------------------------------------
 *
 * exposure.c
 *		Publish which sessions may have a transaction on a replica that this server knows nothing of.
 *
 * Such a session is exposed.  Whoever is about to wait for other transactions recalls it, and its backend then
 * asks the router (split/recall.c).
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"

#include "server/interrupts.h"

/* Any other value is the time of the first recall. */
#define KNOWN			0
#define EXPOSED			1

static pg_atomic_uint64 *states = NULL; /* indexed like PGPROCs */
static pg_atomic_uint64 *own = NULL;

void
qdb_exposure_shmem(bool starts)
{
	bool		is_new;

	states = qdb_use_shmem("quantadb exposed sessions", MaxBackends * sizeof(pg_atomic_uint64), starts, &is_new);
	for (int i = 0; is_new && i < MaxBackends; i++)
		pg_atomic_init_u64(&states[i], KNOWN);
}

static void
leave(int code, Datum arg)
{
	qdb_end_exposure();
}

/* The exchange is a barrier, so the caller can then look for those who have begun to recall without seeing us. */
void
qdb_expose_session(void)
{
	if (own == NULL)
	{
		own = &states[MyProc - ProcGlobal->allProcs];
		on_shmem_exit(leave, 0);
	}
	(void) pg_atomic_exchange_u64(own, EXPOSED);
}

void
qdb_end_exposure(void)
{
	if (qdb_is_exposed())
		(void) pg_atomic_exchange_u64(own, KNOWN);
}

bool
qdb_is_exposed(void)
{
	return own != NULL && pg_atomic_read_u64(own) != KNOWN;
}

bool
qdb_is_recalled(void)
{
	return own != NULL && pg_atomic_read_u64(own) > EXPOSED;
}

/*
 * The caller must first have published why, so that no session exposes itself again.  It repeats the call until the
 * result is 0.  InvalidOid stands for all databases.
 */
int
qdb_recall_sessions(Oid database)
{
	uint64		now_us = (uint64) qdb_now_us();
	int			unanswered = 0;

	pg_memory_barrier();
	for (int i = 0; i < MaxBackends; i++)
	{
		const PGPROC *proc = &ProcGlobal->allProcs[i];
		uint64		state = pg_atomic_read_u64(&states[i]);

		if (state == KNOWN || (OidIsValid(database) && proc->databaseId != database))
			continue;
		if (state == EXPOSED && pg_atomic_compare_exchange_u64(&states[i], &state, now_us))
			state = now_us;
		if (state == KNOWN || (state != EXPOSED && now_us > state + QDB_RECALL_US))
			continue;

		/* A backend ignores this while it is in the middle of an exchange with its router. */
		qdb_interrupt_proc(i);
		unanswered++;
	}
	pg_memory_barrier();
	return unanswered;
}
