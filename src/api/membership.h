/*-------------------------------------------------------------------------
 *
 * membership.h
 *		Create or join a cluster from a process that is connected to a database.
 *
 * The functions must be called in a transaction, and report failures as errors.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_API_MEMBERSHIP_H
#define QDB_API_MEMBERSHIP_H

#include "core/typed.h"

typedef struct QdbJoinOptions
{
	bool		discard_local_data;
	bool		replace;		/* even a member at another address */
} QdbJoinOptions;

/* The work of quantadb_init().  Returns the cluster's ID. */
extern char *qdb_create_cluster(const char *name);

/* The work of quantadb_join().  A clone that has started continues after it returns. */
extern void qdb_join_cluster(const QdbAddress *address, QdbTokenText *token, const QdbJoinOptions *options);

/* Does any database have a table, database or tablespace that initdb did not create? */
extern bool qdb_has_user_tables(void);

#endif							/* QDB_API_MEMBERSHIP_H */
