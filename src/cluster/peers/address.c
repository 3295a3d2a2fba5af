/*-------------------------------------------------------------------------
 *
 * address.c
 *		Where this node says that it is.
 *
 * PostgreSQL has an address list of its own, and by default only this machine is on it.  Then
 * nobody takes clients at the address that quantadb_nodes and the hint of a refused write name.  So
 * a node whose SQL port refuses there tells the cluster no such port (0).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "postmaster/postmaster.h"

#include "cluster/peers/peers.h"

#define UPDATE_US			(1000 * 1000)
#define LOOK_US				(10 * 1000 * 1000)
#define MAX_WORD			256

/* Is it one of these?  Names and addresses, separated by commas. */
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
 * Of an address of this machine a refusal says that nobody gets in: within a machine it comes at once.
 * Another one may lead here through a router.  A pool may listen in PostgreSQL's place.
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

/* Where clients are sent to; 0: nowhere. */
static uint16
told_sql_port(void)
{
	static int64 next_us = 0;
	static bool told = true;
	QdbAddresses found;
	const char *why;
	bool		open = false;

	if (qdb_co.now_us < next_us)
		return told ? (uint16) PostPortNumber : 0;
	next_us = qdb_co.now_us + LOOK_US;
	if (qdb_find_host(qdb_advertise_host, 0, &found, &why) != QDB_LOOKUP_KNOWN)
		found.n = 0;
	for (int i = 0; i < found.n && !open; i++)
		open = is_listed(ListenAddresses, &found.list[i]) || !is_refused(&found.list[i]);
	open |= found.n == 0;
	if (told && !open)
		ereport(LOG,
				(errmsg("[cluster] No clients are sent to this node: nobody listens at \"%s\" port %d",
						qdb_advertise_host, PostPortNumber),
				 errhint("Add the address to listen_addresses, and restart.")));
	told = open;
	return told ? (uint16) PostPortNumber : 0;
}

/* The others learn where this node is when its settings have changed. */
void
qdb_address_tick(void)
{
	static int64 next_us = 0;
	const QdbMember *member = qdb_self_member();
	uint16		sql_port;
	QdbCommand	command;

	if (member == NULL || qdb_co.now_us < next_us || qdb_raft_leader(qdb_co.raft) == 0)
		return;
	sql_port = qdb_is_witness() ? 0 : told_sql_port();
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
