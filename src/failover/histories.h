/*-------------------------------------------------------------------------
 *
 * histories.h
 *		Check and repair the timeline history files in pg_wal.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_FAILOVER_HISTORIES_H
#define QDB_FAILOVER_HISTORIES_H

#include "base/base.h"

/* In the postmaster, before each recovery.  Returns false if the copy may not cover all files that it needs. */
extern bool qdb_restore_histories(void);

/* Repairs the files that a report, a trim or a promotion depends on.  Returns false if one is not reliable. */
extern bool qdb_check_histories(const QdbState *state, char *why);

/* Repairs all recent files from time to time, and can restart recovery.  Returns why a clone is needed, or NULL. */
extern const char *qdb_histories_tick(const QdbState *state);

#endif							/* QDB_FAILOVER_HISTORIES_H */
