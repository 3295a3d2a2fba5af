/*-------------------------------------------------------------------------
 *
 * leave.c
 *		quantadb_leave(): this server is no member any more, and keeps its data.
 *
 * Only who cannot take anything from the others leaves: the last member, which goes on as
 * an ordinary primary, and one that the others have removed, which goes on as an ordinary
 * standby.  A mark on disk says so before anything else happens; the crash cycle that
 * follows, or the next start, sets this library's folder aside (base/identity.c).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "cluster/membership/membership.h"

#define ANSWER_US		(200 * 1000)
#define RETRY_US		(1000 * 1000)

static int64 cycle_us = 0;

void
qdb_start_leave(int slot)
{
	bool		last = qdb_co.state->nmembers == 1 && qdb_self_member() != NULL;

	if (!qdb_shared->removed && !last)
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "the cluster has other members, which count on this one",
						   "Remove this node with quantadb_remove() on another member, or remove the others first; then call quantadb_leave() here.");
	else if (!qdb_shared->removed && !qdb_may_write())
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "this node is not the primary yet", "Try again when quantadb_status() says so.");
	else if (!qdb_left_store(!RecoveryInProgress()))
		qdb_refuse_request(slot, ERRCODE_IO_ERROR, "could not store that this server leaves", "The server log names the file.");
	else
	{
		ereport(LOG, (errmsg("[cluster] This server leaves cluster %s for good", qdb_co.self.cluster_id)));
		cycle_us = qdb_now_us() + ANSWER_US;
		qdb_answer_request(slot, 0, "");
	}
}

void
qdb_leave_tick(void)
{
	if (cycle_us == 0 || qdb_co.now_us < cycle_us)
		return;
	/* Where the crash cycle cannot be had now, the next start does it. */
	cycle_us = qdb_co.now_us + RETRY_US;
	qdb_effects.slots_keep(NULL);
	qdb_effects.demote("it has left its cluster");
}
