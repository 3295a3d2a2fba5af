/*-------------------------------------------------------------------------
 *
 * removed.c
 *		The end of a membership, on the node whose membership it was.
 *
 * A member learns that it was removed from its own log, or where that came too late,
 * from the answer of any other member to its HELLO.  It then closes its Raft log and its
 * connections for good, says so, and stays what it is: a standby that nobody can write
 * to, with its old data, since its identity stays (I15).  A mark on disk makes that last over
 * restarts.  quantadb_join() with a new token makes it a member again, under a new id.
 *
 * A member whose cluster was superseded (notice.c) ends in the same way, but
 * without delay, and keeps its WAL for the rewind with which it joins the successor.
 *
 * Process: coordinator.  Writes QdbShared.removed.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "base/bootstrap.h"
#include "cluster/membership/membership.h"
#include "cluster/peers/peers.h"

#define TRANSFER_US		(2 * 1000 * 1000)	/* for another one to lead Raft */
#define RETRY_US		(1000 * 1000)

static bool learned = false;
static int64 learned_us = 0;
static int64 next_us = 0;
static QdbSuperseded superseded;	/* successor is empty if it is not */

void
qdb_learn_removal(void)
{
	if (!learned)
		learned_us = qdb_now_us();
	learned = true;
}

bool
qdb_learn_succession(const QdbSuperseded *notice, const char *issuer)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->seat.open_epoch = 0;
	qdb_shared->seat.fenced = true;
	SpinLockRelease(&qdb_shared->mutex);
	superseded = *notice;
	learned = true;
	ereport(LOG, (errmsg("[cluster] cluster %s has superseded this node's cluster, so this node permanently stops taking part in it",
						 superseded.successor),
				  errdetail("The notice came from node \"%s\", whose region was recovered with quantadb_recover().", issuer),
				  errhint("Join the new cluster with quantadb_join() and discard_local_data => true.")));
	return qdb_superseded_store(&qdb_co.self, &superseded);
}

bool
qdb_removal_learned(void)
{
	return learned;
}

/* It joined and was removed meanwhile: what it was told does not count for its next membership. */
void
qdb_forget_removal(void)
{
	learned = false;
}

/* What this node knew of the cluster is not true any more. */
static void
forget_cluster(void)
{
	qdb_close_raft();
	qdb_mesh_stop();
	qdb_state_init(qdb_co.state);
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_state_init(&qdb_shared->state);
	memset(qdb_shared->peers, 0, sizeof(qdb_shared->peers));
	LWLockRelease(qdb_shared->state_lock);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->target.epoch = 0;
	qdb_shared->target.member = 0;
	qdb_shared->raft.state = 0;
	qdb_shared->raft.leader = 0;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_streamer();
}

static bool
store_removal(void)
{
	/*
	 * Who leads Raft hands that over first: the others need not wait for an
	 * election.
	 */
	if (qdb_is_raft_leader() && qdb_co.now_us - learned_us < TRANSFER_US)
		return false;
	if (qdb_co.now_us < next_us)
		return false;
	next_us = qdb_co.now_us + RETRY_US;
	if (!qdb_removed_store(&qdb_co.self))
		return false;
	ereport(LOG, (errmsg("[cluster] this node was removed from the cluster and no longer takes part in it"),
				  qdb_listed_voters()->n > 0 ? errhint("This server joins again unless you stop it or remove its quantadb.voters.") :
				  errhint("To make this node a member again, call quantadb_join() with a new token.")));
	return true;
}

bool
qdb_removal_turn(void)
{
	if (!learned || qdb_shared->joining || !qdb_shared->member)
		return false;
	if (superseded.successor[0] == '\0' && !store_removal())
		return false;
	qdb_end_wishes();
	forget_cluster();
	qdb_give_up_authority_key();
	qdb_requests_begin();		/* nobody works on the others any more */
	qdb_shared->removed = true;
	learned = false;
	return true;
}

void
qdb_removed_turn(void)
{
	static bool loaded = false;
	bool		in_recovery = RecoveryInProgress();

	if (!loaded && superseded.successor[0] == '\0')
		(void) qdb_superseded_load(&qdb_shared->identity, &superseded);
	if (!loaded)
		qdb_give_up_authority_key();
	loaded = true;
	if (superseded.successor[0] != '\0')
		snprintf(qdb_co.why_not, sizeof(qdb_co.why_not), "the node's cluster was superseded by cluster %s", superseded.successor);
	else
		strlcpy(qdb_co.why_not, "the node was removed from the cluster", sizeof(qdb_co.why_not));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->retention.mode = superseded.successor[0] != '\0' ? QDB_KEEP_ALL : QDB_KEEP_NOTHING;
	qdb_shared->node_state = QDB_NODE_STANDBY;
	qdb_shared->seat.open_epoch = 0;
	qdb_shared->seat.fenced = !in_recovery;
	memcpy(qdb_shared->why_not, qdb_co.why_not, sizeof(qdb_co.why_not));
	SpinLockRelease(&qdb_shared->mutex);
	(void) qdb_effects.park_receiver();
	if (in_recovery || qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + RETRY_US;
	qdb_effects.demote(superseded.successor[0] != '\0' ? "this node's cluster was superseded" :
					   "this node was removed from the cluster");	/* I15 */
}
