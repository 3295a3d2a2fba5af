/*-------------------------------------------------------------------------
 *
 * backup.h
 *		The schedule of backups, and their record in the replicated state.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BACKUP_BACKUP_H
#define QDB_CORE_BACKUP_BACKUP_H

#include "core/state/facts.h"

#define QDB_BACKUP_FIRST_RETRY_US	(INT64_C(2) * 1000 * 1000)
#define QDB_BACKUP_LAST_RETRY_US	(INT64_C(15) * 60 * 1000 * 1000)

/* A recorded time that is further in the future than this came from a wrong clock. */
#define QDB_BACKUP_CLOCK_SKEW_US	(INT64_C(5) * 60 * 1000 * 1000)

/* Should the primary start a backup at Unix time now_us?  An interval of 0 disables the schedule. */
extern bool qdb_backup_is_due(const QdbBackups *backups, int64_t interval_us, int64_t now_us);

/* The same for a schedule that is tied to a time of day, in microseconds after midnight UTC. */
extern bool qdb_timed_backup_is_due(const QdbBackups *backups, int64_t interval_us, int64_t time_of_day_us,
									int64_t now_us);

/* Has the archive needed a new backup, and none has succeeded since? */
extern bool qdb_backup_is_owed(const QdbState *state);

/* Will that soon be forgotten, unless the cluster is raised to QDB_FACTS_LEVEL? */
extern bool qdb_backup_request_is_fading(const QdbState *state);

/* Parses "HH:MM".  Returns microseconds after midnight, or -1. */
extern int64_t qdb_parse_time_of_day(const char *text);

/* The results of quantadb.backup_verify_command on one node.  They are not replicated. */
typedef struct QdbVerified
{
	int64_t		success_us;		/* end of the last successful run, or 0 */
	int64_t		failure_us;		/* end of the last run if that failed, or 0 */
} QdbVerified;

/* A verification restores a whole backup, so it is retried less often than a backup. */
#define QDB_VERIFY_RETRY_US			(INT64_C(60) * 60 * 1000 * 1000)

/* Should the primary verify the newest backup?  An interval of 0 disables the schedule. */
extern bool qdb_verification_is_due(const QdbVerified *verified, const QdbBackups *backups, int64_t interval_us, int64_t now_us);

#define QDB_BACKUP_FIELDS(FIELD) \
	FIELD(run, number) \
	FIELD(succeeded, flag) \
	FIELD(ended_us, time_us) \
	FIELD(node, node) \
	FIELD(message, text)
QDB_TYPED_COMMAND(QdbCmdBackup, QDB_CMD_BACKUP, QDB_BACKUP_FIELDS, qdb_pack_backup, qdb_unpack_backup);

/* Returns false if the result has been added or superseded. */
extern bool qdb_add_backup_result(QdbBackups *backups, const QdbCmdBackup *result);

#endif							/* QDB_CORE_BACKUP_BACKUP_H */
