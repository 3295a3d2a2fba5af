/*-------------------------------------------------------------------------
 *
 * window.c
 *		Keep other sessions of a new primary from overtaking the transactions that are being replayed.
 *
 * From the failure until its replay, a transaction holds no locks.  So each statement that could notice
 * that, in any session, first passes a gate, and a replay is accepted only if no statement has passed by the
 * time that it has all its locks again.  This rule needs no clock.
 *
 * Routers announce their transactions before the primary accepts writes.  A statement waits at the gate until
 * those have been replayed, for at most quantadb.router_replay_window.  If none was announced, it does not wait.
 *
 * A server serves one epoch as the primary before its shared memory is reset, so the gates never close again.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include "access/parallel.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "server/executor.h"
#include "server/handlers.h"
#include "storage/ipc.h"
#include "utils/snapmgr.h"

#include "base/statement/traits.h"
#include "core/router/replay.h"
#include "server/hooks.h"

#define MAX_ROUTERS		64
#define EPOCH_BITS		24		/* the low bits of a router's key */
#define EPOCH_MASK		((UINT64CONST(1) << EPOCH_BITS) - 1)

/* A backend announces before it may take locks, so all fields are atomic.  Arrays are indexed by QdbReplayKind. */
typedef struct Router
{
	pg_atomic_uint64 key;		/* 0 if the entry is free */
	pg_atomic_uint32 announced[QDB_REPLAY_WRITES + 1];
	pg_atomic_uint32 finished[QDB_REPLAY_WRITES + 1];
	pg_atomic_uint32 interrupted;	/* requests; see queue.c */
	pg_atomic_uint32 queued;
} Router;

typedef struct Window
{
	pg_atomic_uint32 passed;	/* the lowest gate that has been passed */
	pg_atomic_uint64 deadline_us;	/* set by the first statement that waits */
	pg_atomic_uint32 first_xid; /* of this primary; set by the first replay */
	Router		routers[MAX_ROUTERS];
	pg_atomic_uint32 nreplayed;
	pg_atomic_uint64 replayed[FLEXIBLE_ARRAY_MEMBER];	/* new transaction IDs */
} Window;

static Window *window = NULL;

/* The counter that this backend has yet to increment, if its session was announced. */
static pg_atomic_uint32 *own_counter = NULL;

static ExecutorStart_hook_type next_start;
static ProcessUtility_hook_type next_utility;
static object_access_hook_type next_access;

void
qdb_window_shmem(bool starts)
{
	Size		size = offsetof(Window, replayed) + MaxBackends * sizeof(pg_atomic_uint64);
	bool		is_new;

	window = qdb_use_shmem("quantadb replay window", size, starts, &is_new);
	if (!is_new)
		return;
	pg_atomic_init_u32(&window->passed, QDB_REPLAY_NONE);
	pg_atomic_init_u64(&window->deadline_us, 0);
	pg_atomic_init_u32(&window->first_xid, InvalidTransactionId);
	for (Router *router = window->routers; router < window->routers + MAX_ROUTERS; router++)
	{
		pg_atomic_init_u64(&router->key, 0);
		pg_atomic_init_u32(&router->interrupted, 0);
		pg_atomic_init_u32(&router->queued, 0);
		for (int kind = 0; kind <= QDB_REPLAY_WRITES; kind++)
		{
			pg_atomic_init_u32(&router->announced[kind], 0);
			pg_atomic_init_u32(&router->finished[kind], 0);
		}
	}
	pg_atomic_init_u32(&window->nreplayed, 0);
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u64(&window->replayed[i], 0);
}

/* ---- announcements ---- */

static void
count_own_session(int code, Datum arg)
{
	if (own_counter != NULL)
		pg_atomic_fetch_add_u32(own_counter, 1);
	own_counter = NULL;
}

void
qdb_take_announcement(const QdbAnnouncement *announcement)
{
	uint64		key = announcement->router << EPOCH_BITS | (announcement->epoch & EPOCH_MASK);

	for (Router *router = window->routers; router < window->routers + MAX_ROUTERS; router++)
	{
		uint64		present = 0;

		if (!pg_atomic_compare_exchange_u64(&router->key, &present, key) && present != key)
			continue;
		pg_atomic_write_u32(&router->announced[QDB_REPLAY_READS], announcement->nreads);
		pg_atomic_write_u32(&router->announced[QDB_REPLAY_WRITES], announcement->nwrites);
		pg_atomic_write_u32(&router->interrupted, announcement->ninterrupted);
		if (announcement->own_sent != 0)
		{
			qdb_join_queue(announcement->own_sent);
			pg_atomic_fetch_add_u32(&router->queued, 1);
		}
		pg_memory_barrier();
		own_counter = &router->finished[announcement->own];
		on_proc_exit(count_own_session, 0);
		return;
	}
}

