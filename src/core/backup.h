/*-------------------------------------------------------------------------
 *
 * backup.h
 *		The schedule of backups, and their record in the replicated state.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BACKUP_H
#define QDB_CORE_BACKUP_H

#include "core/state.h"

#define QDB_BACKUP_FIRST_RETRY_US	(INT64_C(2) * 1000 * 1000)
#define QDB_BACKUP_LAST_RETRY_US	(INT64_C(15) * 60 * 1000 * 1000)

/* A recorded time that is further in the future than this came from a wrong clock. */
#define QDB_BACKUP_CLOCK_SKEW_US	(INT64_C(5) * 60 * 1000 * 1000)

/* Should the primary start a backup at Unix time now_us?  An interval of 0 disables the schedule. */
extern bool qdb_backup_is_due(const QdbBackups *backups, int64_t interval_us, int64_t now_us);

/* Adds the result in a BACKUP command.  Returns false if it has been added or superseded. */
extern bool qdb_add_backup_result(QdbBackups *backups, const QdbCommand *command);

#endif							/* QDB_CORE_BACKUP_H */
