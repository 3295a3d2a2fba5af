/*-------------------------------------------------------------------------
 *
 * shard_check.h
 *		Decide whether a member's settings are fit for a group of a sharded database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SHARDS_SHARD_CHECK_H
#define QDB_CORE_SHARDS_SHARD_CHECK_H

#include <stdbool.h>
#include <stddef.h>

#define QDB_CITUS_VERSION		"citus.version"
#define QDB_CITUS_CONNINFO		"citus.node_conninfo"

/*
 * config is the member's configuration (core/config/differences.h), and citus_version the version that it must
 * have, or NULL for any.  Returns false with a reason that follows the member's name in a sentence.
 */
extern bool qdb_member_fits_shard(const char *config, const char *citus_version, char *why, size_t size);

#endif							/* QDB_CORE_SHARDS_SHARD_CHECK_H */
