/*-------------------------------------------------------------------------
 *
 * fixed_settings.c
 *		Shield our code from the settings of a session, a role or a database.
 *
 * Any role can change these for its session, and the owner of a database for all sessions and
 * workers in it.  sql/multimaster/92_rights.sql does the same for the functions that SQL calls.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/guc.h"

#include "multimaster/rights.h"
#include "net/peer_client.h"

/* These change the meaning of our statements, or show their plans, which can contain a peer's password. */
static const char *const for_statements[][2] = {
	{"search_path", "pg_catalog, pg_temp"},
	{"standard_conforming_strings", "on"},
	{"array_nulls", "on"},
	{"transform_null_equals", "off"},
	{"quote_all_identifiers", "off"},
	{"row_security", "on"},
	{"plpgsql.extra_errors", "none"},
	{"debug_print_parse", "off"},
	{"debug_print_rewritten", "off"},
	{"debug_print_plan", "off"},
};

/* These would stop a process that works for no user.  Every supported server has them. */
static const char *const for_processes[][2] = {
	{"role", "none"},
	{"default_transaction_read_only", "off"},
	{"exit_on_error", "off"},
	{"statement_timeout", "0"},
	{"lock_timeout", "0"},
	{"idle_in_transaction_session_timeout", "0"},
};

static const char *const for_values[][2] = {
	{"DateStyle", "ISO, MDY"},
	{"TimeZone", "UTC"},
	{"IntervalStyle", "postgres"},
	{"extra_float_digits", "1"},
	{"bytea_output", "hex"},
	{"lc_monetary", "C"},
	{"xmloption", "content"},
};

/* The settings last until the end of the current nesting level. */
void
qdb_use_fixed_settings(void)
{
	for (int i = 0; i < lengthof(for_statements); i++)
	{
		const char *value = GetConfigOption(for_statements[i][0], true, false);

		if (value != NULL && strcmp(value, for_statements[i][1]) != 0)
			(void) set_config_option(for_statements[i][0], for_statements[i][1], PGC_USERSET, PGC_S_SESSION,
									 GUC_ACTION_SAVE, true, 0, false);
	}
}

static void
override(const char *name, const char *value)
{
	if (GetConfigOption(name, true, false) != NULL)
		SetConfigOption(name, value, PGC_SUSET, PGC_S_OVERRIDE);
}

/* For apply workers and the peer worker. */
void
qdb_use_worker_settings(void)
{
	override("default_transaction_isolation", "read committed");
	for (int i = 0; i < lengthof(for_processes); i++)
		override(for_processes[i][0], for_processes[i][1]);
	for (int i = 0; i < lengthof(for_statements); i++)
		override(for_statements[i][0], for_statements[i][1]);
	for (int i = 0; i < lengthof(for_values); i++)
		override(for_values[i][0], for_values[i][1]);
	override("transaction_timeout", "0");
}

/* A connection string for our queries on a peer.  Options that it already has take precedence. */
char *
qdb_with_fixed_settings(const char *conninfo)
{
	PQconninfoOption *parsed = qdb_parse_conninfo(conninfo);
	StringInfo	options = makeStringInfo();
	StringInfo	result = makeStringInfo();

	if (parsed == NULL)
		return pstrdup(conninfo);
	appendStringInfoString(options, "-c standard_conforming_strings=on -c array_nulls=on");
	for (int i = 0; i < lengthof(for_processes); i++)
		appendStringInfo(options, " -c %s=%s", for_processes[i][0], for_processes[i][1]);
	for (const PQconninfoOption *option = parsed; option->keyword != NULL; option++)
	{
		if (option->val != NULL && strcmp(option->keyword, "options") == 0)
			appendStringInfo(options, " %s", option->val);
		else if (option->val != NULL)
			qdb_append_conninfo(result, option->keyword, option->val);
	}
	PQconninfoFree(parsed);
	qdb_append_conninfo(result, "options", options->data);
	return result->data;
}

/* What cannot be an option, because an older server would refuse the connection.  It can be empty. */
const char *
qdb_first_remote_command(int server_version)
{
	return server_version >= 170000 ? "SET transaction_timeout = 0; " : "";
}

/*
 * The first query on a connection to a peer, which refuses one that is too old.  If the extension has been dropped
 * there, a user could have made a schema and functions with our names.  The log and quantadb_peers show no hint.
 */
char *
qdb_first_remote_query(int server_version, const char *query)
{
	return psprintf("%sBEGIN; DO $$DECLARE "
					"version text := (SELECT extversion FROM pg_extension WHERE extname = 'quantadb_multimaster'); "
					"BEGIN IF version IS NULL THEN "
					"RAISE invalid_schema_name USING MESSAGE = 'extension \"quantadb_multimaster\" does not exist'; "
					"ELSIF version IN ('0.3.0', '0.4.0') THEN "
					"RAISE object_not_in_prerequisite_state USING MESSAGE = 'the region is older than version 0.5.0; "
					"install that release or a later one there, and run ALTER EXTENSION quantadb_multimaster UPDATE'; "
					"END IF; END$$; COMMIT; %s", qdb_first_remote_command(server_version), query);
}
