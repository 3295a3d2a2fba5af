/*-------------------------------------------------------------------------
 *
 * settings.h
 *		The parameters of scheduled backups.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BACKUP_SETTINGS_H
#define QDB_BACKUP_SETTINGS_H

extern char *qdb_backup_command;	/* empty: no backups */
extern int	qdb_backup_interval_s;	/* 0: only on request */
extern int	qdb_backup_timeout_s;	/* 0: none */
extern char *qdb_verify_command;	/* empty: backups are not verified */
extern int	qdb_verify_interval_s;	/* 0: never */

/*
 * Set only in the server that quantadb-backup recovers: "original", or the
 * directory for all tablespaces.
 */
extern char *qdb_restore_tablespaces;

extern void qdb_define_backup_settings(void);

#endif							/* QDB_BACKUP_SETTINGS_H */
