/*-------------------------------------------------------------------------
 *
 * shard_check.c
 *		Decide whether a member's settings are fit for a group of a sharded database.
 *
 * Any member can become the primary, so each must pass.  A setting that the member does not report,
 * because it is in quantadb.ignore_differences, is not checked.
 *
 *-------------------------------------------------------------------------
 */
#include "core/shards/shard_check.h"

#include <stdio.h>
#include <string.h>

#include "core/config/differences.h"

/* Does a libpq connection string refuse a server without TLS?  The last sslmode counts. */
static bool
demands_tls(const char *conninfo)
{
	bool		demands = false;

	for (const char *at = strstr(conninfo, "sslmode"); at != NULL; at = strstr(at + 1, "sslmode"))
	{
		const char *value = at + strlen("sslmode");

		value += strspn(value, " \t");
		if (*value != '=' || (at > conninfo && strchr(" \t'", at[-1]) == NULL))
			continue;
		value += strspn(value, "= \t'");
		demands = strncmp(value, "require", strlen("require")) == 0 || strncmp(value, "verify-", strlen("verify-")) == 0;
	}
	return demands;
}

bool
qdb_member_fits_shard(const char *config, const char *citus_version, char *why, size_t size)
{
	QdbConfigItem item;

	if (config[0] == '\0')
		snprintf(why, size, "has not reported its settings; start it or remove it");
	else if (!qdb_config_find(config, QDB_CITUS_VERSION, &item))
		snprintf(why, size, "has not loaded Citus; set shared_preload_libraries = 'citus, quantadb'");
	else if (citus_version != NULL && strcmp(item.value, citus_version) != 0)
		snprintf(why, size, "has Citus %.32s instead of %.32s", item.value, citus_version);
	else if (qdb_config_is(config, "wal_level", "replica"))
		snprintf(why, size, "cannot move shards; set wal_level = logical");
	else if (qdb_config_is(config, "max_prepared_transactions", "0"))
		snprintf(why, size, "cannot commit across groups; increase max_prepared_transactions");
	else if (qdb_config_is(config, "synchronous_commit", "off") ||
			 qdb_config_is(config, "synchronous_commit", "local") ||
			 qdb_config_is(config, "synchronous_commit", "remote_write"))
		snprintf(why, size, "could lose its part of a transaction; set synchronous_commit = on");
	else if (qdb_config_is(config, "ssl", "off") &&
			 qdb_config_find(config, QDB_CITUS_CONNINFO, &item) && demands_tls(item.value))
		snprintf(why, size, "has ssl = off, but Citus requires TLS; set citus.node_conninfo = 'sslmode=disable' (links encrypt by themselves)");
	else
		return true;
	return false;
}
