/*-------------------------------------------------------------------------
 *
 * prepared_list.c
 *		Only the current primary tells Citus which transactions are prepared (I19).
 *
 * Citus deletes its decision to commit a transaction that is missing from the list, and rolls the
 * transaction back if it appears later.  The list is empty on a standby, and outdated on a primary
 * that has been deposed without knowing it.  So the query is treated as a strict read.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "shards/backend.h"
#include "shards/citus.h"
#include "base/status.h"

static bool listed = false;

void
qdb_check_prepared_list(QdbGate gate, const PlannedStmt *plan)
{
	if (!qdb_citus_lists_prepared(plan))
		return;
	if (gate != QDB_GATE_OPEN || !qdb_wait_for_lease())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot list prepared transactions for Citus: this node is not a primary that accepts writes"),
				 errdetail("An incomplete list would make Citus roll back part of a committed transaction."),
				 errhint("%s", qdb_primary_hint())));
	listed = true;
}

/*
 * Called before a commit.  The postmaster's death ends the quorum wait of a COMMIT PREPARED, which
 * then leaves the list although the next primary may have to repeat it.
 */
void
qdb_finish_prepared_list(void)
{
	if (listed)
		qdb_check_postmaster();
	listed = false;
}
