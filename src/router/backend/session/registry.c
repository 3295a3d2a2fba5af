/*-------------------------------------------------------------------------
 *
 * registry.c
 *		The list of this server's routed sessions in shared memory, and the SQL functions that show
 *		them and the router.
 *
 * Each backend writes its own entry.  A session's new backend uses the list to find the previous one.
 * During a switchover, the primary uses it to wait for open transactions, and to find the sessions
 * whose channels and locks are carried.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include <signal.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "common/hashfn.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/tuplestore.h"

#include "base/datadir/marked.h"
#include "base/monitor/rights.h"
#include "base/router/shmem.h"
#include "base/rows.h"
#include "base/status.h"
#include "core/router/carry.h"
#include "core/link/cluster_link.h"
#include "core/router/drain.h"
#include "server/process.h"
#include "server/wait_event.h"

typedef struct Entry
{
	pid_t		pid;			/* 0 if the entry is free */
	pid_t		client_pid;		/* the one that its client knows, or 0 if that is "pid" */
	bool		signaled;		/* it has been found by that */
	uint64		link;
	uint64		member;			/* the member that runs its router */
	uint64		token;			/* or the link token of that router */
	uint64		caller;			/* hash of that token and its cluster's ID */
	uint64		caller_epoch;	/* 0 unless it runs on a primary */
	bool		superseded;		/* that cluster has a newer primary */
	bool		tls;			/* between client and router */
	bool		moved;
	QdbActivity activity;
	uint32		drain_number;	/* when its transaction began */
	int64		began_us;		/* likewise, clock_us */
	uint16		pins;			/* as its router knows them */
	bool		can_carry;		/* its route allows it */
	bool		departed;		/* it has sent CARRY */
} Entry;

typedef struct SessionList
{
	pid_t		drainer;		/* PID of the coordinator, while it drains */
	QdbDrainStage stage;
	uint32		drain_number;	/* incremented by each drain */
	int64		clock_us;		/* runs only while the node is a drained primary */
	uint64		known_callers[QDB_MAX_LINKS];	/* a hash table, which may
												 * forget entries */
	Entry		entries[FLEXIBLE_ARRAY_MEMBER]; /* indexed like PGPROCs */
} SessionList;

static volatile SessionList *sessions = NULL;
static volatile Entry *own = NULL;

PG_FUNCTION_INFO_V1(qdb_sql_routed_sessions);
PG_FUNCTION_INFO_V1(qdb_sql_router);
PG_FUNCTION_INFO_V1(qdb_sql_router_counters);

void
qdb_registry_shmem(bool starts)
{
	Size		size = offsetof(SessionList, entries) + MaxBackends * sizeof(Entry);
	bool		is_new;

	sessions = qdb_use_shmem("quantadb routed sessions", size, starts, &is_new);
}

/* An on_shmem_exit callback, so it runs after the last transaction has ended. */
static void
unregister_session(int code, Datum arg)
{
	own->pid = 0;
}

/*
 * The former primary of a calling cluster may hang, and its sessions would keep their locks, replication
 * slots and connections until TCP gives up.  So the first session of a newer primary ends their backends.
 * If their router is alive, it moves those that have no open transaction.  Safety does not depend on
 * this; see caller_fence.c.
 *
 * Nothing proves the cluster that a caller names, so it can end only sessions that came with its own token.
 */
static void
end_superseded_sessions(void)
{
	volatile uint64 *known = &sessions->known_callers[own->caller % QDB_MAX_LINKS];

	if (own->caller_epoch == 0 || *known == own->caller + own->caller_epoch)
		return;
	for (int i = 0; i < MaxBackends; i++)
	{
		volatile Entry *entry = &sessions->entries[i];
		pid_t		pid = entry->pid;

		pg_read_barrier();
		if (pid == 0 || entry->token != own->token || entry->caller != own->caller || entry->caller_epoch == 0)
			continue;
		if (entry->caller_epoch > own->caller_epoch)
			return;
		if (entry->caller_epoch == own->caller_epoch)
			continue;
		ereport(LOG, (errmsg("[router] terminating process %d because the cluster that opened its session has a newer primary", (int) pid)));
		entry->superseded = true;
		(void) kill(pid, SIGTERM);
	}
	*known = own->caller + own->caller_epoch;
}

