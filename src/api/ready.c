/*-------------------------------------------------------------------------
 *
 * ready.c
 *		Check that this server is fit to become a member.
 *
 * Without these checks, problems would surface much later: as commits that
 * wait forever, as an unreachable member, or as a line in another server's
 * log.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/slot.h"
#include "replication/walsender.h"
#include "storage/latch.h"
#include "utils/wait_event.h"

#include "api/sql.h"
#include "base/hosts.h"
#include "base/problems.h"
#include "net/channel.h"
#include "net/connect.h"
#include "net/tls.h"
#include "server/wait_event.h"

#define MAX_TRIED		8
#define CONNECT_MS		2000
#define LOOKUP_MS		2000
#define MIN_SENDERS	5			/* both are raised to 32 at the next start as
								 * a member */
#define WORKER_WAIT_US		(3 * INT64CONST(1000000))	/* a failed worker
														 * restarts within a
														 * second */

static void
require_setting(bool good, const char *name, const char *wanted)
{
	if (!good)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("\"%s\" must be %s on a cluster member", name, wanted),
				 errhint("Change the parameter in postgresql.conf and restart the server.")));
}

/* Checks the required settings that cannot be changed without a restart. */
static void
require_settings(void)
{
	require_setting(wal_level >= WAL_LEVEL_REPLICA, "wal_level", "\"replica\" or \"logical\"");
	require_setting(max_wal_senders >= MIN_SENDERS, "max_wal_senders", "5 or more");
	require_setting(max_replication_slots >= MIN_SENDERS, "max_replication_slots", "5 or more");
	require_setting(EnableHotStandby, "hot_standby", "on");
	require_setting(enableFsync, "fsync", "on");
	require_setting(fullPageWrites, "full_page_writes", "on");
	require_setting(restart_after_crash, "restart_after_crash", "on");
	require_setting(XLogArchiveMode != ARCHIVE_MODE_ALWAYS, "archive_mode", "\"on\" or \"off\"");
}

static void
require_workers(void)
{
	int64		deadline = qdb_now_us() + WORKER_WAIT_US;
	const char *missing;

	while ((missing = qdb_missing_worker()) != NULL)
	{
		if (qdb_now_us() > deadline)
			ereport(ERROR,
					(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
					 errmsg("background worker \"%s\" is not running", missing),
					 errdetail("A member needs three QuantaDB background workers, and max_worker_processes is %d.", max_worker_processes),
					 errhint("Increase max_worker_processes by 8 and restart the server.")));
		qdb_nap(50, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
	}
}

/* Result of connecting from this server to its own advertised address. */
typedef enum Reached
{
	REACHED,
	UNREACHABLE,				/* connection refused, or unknown host */
	UNCLEAR						/* no response; a firewall may admit only
								 * other hosts */
} Reached;

static Reached
connect_once(struct sockaddr_storage *address, int port, int *error)
{
	int			fd;

	qdb_set_port(address, port);
	fd = qdb_begin_connect(address, NULL, error);
	if (fd < 0)
		return UNCLEAR;
	if (*error == EINPROGRESS)
	{
		(void) WaitLatchOrSocket(NULL, WL_SOCKET_CONNECTED | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, fd,
								 CONNECT_MS, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
		*error = qdb_connect_result(fd);
	}
	if (*error == EINPROGRESS)
		*error = ETIMEDOUT;
	close(fd);
	return *error == 0 ? REACHED : *error == ECONNREFUSED ? UNREACHABLE : UNCLEAR;
}

/* Fills why (QDB_REASON_SIZE bytes) if the result is UNREACHABLE. */
static Reached
try_advertised(int port, char *why)
{
	QdbAddresses found;
	const char *reason = "";
	Reached		worst = UNREACHABLE;

	QdbLookup	lookup = qdb_find_host(qdb_advertise_host, LOOKUP_MS, &found, &reason);

	if (lookup == QDB_LOOKUP_FAILED)
		snprintf(why, QDB_REASON_SIZE, "could not resolve host name \"%s\": %s", qdb_advertise_host, reason);
	if (lookup != QDB_LOOKUP_KNOWN)
		return lookup == QDB_LOOKUP_FAILED ? UNREACHABLE : UNCLEAR;
	for (int i = 0; i < found.n; i++)
	{
		int			error;
		Reached		reached = connect_once(&found.list[i], port, &error);

		if (reached == REACHED)
			return REACHED;
		if (reached == UNCLEAR)
			worst = UNCLEAR;
		snprintf(why, QDB_REASON_SIZE, "could not connect to \"%s\" port %d: %s", qdb_advertise_host, port, strerror(error));
	}
	return worst;
}

static void
refuse_port(const char *setting, const char *why)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("could not listen for connections from other cluster members"),
			 errdetail("%s.", why),
			 errhint("Free the port, or change %s or quantadb.listen_addresses and restart the server.", setting)));
}

