/*-------------------------------------------------------------------------
 *
 * control_file.h
 *		Repair of pg_control while the server runs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_CONTROL_FILE_H
#define QDB_BASE_DATADIR_CONTROL_FILE_H

/* Rewrites the file if it is damaged, missing or outdated.  Logs a failure, and never waits for a lock. */
extern void qdb_scrub_control_file(void);

#endif							/* QDB_BASE_DATADIR_CONTROL_FILE_H */
