/*-------------------------------------------------------------------------
 *
 * settings.c
 *		Define the quantadb.* settings.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <arpa/inet.h>
#include <unistd.h>

#include "access/xlog.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "server/settings.h"
#include "utils/timestamp.h"

#include "base/feature.h"
#include "core/state/input.h"

char	   *qdb_node_name = NULL;
char	   *qdb_listen_addresses = NULL;
char	   *qdb_advertise_host = NULL;
int			qdb_raft_port = 7432;
int			qdb_replication_port = 6432;
int			qdb_http_port = 8432;
const char *qdb_host_addresses = NULL;
char	   *qdb_link_address = NULL;
int			qdb_router_port = 9432;
int			qdb_router_replica_port = 0;
int			qdb_router_auto_port = 0;
int			qdb_router_linger_ms = 120000;
int			qdb_router_max_connections = 5000;
int			qdb_router_max_memory_mb = 0;
int			qdb_router_pool_logins = 16;
int			qdb_router_pool_size = 0;
int			qdb_router_release_after_ms = 0;
bool		qdb_router_rebalance = true;
int			qdb_router_timeout_ms = 30000;
bool		qdb_router_resend = true;
int			qdb_router_resend_limit_ms = 200;
int			qdb_router_ready_links = 1000;
bool		qdb_router_replay = true;
int			qdb_router_replay_window_ms = 1000;
char	   *qdb_router_safe_libraries = NULL;
int			qdb_route = QDB_ROUTE_PRIMARY;
bool		qdb_forced_read_only = false;
int			qdb_switchover_grace_ms = 2000;
int			qdb_heartbeat_ms = 100;
int			qdb_replication_buffer_kb = 1024;
int			qdb_replication_compression = 1;
bool		qdb_send_unflushed = true;
int			qdb_priority = 100;
char	   *qdb_tls_cert_file = NULL;
char	   *qdb_tls_key_file = NULL;
char	   *qdb_tls_ca_file = NULL;
char	   *qdb_key_passphrase_command = NULL;
int			qdb_certificate_lifetime_s = 90 * SECS_PER_DAY;
bool		qdb_http_tls = true;
char	   *qdb_monitor_token_file = NULL;
bool		qdb_development_plaintext = false;
int			qdb_read_consistency = QDB_READ_EVENTUAL;
char	   *qdb_min_lsn = NULL;
void		(*qdb_before_read_setting) (void) = NULL;
int			qdb_read_timeout_ms = 10000;
bool		qdb_read_if_fenced = false;
bool		qdb_check_collations = true;
bool		qdb_keep_slots_after_loss = false;
static char *max_replica_lag = NULL;
static char *max_read_lag = NULL;
int64		qdb_max_lag_bytes = -1;
int64		qdb_max_lag_us = -1;
char	   *qdb_peers = NULL;
char	   *qdb_region = NULL;
char	   *qdb_upstream = NULL;
char	   *qdb_restore_tablespaces = NULL;
int			qdb_clone_rate_kb = 0;
bool		qdb_require_checksums = true;
int			qdb_scrub_rate = 4096;
int			qdb_lost_wal_limit_mb = 1024;
int			qdb_wal_retention_limit_mb = 4096;
int			qdb_stall_timeout_ms = 10000;
int			qdb_min_free_space_mb = 64;
int			qdb_debug_apply_stop = -1;

static const struct config_enum_entry consistency_options[] = {
	{"eventual", QDB_READ_EVENTUAL, false},
	{"session", QDB_READ_SESSION, false},
	{"strict", QDB_READ_STRICT, false},
	{NULL, 0, false}
};

/* The codecs on the wire, and their numbers there. */
static const struct config_enum_entry compression_options[] = {
	{"off", 0, false},
	{"lz4", 1, false},
	{"zstd", 2, false},
	{"false", 0, true},
	{"no", 0, true},
	{NULL, 0, false}
};