/* Only the HTTP port is open on a non-member, so the others are opened briefly for the test. */
static void
try_port(const char *setting, int port)
{
	int			fds[MAX_TRIED];
	int			n = 0;
	char		why[QDB_REASON_SIZE];

	Reached		reached;

	(void) qdb_listen(qdb_listen_addresses, port, fds, &n, lengthof(fds), why);
	if (n == 0)
		refuse_port(setting, why);
	reached = try_advertised(port, why);
	for (int i = 0; i < n; i++)
		close(fds[i]);
	if (reached == UNREACHABLE)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this server is not reachable at its advertised address"),
				 errdetail("%s.", why),
				 errhint("Set quantadb.advertise_host to a host name or address covered by quantadb.listen_addresses, and restart the server.")));
}

/* Clients are also sent to the advertised host, but PostgreSQL has its own listen_addresses. */
static void
warn_of_sql_port(void)
{
	char		why[QDB_REASON_SIZE];

	if (try_advertised(PostPortNumber, why) == UNREACHABLE)
		ereport(WARNING,
				(errmsg("clients will be sent to an address where this server does not listen"),
				 errdetail("%s.", why),
				 errhint("Add the address to listen_addresses and restart the server.")));
}

static void
require_ports(void)
{
	char		why[QDB_REASON_SIZE];

	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(why, qdb_shared->problems.why[QDB_PART_HTTP_PORT], sizeof(why));
	SpinLockRelease(&qdb_shared->mutex);
	if (why[0] != '\0')
		refuse_port("quantadb.http_port", why);
	/* A removed or joining server already has these ports open. */
	if (qdb_shared->member || qdb_shared->joining)
		return;
	try_port("quantadb.raft_port", qdb_raft_port);
	try_port("quantadb.replication_port", qdb_replication_port);
}

static void
require_certificates(void)
{
	char		why[QDB_REASON_SIZE];

	if (qdb_plaintext() || !qdb_company_certificates() || qdb_check_external_ca_files(qdb_node_name, why))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_CONFIG_FILE_ERROR),
			 errmsg("could not use this server's certificate files"),
			 errdetail("%s.", why),
			 errhint("Correct the files named by quantadb.tls_cert_file, quantadb.tls_key_file and quantadb.tls_ca_file. A restart is needed only if you change these parameters.")));
}

void
qdb_require_reachable(void)
{
	require_workers();
	require_ports();
	require_certificates();
}

void
qdb_require_ready(void)
{
	require_settings();
	qdb_require_reachable();
	warn_of_sql_port();
}

static bool
is_loopback_host(const char *host)
{
	QdbAddresses found;
	const char *why;
	bool		loopback;

	if (qdb_find_host(host, LOOKUP_MS, &found, &why) != QDB_LOOKUP_KNOWN)
		return false;
	loopback = found.n > 0;
	for (int i = 0; i < found.n; i++)
		loopback &= qdb_is_loopback((struct sockaddr *) &found.list[i]);
	return loopback;
}

static bool
listens_only_on_loopback(void)
{
	char	   *save = NULL;

	for (const char *host = strtok_r(pstrdup(qdb_listen_addresses), ", \t\r\n", &save); host != NULL;
		 host = strtok_r(NULL, ", \t\r\n", &save))
	{
		if (strcmp(host, "*") == 0 || !is_loopback_host(host))
			return false;
	}
	return true;
}

/* Debian resolves a machine's own name to 127.0.1.1, which says nothing about what the other machines get. */
static bool
advertises_loopback(void)
{
	struct in6_addr address;

	return is_loopback_host(qdb_advertise_host) &&
		(pg_strcasecmp(qdb_advertise_host, "localhost") == 0 || inet_pton(AF_INET, qdb_advertise_host, &address) == 1 ||
		 inet_pton(AF_INET6, qdb_advertise_host, &address) == 1 || listens_only_on_loopback());
}

void
qdb_require_common_address(const char *peer)
{
	if (qdb_plaintext() && !is_loopback_host(peer))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb.development_plaintext is on, and \"%s\" is not a loopback address", peer),
				 errhint("Turn off quantadb.development_plaintext. Otherwise the token would be sent unencrypted.")));
	if (!advertises_loopback() || is_loopback_host(peer))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this server is not reachable at its advertised address"),
			 errdetail("quantadb.advertise_host is \"%s\", a loopback address that other machines cannot reach.", qdb_advertise_host),
			 errhint("Set quantadb.listen_addresses to an address of this server that \"%s\" can reach, and restart the server. A host name can be a loopback address because of a line in /etc/hosts.", peer)));
}
