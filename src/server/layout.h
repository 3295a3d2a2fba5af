/*-------------------------------------------------------------------------
 *
 * layout.h
 *		Check that the running server has the struct layout we were compiled
 *		for.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_LAYOUT_H
#define QDB_SERVER_LAYOUT_H

#include "access/xlogdefs.h"

/* Called while preloading libraries.  Stops the server on a mismatch. */
extern void qdb_check_layout(void);

/*
 * Called in the postmaster after shared memory is initialized, for the checks
 * that need it.
 */
extern void qdb_check_shared_layout(void);

/* The redo point by which WAL insertions decide on page images.  Call it before the first record is replayed. */
extern volatile XLogRecPtr *qdb_find_insertion_redo(void);

#endif							/* QDB_SERVER_LAYOUT_H */
