/*-------------------------------------------------------------------------
 *
 * peer_query.c
 *		SQL functions that run a query on a peer, now or when the transaction aborts.
 *
 * A connection is kept until the end of the transaction.  It is never reopened silently, so a
 * caller knows that its queries reached the same primary unless one of them failed.
 *
 * Process: backends.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"

#include "base/base.h"
#include "multimaster/peers.h"
#include "multimaster/rights.h"
#include "net/peer_client.h"

#define UNDO_TIMEOUT_US		(15 * INT64CONST(1000000))

typedef struct Connection
{
	struct Connection *next;
	char	   *conninfo;
	PGconn	   *conn;
	bool		usable;			/* false during a query, and after one failed */
} Connection;

typedef struct Undo
{
	struct Undo *next;
	SubTransactionId subtransaction;
	char	   *peer;
	char	   *conninfo;
	char	   *query;
} Undo;

/* Both lists are in TopTransactionContext, newest first. */
static Connection *connections = NULL;
static Undo *undos = NULL;

PG_FUNCTION_INFO_V1(qdb_sql_peer_query);
PG_FUNCTION_INFO_V1(qdb_sql_peer_query_on_abort);

static void
close_connections(bool all)
{
	for (Connection *connection = connections; connection != NULL; connection = connection->next)
	{
		if (all || !connection->usable)
		{
			PQfinish(connection->conn);
			connection->conn = NULL;
		}
	}
	if (all)
		connections = NULL;
}

/* Subtransaction IDs grow, so those from "first" on belong to the subtransaction or to its children. */
static void
run_undos(SubTransactionId first)
{
	while (undos != NULL && undos->subtransaction >= first)
	{
		Undo	   *undo = undos;
		int64		deadline = qdb_now_us() + UNDO_TIMEOUT_US;
		QdbPeerError error;
		PGconn	   *conn;

		undos = undo->next;
		conn = qdb_connect_to_peer(undo->conninfo, deadline, NULL, &error);
		if (conn == NULL || !qdb_query_peer(conn, undo->query, deadline, NULL, NULL, &error))
			ereport(WARNING,
					(errcode(error.sqlstate),
					 errmsg("could not undo a change on peer \"%s\": %s", undo->peer, error.message),
					 errdetail("The peer was to run: %s", undo->query),
					 errhint("A fence ends by itself. To remove a slot, repeat the call, or call quantadb_remove_peer() on the peer.")));
		PQfinish(conn);
	}
}

void
qdb_forbid_prepare_with_undos(void)
{
	if (undos != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot prepare a transaction that has created a replication slot or a fence on a peer")));
}

static void
on_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_PREPARE)
		qdb_forbid_prepare_with_undos();
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE || event == XACT_EVENT_PARALLEL_PRE_COMMIT)
		return;
	close_connections(true);
	if (event == XACT_EVENT_ABORT)
		run_undos(InvalidSubTransactionId);
	undos = NULL;
}

static void
on_subtransaction(SubXactEvent event, SubTransactionId subtransaction, SubTransactionId parent, void *arg)
{
	if (event != SUBXACT_EVENT_ABORT_SUB)
		return;
	close_connections(false);
	run_undos(subtransaction);
}

static void
register_callbacks(void)
{
	static bool registered = false;

	if (registered)
		return;
	RegisterXactCallback(on_transaction, NULL);
	RegisterSubXactCallback(on_subtransaction, NULL);
	registered = true;
}

static char *
keep_argument(FunctionCallInfo fcinfo, int n)
{
	return MemoryContextStrdup(TopTransactionContext, text_to_cstring(PG_GETARG_TEXT_PP(n)));
}

static Connection *
find_connection(const char *conninfo)
{
	Connection *connection;

	for (connection = connections; connection != NULL; connection = connection->next)
	{
		if (strcmp(connection->conninfo, conninfo) == 0)
			return connection;
	}
	connection = MemoryContextAllocZero(TopTransactionContext, sizeof(Connection));
	connection->conninfo = MemoryContextStrdup(TopTransactionContext, conninfo);
	connection->next = connections;
	connections = connection;
	return connection;
}

static void
store_row(const char *value, void *arg)
{
	ReturnSetInfo *result = arg;
	bool		isnull = value == NULL;
	Datum		datum = (Datum) 0;

	if (!isnull)
	{
		pg_verifymbstr(value, strlen(value), false);
		datum = CStringGetTextDatum(value);
	}
	tuplestore_putvalues(result->setResult, result->setDesc, &datum, &isnull);
	if (!isnull)
		pfree(DatumGetPointer(datum));
}

/* quantadb_mm.query(peer, conninfo, query, timeout_ms); a timeout of 0 limits only the time to connect. */
Datum
qdb_sql_peer_query(PG_FUNCTION_ARGS)
{
	char	   *peer = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *conninfo = text_to_cstring(PG_GETARG_TEXT_PP(1));
	char	   *query = text_to_cstring(PG_GETARG_TEXT_PP(2));
	int64		timeout_ms = PG_GETARG_INT32(3);
	int64		deadline = timeout_ms > 0 ? qdb_now_us() + timeout_ms * 1000 : QDB_NO_DEADLINE;
	Connection *connection;
	QdbPeerError error;

	register_callbacks();
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	connection = find_connection(conninfo);
	if (connection->conn == NULL)
	{
		connection->conn = qdb_connect_to_peer(qdb_with_fixed_settings(conninfo), deadline, NULL, &error);
		query = qdb_first_remote_query(PQserverVersion(connection->conn), query);
	}
	connection->usable = false;
	if (connection->conn == NULL || !qdb_query_peer(connection->conn, query, deadline, store_row, fcinfo->resultinfo, &error))
		ereport(ERROR,
				(errcode(error.sqlstate),
				 errmsg("peer \"%s\": %s", peer, error.message),
				 error.detail != NULL ? errdetail_internal("%s", error.detail) : 0,
				 error.hint != NULL ? errhint("%s", error.hint) : 0));
	connection->usable = true;
	return (Datum) 0;
}

/* quantadb_mm.query_on_abort(peer, conninfo, query), to remove a slot or a fence. */
Datum
qdb_sql_peer_query_on_abort(PG_FUNCTION_ARGS)
{
	Undo	   *undo = MemoryContextAlloc(TopTransactionContext, sizeof(Undo));

	register_callbacks();
	undo->subtransaction = GetCurrentSubTransactionId();
	undo->peer = keep_argument(fcinfo, 0);
	undo->conninfo = MemoryContextStrdup(TopTransactionContext, qdb_with_fixed_settings(keep_argument(fcinfo, 1)));
	undo->query = keep_argument(fcinfo, 2);
	undo->next = undos;
	undos = undo;
	PG_RETURN_VOID();
}
