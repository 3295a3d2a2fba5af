/*-------------------------------------------------------------------------
 *
 * coordination.c
 *		C functions for the SQL code that acts at a commit, or waits for other transactions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "utils/snapmgr.h"

#include "multimaster/engine.h"
#include "multimaster/peers.h"

PG_FUNCTION_INFO_V1(qdb_sql_finish_at_commit);
PG_FUNCTION_INFO_V1(qdb_sql_wake_peer_worker);
PG_FUNCTION_INFO_V1(qdb_sql_await_writers);
PG_FUNCTION_INFO_V1(qdb_sql_has_arrivals);

static QdbStatement finish_call = {"SELECT quantadb_mm.finish_transaction()"};

/* For the current transaction. */
static bool must_finish = false;
static bool must_wake = false;

static void
finish_transaction(void)
{
	PushActiveSnapshot(GetTransactionSnapshot());
	qdb_call_internal(&finish_call, NULL, NULL);
	PopActiveSnapshot();
}

static void
on_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
	{
		if (must_finish)
			finish_transaction();
		if (event == XACT_EVENT_PRE_PREPARE)
			qdb_forbid_prepare_with_undos();
		return;
	}
	if (must_wake && event == XACT_EVENT_COMMIT)
		qdb_hasten_peer_visit(MyDatabaseId, 0);
	must_finish = must_wake = false;
}

static void
register_callback(void)
{
	static bool registered = false;

	if (!registered)
		RegisterXactCallback(on_transaction, NULL);
	registered = true;
}

/* quantadb_mm.finish_at_commit(): call finish_transaction() after the deferred triggers. */
Datum
qdb_sql_finish_at_commit(PG_FUNCTION_ARGS)
{
	register_callback();
	must_finish = true;
	PG_RETURN_VOID();
}

/* quantadb_mm.wake_worker(): start the peer worker when this transaction has committed. */
Datum
qdb_sql_wake_peer_worker(PG_FUNCTION_ARGS)
{
	register_callback();
	must_wake = true;
	PG_RETURN_VOID();
}

/* quantadb_mm.await_writers(relation): unlike LOCK, this does not keep new writers waiting. */
Datum
qdb_sql_await_writers(PG_FUNCTION_ARGS)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, PG_GETARG_OID(0));
	WaitForLockers(tag, ShareLock, false);
	PG_RETURN_VOID();
}

/* The released scripts name this symbol.  Its callers are refused earlier; see require_migrations() in ddl.c. */
Datum
qdb_sql_has_arrivals(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(true);
}
