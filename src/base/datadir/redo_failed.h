/*-------------------------------------------------------------------------
 *
 * redo_failed.h
 *		Whether a WAL record could not be applied to this node's data (failover/halt.c).
 *
 * A later recovery can succeed with wrong tables.  As a standby, the node therefore gives its data neither to
 * clients nor to other members until it has been cloned.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_REDO_FAILED_H
#define QDB_BASE_DATADIR_REDO_FAILED_H

#include "postgres.h"

#define QDB_REDO_FAILED_WHY		"a WAL record could not be applied to this node's data"

/* The postmaster sets this before it starts its children. */
extern bool qdb_redo_has_failed;

extern bool qdb_withholds_data(void);

#endif							/* QDB_BASE_DATADIR_REDO_FAILED_H */
