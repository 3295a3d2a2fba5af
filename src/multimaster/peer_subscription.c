/*-------------------------------------------------------------------------
 *
 * peer_subscription.c
 *		The subscription to a peer: its connection string, and how its apply worker connects.
 *
 * The connection string carries a tag with the cluster IDs of both sides, the slot's name and, since
 * release 0.4.0, the OID of the subscriber's database.  An apply worker that finds the tag starts the
 * database's peer worker when it is due (peer_worker.c), and does three things before it connects:
 *
 * 1. It finds the peer's primary, without waiting forever for a silent host (peer_client.c).
 * 2. It stops if either cluster ID has changed, because that side can have lost commits (see
 *    qdb_cluster_history()).  The slot and the replication origin would then skip changes silently.
 *    It also stops in a copy of the database, which would take the original's changes.
 *    It tells the peer its position, so that the peer can notice a rollback (rollback.c).
 * 3. It ends the walsender that still holds the slot for a former primary of this region, which
 *    would otherwise stay until wal_sender_timeout.
 *
 * Process: backends and apply workers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "access/xloginsert.h"
#include "catalog/pg_control.h"
#include "nodes/parsenodes.h"
#include "parser/parser.h"
#include "replication/logicalworker.h"
#include "replication/origin.h"
#include "tcop/utility.h"
#include "utils/pg_lsn.h"

#include "base/base.h"
#include "base/rows.h"
#include "multimaster/peers.h"
#include "multimaster/rights.h"
#include "net/peer_client.h"
#include "server/hooks.h"
#include "server/receiver.h"

/* libpqwalreceiver overrides this option, so its value reaches no server. */
#define TAG_KEYWORD			"fallback_application_name"
#define TAG_FORMAT			"quantadb_peer %63s %63s %63s %u"
#define TAG_PART_SIZE		64
#define ATTACH_TIMEOUT_US	(30 * INT64CONST(1000000))

/* With these, a machine that has disappeared is noticed after five seconds. */
static const char *const defaults[][2] = {
	{"keepalives_idle", "2"},
	{"keepalives_interval", "1"},
	{"tcp_user_timeout", "5000"},
};

typedef struct Tag
{
	char		local[TAG_PART_SIZE];
	char		remote[TAG_PART_SIZE];
	char		slot[TAG_PART_SIZE];
	Oid			database;
} Tag;

static bool applies_peer = false;
static const WalReceiverFunctionsType *next_functions = NULL;
static WalReceiverFunctionsType functions;

PG_FUNCTION_INFO_V1(qdb_sql_peer_cluster);
PG_FUNCTION_INFO_V1(qdb_sql_peer_conninfo);
PG_FUNCTION_INFO_V1(qdb_sql_peer_execute);
PG_FUNCTION_INFO_V1(qdb_sql_peer_mark_wal);

/* quantadb_mm.cluster(OUT id, OUT name, OUT async) */
Datum
qdb_sql_peer_cluster(PG_FUNCTION_ARGS)
{
	char		name[QDB_NAME_SIZE] = "";
	bool		async = false;

	if (qdb_shared != NULL && qdb_shared->member)
	{
		LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
		strlcpy(name, qdb_shared->state.cluster_name, sizeof(name));
		async = qdb_is_async(&qdb_shared->state);
		LWLockRelease(qdb_shared->state_lock);
	}
	return QDB_FORM_ROW(fcinfo, QDB_LOCAL(qdb_cluster_history()), QDB_LOCAL(name[0] != '\0' ? name : NULL),
						QDB_BOOL(async));
}

