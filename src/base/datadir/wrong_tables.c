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

bool		qdb_redo_has_failed = false;
const char *(*qdb_short_file_hook) (void) = NULL;

const char *
qdb_why_tables_are_wrong(void)
{
	if (!qdb_shared->member)
		return NULL;
	if (qdb_redo_has_failed)
		return QDB_REDO_FAILED_WHY;
	return qdb_short_file_hook != NULL ? qdb_short_file_hook() : NULL;
}

const char *
qdb_why_data_is_withheld(void)
{
	return RecoveryInProgress() ? qdb_why_tables_are_wrong() : NULL;
}
