/*-------------------------------------------------------------------------
 *
 * coordinator.c
 *		Limit the pause of a major upgrade, and the wait for its rehearsals.
 *
 * Every member keeps the time, so writes resume even if the program that runs
 * the upgrade, or the primary's machine, is gone.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "cluster/election/election.h"
#include "cluster/part.h"
#include "cluster/peers/mesh.h"
#include "core/upgrade/upgrade.h"
#include "core/upgrade/upgrade_files.h"
#include "upgrade/internal.h"

#define REPEAT_US	INT64CONST(500000)

/*
 * All servers restart at the switch, so Raft has no leader, and its timers would add up to two
 * seconds to the pause.  The replicated state may not be known yet, but the program's file is there.
 */
static void
hasten_raft_election(void)
{
	static int	last_connected = 0;
	int			connected = 0;
	int			rank = 0;

	if (qdb_raft_leader(qdb_co.raft) != 0)
	{
		last_connected = 0;
		return;
	}
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		connected += qdb_peer_connected(peer);
		rank += qdb_peer_connected(peer) && peer->member < qdb_co.self.member;
	}
	if (connected > last_connected && access(QDB_UPGRADE_PROGRESS, F_OK) == 0)
		qdb_raft_leader_missing(qdb_co.raft, rank);
	last_connected = connected;
}

static const char *
why_abandoned(const QdbState *state)
{
	static uint64 number = 0;
	static int64 began_us;
	static int64 complete_us;

	if (number != state->upgrade.number || !qdb_upgrade_lacks_node(state))
		complete_us = qdb_co.now_us;
	if (number != state->upgrade.number)
		began_us = qdb_co.now_us;
	number = state->upgrade.number;
	return qdb_upgrade_abandoned(state, (qdb_co.now_us - began_us) / 1000, (qdb_co.now_us - complete_us) / 1000);
}

static void
upgrade_tick(void)
{
	static uint64 number = 0;
	static int64 paused_us = 0;
	static int64 next_us = 0;
	const QdbState *state = qdb_co.state;
	const char *why;

	hasten_raft_election();

	/* No server was the primary of that epoch, so none has a lease. */
	qdb_co.released_epoch = Max(qdb_co.released_epoch, state->upgrade.decided_epoch);
	if (qdb_upgrade_pauses(state) && number != state->upgrade.number)
	{
		number = state->upgrade.number;
		paused_us = qdb_co.now_us;
	}
	why = qdb_upgrade_overdue(state, (qdb_co.now_us - paused_us) / 1000);
	if (why == NULL)
		why = why_abandoned(state);
	if (why == NULL || qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + REPEAT_US;
	qdb_abort_upgrade(why);
}

const QdbCoordinatorPart qdb_upgrade_part = {.before_election = upgrade_tick};
