/*-------------------------------------------------------------------------
 *
 * redo_failed.c
 *		Whether a WAL record could not be applied to this node's data.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/redo_failed.h"

#include "access/xlog.h"

#include "base/base.h"

bool		qdb_redo_has_failed = false;

bool
qdb_withholds_data(void)
{
	return qdb_redo_has_failed && qdb_shared->member && RecoveryInProgress();
}
