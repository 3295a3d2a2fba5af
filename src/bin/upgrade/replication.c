/*-------------------------------------------------------------------------
 *
 * replication.c
 *		Carry replication slots, subscriptions and origins over an upgrade.
 *
 * pg_upgrade keeps some of these, and only from PostgreSQL 17.  Instead, the old
 * server describes them as SQL statements, which then run in the converted copy.
 * They thereby become part of the package: every node has them before the upgrade
 * is decided, and no step is left for afterward.
 *
 * A logical slot starts again at the beginning of the new WAL.  Its consumer must
 * have confirmed all changes in the old WAL (slots/upgrade.c).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include "bin/upgrade/internal.h"

#define SCAN_MS			600000
#define POLL_MS			200
#define RECONNECT_MS	10000	/* twice a subscriber's default interval */

#define SUBSCRIPTIONS \
	"(SELECT *, format('(SELECT oid FROM pg_subscription WHERE subname = %s" \
	" AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database()))', " QDB_ENCODED("subname") ") AS new_oid" \
	" FROM pg_subscription WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())) AS s"

/* Column "failover" exists since 17. */
#define LOGICAL_SLOTS \
	"SELECT format('SELECT pg_create_logical_replication_slot(%L, %s, false, %L, %L)', slot_name, " QDB_ENCODED("plugin") ", two_phase," \
	" coalesce(to_jsonb(s) ->> 'failover', 'false')) FROM pg_replication_slots AS s WHERE database = current_database() AND slot_name = ANY ($1)"

/*
 * These run in each database.  A subscription has a new OID, and so its origin
 * has a new name.  Tables keep their OIDs.
 */
static const char *const subscription_queries[] = {
	"SELECT format('UPDATE pg_subscription SET subenabled = %L, subtwophasestate = %L, subskiplsn = %L WHERE oid = %s',"
	" subenabled, subtwophasestate, subskiplsn, new_oid) FROM " SUBSCRIPTIONS,

	"SELECT format('SELECT pg_replication_origin_advance(''pg_'' || oid, %L) FROM pg_subscription WHERE oid = %s',"
	" coalesce(remote_lsn, '0/0'), new_oid) FROM " SUBSCRIPTIONS " LEFT JOIN pg_replication_origin_status ON external_id = 'pg_' || s.oid",

	"SELECT format('SELECT binary_upgrade_add_sub_rel_state(subname, %s, %L, %L) FROM pg_subscription AS s WHERE oid = %s"
	" AND NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = s.oid AND srrelid = %1$s)', srrelid, srsubstate, srsublsn, new_oid)"
	" FROM " SUBSCRIPTIONS " JOIN pg_subscription_rel ON srsubid = s.oid",
};

/* Only subscriptions can have origins whose names begin with "pg_". */
static const char origins_query[] =
"SELECT format('SELECT pg_replication_origin_create(%1$s) WHERE pg_replication_origin_oid(%1$s) IS NULL', " QDB_ENCODED("roname") ")"
" || CASE WHEN remote_lsn IS NULL THEN '' ELSE format(E'\\nSELECT pg_replication_origin_advance(%s, %L)', " QDB_ENCODED("roname") ", remote_lsn) END"
" FROM pg_replication_origin LEFT JOIN pg_replication_origin_status ON local_id = roident WHERE left(roname, 3) <> 'pg_' ORDER BY roident";

static const char physical_slots_query[] =
"SELECT format('SELECT pg_create_physical_replication_slot(%L, %L)', slot_name, restart_lsn IS NOT NULL)"
" FROM pg_replication_slots WHERE slot_type = 'physical' AND slot_name = ANY ($1)";

/* Scripts to run, in this order, and the database of each. */
static QdbNames databases;
static QdbNames scripts;

static PGresult *
query(const char *sql)
{
	return qdb_require_result(qdb_cli_query(SCAN_MS, sql, QDB_CLI_END));
}

/* Appends one line for each row.  The parameter may be NULL. */
static char *
add_statements(char *script, PGconn *connection, const char *sql, const char *parameter)
{
	PGresult   *result = qdb_query_database(connection, sql, parameter);
	size_t		used = strlen(script);
	size_t		size = used + 1;

	for (int i = 0; i < PQntuples(result); i++)
		size += PQgetlength(result, i, 0) + 1;
	script = qdb_cli_allocated(realloc(script, size));
	for (int i = 0; i < PQntuples(result); i++)
		used += sprintf(script + used, "%s\n", PQgetvalue(result, i, 0));
	PQclear(result);
	return script;
}

static const char *
cluster_id(void)
{
	const char *identity = qdb_read_whole_file("quantadb/identity", NULL);
	const char *line = identity != NULL ? strstr(identity, "\ncluster=") : NULL;
	char		id[64];

	if (line == NULL || sscanf(line, "\ncluster=%63s", id) != 1)
		qdb_upgrade_fail(NULL, "file \"quantadb/identity\" is damaged");
	return qdb_format("%s", id);
}

static char *
describe_slot_list(PGconn *connection)
{
	const char *id = cluster_id();
	char	   *call = qdb_cli_qualify(qdb_format("SELECT quantadb_upgrade_keep_slots(%s::text)",
												  PQescapeLiteral(connection, id, strlen(id))));

	/* See QDB_ENCODED, which cannot be used for the name of a schema. */
	if (strchr(call, '\n') != NULL)
		qdb_upgrade_fail("Rename the schema.", "the name of the extension's schema contains a newline");
	return call;
}

