/*-------------------------------------------------------------------------
 *
 * checksums.c
 *		quantadb checksums: enable data checksums on one member after another.
 *
 * Every clone enables them, so this reclones the standbys that lack them, switches over, and reclones the former
 * primary.  Each step follows from what the members say at that time, so an interrupted run can be repeated.
 *
 * A clone would give a wrong page of its source a valid checksum, and replace a good copy with it.  The members are
 * therefore compared first.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bin/cli.h"

#define POLL_MS			200
#define QUIET_MS		10000
#define VERIFY_MS		(INT64_C(20) * 24 * 3600 * 1000)

/* Returns a reason to wait, or NULL, and a value that changes with any progress. */
static const char *const unsettled_query =
"SELECT coalesce(min('node ' || name || CASE WHEN state = 'replica' THEN ' is behind' ELSE ' is not streaming' END)"
"   FILTER (WHERE state NOT IN ('primary', 'replica') OR lag_bytes > 16 * 1024 * 1024),"
"  CASE WHEN NOT bool_or(state = 'primary') THEN 'there is no primary' END,"
"  CASE WHEN count(*) FILTER (WHERE state = 'primary') > 1 THEN 'the former primary has not restarted' END,"
"  CASE WHEN $1::bool AND NOT bool_or(eligible AND state = 'replica') THEN 'no standby can become the primary' END),"
" sum(resync_done) FROM quantadb_nodes WHERE role <> 'router'";

/* The best successor comes first, and the primary last. */
static const char *const members_query =
"SELECT name, host, sql_port, state = 'primary', role = 'voter' AND priority > 0 FROM quantadb_nodes"
" WHERE role NOT IN ('witness', 'router') ORDER BY 4, eligible DESC,"
" region IS DISTINCT FROM (SELECT min(region) FROM quantadb_nodes WHERE state = 'primary'), priority DESC, name";

enum
{
	MEMBER_NAME, MEMBER_HOST, MEMBER_PORT, MEMBER_IS_PRIMARY, MEMBER_CAN_LEAD
};

static const char *const own_query =
"SELECT node, current_setting('data_checksums'), current_setting('quantadb.require_checksums', true),"
" current_database(), (SELECT sql_port FROM quantadb_nodes WHERE name = node) FROM quantadb_status()";

enum
{
	OWN_NAME, OWN_CHECKSUMS, OWN_REQUIRED, OWN_DATABASE, OWN_PORT
};

/* How the user has connected. */
static struct
{
	char	   *options;		/* as a connection string */
	char	   *node;			/* the member at that address, or "" */
}			given;

static bool
is(const PGresult *result, int row, int column, const char *value)
{
	return strcmp(PQgetvalue(result, row, column), value) == 0;
}

static void
put_option(FILE *out, const char *keyword, const char *value)
{
	fprintf(out, " %s='", keyword);
	for (; *value != '\0'; value++)
		fprintf(out, "%s%c", *value == '\'' || *value == '\\' ? "\\" : "", *value);
	fputc('\'', out);
}

static bool
remember_connection(void)
{
	PGresult   *own = qdb_cli_query(QDB_CLI_QUERY_MS, own_query, QDB_CLI_END);
	PQconninfoOption *options;
	PGconn	   *twin;
	bool		direct;
	size_t		size;
	FILE	   *out;

	if (own == NULL)
		return false;
	twin = qdb_cli_allocated(qdb_cli_connect_to_database(PQgetvalue(own, 0, OWN_DATABASE)));
	options = qdb_cli_allocated(PQconninfo(twin));
	out = qdb_cli_allocated(open_memstream(&given.options, &size));
	for (const PQconninfoOption *option = options; option->keyword != NULL; option++)
	{
		if (option->val != NULL)
			put_option(out, option->keyword, option->val);
	}
	(void) qdb_cli_allocated(fclose(out) == 0 ? given.options : NULL);
	direct = qdb_cli_is_connected_to(PQgetvalue(own, 0, OWN_PORT));
	given.node = qdb_format("%s", direct ? PQgetvalue(own, 0, OWN_NAME) : "");
	PQconninfoFree(options);
	PQfinish(twin);
	PQclear(own);
	return true;
}

