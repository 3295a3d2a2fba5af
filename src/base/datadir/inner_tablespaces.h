/*-------------------------------------------------------------------------
 *
 * inner_tablespaces.h
 *		Find the tablespaces that are inside this member's data directory.
 *
 * pgBackRest refuses to back up such a server.  The list is compared between
 * members like a parameter, so that the cluster reports the problem before the
 * member becomes the primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_INNER_TABLESPACES_H
#define QDB_BASE_DATADIR_INNER_TABLESPACES_H

#define QDB_INNER_TABLESPACES	"tablespaces_in_data_directory"

/* Reads pg_tblspc again.  Returns true if the list has changed. */
extern bool qdb_find_inner_tablespaces(void);

/* The OIDs that were found last, or "none". */
extern const char *qdb_inner_tablespaces(void);

#endif							/* QDB_BASE_DATADIR_INNER_TABLESPACES_H */
