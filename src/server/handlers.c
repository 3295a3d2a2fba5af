/*-------------------------------------------------------------------------
 *
 * handlers.c
 *		Find out whether an exception handler of a procedural language could catch an error.
 *
 * Every language starts a subtransaction for that, while a portal runs or a snapshot is active.  The subtransaction
 * of a SAVEPOINT starts only after its command has ended.
 *
 *-------------------------------------------------------------------------
 */
#include "server/handlers.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "tcop/pquery.h"
#include "utils/snapmgr.h"

static SubTransactionId outermost = InvalidSubTransactionId;	/* of those with a handler */

static void
on_subtransaction(SubXactEvent event, SubTransactionId id, SubTransactionId parent, void *arg)
{
	bool		runs_code = ActivePortal != NULL || ActiveSnapshotSet();

	if (event == SUBXACT_EVENT_START_SUB && outermost == InvalidSubTransactionId && runs_code)
		outermost = id;
	else if ((event == SUBXACT_EVENT_COMMIT_SUB || event == SUBXACT_EVENT_ABORT_SUB) && id == outermost)
		outermost = InvalidSubTransactionId;
}

void
qdb_watch_handlers(void)
{
	RegisterSubXactCallback(on_subtransaction, NULL);
}

bool
qdb_error_may_be_caught(void)
{
	return outermost != InvalidSubTransactionId && MyBackendType == B_BACKEND;
}
