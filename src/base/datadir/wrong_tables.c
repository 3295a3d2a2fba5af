/*-------------------------------------------------------------------------
 *
 * wrong_tables.c
 *		Whether queries on this node could return wrong results without an error.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/wrong_tables.h"

#include "access/xlog.h"

#include "base/base.h"
#include "base/feature.h"

bool		qdb_redo_has_failed = false;

const char *
qdb_why_tables_are_wrong(void)
{
	const char *why = qdb_redo_has_failed ? QDB_REDO_FAILED_WHY : NULL;

	if (!qdb_shared->member)
		return NULL;
	qdb_ask_features(why, why_tables_are_wrong);
	return why;
}

const char *
qdb_why_data_is_withheld(void)
{
	return RecoveryInProgress() ? qdb_why_tables_are_wrong() : NULL;
}
