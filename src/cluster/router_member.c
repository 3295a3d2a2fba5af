/*-------------------------------------------------------------------------
 *
 * router_member.c
 *		The coordinator's work on a member that only runs a router.
 *
 * A router member runs like a witness (witness/witness.h), but is never cloned
 * and never streams.  Its server keeps the system identifier that initdb chose
 * and stays in recovery.  It follows the Raft log without voting, which tells
 * its router where the primary is.  Since it has no WAL to report or to
 * acknowledge, it takes none of the steps of an election.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/election/election.h"
#include "cluster/membership/membership.h"

#define SERVICE_US			(100 * 1000)

void
qdb_router_member_tick(void)
{
	static int64 next_service_us = 0;
	QdbNodeView view = {.self = qdb_self_boot(),.in_recovery = true};

	if (qdb_node_step(qdb_co.state, &view) == QDB_STEP_LEAVE)
		qdb_learn_removal();
	if (qdb_co.now_us < next_service_us)
		return;
	next_service_us = qdb_co.now_us + SERVICE_US;
	strlcpy(qdb_co.why_not, "the node is a router member and has no data", sizeof(qdb_co.why_not));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->node_state = QDB_NODE_ROUTER;
	strlcpy(qdb_shared->why_not, qdb_co.why_not, sizeof(qdb_shared->why_not));
	SpinLockRelease(&qdb_shared->mutex);
	qdb_journal_damage();
	qdb_service_tick("");
}