/* White space around a name is no part of it.  The text is the server's, which frees it. */
static const char *
trim(char **newval)
{
	size_t		length;
	const char *start = qdb_trim(*newval, &length);

	memmove(*newval, start, length);
	(*newval)[length] = '\0';
	return *newval;
}

static bool
check_node_name(char **newval, void **extra, GucSource source)
{
	const char *name = trim(newval);
	bool		good = strlen(name) < QDB_NAME_SIZE && strpbrk(name, "\"/") == NULL &&
	pg_encoding_verifymbstr(PG_UTF8, name, strlen(name)) == strlen(name);

	for (; good && *name != '\0'; name++)
		good = (unsigned char) *name >= ' ' && *name != 0x7f;
	if (!good)
		GUC_check_errdetail("A node name must be valid UTF-8 of at most %d bytes, without double quotes, slashes or control characters.",
							QDB_NAME_SIZE - 1);
	return good;
}

static bool
check_region(char **newval, void **extra, GucSource source)
{
	if (check_node_name(newval, extra, source))
		return true;
	GUC_check_errdetail("A region name must be valid UTF-8 of at most %d bytes, without double quotes, slashes or control characters.",
						QDB_NAME_SIZE - 1);
	return false;
}

static bool
check_advertise_host(char **newval, void **extra, GucSource source)
{
	char		host[QDB_HOST_SIZE];
	char		why[QDB_REASON_SIZE];

	if (**newval == '\0')
		return true;
	if (!qdb_read_host(*newval, host, why))
	{
		GUC_check_errdetail("%s", why);
		return false;
	}
	strcpy(*newval, host);		/* never longer: what is around it was left
								 * out */
	return true;
}

/* "*", names and addresses, separated by commas. */
static bool
check_listen_addresses(char **newval, void **extra, GucSource source)
{
	char		word[QDB_HOST_SIZE];
	char		host[QDB_HOST_SIZE];
	char		why[QDB_REASON_SIZE] = "The host name or address is too long.";

	for (const char *p = *newval + strspn(*newval, ", \t\r\n"); *p != '\0'; p += strspn(p, ", \t\r\n"))
	{
		size_t		length = strcspn(p, ", \t\r\n");

		strlcpy(word, p, Min(length + 1, sizeof(word)));
		p += length;
		if (length < sizeof(word) && (strcmp(word, "*") == 0 || qdb_read_host(word, host, why)))
			continue;
		GUC_check_errdetail("\"%s\": %s", word, why);
		GUC_check_errhint("Specify host names or addresses, separated by commas, or \"*\".");
		return false;
	}
	return true;
}

static bool
check_peers(char **newval, void **extra, GucSource source)
{
	char	   *copy = pstrdup(*newval);
	char	   *save = NULL;
	char		why[QDB_REASON_SIZE];
	QdbAddress	address;

	for (char *text = strtok_r(copy, ",", &save); text != NULL; text = strtok_r(NULL, ",", &save))
	{
		if (text[strspn(text, " \t\r\n")] != '\0' && !qdb_read_address(text, 7432, &address, why))
		{
			GUC_check_errdetail("\"%s\": %s", text, why);
			GUC_check_errhint("Separate addresses with commas, as in '10.0.0.1:7432, 10.0.0.2:7432'.");
			return false;
		}
	}
	return true;
}

static bool
check_min_lsn(char **newval, void **extra, GucSource source)
{
	bool		have_error = false;

	if (*newval == NULL || **newval == '\0' || strcmp(*newval, "none") == 0)
		return true;
	(void) qdb_parse_lsn(*newval, &have_error);
	if (have_error)
		GUC_check_errdetail("The value must be empty or a WAL position, as returned by quantadb_last_commit_lsn().");
	return !have_error;
}

static void
assign_min_lsn(const char *value, void *extra)
{
	if (qdb_before_read_setting != NULL)
		qdb_before_read_setting();
}

