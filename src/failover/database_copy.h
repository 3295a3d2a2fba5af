/*-------------------------------------------------------------------------
 *
 * database_copy.h
 *		Never replay the copy of a database directory on files that are ahead of it (I35).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_FAILOVER_DATABASE_COPY_H
#define QDB_FAILOVER_DATABASE_COPY_H

#include "failover/own_wal.h"

#define QDB_OUTDATED_COPY_WHY	"cannot replay the copy of a database at %X/%X, because its source has changed since"

/* In _PG_init. */
extern void qdb_install_database_copies(void);

/*
 * Replay is to start with the record at "from", on files that can have the changes up to "upto".  Returns the position
 * of a copy that it would get wrong, or 0.  Raises an error if a read fails.
 */
extern XLogRecPtr qdb_find_outdated_copy(QdbWalPath *path, XLogRecPtr from, XLogRecPtr upto);

#endif							/* QDB_FAILOVER_DATABASE_COPY_H */
