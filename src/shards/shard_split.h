/*-------------------------------------------------------------------------
 *
 * shard_split.h
 *		End a shard split that cannot complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_SHARD_SPLIT_H
#define QDB_ROUTER_BACKEND_SHARD_SPLIT_H

/* This backend creates a publication. */
extern void qdb_note_publication(void);

/* Called when Citus asks for the WAL position, and for its queries with an aggregate. */
extern void qdb_check_split_source(void);
extern void qdb_check_split_target(void);

#endif							/* QDB_ROUTER_BACKEND_SHARD_SPLIT_H */