static bool
is_of_this_epoch(Router *router)
{
	return (pg_atomic_read_u64(&router->key) & EPOCH_MASK) == (qdb_shared->seat.open_epoch & EPOCH_MASK);
}

static bool
has_replays(void)
{
	for (Router *router = window->routers; router < window->routers + MAX_ROUTERS; router++)
	{
		if (is_of_this_epoch(router) &&
			pg_atomic_read_u32(&router->announced[QDB_REPLAY_READS]) + pg_atomic_read_u32(&router->announced[QDB_REPLAY_WRITES]) > 0)
			return true;
	}
	return false;
}

static bool
expects_interrupted_requests(void)
{
	for (Router *router = window->routers; router < window->routers + MAX_ROUTERS; router++)
	{
		if (is_of_this_epoch(router) && pg_atomic_read_u32(&router->queued) < pg_atomic_read_u32(&router->interrupted))
			return true;
	}
	pg_read_barrier();
	return false;
}

/* Would a statement that passes this gate overtake a transaction that is still to be replayed? */
static bool
expects_replays(QdbReplayKind gate)
{
	for (Router *router = window->routers; router < window->routers + MAX_ROUTERS; router++)
	{
		if (!is_of_this_epoch(router))
			continue;
		for (QdbReplayKind kind = gate; kind <= QDB_REPLAY_WRITES; kind++)
		{
			if (!qdb_is_overtaken(kind) && pg_atomic_read_u32(&router->finished[kind]) < pg_atomic_read_u32(&router->announced[kind]))
				return true;
		}
	}
	return false;
}

static void
await_replays(QdbReplayKind gate)
{
	while (expects_replays(gate))
	{
		uint64		now_us = qdb_now_us();
		uint64		deadline_us = 0;

		if (!pg_atomic_compare_exchange_u64(&window->deadline_us, &deadline_us, now_us + qdb_router_replay_window_ms * INT64CONST(1000)) &&
			now_us >= deadline_us)
			return;
		qdb_wait_briefly();
	}
}

/* ---- a session that has moved ---- */

/* Safe in a signal handler. */
bool
qdb_is_overtaken(QdbReplayKind kind)
{
	pg_memory_barrier();
	return qdb_overtakes(pg_atomic_read_u32(&window->passed), kind);
}

/*
 * Lower transaction IDs were assigned by earlier primaries.  A replay asks before it writes, and the answer
 * matters only while no other session has written.
 */
TransactionId
qdb_first_xid_of_epoch(void)
{
	uint32		unset = InvalidTransactionId;

	(void) pg_atomic_compare_exchange_u32(&window->first_xid, &unset, ReadNextTransactionId());
	return pg_atomic_read_u32(&window->first_xid);
}

/* Publishes the transaction's new ID before the gates are checked for the last time.  Returns false if there is no room. */
bool
qdb_publish_replayed_xid(void)
{
	FullTransactionId xid = GetTopFullTransactionIdIfAny();
	uint32		index = FullTransactionIdIsValid(xid) ? pg_atomic_fetch_add_u32(&window->nreplayed, 1) : 0;

	if (FullTransactionIdIsValid(xid) && index < MaxBackends)
		pg_atomic_write_u64(&window->replayed[index], U64FromFullTransactionId(xid));
	return index < MaxBackends;
}

/*
 * Called when the session is restored, with or without its transaction.  Its next request waits here
 * rather than at the gate, because parsing already takes table locks that a replay may need.
 */
void
qdb_leave_window(bool resends)
{
	count_own_session(0, 0);
	if (!resends)
		qdb_leave_queue();
	if (qdb_route_hello->epoch == 0)
		return;
	await_replays(QDB_REPLAY_WRITES);
	if (!has_replays() && !qdb_has_carried_sessions())
		return;
	while (expects_interrupted_requests() && qdb_queue_has_time())
		qdb_wait_briefly();
	qdb_await_turn();
}

/* ---- all sessions, including direct ones and background workers ---- */

/* A server that does not accept writes yet refuses them in session/hooks.c, which runs first. */
static inline bool
must_pass(QdbReplayKind gate)
{
	return window != NULL && !qdb_overtakes(pg_atomic_read_u32(&window->passed), gate) &&
		qdb_shared->seat.open_epoch != 0 && !qdb_is_replaying() && !IsParallelWorker();
}

