/*-------------------------------------------------------------------------
 *
 * backup_settings.h
 *		The parameters of scheduled backups.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_BACKUP_SETTINGS_H
#define QDB_BASE_BACKUP_SETTINGS_H

extern char *qdb_backup_command;	/* empty: no backups */
extern int	qdb_backup_interval_s;	/* 0: only on request */
extern int	qdb_backup_timeout_s;	/* 0: none */

extern void qdb_define_backup_settings(void);

#endif							/* QDB_BASE_BACKUP_SETTINGS_H */
