/*-------------------------------------------------------------------------
 *
 * verified.h
 *		Store this node's results of quantadb.backup_verify_command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BACKUP_VERIFIED_H
#define QDB_BACKUP_VERIFIED_H

#include "core/backup/backup.h"

/* Without a readable file, nothing counts as verified. */
extern QdbVerified qdb_load_verified(void);

/* On failure, logs the error and returns false. */
extern bool qdb_store_verified(const QdbVerified *verified);

#endif							/* QDB_BACKUP_VERIFIED_H */