static void
assign_consistency(int value, void *extra)
{
	if (qdb_before_read_setting != NULL)
		qdb_before_read_setting();
}

typedef struct ReplicaLag
{
	int64		bytes;
	int64		us;
} ReplicaLag;

static void
refuse_lag(void)
{
	GUC_check_errdetail("The value must be \"off\", a size such as \"10MB\", or a duration such as \"5s\".");
	GUC_check_errhint("Valid units are B, kB, MB, GB, TB, us, ms, s, min, h and d. Units are case-sensitive.");
}

/* A size or a duration, each with its unit: which of both it is must show. */
static bool
check_max_replica_lag(char **newval, void **extra, GucSource source)
{
	const char *text = *newval;
	ReplicaLag	lag = {-1, -1};
	double		value;

	if (pg_strcasecmp(text, "off") != 0 && pg_strcasecmp(text, "false") != 0 && pg_strcasecmp(text, "no") != 0 &&
		*text != '\0')
	{
		if (strpbrk(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") == NULL)
		{
			refuse_lag();
			return false;
		}
		if (parse_real(text, &value, GUC_UNIT_BYTE, NULL) && value >= 0 && value < 1e18)
			lag.bytes = (int64) value;
		else if (parse_real(text, &value, GUC_UNIT_MS, NULL) && value >= 0 && value < 1e12)
			lag.us = (int64) (value * 1000);
		else
		{
			refuse_lag();
			return false;
		}
	}
	*extra = qdb_guc_malloc(sizeof(ReplicaLag));
	if (*extra == NULL)
		return false;
	memcpy(*extra, &lag, sizeof(lag));
	return true;
}

static ReplicaLag replica_lag = {-1, -1};
static ReplicaLag read_lag = {-1, -1};

static int64
tighter(int64 a, int64 b)
{
	return a < 0 ? b : b < 0 ? a : Min(a, b);
}

static void
combine_lags(void)
{
	qdb_max_lag_bytes = tighter(replica_lag.bytes, read_lag.bytes);
	qdb_max_lag_us = tighter(replica_lag.us, read_lag.us);
	if (qdb_before_read_setting != NULL)
		qdb_before_read_setting();
}

static void
assign_max_replica_lag(const char *newval, void *extra)
{
	replica_lag = *(const ReplicaLag *) extra;
	combine_lags();
}

static void
assign_max_read_lag(const char *newval, void *extra)
{
	read_lag = *(const ReplicaLag *) extra;
	combine_lags();
}

/* An empty value in the configuration file outranks a default, hence the second try. */
static void
set_default(const char *name, char **variable, const char *value)
{
	if (*variable == NULL || **variable == '\0')
		SetConfigOption(name, value, PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
	if (*variable == NULL || **variable == '\0')
		SetConfigOption(name, value, PGC_POSTMASTER, PGC_S_OVERRIDE);
}

static void
set_defaults(void)
{
	char		name[QDB_NAME_SIZE];
	char		first[QDB_HOST_SIZE];
	char		host[QDB_HOST_SIZE];
	char		why[QDB_REASON_SIZE];

	if (gethostname(name, sizeof(name)) != 0 || name[0] == '\0')
		strlcpy(name, "node", sizeof(name));
	name[sizeof(name) - 1] = '\0';
	set_default("quantadb.node_name", &qdb_node_name, name);

	/* Nobody can connect to a wildcard. */
	strlcpy(first, qdb_listen_addresses + strspn(qdb_listen_addresses, ", \t\r\n"), sizeof(first));
	first[strcspn(first, ", \t\r\n")] = '\0';
	if (!qdb_read_host(first, host, why) || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
		strlcpy(host, name, sizeof(host));
	set_default("quantadb.advertise_host", &qdb_advertise_host, host);
}

static void
define_port(const char *name, const char *what, int *variable, int port)
{
	DefineCustomIntVariable(name, what, NULL, variable, port, 1, 65535,
							PGC_POSTMASTER, 0, NULL, NULL, NULL);
}

static void
define_file(const char *name, const char *what, char **variable)
{
	DefineCustomStringVariable(name, what, NULL, variable, "", PGC_POSTMASTER, GUC_SUPERUSER_ONLY,
							   NULL, NULL, NULL);
}

static void
define_security_settings(void)
{
	define_file("quantadb.tls_cert_file", "Location of this node's certificate file, if an external CA is used.",
				&qdb_tls_cert_file);
	define_file("quantadb.tls_key_file", "Location of the private key file for quantadb.tls_cert_file.", &qdb_tls_key_file);
	define_file("quantadb.tls_ca_file", "Location of the certificate file of the external CA that signs the members' certificates.",
				&qdb_tls_ca_file);
	define_file("quantadb.key_passphrase_command", "Sets the command that prints the passphrase for this node's private keys.",
				&qdb_key_passphrase_command);
	DefineCustomIntVariable("quantadb.certificate_lifetime", "Sets the lifetime of the certificates that this node issues.",
							"Certificates are renewed after a third of their lifetime.",
							&qdb_certificate_lifetime_s, 90 * SECS_PER_DAY, 10, 3650 * SECS_PER_DAY,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.http_tls", "Requires TLS for HTTP API requests from other hosts.",
							 "Plain HTTP is always accepted from loopback addresses, and for /liveness, /readiness and /bootstrap.",
							 &qdb_http_tls, true, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.monitor_token_file", "Location of a file with tokens for the status pages.",
							   "Each line is one bearer token of at least 22 characters.",
							   &qdb_monitor_token_file, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.development_plaintext", "Disables TLS between nodes, which must then use loopback addresses.",
							 "For development and benchmarks only. All nodes of the cluster must have the same value.",
							 &qdb_development_plaintext, false, PGC_POSTMASTER, GUC_NOT_IN_SAMPLE,
							 NULL, NULL, NULL);
}

/* The router reads quantadb.route out of the startup packet, before any server has it. */
static bool
check_route(int *newval, void **extra, GucSource source)
{
	GUC_check_errdetail("The route can only be set when connecting, with options='-c quantadb.route=replica'.");
	return *newval == QDB_ROUTE_PRIMARY || source == PGC_S_CLIENT;
}

/* The other cluster sees this member's address, so a link must not be open to other machines. */
static bool
check_link_address(char **value, void **extra, GucSource source)
{
	struct in_addr address;

	if (pg_strcasecmp(*value, "localhost") == 0 || strcmp(*value, "::1") == 0 ||
		(inet_pton(AF_INET, *value, &address) == 1 && ntohl(address.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET))
		return true;
	GUC_check_errhint("Specify \"localhost\", \"::1\", or an address that begins with \"127.\".");
	return false;
}

static void
define_router_settings(void)
{
	static const struct config_enum_entry routes[] = {
		{"primary", QDB_ROUTE_PRIMARY, false}, {"replica", QDB_ROUTE_REPLICA, false},
		{"auto", QDB_ROUTE_AUTO, false}, {NULL, 0, false}
	};

	DefineCustomIntVariable("quantadb.router_port", "Sets the TCP port of the router, which forwards client connections to the primary.", "0 disables the router.",
							&qdb_router_port, 9432, 0, 65535, PGC_POSTMASTER, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_replica_port", "Sets a second TCP port of the router, on which the default route is a replica.", "0 disables this port.",
							&qdb_router_replica_port, 0, 0, 65535, PGC_POSTMASTER, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_auto_port",
							"Sets a TCP port of the router on which the default route is auto.",
							"0 disables this port.",
							&qdb_router_auto_port, 0, 0, 65535, PGC_POSTMASTER, 0, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.link_address", "Sets the loopback address on which links to other clusters listen.", NULL,
							   &qdb_link_address, "localhost", PGC_POSTMASTER, 0, check_link_address, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_linger", "Sets how long the router keeps its sessions while its own server is not running.", NULL,
							&qdb_router_linger_ms, 120000, 0, INT_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_max_connections", "Sets the maximum number of client connections to this node's router.", NULL,
							&qdb_router_max_connections, 5000, 1, 100000, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_max_memory",
							"Sets the maximum memory that this node's router uses for its clients.",
							"0 means a quarter of the memory of the machine or container.",
							&qdb_router_max_memory_mb, 0, 0, INT_MAX, PGC_SIGHUP, GUC_UNIT_MB, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_pool_logins",
							"Sets the number of backends that this node's router uses for logins, besides its pool.",
							NULL,
							&qdb_router_pool_logins, 16, 1, 256, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_pool_size",
							"Sets the maximum number of backends that this node's router keeps on one server.",
							"0 means no limit.",
							&qdb_router_pool_size, 0, 0, 100000, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_release_after",
							"Sets the idle time after which the router releases the backend of a session.",
							"0 releases backends only when the pool is full.",
							&qdb_router_release_after_ms, 0, 0, INT_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.router_rebalance",
							 "Allows the router to spread open read-only sessions over the replicas.", NULL,
							 &qdb_router_rebalance, true, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_timeout", "Sets the maximum time that the router holds a statement while no server is available.", NULL,
							&qdb_router_timeout_ms, 30000, 100, INT_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.router_resend", "Allows the router to resend a statement after a server failure, if that is safe.",
							 NULL,
							 &qdb_router_resend, true, PGC_USERSET, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_resend_limit",
							"Sets the run time after which a statement is not resent if its server was killed.",
							"-1 means that no statement is suspected of having killed its server.",
							&qdb_router_resend_limit_ms, 200, -1, INT_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_ready_links",
							"Sets the maximum number of processes that the router keeps ready on each likely successor.",
							NULL, &qdb_router_ready_links, 1000, 0, 100000, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.router_replay", "Allows the router to replay an open transaction on another server.", NULL,
							 &qdb_router_replay, true, PGC_USERSET, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.router_replay_window", "Sets the maximum time that a new primary delays other sessions while open transactions are replayed.", NULL,
							&qdb_router_replay_window_ms, 1000, 0, 60000, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.router_safe_libraries",
							   "Lists libraries whose volatile functions have no external effects and keep no session state.", NULL,
							   &qdb_router_safe_libraries,
							   "amcheck, autoinc, insert_username, lo, moddatetime, pageinspect, pg_buffercache, pg_freespacemap, "
							   "pg_prewarm, pg_stat_statements, pg_visibility, pg_walinspect, pgaudit, pgcrypto, pgrowlocks, "
							   "pgstattuple, refint, tablefunc, tcn, uuid-ossp",
							   PGC_SUSET, GUC_LIST_INPUT, NULL, NULL, NULL);
	DefineCustomEnumVariable("quantadb.route",
							 "Selects whether the router connects this session to the primary, a replica or both.",
							 NULL,
							 &qdb_route, QDB_ROUTE_PRIMARY, routes, PGC_BACKEND, 0, check_route, NULL, NULL);
	DefineCustomIntVariable("quantadb.switchover_grace", "Sets the maximum time that a switchover waits for transactions of routed sessions to finish.", NULL,
							&qdb_switchover_grace_ms, 2000, 0, 5000, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
}

/* All three files, or none. */
static void
check_company_files(void)
{
	int			given = (*qdb_tls_cert_file != '\0') + (*qdb_tls_key_file != '\0') + (*qdb_tls_ca_file != '\0');

	if (given != 0 && given != 3)
		ereport(FATAL,
				(errcode(ERRCODE_CONFIG_FILE_ERROR),
				 errmsg("quantadb.tls_cert_file, quantadb.tls_key_file and quantadb.tls_ca_file must be set together"),
				 errhint("Set all three parameters, or none of them to use the cluster's built-in CA.")));
}

void
qdb_define_settings(void)
{
	qdb_keep_typed_settings();
	DefineCustomStringVariable("quantadb.node_name", "Sets the name of this node, which must be unique in the cluster.",
							   NULL, &qdb_node_name, "", PGC_POSTMASTER, 0,
							   check_node_name, NULL, NULL);
	DefineCustomStringVariable("quantadb.listen_addresses", "Sets the host names or IP addresses on which QuantaDB listens.",
							   NULL, &qdb_listen_addresses, "localhost", PGC_POSTMASTER, 0,
							   check_listen_addresses, NULL, NULL);
	DefineCustomStringVariable("quantadb.advertise_host", "Sets the host name or IP address that other members and clients use to reach this node.",
							   NULL, &qdb_advertise_host, "", PGC_POSTMASTER, 0,
							   check_advertise_host, NULL, NULL);
	define_port("quantadb.raft_port", "Sets the TCP port for Raft and other control traffic between members.", &qdb_raft_port, 7432);
	define_port("quantadb.replication_port", "Sets the TCP port for WAL streaming and data copies between members.", &qdb_replication_port, 6432);
	define_port("quantadb.http_port", "Sets the TCP port for the HTTP API, health checks and metrics.", &qdb_http_port, 8432);
	DefineCustomIntVariable("quantadb.heartbeat_interval", "Sets the maximum time between heartbeats sent to other members.",
							NULL, &qdb_heartbeat_ms, 100, 10, 10000,
							PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.replication_buffer", "Sets the batch and send buffer size of each WAL stream.",
							NULL, &qdb_replication_buffer_kb, 1024, 256, 65536,
							PGC_SIGHUP, GUC_UNIT_KB, NULL, NULL, NULL);
	DefineCustomEnumVariable("quantadb.replication_compression", "Sets the compression method for WAL streams.",
							 NULL, &qdb_replication_compression, 1, compression_options,
							 PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.send_unflushed", "Sends WAL to voters before it is flushed locally.",
							 "The primary and the voters then flush in parallel, which reduces commit latency.",
							 &qdb_send_unflushed, true, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.peers", "Lists additional addresses at which to look for members whose address has changed.",
							   "A comma-separated list of host:port pairs, where port is the member's quantadb.raft_port.",
							   &qdb_peers, "", PGC_SIGHUP, 0,
							   check_peers, NULL, NULL);
	DefineCustomStringVariable("quantadb.region", "Sets the name of the region in which this node runs.",
							   NULL, &qdb_region, "", PGC_SIGHUP, 0,
							   check_region, NULL, NULL);
	DefineCustomStringVariable("quantadb.upstream", "Sets the member that this node streams WAL from if it is a non-voting replica.",
							   "An empty string means the primary.", &qdb_upstream, "", PGC_SIGHUP, 0,
							   NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.clone_rate", "Sets the maximum amount of data per second that this node sends or receives for a clone or rewind.",
							"0 means no limit.", &qdb_clone_rate_kb, 0, 0, MAX_KILOBYTES,
							PGC_SIGHUP, GUC_UNIT_KB, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.require_checksums",
							 "Requires data checksums for a new cluster, and enables them in every clone.",
							 "Without data checksums, damage to a page gives wrong answers and can reach all members.",
							 &qdb_require_checksums, true, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.scrub_rate", "Sets the amount of data per second that a scrub reads.",
							"0 disables scrubbing.", &qdb_scrub_rate, 4096, 0, MAX_KILOBYTES,
							PGC_SIGHUP, GUC_UNIT_KB, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.priority", "Sets this node's failover priority.",
							"Among nodes with equal WAL, the highest priority wins. A node with priority 0 never becomes the primary.",
							&qdb_priority, 100, 0, 1000000,
							PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomEnumVariable("quantadb.read_consistency", "Sets the consistency level for reads in this session.",
							 NULL, &qdb_read_consistency, QDB_READ_EVENTUAL, consistency_options,
							 PGC_USERSET, 0, NULL, assign_consistency, NULL);
	DefineCustomBoolVariable("quantadb.read_if_fenced",
							 "Lets this session read tables on a primary that may have been replaced.",
							 NULL, &qdb_read_if_fenced, false, PGC_USERSET, 0, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.check_collations",
							 "Refuses queries on tables that were sorted with another version of a collation.",
							 NULL, &qdb_check_collations, true, PGC_SUSET, 0, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.keep_slots_after_loss",
							 "Keeps logical replication slots after a recovery or promotion that may have lost commits.",
							 NULL, &qdb_keep_slots_after_loss, false, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.min_lsn", "Sets the WAL position that reads wait for if quantadb.read_consistency is \"session\".",
							   NULL, &qdb_min_lsn, "", PGC_USERSET, 0,
							   check_min_lsn, assign_min_lsn, NULL);
	DefineCustomIntVariable("quantadb.lost_wal_limit", "Sets the maximum size of diverged WAL that is saved after it has been discarded.",
							"WAL that is too large to save is still summarized in quantadb_lost_writes.", &qdb_lost_wal_limit_mb, 1024, 0, MAX_KILOBYTES,
							PGC_SIGHUP, GUC_UNIT_MB, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.wal_retention_limit", "Sets the maximum size of WAL that is retained for lagging or disconnected members.",
							"A member that falls further behind receives a new copy of the data.",
							&qdb_wal_retention_limit_mb, 4096, 64, MAX_KILOBYTES,
							PGC_SIGHUP, GUC_UNIT_MB, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.stall_timeout", "Sets how long the primary can be unable to work before it steps down.",
							"0 disables the timeout.", &qdb_stall_timeout_ms, 10000, 0, 3600 * 1000,
							PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.min_free_space", "Sets the amount of free disk space below which the primary steps down.",
							"0 disables the check.", &qdb_min_free_space_mb, 64, 0, MAX_KILOBYTES,
							PGC_SIGHUP, GUC_UNIT_MB, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.debug_apply_stop", "Kills the postmaster at the given point while it applies a staged clone or rewind.",
							"For testing only. Each step has three points: before, during and after. -1 disables this.",
							&qdb_debug_apply_stop, -1, -1, INT_MAX, PGC_SIGHUP,
							GUC_NOT_IN_SAMPLE | GUC_NO_SHOW_ALL, NULL, NULL, NULL);
	define_security_settings();
	define_router_settings();
	DefineCustomStringVariable("quantadb.restore_tablespaces", "Sets where a restore by quantadb-backup places new tablespaces.",
							   NULL, &qdb_restore_tablespaces, "", PGC_POSTMASTER,
							   GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE, NULL, NULL, NULL);
	qdb_call_features(define_settings);
	DefineCustomIntVariable("quantadb.read_timeout", "Sets the maximum time that a read waits for \"session\" or \"strict\" consistency.",
							"0 disables the timeout.", &qdb_read_timeout_ms, 10000, 0, INT_MAX,
							PGC_USERSET, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomStringVariable("quantadb.max_replica_lag",
							   "Sets the replication lag, as a size or a duration, above which a replica refuses reads.",
							   NULL, &max_replica_lag, "off", PGC_SUSET, 0,
							   check_max_replica_lag, assign_max_replica_lag, NULL);
	DefineCustomStringVariable("quantadb.max_read_lag",
							   "Sets a limit for this session that applies in addition to quantadb.max_replica_lag.",
							   NULL, &max_read_lag, "off", PGC_USERSET, 0,
							   check_max_replica_lag, assign_max_read_lag, NULL);
	qdb_check_typed_settings();
	MarkGUCPrefixReserved("quantadb");
	check_company_files();
	set_defaults();
}
