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

#include "postmaster/postmaster.h"

#include "cluster/peers/peers.h"
#include "core/election/membership.h"

#define UPDATE_US			(1000 * 1000)

static void
propose_region(const QdbMember *member)
{
	QdbCmdMemberRegion args = {.member = *member};
	QdbCommand	command;

	strlcpy(args.region, qdb_region, sizeof(args.region));
	command = qdb_pack_member_region(&args);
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
	sql_port = qdb_is_witness() || qdb_own_port()->closed ? 0 : (uint16) PostPortNumber;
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
