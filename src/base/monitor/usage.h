/*-------------------------------------------------------------------------
 *
 * usage.h
 *		How much this server uses of what can run out.
 *
 * The coordinator calls these too, so none waits for a lock that is held during I/O.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MONITOR_USAGE_H
#define QDB_BASE_MONITOR_USAGE_H

#include "base/base.h"

#define QDB_NDISKS	2

typedef struct QdbDiskUsage
{
	const char *name;			/* "data" or "wal" */
	int64		free_bytes;
	int64		size_bytes;		/* also counts what only root can use */
} QdbDiskUsage;

/* Returns the number of file systems whose size is known. */
extern int	qdb_read_disks(QdbDiskUsage disks[QDB_NDISKS]);

/* Number of events not yet delivered to the slowest webhook. */
extern uint64 qdb_webhook_backlog(const QdbState *state);

/* Client connections, including those that are logging in, and the number at which ordinary users are refused. */
extern int	qdb_count_connections(void);
extern int	qdb_connection_limit(void);

/* On the primary: how many more IDs it assigns unless VACUUM advances the limit.  Can be negative. */
extern int64 qdb_xids_left(void);
extern int64 qdb_multixacts_left(void);

#endif							/* QDB_BASE_MONITOR_USAGE_H */