/* A connection string in --dbname overrides the other options.  The user's own address may be a socket. */
static void
turn_to(const PGresult *members, int row)
{
	static char *argument = NULL;
	char	   *argv[] = {NULL, NULL, NULL};
	size_t		size;
	FILE	   *out;

	free(argument);
	out = qdb_cli_allocated(open_memstream(&argument, &size));
	fprintf(out, "--dbname=%s target_session_attrs=any", given.options);
	if (!is(members, row, MEMBER_NAME, given.node))
	{
		put_option(out, "host", PQgetvalue(members, row, MEMBER_HOST));
		put_option(out, "hostaddr", "");
		put_option(out, "port", PQgetvalue(members, row, MEMBER_PORT));
	}
	argv[1] = qdb_cli_allocated(fclose(out) == 0 ? argument : NULL);
	(void) qdb_cli_parse_options(2, argv, false);
	qdb_cli_disconnect();
}

/* Commits wait for a voter that is behind as soon as another one is cloned. */
static bool
await_members(bool needs_successor)
{
	int64_t		advanced_ms = qdb_cli_now_ms();
	char		copied[32] = "";
	char		shown[256] = "";

	for (;; qdb_cli_sleep(POLL_MS))
	{
		PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, unsettled_query, needs_successor ? "t" : "f", QDB_CLI_END);
		char		why[sizeof(shown)];

		snprintf(why, sizeof(why), "%s", result != NULL ? PQgetvalue(result, 0, 0) : "no server answers");
		if (result != NULL && !is(result, 0, 1, copied))
		{
			snprintf(copied, sizeof(copied), "%s", PQgetvalue(result, 0, 1));
			advanced_ms = qdb_cli_now_ms();
		}
		PQclear(result);
		if (why[0] == '\0')
			return true;
		if (qdb_cli_now_ms() - advanced_ms > qdb_cli_duration("timeout", 600000))
		{
			qdb_cli_error("timed out waiting for the next step, because %s", why);
			qdb_cli_hint("Run the command again when all members are streaming.");
			return false;
		}
		if ((copied[0] != '\0' || qdb_cli_now_ms() - advanced_ms > QUIET_MS) && strcmp(why, shown) != 0)
			qdb_cli_say("Waiting, because %s.", strcpy(shown, why));
	}
}

static QdbExit
ask_member(const PGresult *members, int row, bool *lacks)
{
	const char *name = PQgetvalue(members, row, MEMBER_NAME);
	QdbExit		status = QDB_EXIT_FAILED;
	PGresult   *own;

	turn_to(members, row);
	own = qdb_cli_query(QDB_CLI_QUERY_MS, own_query, QDB_CLI_END);
	if (own == NULL)
	{
		status = qdb_cli_report_failure();
		qdb_cli_hint("This command logs in to each member, and could not use node \"%s\".", name);
		return status;
	}
	*lacks = is(own, 0, OWN_CHECKSUMS, "off");
	if (!is(own, 0, OWN_NAME, name))
		qdb_cli_error("the address of node \"%s\" leads to another server from here", name);
	else if (*lacks && !is(own, 0, OWN_REQUIRED, "on"))
	{
		qdb_cli_error("a clone would not enable data checksums on node \"%s\"", name);
		qdb_cli_hint("%s", PQgetisnull(own, 0, OWN_REQUIRED) ? "Upgrade QuantaDB on all members first." :
					 "Turn on \"quantadb.require_checksums\" there, and reload the configuration.");
	}
	else
		status = QDB_EXIT_OK;
	PQclear(own);
	return status;
}

/* Sets *next to the first member without checksums, or to -1.  Leaves the connection at the primary. */
static QdbExit
survey(const PGresult *members, int *next)
{
	bool		has_successor = false;
	bool		lacks = false;

	*next = -1;
	for (int row = 0; row < PQntuples(members); row++)
	{
		QdbExit		status = ask_member(members, row, &lacks);

		if (status != QDB_EXIT_OK)
			return status;
		if (lacks && *next < 0)
			*next = row;
		has_successor |= is(members, row, MEMBER_CAN_LEAD, "t") && !is(members, row, MEMBER_IS_PRIMARY, "t");
	}
	if (!lacks || has_successor)
		return QDB_EXIT_OK;
	qdb_cli_error("cannot enable data checksums without downtime: no other member can become the primary");
	qdb_cli_hint("Add voters, or stop the server and run \"pg_checksums --enable\" on its data directory.");
	return QDB_EXIT_FAILED;
}

