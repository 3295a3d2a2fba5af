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

#include "utils/jsonb.h"

#include "core/state/input.h"

typedef struct QdbJoinOptions
{
	bool		discard_local_data;
	bool		replace;		/* even a member at another address */
} QdbJoinOptions;

/* The work of quantadb_init().  Returns the cluster's ID. */
extern char *qdb_create_cluster(const char *name);

/* Its two halves.  awaited_standbys is a list as in QdbStandbyWait. */
extern void qdb_check_creation(void);
extern char *qdb_create_checked_cluster(const char *name, const char *awaited_standbys);

/*
 * Check that this server, or a witness or router member that it would host, can
 * join the cluster of that member.  Only the token's ca_hash is used, and the
 * cluster is not changed.  Returns the member's status for qdb_join_cluster().
 */
extern Jsonb *qdb_check_join(const QdbAddress *address, QdbTokenText *token, bool guest);

/* Become a member.  If that takes a clone, it begins as the function returns. */
extern void qdb_join_cluster(const QdbAddress *address, const QdbTokenText *token, Jsonb *status,
							 const QdbJoinOptions *options);

/* Does any database have a table, database or tablespace that initdb did not create? */
extern bool qdb_has_user_tables(void);

#endif							/* QDB_API_MEMBERSHIP_H */
