/*-------------------------------------------------------------------------
 *
 * unmounted.h
 *		The file that says that a tablespace's volume has gone away under replay (I37).
 *
 * Replay creates what it misses, also below a mount point (postgres.md 171).  The volume then lacks those changes, and
 * nothing in its files shows that.  It is up to date again only if replay repeats them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_UNMOUNTED_H
#define QDB_BASE_DATADIR_UNMOUNTED_H

#include "base/datadir/durable_file.h"

#include "access/xlogdefs.h"

/* Followed by the OID of the tablespace. */
#define QDB_UNMOUNTED_PREFIX	QDB_DIR "/unmounted."

typedef struct QdbUnmounted
{
	uint64		inode;			/* of the location on the volume; a device number can change with each mount */
	XLogRecPtr	redo;			/* the volume has all changes before this */
} QdbUnmounted;

/* Durable.  Logs a failure. */
extern bool qdb_store_unmounted(Oid tablespace, const QdbUnmounted *unmounted);

/* Returns false if there is no such file.  The fields of a damaged one are 0. */
extern bool qdb_load_unmounted(Oid tablespace, QdbUnmounted *unmounted);
extern bool qdb_forget_unmounted(Oid tablespace);

#endif							/* QDB_BASE_DATADIR_UNMOUNTED_H */
