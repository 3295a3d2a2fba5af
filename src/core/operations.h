/*-------------------------------------------------------------------------
 *
 * operations.h
 *		The replicated state of cluster-wide configuration and restarts.
 *
 * QdbState contains these structs, so this file cannot include state.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_OPERATIONS_H
#define QDB_CORE_OPERATIONS_H

#include <stdbool.h>
#include <stdint.h>

#define QDB_CONFIG_DIGEST_SIZE	32	/* SHA-256 */

/*
 * Names the text of the cluster's configuration (core/cluster_config.h).  The
 * digest is zero if there is none, or if a recovery has made it unknown.
 */
typedef struct QdbConfigVersion
{
	uint64_t	number;
	uint8_t		digest[QDB_CONFIG_DIGEST_SIZE];
} QdbConfigVersion;

typedef struct QdbOperations
{
	QdbConfigVersion config;
} QdbOperations;

struct QdbWalker;

extern void qdb_walk_config_version(struct QdbWalker *w, QdbConfigVersion *version);
extern void qdb_walk_operations(struct QdbWalker *w, QdbOperations *operations);

/* For a new cluster that is created from a survivor of the old one. */
extern void qdb_recover_operations(QdbOperations *operations);

#endif							/* QDB_CORE_OPERATIONS_H */
