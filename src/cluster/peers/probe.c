/*-------------------------------------------------------------------------
 *
 * probe.c
 *		Connect to the PostgreSQL port of the other members (core/election/sql_port.h).
 *
 * A probe succeeds when the TCP connection is established.  The other host's
 * kernel does that, so the result does not depend on how busy the server is.
 * The handshake is then abandoned, so that the postmaster starts no process.
 *
 * A failure counts only if the member has sent a heartbeat during the attempt.
 * A member that is down or cut off therefore gets no report about its port.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/peers/peers.h"
#include "net/connect.h"
#include "net/tcp_counters.h"

#define ATTEMPT_US			INT64CONST(2000000) /* includes a second SYN */
#define REACHED_US			INT64CONST(5000000) /* pause after a success */
#define PER_MEMBER_US		INT64CONST(1000000) /* more in a large cluster */
#define LOOKUP_US			INT64CONST(500000)

typedef struct Probe
{
	uint64		member;			/* 0: unused */
	uint64		boot;
	char		host[QDB_HOST_SIZE];
	uint16		port;
	QdbPortAttempts attempts;
	int			naddresses;
	uint32		address;		/* selects the next one */
	bool		connecting;		/* fd is open */
	int			fd;
	int64		started_us;		/* 0: no attempt is under way */
	int64		next_us;
	int64		fresh_until_us; /* of the last success */
} Probe;

/* By the slots of the mesh. */
static Probe probes[QDB_MAX_MEMBERS];

/* A backend would log a reset, so a complete connection is closed in the usual way. */
static void
close_socket(Probe *probe)
{
	const struct linger reset = {.l_onoff = 1,.l_linger = 0};

	if (!probe->connecting)
		return;
	if (qdb_has_sent_only_syn(probe->fd))
		(void) setsockopt(probe->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
	close(probe->fd);
	probe->connecting = false;
}

static void
end_attempt(Probe *probe, int64 pause_us)
{
	close_socket(probe);
	probe->started_us = 0;
	probe->next_us = qdb_co.now_us + pause_us;
}

/*
 * The kernel then holds back the end of the handshake for 200 ms.  If the option
 * is refused, the server has a process that waits for us until the next tick.
 */
static void
delay_acknowledgments(int fd)
{
	int			off = 0;

	(void) setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &off, sizeof(off));
}

/* A failure to resolve the name or to get a socket says nothing about the other member. */
static void
begin_attempt(Probe *probe)
{
	QdbAddresses found;
	struct sockaddr_storage *address;
	const char *why;
	int			error;

	probe->next_us = qdb_co.now_us + LOOKUP_US;
	if (qdb_find_host(probe->host, 0, &found, &why) != QDB_LOOKUP_KNOWN)
		return;
	probe->naddresses = found.n;
	address = &found.list[probe->address % found.n];
	qdb_set_port(address, probe->port);
	probe->fd = qdb_begin_connect(address, delay_acknowledgments, &error);
	if (probe->fd < 0)
		return;
	probe->connecting = true;
	probe->started_us = qdb_co.now_us;
	if (error != 0 && error != EINPROGRESS)
		close_socket(probe);
}

static bool
has_connected(Probe *probe)
{
	int			error = probe->connecting ? qdb_connect_result(probe->fd) : EINPROGRESS;

	if (error == EINPROGRESS)
		return false;
	close_socket(probe);
	return error == 0;
}

static void
continue_attempt(Probe *probe, const QdbPeer *peer)
{
	if (has_connected(probe))
	{
		probe->attempts = (QdbPortAttempts)
		{
			.ever_reached = true,.reached = true
		};
		end_attempt(probe, Max(REACHED_US, qdb_co.state->nmembers * PER_MEMBER_US));
		probe->fresh_until_us = probe->next_us + ATTEMPT_US;
	}
	else if (qdb_co.now_us - probe->started_us >= ATTEMPT_US)
	{
		if (peer->heard_us > probe->started_us + ATTEMPT_US / 2 && probe->attempts.failures < INT_MAX)
			probe->attempts.failures++;
		probe->address++;
		end_attempt(probe, 0);
	}
}

/* The failures outlast a restart of the member, or a blocked primary would be elected again. */
static void
follow_member(Probe *probe, const QdbPeer *peer, const QdbMember *member)
{
	if (probe->port != member->sql_port || strcmp(probe->host, member->host) != 0)
	{
		end_attempt(probe, 0);
		probe->attempts.reached = false;
		probe->attempts.failures = 0;
		probe->port = member->sql_port;
		strlcpy(probe->host, member->host, sizeof(probe->host));
	}
	if (probe->boot != peer->boot || !qdb_peer_connected(peer))
		end_attempt(probe, 0);
	probe->boot = peer->boot;
}

void
qdb_probe_tick(void)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbPeer    *peer = qdb_mesh_slot(i);
		Probe	   *probe = &probes[i];
		const QdbMember *member = peer->member != 0 && qdb_stall_timeout_ms > 0 ?
		qdb_member_by_id(qdb_co.state, peer->member) : NULL;

		if (probe->member != (member != NULL ? member->id : 0))
		{
			close_socket(probe);
			memset(probe, 0, sizeof(*probe));
		}
		if (member != NULL)
		{
			probe->member = member->id;
			follow_member(probe, peer, member);
			if (probe->started_us == 0 && qdb_co.now_us >= probe->next_us &&
				probe->port != 0 && !member->witness && qdb_peer_connected(peer))
				begin_attempt(probe);
			if (probe->started_us != 0)
				continue_attempt(probe, peer);
		}
		peer->its_port = qdb_port_report(&probe->attempts, probe->naddresses);
	}
}

bool
qdb_reaches_port(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (probes[i].member == member)
			return probes[i].attempts.reached && qdb_co.now_us < probes[i].fresh_until_us &&
				qdb_peer_connected(qdb_mesh_slot(i));
	}
	return false;
}
