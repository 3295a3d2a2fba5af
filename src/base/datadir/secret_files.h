/*-------------------------------------------------------------------------
 *
 * secret_files.h
 *		Where a member keeps the files that must not be in a base backup.
 *
 * These are its private keys, and its Raft files, which contain the keys of links and
 * the webhook secret.  Base backups omit every name that begins with "pgsql_tmp", at any
 * depth.  The server removes such files only below "base" and in tablespaces.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_SECRET_FILES_H
#define QDB_BASE_DATADIR_SECRET_FILES_H

#include "base/datadir/durable_file.h"

#define QDB_PUBLIC_KEYS_NAME	"keys"
#define QDB_PRIVATE_KEYS_NAME	"pgsql_tmp_keys"
#define QDB_RAFT_NAME			"pgsql_tmp_raft"

#define QDB_PUBLIC_KEYS_DIR		QDB_DIR "/" QDB_PUBLIC_KEYS_NAME
#define QDB_PRIVATE_KEYS_DIR	QDB_DIR "/" QDB_PRIVATE_KEYS_NAME
#define QDB_RAFT_DIR			QDB_DIR "/" QDB_RAFT_NAME

/* Called by the postmaster at its start, before anything reads these files.  FATAL if they cannot be moved here. */
extern void qdb_place_secret_files(void);

/* Called for a directory that was QDB_DIR and has been set aside.  Failures are warnings. */
extern void qdb_remove_private_keys(const char *folder);

#endif							/* QDB_BASE_DATADIR_SECRET_FILES_H */
