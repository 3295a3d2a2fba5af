/*-------------------------------------------------------------------------
 *
 * ready.c
 *		Wait, as the process of a ready link, until a router brings a session.
 *
 * This runs while the startup packet is being processed, so the process has no connection slot, takes no locks, and
 * does not appear in pg_stat_activity.  It has the pg_hba.conf and the settings that the postmaster had at the fork.
 * It therefore exits at a reload, and the router starts another one.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/ipc.h"
#include "utils/ps_status.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#define POLL_MS				2000

typedef struct Keepalive
{
	int			option;
	int			value;
} Keepalive;

/* Applies the values, and replaces them with the previous ones. */
static void
exchange_keepalives(int sock, Keepalive *keepalives, int n)
{
	for (Keepalive *keepalive = keepalives; keepalive < keepalives + n; keepalive++)
	{
		int			value = keepalive->value;
		socklen_t	length = sizeof(value);

		if (getsockopt(sock, IPPROTO_TCP, keepalive->option, &keepalive->value, &length) != 0 ||
			setsockopt(sock, IPPROTO_TCP, keepalive->option, &value, sizeof(value)) != 0)
			qdb_reject_link("could not set TCP keepalives");
	}
}

/* SIGHUP has been blocked since the fork.  Returns a descriptor that is readable while it is pending. */
static int
watch_reloads(void)
{
	sigset_t	signals;
	int			fd;

	sigemptyset(&signals);
	sigaddset(&signals, SIGHUP);
	if ((fd = signalfd(-1, &signals, SFD_CLOEXEC)) < 0)
		qdb_reject_link("could not watch for reloads");
	return fd;
}

/*
 * Before PostgreSQL 18, a shutdown or crash restart does not signal a process that the postmaster has started only to
 * refuse the connection, but waits for it.
 */
static void
await_session(const Port *port, int64 expiry)
{
	struct pollfd waited[] = {
		{.fd = port->sock,.events = POLLIN},
		{.fd = watch_reloads(),.events = POLLIN},
		{.fd = postmaster_alive_fds[POSTMASTER_FD_WATCH],.events = POLLIN}
	};

	do
	{
		if (time(NULL) >= expiry || !qdb_coordinator_is_alive() || qdb_server_is_stopping())
			proc_exit(0);
	} while (poll(waited, lengthof(waited), POLL_MS) <= 0);
	if (waited[1].revents != 0 || waited[2].revents != 0)
		proc_exit(0);
	close(waited[1].fd);
}

/* Without keepalives, the processes of a router whose machine has failed would stay until their pass expires. */
void
qdb_stay_ready(const Port *port, int64 expiry)
{
	static const uint8 reply[] = {QDB_READY, 0, 0, 0, 4};
	Keepalive	keepalives[] = {{TCP_KEEPIDLE, 15}, {TCP_KEEPINTVL, 5}, {TCP_KEEPCNT, 3}};

	exchange_keepalives(port->sock, keepalives, lengthof(keepalives));
	init_ps_display("quantadb ready link");

	/* Our wrapper would take a message for a sign that the peer is no router. */
	if (SSL_write(port->ssl, reply, sizeof(reply)) != sizeof(reply))
		proc_exit(0);
	disable_timeout(STARTUP_PACKET_TIMEOUT, false);
	await_session(port, expiry);
	enable_timeout_after(STARTUP_PACKET_TIMEOUT, AuthenticationTimeout * 1000);
	exchange_keepalives(port->sock, keepalives, lengthof(keepalives));

	/* This becomes backend_start in pg_stat_activity. */
	MyStartTimestamp = GetCurrentTimestamp();
}
