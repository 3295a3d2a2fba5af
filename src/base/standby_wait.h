/*-------------------------------------------------------------------------
 *
 * standby_wait.h
 *		The standbys for which commits wait while a cluster has a single voter.
 *
 * core/wal/standby_wait.h says when the wait applies, and wal/standby_wait.c
 * carries it out.  The list is local to the primary, and survives a restart.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_STANDBY_WAIT_H
#define QDB_BASE_STANDBY_WAIT_H

#include "base/base.h"

#define QDB_AWAITED_STANDBYS	"quantadb.awaited_standbys"

extern void qdb_define_standby_wait(void);

/* Called by the postmaster of a member, after it has created shared memory. */
extern void qdb_standby_wait_load(void);

/* Makes the wait durable, and then effective.  Without names, it ends.  Logs a failure. */
extern bool qdb_standby_wait_store(const QdbStandbyWait *wait);

extern QdbStandbyWait *qdb_copy_standby_wait(void);

/* Does the list match this application_name, as synchronous_standby_names would? */
extern bool qdb_standby_is_listed(const char *names, const char *name);

/* Adds a name unless it matches already.  Raises an error if the list is full. */
extern void qdb_list_standby(QdbStandbyWait *wait, const char *name);

#endif							/* QDB_BASE_STANDBY_WAIT_H */
