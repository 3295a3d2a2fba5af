/*-------------------------------------------------------------------------
 *
 * settings.c
 *		Define the parameters of the declarative bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "mb/pg_wchar.h"
#include "server/settings.h"
#include "utils/timestamp.h"

#include "bootstrap/internal.h"

char	   *qdb_cluster_name = NULL;
char	   *qdb_secret_file = NULL;
int			qdb_found = QDB_FOUND_AUTO;
int			qdb_join_as = QDB_ROLE_REPLICA;
int			qdb_forget_after_s = SECS_PER_HOUR;
int			qdb_stop_if_blank = QDB_STOP_OFF;
bool		qdb_stop_to_seed = false;
bool		qdb_advertise_host_configured = false;

static char *voters_text = NULL;

static const struct config_enum_entry found_options[] = {
	{"auto", QDB_FOUND_AUTO, false},
	{"copy", QDB_FOUND_COPY, false},
	{"never", QDB_FOUND_NEVER, false},
	{NULL, 0, false}
};

static const struct config_enum_entry join_as_options[] = {
	{"replica", QDB_ROLE_REPLICA, false},
	{"router", QDB_ROLE_ROUTER, false},
	{"none", QDB_JOIN_AS_NONE, false},
	{NULL, 0, false}
};

static const struct config_enum_entry stop_options[] = {
	{"off", QDB_STOP_OFF, false},
	{"on", QDB_STOP_IF_PERMITTED, false},
	{"always", QDB_STOP_ALWAYS, false},
	{"false", QDB_STOP_OFF, true},
	{"true", QDB_STOP_IF_PERMITTED, true},
	{"no", QDB_STOP_OFF, true},
	{"yes", QDB_STOP_IF_PERMITTED, true},
	{"0", QDB_STOP_OFF, true},
	{"1", QDB_STOP_IF_PERMITTED, true},
	{NULL, 0, false}
};

static bool
check_cluster_name(char **newval, void **extra, GucSource source)
{
	char		name[QDB_NAME_SIZE];

	if (!qdb_read_word(*newval, name, sizeof(name)) || pg_encoding_verifymbstr(PG_UTF8, name, strlen(name)) != strlen(name))
	{
		GUC_check_errdetail("A cluster name must be valid UTF-8 of at most %d bytes.", QDB_NAME_SIZE - 1);
		return false;
	}
	strcpy(*newval, name);		/* only white space was removed */
	return true;
}

static bool
check_voters(char **newval, void **extra, GucSource source)
{
	QdbVoters	parsed;
	char		why[QDB_REASON_SIZE];

	if (!qdb_read_voters(*newval, (uint16) qdb_http_port, &parsed, why))
	{
		GUC_check_errdetail("%s", why);
		GUC_check_errhint("Separate the entries with commas, as in 'db1, db2:8432, db3/witness'.");
		return false;
	}
	*extra = qdb_guc_malloc(sizeof(parsed));
	if (*extra == NULL)
		return false;
	memcpy(*extra, &parsed, sizeof(parsed));
	return true;
}

static void
assign_voters(const char *newval, void *extra)
{
	qdb_voters = *(QdbVoters *) extra;
}

static bool
lists_other_machines(void)
{
	for (uint32 i = 0; i < qdb_voters.n; i++)
	{
		const char *host = qdb_voters.entries[i].address.host;

		if (strcmp(host, "localhost") != 0 && strcmp(host, "::1") != 0 && strncmp(host, "127.", 4) != 0)
			return true;
	}
	return false;
}

void
qdb_define_bootstrap_settings(void)
{
	DefineCustomStringVariable("quantadb.cluster_name", "Sets the name of the cluster that the servers in quantadb.voters form.",
							   NULL, &qdb_cluster_name, "", PGC_SIGHUP, 0, check_cluster_name, NULL, NULL);
	DefineCustomStringVariable("quantadb.voters", "Lists the servers that form the cluster and vote in it.",
							   "A comma-separated list of host[:port][/witness], where port is the server's quantadb.http_port.",
							   &voters_text, "", PGC_SIGHUP, 0, check_voters, assign_voters, NULL);
	DefineCustomStringVariable("quantadb.secret_file", "Location of the file with the secret that lets servers form and join the cluster.",
							   NULL, &qdb_secret_file, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomEnumVariable("quantadb.found", "Controls whether the servers in quantadb.voters create a cluster if none of them is a member.",
							 NULL, &qdb_found, QDB_FOUND_AUTO, found_options, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomEnumVariable("quantadb.join_as", "Sets the role with which this server joins if it is not in quantadb.voters.",
							 NULL, &qdb_join_as, QDB_ROLE_REPLICA, join_as_options, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.forget_after", "Sets the time after which an unreachable member that is not in quantadb.voters is removed.",
							"0 disables the removal.", &qdb_forget_after_s, SECS_PER_HOUR, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomEnumVariable("quantadb.stop_if_blank",
							 "Shuts the server down instead of creating a cluster without data.",
							 "This lets a start script restore a backup or load the initial data on exactly one server.",
							 &qdb_stop_if_blank, QDB_STOP_OFF, stop_options, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.stop_to_seed", "Shuts a blank server down instead of cloning a member.",
							 "This lets a start script restore a backup of the cluster as a standby.",
							 &qdb_stop_to_seed, false, PGC_SIGHUP, 0, NULL, NULL, NULL);
	qdb_advertise_host_configured = qdb_advertise_host[0] != '\0';
	if (lists_other_machines())
		SetConfigOption("quantadb.listen_addresses", "*", PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
}
