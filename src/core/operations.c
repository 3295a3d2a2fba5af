/*-------------------------------------------------------------------------
 *
 * operations.c
 *		Encode QdbOperations, and carry it over to a recovered cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "core/operations.h"

#include <string.h>

#include "core/state.h"
#include "core/walk.h"

void
qdb_walk_config_version(QdbWalker *w, QdbConfigVersion *version)
{
	qdb_walk_u64(w, &version->number);
	qdb_walk_bytes(w, version->digest, sizeof(version->digest));
}

void
qdb_walk_operations(QdbWalker *w, QdbOperations *operations)
{
	qdb_walk_config_version(w, &operations->config);
}

/* The survivor may lack the newest text.  As primary, it publishes the one that it has. */
void
qdb_recover_operations(QdbOperations *operations)
{
	memset(operations->config.digest, 0, sizeof(operations->config.digest));
}