static void
pass(QdbReplayKind gate)
{
	uint32		passed = QDB_REPLAY_NONE;

	await_replays(gate);
	while (!qdb_overtakes(passed, gate) && !pg_atomic_compare_exchange_u32(&window->passed, &passed, gate))
		continue;
}

static void
executor_start(QueryDesc *query, int eflags)
{
	if (must_pass(QDB_REPLAY_WRITES) && !qdb_is_plain_read(query->plannedstmt))
		pass(QDB_REPLAY_WRITES);
	next_start(query, eflags);
}

/* Other commands may need locks that conflict even with reading. */
static void
process_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	if (must_pass(QDB_REPLAY_READS) && (qdb_statement_traits(pstmt->utilityStmt) & QDB_PLAIN) == 0)
		pass(QDB_REPLAY_READS);
	next_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
}

/*
 * A replayed transaction has a new ID.  A client that saw the old one running, and now sees it ended, would
 * conclude that the sequence values which it had drawn can no longer be committed.  An exception handler must not
 * hide the refusal, except in a replay, which then differs from its original.
 */
static void
refuse_while_replayed_run(void)
{
	uint64		next = U64FromFullTransactionId(ReadNextFullTransactionId());

	for (uint32 i = 0; i < Min(pg_atomic_read_u32(&window->nreplayed), MaxBackends); i++)
	{
		uint64		xid = pg_atomic_read_u64(&window->replayed[i]);

		if (xid != 0 && xid + PG_INT32_MAX > next && ActiveSnapshotSet() && XidInMVCCSnapshot((TransactionId) xid, GetActiveSnapshot()))
			ereport(qdb_is_replaying() ? ERROR : qdb_refusal_level(),
					(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
					 errmsg("cannot show which transactions are running while a transaction of the previous primary continues"),
					 errdetail("The transaction was replayed, and has a new transaction ID."),
					 errhint("Retry when it has ended.")));
	}
}

static void
object_access(ObjectAccessType access, Oid class_id, Oid function, int sub_id, void *arg)
{
	if (next_access)
		next_access(access, class_id, function, sub_id, arg);

	/* EXPLAIN ANALYZE can create a table without a command of its own. */
	if (access == OAT_POST_CREATE && class_id == RelationRelationId && must_pass(QDB_REPLAY_READS))
		pass(QDB_REPLAY_READS);
	if (access != OAT_FUNCTION_EXECUTE || window == NULL)
		return;
	switch (function)
	{
		case F_PG_STAT_GET_ACTIVITY:
		case F_PG_STAT_GET_BACKEND_XACT_START:
		case F_PG_LOCK_STATUS:
			if (must_pass(QDB_REPLAY_READS))
				pass(QDB_REPLAY_READS);
			break;
		case F_PG_CURRENT_SNAPSHOT:
		case F_TXID_CURRENT_SNAPSHOT:
		case F_PG_XACT_STATUS:
		case F_TXID_STATUS:
			if (must_pass(QDB_REPLAY_WRITES))
				pass(QDB_REPLAY_WRITES);
			refuse_while_replayed_run();
			break;
		case F_SET_CONFIG:
			/* Like SET.  Subscriptions and pg_dump call it when they connect. */
			break;
		default:
			if (must_pass(QDB_REPLAY_WRITES) && !qdb_is_plain_function(function))
				pass(QDB_REPLAY_WRITES);
	}
}

/* Logical replication and other workers write without the executor. */
static void
on_transaction(XactEvent event, void *arg)
{
	if (window != NULL && qdb_overtakes(pg_atomic_read_u32(&window->passed), QDB_REPLAY_WRITES))
		qdb_remove_transaction_callback(QDB_LAYER_REPLAY_WINDOW);
	else if ((event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE) && must_pass(QDB_REPLAY_WRITES) &&
			 TransactionIdIsValid(GetTopTransactionIdIfAny()))
		pass(QDB_REPLAY_WRITES);
}

void
qdb_install_replay_window(void)
{
	qdb_wrap_executor_start(QDB_LAYER_REPLAY_WINDOW, executor_start, &next_start);
	qdb_wrap_utility(QDB_LAYER_REPLAY_WINDOW, process_utility, &next_utility);
	qdb_wrap_object_access(QDB_LAYER_REPLAY_WINDOW, object_access, &next_access);
	qdb_add_transaction_callback(QDB_LAYER_REPLAY_WINDOW, on_transaction);
}
