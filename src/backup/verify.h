/*-------------------------------------------------------------------------
 *
 * verify.h
 *		Run quantadb.backup_verify_command on the primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BACKUP_VERIFY_H
#define QDB_BACKUP_VERIFY_H

/* A running verification is stopped unless "primary" is set.  None begins unless "may_start" is. */
extern void qdb_verify_tick(bool primary, bool may_start);

#endif							/* QDB_BACKUP_VERIFY_H */
