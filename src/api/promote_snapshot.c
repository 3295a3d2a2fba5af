/*-------------------------------------------------------------------------
 *
 * promote_snapshot.c
 *		Who asks a replica for a promotion must not hold up its replay.
 *
 * The statement has a snapshot like any other.  Writes go on while the seat is handed over, and when the
 * primary removes a row that this snapshot could see, replay waits for the statement, which waits for replay.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "utils/snapmgr.h"

#include "api/sql.h"

/* Is this call all that the transaction still does under its snapshot?  Only a client's portal has no name. */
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

/* The next snapshot of this session protects its rows again. */
void
qdb_stop_holding_replay(FunctionCallInfo fcinfo)
{
	if (!RecoveryInProgress() || !is_whole_statement(fcinfo))
		return;
	InvalidateCatalogSnapshot();
	MyProc->xmin = InvalidTransactionId;
}
