/*-------------------------------------------------------------------------
 *
 * lost_floor.c
 *		Notice that this node has lost its floor, and restore it (I29).
 *
 * WAL may have been lost together with the floor.  So the node cannot tell what it has acknowledged until it has
 * caught up with a primary.  Its heartbeats say so, and the Raft leader does not rely on its reports.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/datadir/damage.h"
#include "base/datadir/floor.h"
#include "cluster/election/election.h"
#include "cluster/peers/peers.h"

#define CHECK_US		INT64CONST(5000000)

/* By then the writer has reopened the file, and the primary has forgotten the acknowledgments of earlier streams. */
#define SETTLE_US		INT64CONST(2000000)

static bool lost = false;
static int64 next_check_us = 0;

/* What the node must reach.  The position is 0 until it is known. */
static struct
{
	uint64		epoch;
	int64		since_us;		/* the node has been the primary or its replica since then */
	XLogRecPtr	position;
	QdbWalMark	commit;
}			goal;

void
qdb_check_floor(void)
{
	bool		was_lost = lost;

	next_check_us = qdb_now_us() + CHECK_US;
	lost = qdb_shared->member && !qdb_shared->joining && !qdb_co.self.router && qdb_floor_is_lost();
	if (lost && !was_lost)
		qdb_damage_found(QDB_DAMAGE_FILE, QDB_FLOOR_FILE);
	else if (was_lost && !lost)
		qdb_damage_repaired(QDB_DAMAGE_FILE, QDB_FLOOR_FILE);
}

bool
qdb_has_lost_floor(void)
{
	if (next_check_us == 0 && qdb_shared->member)
		qdb_check_floor();
	return lost;
}

/* Returns 0 until the primary has sent a heartbeat that is recent enough. */
static XLogRecPtr
primary_position(const QdbGrant *grant)
{
	const QdbPeer *primary = qdb_mesh_peer(grant->holder);

	if (qdb_shared->node_state == QDB_NODE_PRIMARY)
		return qdb_co.now_us > goal.since_us + SETTLE_US ? qdb_co.wal_end : 0;
	if (primary == NULL || primary->gate_epoch != grant->epoch || primary->heard_us <= goal.since_us + SETTLE_US)
		return 0;
	return primary->wal_end;
}

static void
restore_floor(const QdbGrant *grant)
{
	if (goal.epoch != grant->epoch)
	{
		goal.epoch = grant->epoch;
		goal.since_us = qdb_co.now_us;
		goal.position = 0;
		qdb_renew_floor();
	}
	if (goal.position == 0)
	{
		goal.position = primary_position(grant);
		goal.commit = qdb_known_commit();
		if (goal.commit.timeline != grant->timeline)
			goal.commit = qdb_mark(0, 0);
	}
	if (goal.position == 0 || qdb_co.wal_end < Max(goal.position, goal.commit.lsn))
		return;
	qdb_complete_floor(goal.commit.timeline, goal.commit.lsn);
	goal.epoch = 0;
	qdb_check_floor();
}

void
qdb_lost_floor_tick(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	int			node_state = qdb_shared->node_state;

	if (qdb_co.now_us >= next_check_us)
		qdb_check_floor();
	if (lost && grant != NULL && grant->opened && grant->epoch == qdb_shared->promise.epoch &&
		(node_state == QDB_NODE_PRIMARY || node_state == QDB_NODE_REPLICA))
		restore_floor(grant);
	else
		goal.epoch = 0;
}