static QdbExit
compare_members(void)
{
	PGresult   *result;
	bool		equal;

	qdb_cli_say("Comparing the members.");
	PQclear(qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT count(set_config(name, '0', false)) FROM pg_settings"
						  " WHERE name IN ('statement_timeout', 'transaction_timeout')", QDB_CLI_END));
	result = qdb_cli_query(VERIFY_MS, "SELECT quantadb_verify(false, 0, '60 s'::interval) ->> 'result'", QDB_CLI_END);
	if (result == NULL)
		return qdb_cli_report_failure();
	equal = is(result, 0, 0, "equal");
	if (!equal)
	{
		qdb_cli_error("%s", is(result, 0, 0, "incomplete") ? "could not compare the members completely" :
					  "the members differ, and a clone could replace the good copy");
		qdb_cli_hint("Run \"quantadb verify\" and follow its advice. Then run this command again.");
	}
	PQclear(result);
	return equal ? QDB_EXIT_OK : QDB_EXIT_FAILED;
}

static QdbExit
switch_over(void)
{
	PGresult   *members;
	char	   *target;
	QdbExit		status;

	if (!await_members(true))
		return QDB_EXIT_UNKNOWN;
	members = qdb_cli_query(QDB_CLI_QUERY_MS, members_query, QDB_CLI_END);
	if (members == NULL)
		return qdb_cli_report_failure();
	target = PQgetvalue(members, 0, MEMBER_NAME);
	turn_to(members, 0);
	status = qdb_cli_switchover.run(1, &target);
	PQclear(members);
	return status;
}

static QdbExit
take_step(const PGresult *members, bool compare, bool *done)
{
	int			next;
	QdbExit		status = survey(members, &next);
	char	   *name;

	*done = next < 0;
	if (status == QDB_EXIT_OK && !*done && compare)
		status = compare_members();
	if (status != QDB_EXIT_OK || *done)
		return status;
	if (is(members, next, MEMBER_IS_PRIMARY, "t"))
		return switch_over();
	name = PQgetvalue(members, next, MEMBER_NAME);
	turn_to(members, next);
	return qdb_cli_reclone.run(1, &name);
}

static QdbExit
run_checksums(int count, char **arguments)
{
	bool		compare = qdb_cli_option("no-verify") == NULL;
	QdbExit		status = QDB_EXIT_OK;
	bool		done = false;

	/* That command asks for --force, which the user cannot have given. */
	qdb_cli_add_options(qdb_cli_switchover.options);
	(void) qdb_cli_duration("timeout", 0);
	if (!remember_connection())
		return qdb_cli_report_failure();
	for (; status == QDB_EXIT_OK && !done; compare = false)
	{
		PGresult   *members;

		if (!await_members(false))
			return QDB_EXIT_UNKNOWN;
		members = qdb_cli_query(QDB_CLI_QUERY_MS, members_query, QDB_CLI_END);
		if (members == NULL)
			return qdb_cli_report_failure();
		if (PQntuples(members) == 0)
		{
			qdb_cli_error("this server is not a member of a cluster");
			status = QDB_EXIT_UNKNOWN;
		}
		else
			status = take_step(members, compare, &done);
		PQclear(members);
	}
	if (status == QDB_EXIT_OK)
		qdb_cli_say("All members have data checksums.");
	return status;
}

static const QdbCliOption options[] = {
	{"no-verify", 0, NULL, "do not compare the members first; can spread damage"},
	{"timeout", 0, "SECONDS", "time to wait while a step makes no progress (default: 600)"},
	{NULL}
};

const QdbCliCommand qdb_cli_checksums = {
	.name = "checksums",
	.help = "enable data checksums on all members, one at a time",
	.options = options,
	.run = run_checksums
};
