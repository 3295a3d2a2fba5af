/*-------------------------------------------------------------------------
 *
 * former_identity.h
 *		The identities that were set aside in this data directory.
 *
 * A server that must not use its "quantadb" directory renames it to
 * quantadb.stranger.N.  If the reason is that the data directory was copied,
 * these files in the newest such directory say what has happened since:
 *
 *	copy		the checksum of the control file when the copy was noticed
 *	backup		the copy is a base backup
 *	founding	the server is being promoted to create a new cluster, and has
 *				accepted no writes
 *	retired		the server was promoted in another way, or became a member
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_FORMER_IDENTITY_H
#define QDB_BASE_DATADIR_FORMER_IDENTITY_H

#include "postgres.h"

#define QDB_ASIDE_COPY		"copy"
#define QDB_ASIDE_BACKUP	"backup"
#define QDB_ASIDE_FOUNDING	"founding"
#define QDB_ASIDE_RETIRED	"retired"

/* Returns the greatest N of a directory quantadb.stranger.N, or 0 if there is none. */
extern int	qdb_newest_aside(void);

/* Fills path (MAXPGPATH bytes) with the name of directory N, or of a file in it. */
extern void qdb_aside_path(char *path, int number, const char *file);

/* Does the newest directory contain this file? */
extern bool qdb_aside_has(const char *file);

/* Durably creates an empty file in the newest directory.  Reports a failure at elevel. */
extern bool qdb_aside_create(const char *file, int elevel);

/* Called before the identity of a copy is set aside.  Logs a failure. */
extern void qdb_mark_copy(bool is_backup);

/* Is this a copy that has not been retired? */
extern bool qdb_is_marked_copy(void);

/* The same, and it is not a base backup, which its owner configures as a standby. */
extern bool qdb_is_volume_copy(void);

/* Has the control file been written since the copy was marked, by a server that was not in recovery? */
extern bool qdb_copy_has_run_as_primary(void);

/* Does nothing unless qdb_is_marked_copy().  Reports a failure at elevel. */
extern void qdb_retire_copy(int elevel);

#endif							/* QDB_BASE_DATADIR_FORMER_IDENTITY_H */
