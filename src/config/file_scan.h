/*-------------------------------------------------------------------------
 *
 * file_scan.h
 *		Compute digests of configuration files and of the files they include.
 *
 * These functions use no memory context and report no errors, so they can run
 * in a thread.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CONFIG_FILE_SCAN_H
#define QDB_CONFIG_FILE_SCAN_H

#include "postgres.h"

#define QDB_SCAN_MAX_FILES		1000

typedef enum QdbFileKind
{
	QDB_FILE_CONFIG,			/* has the syntax of postgresql.conf */
	QDB_FILE_AUTH,				/* has the syntax of pg_hba.conf */
	QDB_FILE_OPAQUE				/* includes nothing */
} QdbFileKind;

typedef struct QdbScannedFile
{
	char	   *path;
	QdbFileKind kind;
	bool		directory;		/* "kind" then describes the files in it */
	uint64		digest;			/* of contents and permissions, or of the
								 * error */
} QdbScannedFile;

typedef struct QdbFileScan
{
	int			nfiles;
	bool		incomplete;		/* too many files, or out of memory */
	QdbScannedFile files[QDB_SCAN_MAX_FILES];
} QdbFileScan;

/* Adds a path to the list.  Does not access the file system. */
extern void qdb_add_to_scan(QdbFileScan *scan, const char *path, QdbFileKind kind, bool directory);

/* Reads the listed files, and adds and reads those that they include.  Can block indefinitely. */
extern void qdb_run_scan(QdbFileScan *scan);

/* Returns the path of a file that was changed, added or removed, or NULL if there is none. */
extern const char *qdb_compare_scans(const QdbFileScan *before, const QdbFileScan *after);

extern void qdb_clear_scan(QdbFileScan *scan);

#endif							/* QDB_CONFIG_FILE_SCAN_H */