bool
qdb_session_is_superseded(void)
{
	return own != NULL && own->superseded;
}

void
qdb_register_routed_session(void)
{
	const QdbCaller *caller = &qdb_route_hello->caller;

	if (own != NULL)
		return;
	own = &sessions->entries[MyProc - ProcGlobal->allProcs];
	own->client_pid = (pid_t) qdb_route_hello->client_pid;
	own->link = qdb_route_hello->link.id;
	own->member = qdb_route_hello->member;
	own->token = qdb_caller_token;
	own->caller = hash_bytes_extended((const unsigned char *) caller->cluster_id, strlen(caller->cluster_id),
									  qdb_caller_token);
	own->caller_epoch = caller->epoch;
	own->superseded = own->signaled = false;
	own->tls = qdb_route_hello->server_certificate.length > 0;
	own->moved = qdb_route_hello->resumes;
	own->activity = QDB_ACTIVITY_IDLE;
	own->pins = 0;
	own->can_carry = qdb_route_hello->epoch != 0;
	own->departed = false;
	for (QdbReasonKind kind = 0; kind < QDB_NUM_REASONS; kind++)
		qdb_publish_reason(kind, NULL);
	pg_write_barrier();
	own->pid = MyProcPid;
	on_shmem_exit(unregister_session, 0);

	/* A revocation that preceded the registration has missed this session. */
	if (qdb_caller_token != 0)
		qdb_check_link_token();
	end_superseded_sessions();
}

void
qdb_end_revoked_sessions(const QdbState *state)
{
	pg_memory_barrier();
	for (int i = 0; i < MaxBackends; i++)
	{
		volatile Entry *entry = &sessions->entries[i];
		pid_t		pid = entry->pid;

		pg_read_barrier();
		if (pid != 0 && entry->token != 0 && qdb_link_token_by_id(&state->links, entry->token) == NULL)
			(void) kill(pid, SIGTERM);
	}
}

/*
 * Returns the number of moved sessions whose clients know them by this PID, and sets *backend for one
 * of them.  The caller is going to signal that backend, which must then not serve another session.
 */
int
qdb_find_moved_session(pid_t client_pid, pid_t *backend)
{
	int			matches = 0;

	for (int i = 0; client_pid != 0 && i < MaxBackends; i++)
	{
		volatile Entry *entry = &sessions->entries[i];
		pid_t		pid = entry->pid;

		pg_read_barrier();
		if (pid == 0 || entry->client_pid != client_pid)
			continue;
		entry->signaled = true;
		pg_memory_barrier();
		if (entry->client_pid == client_pid)
		{
			*backend = pid;
			matches++;
		}
	}
	return matches;
}

/* Returns true if a signal may be on its way for an earlier one. */
bool
qdb_publish_client_pid(pid_t client_pid)
{
	own->client_pid = client_pid;
	pg_memory_barrier();
	return own->signaled;
}

bool
qdb_serves_route(void)
{
	int64		bytes;
	int64		us;

	if (!qdb_shared->member || qdb_shared->removed || qdb_shared->closing)
		return false;
	if (RecoveryInProgress())
		return qdb_route_hello->epoch == 0 && qdb_why_data_is_withheld() == NULL && !qdb_is_marked() &&
			!qdb_replica_lag_exceeded(&bytes, &us);
	return qdb_may_write() && (qdb_route_hello->epoch == 0 || qdb_route_hello->epoch == qdb_shared->seat.epoch);
}

bool
qdb_coordinator_is_alive(void)
{
	pid_t		pid = qdb_shared->workers.coordinator_pid;

	return pid != 0 && kill(pid, 0) == 0;
}

void
qdb_wait_at_most(long ms)
{
	qdb_nap(ms, qdb_wait_event(QDB_WAIT_ROUTER));
}

void
qdb_wait_briefly(void)
{
	qdb_wait_at_most(5);
}

/*
 * If only the link was broken, its backend may still be about to commit.  Terminate it and wait.  It
 * exits only once a quorum has its commits (session/commit.c).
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
			qdb_wait_briefly();
	}

	/* Postmaster death also interrupts that wait for a quorum. */
	if (!PostmasterIsAliveInternal())
		proc_exit(1);
}

