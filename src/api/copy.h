/*-------------------------------------------------------------------------
 *
 * copy.h
 *		Create a cluster from a copy of a member's data directory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_API_COPY_H
#define QDB_API_COPY_H

#include "fmgr.h"

#include "core/bootstrap/founding.h"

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

#endif							/* QDB_API_COPY_H */
