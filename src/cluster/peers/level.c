/*-------------------------------------------------------------------------
 *
 * level.c
 *		Track the cluster version ("level") that each member supports
 *		(core/state/level.h).
 *
 * Heartbeats carry the level in a form that 0.1.0 ignores.  The cluster's
 * level is raised only when a feature needs it, so that an upgrade can be
 * rolled back until then.
 *
 */
#include "postgres.h"

#include "cluster/peers/peers.h"
#include "core/state/level.h"

#define ROLLBACK_WINDOW_US	(INT64CONST(24) * 3600 * 1000 * 1000)
#define RETRY_US			(10 * 1000 * 1000)

/* All members count.  For one that is disconnected, its last reported level is used. */
QdbLevelAnswer
qdb_ask_level(uint32 level)
{
	return qdb_ask_level_without(level, 0);
}

QdbLevelAnswer
qdb_ask_level_without(uint32 level, uint64 member)
{
	const QdbState *state = qdb_co.state;
	bool		silent = false;

	if (level <= state->level)
		return QDB_LEVEL_READY;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(state->members[i].id);

		if (state->members[i].id == qdb_co.self.member || state->members[i].id == member)
			continue;
		if (peer == NULL || peer->level == 0)
			silent = true;
		else if (peer->level < level)
			return QDB_LEVEL_UNSUPPORTED;
	}
	if (!silent && qdb_is_raft_leader())
	{
		QdbCmdLevel args = {.level = level,.next_member_id = state->next_member_id};
		QdbCommand	command = qdb_pack_level(&args);

		command.time_us = qdb_unix_us();
		(void) qdb_raft_propose(qdb_co.raft, &command, 0);
	}
	return QDB_LEVEL_PENDING;
}

bool
qdb_peer_is_old(const QdbPeer *peer)
{
	return peer->level != 0 && peer->level < qdb_co.state->level;
}

void
qdb_note_level(QdbPeer *peer, const QdbHeartbeat *beat)
{
	bool		was_old = qdb_peer_is_old(peer);

	peer->level = (beat->flags & QDB_BEAT_LEVELS) == 0 ? QDB_LEVEL_FIRST : Max(beat->level, QDB_LEVEL_FIRST + 1);

	/* A peer omits its level until it knows that this node can parse it. */
	if (peer->level > QDB_LEVEL_FIRST && beat->level == 0 && qdb_peer_is_old(peer))
		peer->level = 0;
	if (!qdb_peer_is_old(peer))
		return;
	peer->able = false;
	strlcpy(peer->why_not, "the node's quantadb version is older than the cluster requires", sizeof(peer->why_not));
	if (!was_old)
		ereport(LOG,
				(errmsg("[cluster] %s is excluded from elections: %s", qdb_member_label(peer->member), peer->why_not),
				 errhint("Upgrade quantadb on that node to the version that the other members run, and restart it.")));
}

/*
 * Servers without the library can follow a cluster only if its epoch records
 * have the newer format (epoch_record.c), which needs the level.  An upgraded
 * cluster is raised to it once the leader has run this version for a day.
 * Until then the upgrade can be rolled back.
 */
void
qdb_level_tick(void)
{
	static int64 next_us = 0;

	if (qdb_co.state->level >= QDB_LEVEL_DEFAULT || qdb_co.now_us < next_us ||
		qdb_co.now_us - qdb_co.started_us < ROLLBACK_WINDOW_US || !qdb_is_raft_leader())
		return;
	next_us = qdb_co.now_us + RETRY_US;
	(void) qdb_ask_level(QDB_LEVEL_DEFAULT);
}
