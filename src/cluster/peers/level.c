/*-------------------------------------------------------------------------
 *
 * level.c
 *		Raise the cluster version ("level") when all members support it
 *		(core/state/level.h).
 *
 * The oldest supported level is reached as soon as possible.  A higher one is
 * asked for by a new cluster, by the update of the extension, and when a
 * feature needs it.  An upgrade can be rolled back until then.
 *
 */
#include "postgres.h"

#include "cluster/peers/peers.h"
#include "core/state/level.h"

#define RETRY_US	(1000 * 1000)

/* All members count.  For one that is disconnected, its last reported level is used. */
static QdbLevelAnswer
survey_members(uint32 level, uint64 except)
{
	QdbLevelAnswer answer = QDB_LEVEL_READY;

	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		uint64		member = qdb_co.state->members[i].id;
		const QdbPeer *peer = qdb_mesh_peer(member);

		if (member == qdb_co.self.member || member == except)
			continue;
		if (peer == NULL || peer->level == 0)
			answer = QDB_LEVEL_PENDING;
		else if (peer->level < level)
			return QDB_LEVEL_UNSUPPORTED;
	}
	return answer;
}

static QdbCommand
raising_command(uint32 level)
{
	QdbCmdLevel args = {.level = level,.next_member_id = qdb_co.state->next_member_id};
	QdbCommand	command = qdb_pack_level(&args);

	command.time_us = qdb_unix_us();
	return command;
}

QdbLevelAnswer
qdb_ask_level(uint32 level)
{
	return qdb_ask_level_without(level, 0);
}

QdbLevelAnswer
qdb_ask_level_without(uint32 level, uint64 member)
{
	QdbLevelAnswer members;

	if (level <= qdb_co.state->level)
		return QDB_LEVEL_READY;
	members = survey_members(level, member);
	if (members != QDB_LEVEL_READY)
		return members;
	if (qdb_is_raft_leader())
	{
		QdbCommand	command = raising_command(level);

		(void) qdb_raft_propose(qdb_co.raft, &command, 0);
	}
	return QDB_LEVEL_PENDING;
}

/*
 * Any member proposes this, because a leader of 0.5.0 raises the level only on
 * request.  A silent member is awaited: it may run an older release, which
 * would skip the command and then store a state that differs from ours.
 */
void
qdb_level_tick(void)
{
	static int64 next_us = 0;
	QdbCommand	command;

	if (qdb_co.state->level >= QDB_OLDEST_LEVEL || qdb_co.now_us < next_us || qdb_self_member() == NULL ||
		!qdb_raft_is_settled(qdb_co.raft) || survey_members(QDB_OLDEST_LEVEL, 0) != QDB_LEVEL_READY)
		return;
	next_us = qdb_co.now_us + RETRY_US;
	command = raising_command(QDB_OLDEST_LEVEL);
	(void) qdb_propose(&command, NULL, 0, 0);
}
