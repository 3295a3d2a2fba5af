/*-------------------------------------------------------------------------
 *
 * multicast.c
 *		Multicast discovery of members on the local network.
 *
 * If all servers got new addresses while they were down, none can reach the
 * others at the stored addresses.  Each then sends a link-local multicast
 * announcement from every address that it listens on.  The announcement
 * contains only a hash of the cluster ID, the member ID and the Raft port.  A
 * node that receives one from a missing member connects to the sender, and
 * trusts only what it learns over that authenticated connection (discovery.c).
 *
 * The port is open only while a majority is unreachable, and never if
 * quantadb.peers is set.
 *
 * Process: coordinator.
 *
 */
#include "postgres.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/if.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/peers/peers.h"

#define GROUP				"239.255.74.32"
#define PORT				7432	/* fixed, independent of
									 * quantadb.raft_port */
#define MAGIC				0x43424451	/* "QDBC" */
#define CALL_BYTES			18
#define CALL_US				(1000 * 1000)
#define SLOW_CALL_US		(10 * 1000 * 1000)
#define FAST_CALLS			60	/* announcements before slowing down */

static int	fd = -1;
static struct in_addr from[QDB_HOST_ADDRESSES]; /* own addresses */
static int	nfrom = 0;
static int	ncalls = 0;
static int64 next_us = 0;

static void
add_own(const struct sockaddr *address)
{
	struct in_addr ip = ((const struct sockaddr_in *) address)->sin_addr;

	for (int i = 0; i < nfrom; i++)
	{
		if (from[i].s_addr == ip.s_addr)
			return;
	}
	if (nfrom < QDB_HOST_ADDRESSES)
		from[nfrom++] = ip;
}

static void
add_interfaces(void)
{
	struct ifaddrs *list = NULL;

	if (getifaddrs(&list) != 0)
		return;
	for (struct ifaddrs *one = list; one != NULL; one = one->ifa_next)
	{
		if (one->ifa_addr != NULL && one->ifa_addr->sa_family == AF_INET &&
			(one->ifa_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP)
			add_own(one->ifa_addr);
	}
	freeifaddrs(list);
}

/* The IPv4 addresses of quantadb.listen_addresses. */
static void
find_own(void)
{
	char	   *copy = pstrdup(qdb_listen_addresses);
	char	   *save = NULL;

	nfrom = 0;
	for (char *word = strtok_r(copy, ", \t\r\n", &save); word != NULL; word = strtok_r(NULL, ", \t\r\n", &save))
	{
		QdbAddresses found;
		const char *why;

		if (strcmp(word, "*") == 0 || strcmp(word, "0.0.0.0") == 0)
			add_interfaces();
		else if (qdb_find_host(word, 0, &found, &why) == QDB_LOOKUP_KNOWN)
		{
			for (int i = 0; i < found.n; i++)
			{
				if (found.list[i].ss_family == AF_INET)
					add_own((const struct sockaddr *) &found.list[i]);
			}
		}
	}
}

void
qdb_call_end(void)
{
	if (fd >= 0)
		close(fd);
	fd = -1;
	ncalls = 0;
	next_us = 0;
}

/* Several servers on one host may listen, and each receives every announcement. */
static bool
listen_for_calls(void)
{
	struct sockaddr_in group = {.sin_family = AF_INET,.sin_port = htons(PORT)};
	int			on = 1;

	inet_pton(AF_INET, GROUP, &group.sin_addr);
	fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
		bind(fd, (struct sockaddr *) &group, sizeof(group)) != 0)
	{
		qdb_call_end();
		return false;
	}
	return true;
}

/*
 * Called before each announcement, because an address may appear after the
 * server has started.  Errors are expected for an address that has
 * disappeared, has already joined, or shares its interface with another.
 */
static void
join_group(void)
{
	struct ip_mreq membership;

	inet_pton(AF_INET, GROUP, &membership.imr_multiaddr);
	for (int i = 0; i < nfrom; i++)
	{
		membership.imr_interface = from[i];
		(void) setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &membership, sizeof(membership));
	}
}

static void
call(void)
{
	uint8		bytes[CALL_BYTES];
	QdbWriter	w = {.buf = bytes,.size = sizeof(bytes)};
	struct sockaddr_in group = {.sin_family = AF_INET,.sin_port = htons(PORT)};

	inet_pton(AF_INET, GROUP, &group.sin_addr);
	qdb_put_u32(&w, MAGIC);
	qdb_put_u32(&w, qdb_crc32c(0, qdb_co.self.cluster_id, strlen(qdb_co.self.cluster_id)));
	qdb_put_u64(&w, qdb_co.self.member);
	qdb_put_u16(&w, (uint16) qdb_raft_port);
	for (int i = 0; i < nfrom; i++)
	{
		if (setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &from[i], sizeof(from[i])) == 0)
			(void) sendto(fd, bytes, w.used, 0, (struct sockaddr *) &group, sizeof(group));
	}
}

void
qdb_call_tick(void)
{
	if (qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + (ncalls < FAST_CALLS ? CALL_US : SLOW_CALL_US);
	find_own();
	if (nfrom == 0 || (fd < 0 && !listen_for_calls()))
		return;
	join_group();
	if (ncalls++ == 0)
		ereport(LOG, (errmsg("[cluster] searching for other members on the local network by multicast")));
	call();
}

bool
qdb_call_get_address(QdbAddress *address)
{
	uint8		bytes[CALL_BYTES];

	while (fd >= 0)
	{
		struct sockaddr_in sender;
		socklen_t	length = sizeof(sender);
		ssize_t		n = recvfrom(fd, bytes, sizeof(bytes), MSG_TRUNC, (struct sockaddr *) &sender, &length);
		QdbReader	r = {.buf = bytes,.size = sizeof(bytes)};
		const QdbPeer *peer;
		uint64		member;

		if (n < 0)
			return false;
		if (n != sizeof(bytes) || qdb_get_u32(&r) != MAGIC ||
			qdb_get_u32(&r) != qdb_crc32c(0, qdb_co.self.cluster_id, strlen(qdb_co.self.cluster_id)))
			continue;
		member = qdb_get_u64(&r);
		peer = qdb_mesh_peer(member);
		if (member == qdb_co.self.member || (peer != NULL && peer->out_up))
			continue;
		address->port = qdb_get_u16(&r);
		return inet_ntop(AF_INET, &sender.sin_addr, address->host, sizeof(address->host)) != NULL && address->port != 0;
	}
	return false;
}
