/*-------------------------------------------------------------------------
 *
 * replica_functions.c
 *		Decide whether a function in C is known to mean the same on a replica as on the primary.
 *
 * STABLE is not enough: such functions also report statistics, settings, transaction IDs and the process.  The
 * listed ones depend only on their arguments, the catalogs, the clock, and settings that both backends have.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/replica_functions.h"

#include <string.h>

#include "core/router/libraries.h"

/* A pattern can begin or end with an asterisk. */
static const char *const stable_symbols[] = {
	"now", "statement_timestamp", "time*", "date_*", "interval_*", "extract_*", "make_*", "in_range_*",
	"generate_series_*", "to_*", "*_to_char", "text*", "json*", "row_to_json*", "array_*", "enum_*", "numeric_*",
	"cash_*", "*_cash", "xml_*", "ts_*", "*to_tsquery", "get_current_ts_config", "*_in", "*_out", "reg*",
	"pg_convert*", "length_in_encoding", "getdatabaseencoding", "pg_client_encoding", "PG_char_to_encoding",
	"PG_encoding_to_char", "pg_typeof", "pg_collation_for", "pg_column_size",
	"current_database", "current_schema", "current_user", "session_user",
	"has_*", "pg_has_role_*", "row_security_active*", "aclexplode",
	"format_type", "oidvectortypes", "*_is_visible", "*_is_updatable", "pg_options_to_table", "pg_get_expr*",
	"pg_get_constraintdef*", "pg_get_function*", "pg_get_indexdef*", "pg_get_partkeydef", "pg_get_ruledef*",
	"pg_get_serial_sequence", "pg_get_triggerdef*", "pg_get_userbyid", "pg_get_viewdef*",
	NULL
};

/* A session that has set the seed is pinned. */
static const char *const volatile_symbols[] = {
	"clock_timestamp", "timeofday", "drandom", "gen_random_uuid", "pg_sleep", NULL
};

static const char stable_libraries[] = "citext hstore ltree pg_trgm postgis unaccent vector";

static bool
matches(const char *symbol, const char *pattern)
{
	size_t		length = strlen(symbol);
	size_t		fixed = strlen(pattern) - 1;

	if (pattern[0] == '*')
		return length >= fixed && strcmp(symbol + length - fixed, pattern + 1) == 0;
	return pattern[fixed] == '*' ? strncmp(symbol, pattern, fixed) == 0 : strcmp(symbol, pattern) == 0;
}

bool
qdb_builtin_runs_on_replica(const char *symbol, char volatility)
{
	if (volatility == 'i')
		return true;
	for (const char *const *pattern = volatility == 's' ? stable_symbols : volatile_symbols; *pattern; pattern++)
	{
		if (matches(symbol, *pattern))
			return true;
	}
	return false;
}

/* A library that may keep state pins the session, and its response is then not accepted. */
bool
qdb_library_runs_on_replica(const char *path, char volatility)
{
	return volatility == 'i' || (volatility == 's' && qdb_library_is_listed(path, stable_libraries));
}

/* These have no default that the primary could pass on. */
bool
qdb_setting_is_always_equal(const char *name)
{
	return matches(name, "role") || matches(name, "session_authorization") || matches(name, "server_encoding");
}

/* Any user can set these, and they do not affect how a read waits or what is sent to the client. */
bool
qdb_setting_may_be_local(const char *name)
{
	return matches(name, "role") || matches(name, "row_security") || matches(name, "search_path");
}