/* quantadb_mm.conninfo(conninfo, dbname, tag): the user's string or URI as keywords, with our defaults. */
Datum
qdb_sql_peer_conninfo(PG_FUNCTION_ARGS)
{
	char	   *dbname = text_to_cstring(PG_GETARG_TEXT_PP(1));
	char	   *tag = text_to_cstring(PG_GETARG_TEXT_PP(2));
	PQconninfoOption *options = qdb_parse_conninfo(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	StringInfoData result;
	bool		has_server;

	if (options == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("invalid connection string"),
				 errhint("Use a libpq connection string or URI, such as \"host=10.1.0.1,10.1.0.2,10.1.0.3 user=peer\".")));
	initStringInfo(&result);
	for (const PQconninfoOption *option = options; option->keyword != NULL; option++)
	{
		if (option->val != NULL && strcmp(option->keyword, TAG_KEYWORD) != 0 &&
			strcmp(option->keyword, "target_session_attrs") != 0 && strcmp(option->keyword, "replication") != 0)
			qdb_append_conninfo(&result, option->keyword, option->val);
	}
	for (int i = 0; i < lengthof(defaults); i++)
	{
		if (qdb_conninfo_value(options, defaults[i][0]) == NULL)
			qdb_append_conninfo(&result, defaults[i][0], defaults[i][1]);
	}
	if (qdb_conninfo_value(options, "dbname") == NULL && qdb_conninfo_value(options, "service") == NULL)
		qdb_append_conninfo(&result, "dbname", dbname);
	has_server = qdb_conninfo_value(options, "host") != NULL || qdb_conninfo_value(options, "hostaddr") != NULL ||
		qdb_conninfo_value(options, "service") != NULL;
	PQconninfoFree(options);
	if (!has_server)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string names no host"),
				 errhint("List all nodes of the peer, as in \"host=10.1.0.1,10.1.0.2,10.1.0.3 user=peer\".")));
	qdb_append_conninfo(&result, "target_session_attrs", "read-write");
	if (tag[0] != '\0')
		qdb_append_conninfo(&result, TAG_KEYWORD, psprintf("quantadb_peer %s %u", tag, MyDatabaseId));
	PG_RETURN_TEXT_P(cstring_to_text(result.data));
}

/*
 * quantadb_mm.execute_with(command, conninfo): CREATE or ALTER SUBSCRIPTION with a connection string
 * that is not in the command's text, which error contexts and pg_stat_statements would show.
 */
Datum
qdb_sql_peer_execute(PG_FUNCTION_ARGS)
{
	char	   *command = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *conninfo = text_to_cstring(PG_GETARG_TEXT_PP(1));
	List	   *parsed = raw_parser(command, RAW_PARSE_DEFAULT);
	Node	   *statement = list_length(parsed) == 1 ? linitial_node(RawStmt, parsed)->stmt : NULL;
	PlannedStmt *plan = makeNode(PlannedStmt);

	if (statement != NULL && IsA(statement, CreateSubscriptionStmt))
		((CreateSubscriptionStmt *) statement)->conninfo = conninfo;
	else if (statement != NULL && IsA(statement, AlterSubscriptionStmt))
		((AlterSubscriptionStmt *) statement)->conninfo = conninfo;
	else
		elog(ERROR, "expected one CREATE SUBSCRIPTION or ALTER SUBSCRIPTION command");
	plan->commandType = CMD_UTILITY;
	plan->utilityStmt = statement;
	plan->stmt_location = -1;
	ProcessUtility(plan, command, false, PROCESS_UTILITY_QUERY, NULL, NULL, None_Receiver, NULL);
	CommandCounterIncrement();
	PG_RETURN_VOID();
}

/*
 * quantadb_mm.mark_wal(): a position after every commit so far that a slot is sure to reach.  The
 * insert position can lie beyond a page header, and the flush position before an asynchronous commit.
 */
Datum
qdb_sql_peer_mark_wal(PG_FUNCTION_ARGS)
{
	char		nothing = 0;
	XLogRecPtr	end;

	PreventCommandDuringRecovery("quantadb_wait_for_peers()");
	XLogBeginInsert();
	XLogRegisterData(&nothing, sizeof(nothing));
	end = XLogInsert(RM_XLOG_ID, XLOG_NOOP);
	XLogFlush(end);
	PG_RETURN_LSN(end);
}

