/*-------------------------------------------------------------------------
 *
 * address.c
 *		Keep this node's address up to date in the replicated state.
 *
 * PostgreSQL has its own listen_addresses, which defaults to localhost.
 * Clients then cannot connect to the address shown in quantadb_nodes and in
 * the hint of a rejected write.  A node whose SQL port refuses connections at
 * that address therefore advertises port 0.
 *
 * Process: coordinator.
 *
 */
#include "postgres.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "postmaster/postmaster.h"

#include "cluster/peers/peers.h"

#define UPDATE_US			(1000 * 1000)
#define CHECK_US			(10 * 1000 * 1000)
#define MAX_WORD			256

/* Is the address in this comma-separated list of host names and addresses? */
static bool
is_listed(const char *list, const struct sockaddr_storage *address)
{
	char		word[MAX_WORD];

	for (const char *p = list + strspn(list, ", \t\""); *p != '\0'; p += strspn(p, ", \t\""))
	{
		size_t		length = strcspn(p, ", \t\"");
		QdbAddresses found;
		const char *why;

		strlcpy(word, p, Min(length + 1, sizeof(word)));
		p += length;
		if (strcmp(word, "*") == 0 || strcmp(word, "0.0.0.0") == 0 || strcmp(word, "::") == 0)
			return true;
		if (qdb_find_host(word, 0, &found, &why) != QDB_LOOKUP_KNOWN)
			continue;
		for (int i = 0; i < found.n; i++)
		{
			if (memcmp(&found.list[i], address, sizeof(*address)) == 0)
				return true;
		}
	}
	return false;
}

/*
 * Does the SQL port refuse connections at this address?  Only local addresses
 * are tested, where a refusal is immediate and conclusive; any other address
 * may be forwarded to this host.  We try to connect because a connection
 * pooler may be listening in place of PostgreSQL.
 */
static bool
is_refused(const struct sockaddr_storage *address)
{
	struct sockaddr_storage target = *address;
	int			fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct pollfd ready = {.fd = fd,.events = POLLOUT};
	int			error = 0;
	socklen_t	length = sizeof(error);

	if (fd < 0)
		return false;
	qdb_set_port(&target, PostPortNumber);
	if (bind(fd, (const struct sockaddr *) address, qdb_address_size(address)) == 0 &&
		connect(fd, (struct sockaddr *) &target, qdb_address_size(&target)) != 0)
		error = errno;
	if (error == EINPROGRESS && (poll(&ready, 1, 0) != 1 || getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) != 0))
		error = 0;
	close(fd);
	return error == ECONNREFUSED;
}

/* The SQL port to advertise, or 0 if clients cannot connect. */
static uint16
advertised_sql_port(void)
{
	static int64 next_us = 0;
	static bool advertised = true;
	QdbAddresses found;
	const char *why;
	bool		open = false;

	if (qdb_co.now_us < next_us)
		return advertised ? (uint16) PostPortNumber : 0;
	next_us = qdb_co.now_us + CHECK_US;
	if (qdb_find_host(qdb_advertise_host, 0, &found, &why) != QDB_LOOKUP_KNOWN)
		found.n = 0;
	for (int i = 0; i < found.n && !open; i++)
		open = is_listed(ListenAddresses, &found.list[i]) || !is_refused(&found.list[i]);
	open |= found.n == 0;
	if (advertised && !open)
		ereport(LOG,
				(errmsg("[cluster] clients will not be directed to this node, because PostgreSQL is not listening on \"%s\" port %d",
						qdb_advertise_host, PostPortNumber),
				 errhint("Add the address to listen_addresses and restart the server.")));
	advertised = open;
	return advertised ? (uint16) PostPortNumber : 0;
}

static void
propose_region(const QdbMember *member)
{
	QdbCommand	command = {.type = QDB_CMD_MEMBER_REGION,.member = *member};

	strlcpy(command.value, qdb_region, sizeof(command.value));
	(void) qdb_propose(&command, NULL, 0, 0);
}

/* Propose an update if this node's region, address, ports or priority have changed. */
void
qdb_address_tick(void)
{
	static int64 next_us = 0;
	const QdbMember *member = qdb_self_member();
	uint16		sql_port;
	QdbCommand	command;

	if (member == NULL || qdb_co.now_us < next_us || qdb_raft_leader(qdb_co.raft) == 0)
		return;
	if (strcmp(member->region, qdb_region) != 0)
	{
		next_us = qdb_co.now_us + UPDATE_US;
		propose_region(member);
	}
	sql_port = qdb_is_witness() ? 0 : advertised_sql_port();
	if (strcmp(member->host, qdb_advertise_host) == 0 && member->sql_port == sql_port &&
		member->raft_port == qdb_raft_port && member->http_port == qdb_http_port &&
		member->replication_port == qdb_replication_port && member->priority == qdb_priority)
		return;
	next_us = qdb_co.now_us + UPDATE_US;
	memset(&command, 0, sizeof(command));
	command.type = QDB_CMD_MEMBER_UPDATE;
	command.member = *member;
	strlcpy(command.member.host, qdb_advertise_host, sizeof(command.member.host));
	command.member.sql_port = sql_port;
	command.member.raft_port = (uint16) qdb_raft_port;
	command.member.replication_port = (uint16) qdb_replication_port;
	command.member.http_port = (uint16) qdb_http_port;
	command.member.priority = qdb_priority;
	strlcpy(command.node, member->name, sizeof(command.node));
	(void) qdb_propose(&command, NULL, 0, 0);
}