/* The caller has no PGPROC.  The signal goes to the process group, as PostgreSQL's does. */
void
qdb_cancel_backend_of_link(uint64 link)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		volatile Entry *entry = &sessions->entries[i];
		pid_t		pid = entry->pid;

		pg_read_barrier();
		if (pid != 0 && entry->link == link && entry->token == qdb_caller_token)
			(void) kill(-pid, SIGINT);
	}
}

/* ---- the drain before a switchover ---- */

static QdbDrainStage
drain_stage(void)
{
	return sessions->drainer != 0 && sessions->drainer == qdb_shared->workers.coordinator_pid ? sessions->stage : QDB_DRAIN_NONE;
}

bool
qdb_is_draining(void)
{
	return drain_stage() != QDB_DRAIN_NONE;
}

bool
qdb_drain_blocks(void)
{
	pg_memory_barrier();
	return drain_stage() >= QDB_DRAIN_BLOCK;
}

/* Could the router resend or replay the current work on another server? */
bool
qdb_is_repeatable(void)
{
	return (own->pins == 0 || qdb_session_is_carried()) && qdb_router_resend && !qdb_request_has_receipt &&
		(qdb_transaction_is_replayable() || !IsTransactionBlock());
}

/*
 * Called before each statement, and whenever a transaction may have stopped being repeatable.  During a
 * switchover, a session that was idle waits here until the switchover is canceled or the session is
 * terminated.
 */
void
qdb_become_busy(void)
{
	bool		was_idle;

	if (own == NULL)
		return;
	was_idle = own->activity == QDB_ACTIVITY_IDLE;
	for (;;)
	{
		if (was_idle)
		{
			own->drain_number = sessions->drain_number;
			own->began_us = sessions->clock_us;
		}
		own->activity = qdb_is_repeatable() ? QDB_ACTIVITY_REPEATABLE : QDB_ACTIVITY_UNREPEATABLE;
		if (!was_idle)
			return;
		pg_memory_barrier();
		if (drain_stage() < QDB_DRAIN_BLOCK || InterruptHoldoffCount > 0)
			return;
		qdb_become_idle();
		while (drain_stage() >= QDB_DRAIN_BLOCK)
			qdb_wait_briefly();
	}
}

bool
qdb_is_busy(void)
{
	return own != NULL && own->activity != QDB_ACTIVITY_IDLE;
}

void
qdb_become_idle(void)
{
	if (own == NULL)
		return;
	own->activity = QDB_ACTIVITY_IDLE;
	if (drain_stage() != QDB_DRAIN_NONE)
		qdb_wake_coordinator();
}

/* A block on a replica has a stand-in here before its session stops being exposed. */
static QdbDrainCensus
take_census(void)
{
	QdbDrainCensus census = {.watched = qdb_recall_sessions(InvalidOid)};

	for (int i = 0; i < MaxBackends; i++)
	{
		Entry		entry = sessions->entries[i];

		if (entry.pid != 0 && entry.activity != QDB_ACTIVITY_IDLE && !qdb_awaits_promotion(entry.pid))
			qdb_drain_count(&census, entry.activity, entry.drain_number != sessions->drain_number);
	}
	return census;
}

bool
qdb_drain_routed(bool drains)
{
	static QdbDrain drain;
	QdbDrainCensus census;
	int64		now_us = qdb_now_us();

	if (!drains)
	{
		sessions->stage = drain.stage = QDB_DRAIN_NONE;
		return false;
	}
	if (drain.stage == QDB_DRAIN_NONE)
		sessions->drain_number++;

	/* A shutdown can also begin during a switchover. */
	if (drain.stage == QDB_DRAIN_NONE || (drain.stage == QDB_DRAIN_WATCH && qdb_server_is_stopping()))
		qdb_drain_begin(&drain, now_us, qdb_server_is_stopping());
	do
	{
		sessions->stage = drain.stage;
		sessions->drainer = MyProcPid;
		pg_memory_barrier();
		census = take_census();
	} while (qdb_drain_advance(&drain, &census, now_us, qdb_switchover_grace_ms * INT64CONST(1000)));
	return drain.stage == QDB_DRAIN_DONE;
}

