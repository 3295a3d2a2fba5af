/*-------------------------------------------------------------------------
 *
 * promote_snapshot.c
 *		Keep the snapshot of a quantadb_promote() call from blocking replay on a
 *		replica.
 *
 * The calling statement has a snapshot like any other, and writes continue
 * during a switchover.  If the primary removes a row that the snapshot could
 * see, replay waits for the statement, which in turn waits for replay.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "server/replay.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "utils/snapmgr.h"

#include "api/sql.h"

/*
 * Is this call the only remaining use of the transaction's snapshot?  Only a
 * portal opened by the client is unnamed.
 */
static bool
is_whole_statement(FunctionCallInfo fcinfo)
{
	const Plan *plan;

	if (IsTransactionBlock() || IsolationUsesXactSnapshot() || !ThereAreNoReadyPortals() ||
		ActivePortal == NULL || ActivePortal->name[0] != '\0' || ActivePortal->queryDesc == NULL)
		return false;
	plan = ActivePortal->queryDesc->plannedstmt->planTree;
	return IsA(plan, Result) && plan->lefttree == NULL && list_length(plan->targetlist) == 1 &&
		(Node *) linitial_node(TargetEntry, plan->targetlist)->expr == fcinfo->flinfo->fn_expr;
}

/*
 * Clears this backend's xmin.  The session's next snapshot sets it again.
 *
 * If replay has already seen the xmin, it waits for the virtual transaction and does not look at the xmin again.
 * The lock keeps it from pairing the old xmin with the new ID.  On a primary, the ID must stay, because DDL relies
 * on it to wait for the earlier statements of a pipeline.
 */
void
qdb_stop_holding_rows(FunctionCallInfo fcinfo)
{
	if (!is_whole_statement(fcinfo))
		return;
	InvalidateCatalogSnapshot();
	LWLockAcquire(ProcArrayLock, LW_EXCLUSIVE);
	MyProc->xmin = InvalidTransactionId;
	LWLockRelease(ProcArrayLock);
	if (RecoveryInProgress())
		qdb_renew_virtual_xid();
}

void
qdb_stop_holding_replay(FunctionCallInfo fcinfo)
{
	if (RecoveryInProgress())
		qdb_stop_holding_rows(fcinfo);
}
