/*-------------------------------------------------------------------------
 *
 * config.c
 *		Generate the guest's configuration from the host's, at start and reload.
 *
 * Process: keeper.
 *
 *-------------------------------------------------------------------------
 */
#include "witness/witness.h"

#include "common/string.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "server/settings.h"

#include "base/bootstrap.h"
#include "base/datadir/file.h"

/*
 * Prefixes of inherited parameters.  The router needs the client-related ones.
 */
static const char *const inherited[] = {
	"quantadb.", "ssl", "tcp_", "authentication_timeout",
	"dynamic_library_path", "wal_sync_method",
	"log_min_messages", "log_timezone", "syslog_",
};

/*
 * The guest accepts no logins.  WAL recycling is off, because recycled
 * segments would use disk space beyond the limit.  The WAL sizes therefore
 * reserve nothing; PostgreSQL only requires them to cover two segments, of up
 * to 1 GB each.
 */
static const char own[] =
"shared_preload_libraries = quantadb\n"
"cluster_name = witness\n"
"listen_addresses = ''\n"
"shared_buffers = 1MB\n"
"huge_pages = off\n"
"max_connections = 5\n"
"autovacuum = off\n"
"log_checkpoints = off\n"
"wal_recycle = off\n"
"min_wal_size = 2GB\n"
"max_wal_size = 2GB\n"
"ident_file = '/dev/null'\n";

/*
 * Paths and commands are relative to the host's data directory, which is the
 * working directory of this process.
 */
static void
put(StringInfo text, const char *name, const char *value)
{
	appendStringInfo(text, "%s = '", name);
	if (value[0] != '\0' && !is_absolute_path(value) && (pg_str_endswith(name, "_file") || pg_str_endswith(name, "_dir")))
		value = psprintf("%s/%s", DataDir, value);
	else if (value[0] != '\0' && pg_str_endswith(name, "_command"))
		value = psprintf("cd /proc/%d/cwd || exit; %s", MyProcPid, value);
	for (const char *p = value; *p != '\0'; p++)
	{
		if (*p == '\'' || *p == '\\' || *p == '\n')
			appendStringInfoChar(text, '\\');
		appendStringInfoChar(text, *p == '\n' ? 'n' : *p);
	}
	appendStringInfoString(text, "'\n");
}

static void
put_inherited(StringInfo text)
{
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);

	for (int s = 0; s < n; s++)
	{
		const char *name = settings[s]->name;

		if (settings[s]->context == PGC_INTERNAL || (settings[s]->flags & (GUC_DISALLOW_IN_FILE | GUC_CUSTOM_PLACEHOLDER)) != 0)
			continue;
		for (int i = 0; i < lengthof(inherited); i++)
			if (strncmp(name, inherited[i], strlen(inherited[i])) == 0 && GetConfigOption(name, false, false) != NULL)
				put(text, name, GetConfigOption(name, false, false));
	}
}

/*
 * Both servers write to the same log.  Mark the guest's lines, so that its
 * starts and stops are not mistaken for the host's.
 */
static void
put_logging(StringInfo text)
{
	const char *prefix = GetConfigOption("log_line_prefix", false, false);
	const char *end = strstr(prefix, "%q");

	put(text, "log_line_prefix", psprintf("%.*s(witness) ", (int) (end != NULL ? end - prefix : strlen(prefix)), prefix));
	put(text, "log_destination", Log_destination_string);
}

static bool
replace_file(const char *path, const char *content)
{
	if (qdb_replace_file(path, content, strlen(content)))
		return true;
	ereport(LOG, (errcode_for_file_access(), errmsg("[witness] could not write file \"%s\": %m", path)));
	return false;
}

bool
qdb_write_guest_config(void)
{
	StringInfoData text;

	qdb_apply_listed_host();
	initStringInfo(&text);
	appendStringInfo(&text, "# Do not edit: this file is regenerated at each start and reload from the settings of the host server.\n%s", own);
	put(&text, "hba_file", QDB_GUEST_HBA);

	/*
	 * A server needs at least one socket to start.  An abstract socket leaves
	 * no file that could disturb backups.
	 */
	put(&text, "unix_socket_directories", psprintf("@quantadb-witness-%d-" INT64_FORMAT, MyProcPid, (int64) MyStartTimestamp));
	put_logging(&text);
	put_inherited(&text);
	return replace_file(QDB_GUEST_HBA, "local all all reject\n") && replace_file(QDB_GUEST_CONFIG, text.data);
}
