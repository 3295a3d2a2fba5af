/*-------------------------------------------------------------------------
 *
 * joiner.c
 *		Remove new members that never connect.
 *
 * A joining server that fails normally removes itself.  But if it crashes or
 * loses its connection before it receives the response, it does not know that
 * it is a member.  The member that admitted it therefore waits for it to
 * connect, and removes it after a timeout.  The server can then join again
 * with a new token.
 *
 * Process: coordinator.
 *
 */
#include "postgres.h"

#include "cluster/membership/membership.h"

#define SILENT_US			(20 * 1000 * 1000)
#define RETRY_US			(1000 * 1000)

/* Members that this process admitted recently. */
static struct
{
	uint64		member;			/* 0: unused */
	int64		remove_us;		/* when it will be removed */
}			joiners[QDB_MAX_MEMBERS];

void
qdb_expect_joiner(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (joiners[i].member != 0)
			continue;
		joiners[i].member = member;
		joiners[i].remove_us = qdb_co.now_us + SILENT_US;
		return;
	}
}

static void
remove_joiner(const QdbMember *member)
{
	QdbCommand	command = {.type = QDB_CMD_MEMBER_REMOVE,.membership = qdb_co.state->membership};

	ereport(LOG,
			(errmsg("[cluster] removing node \"%s\" because it has not connected since it joined", member->name),
			 errhint("Join the node again with a new token.")));
	command.member.id = member->id;
	strlcpy(command.node, member->name, sizeof(command.node));
	(void) qdb_propose(&command, NULL, 0, 0);
}

void
qdb_joiners_tick(void)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbMember *member = qdb_member_by_id(qdb_co.state, joiners[i].member);
		const QdbPeer *peer = qdb_mesh_peer(joiners[i].member);

		if (joiners[i].member == 0)
			continue;
		if (member == NULL || member->role == QDB_ROLE_VOTER || (peer != NULL && peer->heard_us != 0))
			joiners[i].member = 0;
		else if (qdb_co.now_us >= joiners[i].remove_us)
		{
			joiners[i].remove_us = qdb_co.now_us + RETRY_US;
			remove_joiner(member);
		}
	}
}
