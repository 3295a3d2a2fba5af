/*-------------------------------------------------------------------------
 *
 * pool.c
 *		Decide which sessions get a backend, and which give theirs up.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/pool.h"

bool
qdb_pool_has_room(const QdbPool *pool)
{
	return pool->size == 0 || pool->used < pool->size;
}

bool
qdb_pool_admits(const QdbPool *pool, bool first)
{
	if ((pool->size > 0 || pool->release_after_us > 0) && pool->connecting >= QDB_POOL_MAX_CONNECTING)
		return false;
	return qdb_pool_has_room(pool) && (first || pool->queued == 0);
}

bool
qdb_pool_is_starved(const QdbPool *pool)
{
	return !qdb_pool_has_room(pool) && pool->queued > 0 && pool->longest_wait_us >= QDB_POOL_STARVED_US;
}

bool
qdb_pool_wants_backend(const QdbPool *pool, int64_t idle_us)
{
	if (pool->release_after_us > 0 && idle_us >= pool->release_after_us)
		return true;
	if (pool->size == 0 || pool->used + pool->queued <= pool->size + pool->parting)
		return false;
	return idle_us >= QDB_POOL_MIN_IDLE_US || qdb_pool_is_starved(pool);
}
