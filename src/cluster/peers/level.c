/*-------------------------------------------------------------------------
 *
 * level.c
 *		What the members' versions know (core/level.h).
 *
 * A heartbeat says it, in a way that 0.1.0 skips.  The cluster's level rises only when
 * something needs it, so that an upgrade can be taken back until then.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/peers/peers.h"
#include "core/level.h"

#define TAKE_BACK_US		(INT64CONST(24) * 3600 * 1000 * 1000)
#define RETRY_US			(10 * 1000 * 1000)

/* All members, also those that are not here now: their last word counts. */
QdbLevelAnswer
qdb_ask_level(uint32 level)
{
	const QdbState *state = qdb_co.state;
	bool		silent = false;
	QdbCommand	command = {.type = QDB_CMD_LEVEL,.number = level};

	if (level <= state->level)
		return QDB_LEVEL_READY;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(state->members[i].id);

		if (state->members[i].id == qdb_co.self.member)
			continue;
		if (peer == NULL || peer->level == 0)
			silent = true;
		else if (peer->level < level)
			return QDB_LEVEL_LACKS;
	}
	if (!silent && qdb_is_raft_leader())
	{
		command.member.id = state->next_member_id;
		command.time_us = qdb_unix_us();
		(void) qdb_raft_propose(qdb_co.raft, &command, 0);
	}
	return QDB_LEVEL_COMES;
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
	if (!qdb_peer_is_old(peer))
		return;
	peer->able = false;
	strlcpy(peer->why_not, "its version of quantadb is older than what the cluster uses", sizeof(peer->why_not));
	if (!was_old)
		ereport(LOG,
				(errmsg("[cluster] %s takes no part in decisions: %s", qdb_member_label(peer->member), peer->why_not),
				 errhint("Install the version there that the other members have, and restart it.")));
}

/*
 * Servers without the library can follow a cluster whose epoch records have the newer form
 * (epoch_record.c), which needs the level.  An upgraded cluster gets it once its leader has run
 * this version for a while: until then the upgrade can be taken back.
 */
void
qdb_level_tick(void)
{
	static int64 next_us = 0;

	if (qdb_co.state->level >= QDB_LEVEL || qdb_co.now_us < next_us ||
		qdb_co.now_us - qdb_co.started_us < TAKE_BACK_US || !qdb_is_raft_leader())
		return;
	next_us = qdb_co.now_us + RETRY_US;
	(void) qdb_ask_level(QDB_LEVEL);
}
