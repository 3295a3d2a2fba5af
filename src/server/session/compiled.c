/*-------------------------------------------------------------------------
 *
 * compiled.c
 *		Make PostgreSQL compile a function again.
 *
 * A compiled function is kept for as long as it has the transaction ID of its row in pg_proc, so we clear that.  The
 * table is private.  It belongs to PL/pgSQL before PostgreSQL 18, and has SQL functions too since then.
 *
 *-------------------------------------------------------------------------
 */
#include "server/session/compiled.h"

#include "server/session/tables.h"
#include "utils/memutils.h"

#if PG_VERSION_NUM >= 180000
#include "utils/funccache.h"
#define TABLE_NAME		"Cached function hash"
typedef CachedFunctionHashKey Key;
typedef CachedFunction Compiled;
#else
#include "plpgsql.h"
#define TABLE_NAME		"PLpgSQL function hash"
typedef PLpgSQL_func_hashkey Key;
typedef PLpgSQL_function Compiled;
#endif

typedef struct TableEntry
{
	Key			key;
	Compiled   *compiled;
} TableEntry;

/* PostgreSQL would never free a function that is replaced while it runs. */
bool
qdb_forget_compiled(Oid function)
{
	HTAB	   *table = qdb_find_table(TopMemoryContext, TABLE_NAME);
	HASH_SEQ_STATUS scan;
	const TableEntry *entry;
	bool		is_done = true;

	if (table == NULL)
		return true;
	hash_seq_init(&scan, table);
	while ((entry = hash_seq_search(&scan)) != NULL)
	{
		if (OidIsValid(function) && entry->key.funcOid != function)
			continue;
		if (entry->compiled->use_count == 0)
			entry->compiled->fn_xmin = InvalidTransactionId;
		else
			is_done = false;
	}
	return is_done;
}
