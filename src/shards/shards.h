/*-------------------------------------------------------------------------
 *
 * shards.h
 *		Sharding with Citus: what the entry point calls.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SHARDS_SHARDS_H
#define QDB_SHARDS_SHARDS_H

extern void qdb_install_shard_hooks(void);

/* Does nothing on a server that has not loaded Citus. */
extern void qdb_register_shard_launcher(void);

#endif							/* QDB_SHARDS_SHARDS_H */