/*
 * Logical slots follow all writes to their database, so that no consumer sees
 * those.  What belongs to no database is described with the one that we are connected to.
 */
static void
describe_database(const char *name, const char *slots, bool is_own)
{
	PGconn	   *connection = qdb_open_database(name);
	char	   *script = qdb_format("%s", "");

	for (size_t i = 0; i < lengthof(subscription_queries); i++)
		script = add_statements(script, connection, subscription_queries[i], NULL);
	if (is_own)
	{
		script = add_statements(script, connection, origins_query, NULL);
		script = add_statements(script, connection, physical_slots_query, slots);
	}
	script = add_statements(script, connection, LOGICAL_SLOTS, slots);
	if (is_own && strcmp(slots, "{}") != 0)
		script = qdb_format("%s%s\n", script, describe_slot_list(connection));
	if (script[0] != '\0')
	{
		qdb_add_name(&databases, PQdb(connection));
		qdb_add_name(&scripts, script);
	}
	PQfinish(connection);
}

/* The WAL is frozen, so this answer is final. */
static void
require_finished_consumers(void)
{
	PGresult   *behind = query("SELECT slot_name FROM quantadb_upgrade_slots(true) WHERE unconfirmed_lsn IS NOT NULL");

	if (PQntuples(behind) > 0)
		qdb_upgrade_fail("Make sure that the consumer is running, and run this command again.",
						 "the consumer of replication slot \"%s\" has not confirmed all changes", PQgetvalue(behind, 0, 0));
	PQclear(behind);
}

void
qdb_describe_replication(bool frozen)
{
	PGresult   *own = query("SELECT current_database(), ARRAY(SELECT slot_name FROM quantadb_upgrade_slots(false))");
	PGresult   *others = query("SELECT datname FROM pg_database WHERE datname <> current_database() AND"
							   " oid IN (SELECT subdbid FROM pg_subscription UNION SELECT datoid FROM pg_replication_slots)");

	if (frozen)
		require_finished_consumers();
	databases.count = scripts.count = 0;
	for (int i = 0; i < PQntuples(others); i++)
		describe_database(PQgetvalue(others, i, 0), PQgetvalue(own, 0, 1), false);
	describe_database(PQgetvalue(own, 0, 0), PQgetvalue(own, 0, 1), true);
	PQclear(others);
	PQclear(own);
}

void
qdb_restore_replication(void)
{
	for (size_t i = 0; i < scripts.count; i++)
	{
		if (!qdb_run_in_new_cluster(databases.items[i], scripts.items[i]))
			qdb_fail_with_output("Each output plugin must be installed for the new version, and be allowed by its output_plugin_libraries.",
								 qdb_format("could not keep the replication slots, origins and subscriptions of database \"%s\"", databases.items[i]));
	}
}

/* In the pause, this worker waits for the consumers.  It starts a moment after the first slot. */
static void
await_slot_worker(void)
{
	int64_t		deadline = qdb_cli_now_ms() + RECONNECT_MS;

	for (;; qdb_cli_sleep(POLL_MS))
	{
		PGresult   *waiting = query("SELECT FROM quantadb_upgrade_slots(false) WHERE NOT pg_is_in_recovery()"
									" AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'quantadb slots')");
		bool		missing = PQntuples(waiting) > 0;

		PQclear(waiting);
		if (!missing)
			return;
		if (qdb_cli_now_ms() > deadline)
			qdb_upgrade_fail("Increase max_worker_processes.", "cannot upgrade the cluster because no background worker is free for its replication slots");
	}
}

void
qdb_await_consumers(int64_t patience_ms)
{
	PGresult   *now = query("SELECT CASE WHEN pg_is_in_recovery() THEN '0/0' ELSE pg_current_wal_flush_lsn() END");
	int64_t		began = qdb_cli_now_ms();
	bool		announced = false;

	for (;; qdb_cli_sleep(POLL_MS))
	{
		int64_t		waited_ms = qdb_cli_now_ms() - began;
		PGresult   *behind = qdb_require_result(qdb_cli_query(SCAN_MS,
															  "SELECT slot_name, active FROM quantadb_upgrade_slots(NOT pg_is_in_recovery())"
															  " JOIN pg_replication_slots USING (slot_name) WHERE unconfirmed_lsn < $1 ORDER BY active, slot_name",
															  PQgetvalue(now, 0, 0), QDB_CLI_END));
		const char *slot;

		if (PQntuples(behind) == 0)
			break;
		slot = PQgetvalue(behind, 0, 0);
		qdb_check_interrupt();
		if (PQgetvalue(behind, 0, 1)[0] == 'f' && waited_ms > RECONNECT_MS)
			qdb_upgrade_fail("The new version cannot decode the old WAL. Start the consumer, or drop the slot.",
							 "cannot upgrade the cluster because replication slot \"%s\" has unconfirmed changes and no consumer", slot);
		if (waited_ms > patience_ms && waited_ms > RECONNECT_MS)
			qdb_upgrade_fail("The new version cannot decode the old WAL. Let the consumer catch up, or specify a greater --max-pause.",
							 "cannot upgrade the cluster because the consumer of replication slot \"%s\" is more than %.0f s behind",
							 slot, waited_ms / 1000.0);
		if (!announced && waited_ms > 1000)
		{
			qdb_cli_say("Waiting for the consumer of replication slot \"%s\". Writes continue.", slot);
			announced = true;
		}
		PQclear(behind);
	}
	PQclear(now);
	await_slot_worker();
}