static bool
read_tag(const char *conninfo, Tag *tag)
{
	PQconninfoOption *options = qdb_parse_conninfo(conninfo);
	const char *text = options != NULL ? qdb_conninfo_value(options, TAG_KEYWORD) : NULL;
	bool		found;

	tag->database = MyDatabaseId;
	found = text != NULL && sscanf(text, TAG_FORMAT, tag->local, tag->remote, tag->slot, &tag->database) >= 3;
	PQconninfoFree(options);
	return found;
}

/* Returns the connection string of the peer's primary, or NULL with a message in *err. */
static char *
attach(const char *conninfo, const Tag *tag, char **err)
{
	XLogRecPtr	received = applies_peer ? replorigin_session_get_progress(false) : InvalidXLogRecPtr;
	char	   *query = psprintf("SET quantadb_mm.received = '%X/%X'; SELECT quantadb_mm.attach(%s, %s)",
								 LSN_FORMAT_ARGS(received), quote_literal_cstr(tag->slot),
								 quote_literal_cstr(tag->remote));
	char	   *chosen = NULL;
	QdbPeerError error;
	PGconn	   *conn;
	volatile bool attached = false;

	if (!qdb_may_write())
	{
		*err = pstrdup("this node is not accepting writes");
		return NULL;
	}
	if (strcmp(tag->local, qdb_cluster_history()) != 0 || tag->database != MyDatabaseId)
	{
		*err = pstrdup("this region can lack changes after a restore, recovery or forced switchover; call quantadb_resync_peer()");
		return NULL;
	}
	conn = qdb_connect_to_peer(qdb_with_fixed_settings(conninfo), QDB_NO_DEADLINE, &chosen, &error);
	query = qdb_first_remote_query(PQserverVersion(conn), query);
	PG_TRY();
	{
		attached = conn != NULL && qdb_query_peer(conn, query, qdb_now_us() + ATTACH_TIMEOUT_US, NULL, NULL, &error);
	}
	PG_FINALLY();
	{
		PQfinish(conn);
	}
	PG_END_TRY();

	/* The walsender may not get our options, and can then seem read-only. */
	if (attached)
		return psprintf("%s target_session_attrs=primary", chosen);
	*err = error.detail != NULL ? psprintf("%s: %s", error.message, error.detail) : error.message;
	return NULL;
}

static WalReceiverConn *
connect_to_publisher(QDB_WALRCV_CONNECT_PARAMS)
{
	Tag			tag;
	WalReceiverConn *conn;
	const char *command;

	if (QDB_WALRCV_IS_PHYSICAL || !read_tag(conninfo, &tag))
		return (next_functions->walrcv_connect) (QDB_WALRCV_CONNECT_ARGS);

	/* Any role that can subscribe could write a tag, and attach() would connect without its password. */
	if (QDB_WALRCV_NEEDS_PASSWORD)
	{
		*err = pstrdup("the subscription to a peer must be owned by a superuser");
		return NULL;
	}
	applies_peer = IsLogicalWorker();
	if (applies_peer)
	{
		qdb_use_worker_settings();
		qdb_keep_peer_worker();
	}
	conninfo = attach(conninfo, &tag, err);
	conn = conninfo != NULL ? (next_functions->walrcv_connect) (QDB_WALRCV_CONNECT_ARGS) : NULL;

	/* If this fails, so does the caller's next command. */
	if (conn != NULL && (command = qdb_first_remote_command(walrcv_server_version(conn)))[0] != '\0')
		walrcv_clear_result(walrcv_exec(conn, command, 0, NULL));
	return conn;
}

/* An apply worker comes here at least once a second. */
static int
receive_from_publisher(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	int			length = (next_functions->walrcv_receive) (conn, buffer, wait_fd);

	if (applies_peer && length == 0)
		qdb_keep_peer_worker();
	return length;
}

void
qdb_install_peer_subscriptions(void)
{
	functions.walrcv_connect = connect_to_publisher;
	functions.walrcv_receive = receive_from_publisher;
	next_functions = qdb_wrap_receiver(QDB_LAYER_PEER_SUBSCRIPTIONS, &functions);
}
