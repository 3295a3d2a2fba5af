/*-------------------------------------------------------------------------
 *
 * switched.h
 *		Clear the unused rest of a switched WAL segment.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_SWITCHED_H
#define QDB_WAL_SWITCHED_H

#include "access/xlogdefs.h"

/* begin is the position of the segment's first byte.  Returns false after logging a failure. */
extern bool qdb_clear_after_switch(const char *path, XLogRecPtr begin);

#endif							/* QDB_WAL_SWITCHED_H */
