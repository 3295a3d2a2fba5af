/*-------------------------------------------------------------------------
 *
 * leave.c
 *		quantadb_leave(): end this server's membership and keep its data.
 *
 * A server may leave only if that cannot harm other members.  The last member
 * continues as an ordinary primary, and a member that was removed continues as
 * an ordinary standby.  A marker file is written first.  The crash restart
 * that follows, or the next start, then moves the extension's directory aside
 * (base/datadir/identity.c).
 *
 * Process: coordinator.
 *
 */
#include "postgres.h"

#include "access/xlog.h"

#include "cluster/membership/membership.h"

#define RETRY_US		(1000 * 1000)

static int	caller;				/* its process ID */
static int64 answered_us = 0;

void
qdb_start_leave(int slot, const QdbRequest *request)
{
	bool		last = qdb_co.state->nmembers == 1 && qdb_self_member() != NULL;

	if (!qdb_shared->removed && !last)
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "the cluster has other members that depend on this node",
						   "Remove this node with quantadb_remove() on another member, or remove the other "
						   "members first. Then call quantadb_leave() on this node.");
	else if (!qdb_shared->removed && !qdb_may_write())
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "this node is not the primary yet", "Try again when quantadb_status() shows this node as the primary.");
	else if (!qdb_store_left_marker(!RecoveryInProgress()))
		qdb_refuse_request(slot, ERRCODE_IO_ERROR, "could not record on disk that this server is leaving the cluster", "See the server log for details.");
	else
	{
		ereport(LOG, (errmsg("[cluster] this server is permanently leaving cluster %s", qdb_co.self.cluster_id)));
		caller = request->pid;
		answered_us = qdb_now_us();
		qdb_answer_request(slot, 0, "");
	}
}

void
qdb_leave_tick(void)
{
	static int64 next_us = 0;

	if (answered_us == 0 || qdb_co.now_us < next_us || !qdb_caller_has_answer(caller, answered_us))
		return;

	/*
	 * If the crash restart is not possible, the next start completes the
	 * work.
	 */
	next_us = qdb_co.now_us + RETRY_US;
	qdb_effects.slots_keep(NULL);
	qdb_effects.demote("this server has left its cluster");
}