/* A transaction that began before the first call counts as old. */
pid_t
qdb_find_long_unrepeatable(void)
{
	int64		now_us = sessions->clock_us = qdb_now_us();

	for (int i = 0; i < MaxBackends; i++)
	{
		Entry		entry = sessions->entries[i];

		if (entry.pid != 0 && entry.activity == QDB_ACTIVITY_UNREPEATABLE &&
			(now_us - entry.began_us) / 1000 > Max(qdb_switchover_grace_ms, 1000) && !qdb_awaits_promotion(entry.pid))
			return entry.pid;
	}
	return 0;
}

/* ---- sessions whose channels and locks are carried ---- */

void
qdb_publish_pins(uint16 pins)
{
	if (own != NULL)
		own->pins = pins & ~QDB_PIN_DISTRIBUTED;
}

static bool
is_carried(const volatile Entry *entry)
{
	return entry->pid != 0 && entry->can_carry && qdb_pins_are_carried(entry->pins);
}

bool
qdb_session_is_carried(void)
{
	return own != NULL && is_carried(own);
}

void
qdb_mark_departed(void)
{
	own->departed = true;
	qdb_wake_coordinator();
}

bool
qdb_has_carried_listeners(void)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		if (is_carried(&sessions->entries[i]) && (sessions->entries[i].pins & QDB_PIN_LISTEN) != 0)
			return true;
	}
	return false;
}

/* A session that waits in quantadb_promote() must stay for its answer. */
static bool
must_depart(const Entry *entry)
{
	return is_carried(entry) && !entry->departed && !qdb_awaits_promotion(entry->pid);
}

void
qdb_terminate_carried_sessions(void)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		Entry		entry = sessions->entries[i];

		if (must_depart(&entry))
			(void) kill(entry.pid, SIGTERM);
	}
}

/* Returns false if more sessions are about to depart. */
bool
qdb_count_departed_sessions(uint32 *count)
{
	bool		complete = true;

	*count = 0;
	for (int i = 0; i < MaxBackends; i++)
	{
		Entry		entry = sessions->entries[i];

		*count += entry.pid != 0 && entry.departed;
		complete &= !must_depart(&entry);
	}
	return complete;
}

int
qdb_count_unmovable_sessions(void)
{
	int			count = 0;

	for (int i = 0; i < MaxBackends; i++)
	{
		PGPROC	   *proc = &ProcGlobal->allProcs[i];
		Entry		entry = sessions->entries[i];

		if (proc != MyProc && proc->pid != 0 && qdb_is_session(proc) && BackendPidGetProc(proc->pid) == proc)
			count += entry.pid == 0 || (entry.pins != 0 && !is_carried(&entry));
	}
	return count;
}

int
qdb_count_routed_sessions(void)
{
	int			count = 0;

	for (int i = 0; i < MaxBackends; i++)
	{
		pid_t		pid = sessions->entries[i].pid;

		count += pid != 0 && !qdb_awaits_promotion(pid);
	}
	return count;
}

/* ---- SQL functions ---- */

Datum
qdb_sql_routed_sessions(PG_FUNCTION_ARGS)
{
	const QdbState *state = sessions != NULL ? qdb_copy_state() : NULL;

	qdb_require_monitor("monitor the cluster");
	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; state != NULL && i < MaxBackends; i++)
	{
		Entry		entry = sessions->entries[i];
		const QdbMember *member = qdb_member_by_id(state, entry.member);

		if (entry.pid != 0)
			QDB_PUT_ROW(fcinfo, QDB_INT4(entry.pid),
						QDB_LOCAL(member ? pg_any_to_server(member->name, strlen(member->name), PG_UTF8) : NULL),
						QDB_BOOL(entry.tls), QDB_BOOL(entry.moved), QDB_TEXT(qdb_describe_pins(i, entry.pins)),
						QDB_TEXT(qdb_read_reason(i, QDB_REASON_NO_REPLAY)),
						QDB_TEXT(qdb_read_reason(i, QDB_REASON_LOST)));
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

	qdb_require_monitor("monitor the cluster");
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

/* More columns need a new symbol, or a member with an earlier library would read beyond its values. */
Datum
qdb_sql_router_counters(PG_FUNCTION_ARGS)
{
	qdb_require_monitor("monitor the cluster");
	return qdb_sql_router(fcinfo);
}
