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

#include <curl/curl.h>

#include "fmgr.h"
#include "utils/jsonb.h"

#include "api/user_data.h"
#include "core/bootstrap/founding.h"
#include "core/state/input.h"

typedef struct QdbJoinOptions
{
	bool		discard_local_data;
	bool		replace;		/* even a member at another address */
} QdbJoinOptions;

/* ---- create.c ---- */

/* The work of quantadb_init().  Returns the cluster's ID. */
extern char *qdb_create_cluster(const char *name);

/* Its two halves.  awaited_standbys is a list as in QdbStandbyWait. */
extern void qdb_check_creation(void);
extern char *qdb_create_checked_cluster(const char *name, const char *awaited_standbys);

/* ---- membership.c ---- */

/*
 * Check that this server, or a witness or router member that it would host, can
 * join the cluster of that member.  Only the token's ca_hash is used, and the
 * cluster is not changed.  Returns the member's status for qdb_join_cluster().
 * A server that is known to join as a router member can have another version.
 */
extern Jsonb *qdb_check_join(const QdbAddress *address, QdbTokenText *token, bool guest, bool router);

/* Become a member.  If that takes a clone, it begins as the function returns. */
extern void qdb_join_cluster(const QdbAddress *address, const QdbTokenText *token, Jsonb *status,
							 const QdbJoinOptions *options);

/* Make a handle of libcurl trust only the CA in the token, which must outlive the transfer, or the external CA. */
extern void qdb_require_cluster_certificate(CURL *curl, QdbTokenText *token);

/* Raise an error if this server is a member, hosts a witness, or, unless or_removed, was removed. */
extern void qdb_require_stranger(bool or_removed);

/* ---- copy.c ---- */

/*
 * Is this server a copy of a member, and has it accepted no writes since?  A
 * server that left its cluster or was restored to a point in time is not.
 */
extern bool qdb_is_copy(void);

/*
 * If qdb_is_copy(), fills in kind, cluster_id, system_identifier, timeline and
 * end_lsn, and returns true.  Of the copies of all members, the one with the
 * greatest (timeline, end_lsn) has every acknowledged commit.  Only the first
 * call in a process reads WAL.  Can throw errors.
 */
extern bool qdb_describe_copy(QdbDirectory *directory);

/*
 * Replays all WAL, promotes the copy onto a timeline that is far from those of
 * its cluster, and returns when recovery has ended.  Throws an error otherwise.
 * The caller should hold no snapshot, which would delay replay, and its current
 * transaction stays read-only.
 *
 * If quantadb.voters is set, the server remains a copy until it is a member,
 * even across a restart, so the call can be repeated after a later step fails.
 */
extern void qdb_promote_copy(void);

/* Returns why_not for a copy, which names the end of its WAL, and NULL on other servers. */
extern char *qdb_explain_copy(void);

/* quantadb_recover() on a copy. */
extern Datum qdb_recover_copy(FunctionCallInfo fcinfo);

#endif							/* QDB_API_MEMBERSHIP_H */
