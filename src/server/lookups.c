/*-------------------------------------------------------------------------
 *
 * lookups.c
 *		Run a function before a statement resolves its first name.
 *
 * PostgreSQL has no hook before parse analysis, and none before it chooses a cached plan.  But both begin by looking
 * up a schema: the one in a qualified name, or those of the search path if that has to be computed again.
 * OAT_NAMESPACE_SEARCH comes too late, because it follows the lookup and is skipped for a schema that is not found.
 * So we wrap the hash function of the catalog cache, which a lookup calls before it touches any entry.
 *
 * Bind converts its parameters before it chooses a plan, so enum labels are watched too.  So is the current role,
 * whose name replaces "$user" in the search path.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "tcop/pquery.h"
#include "utils/catcache.h"
#include "utils/guc.h"
#if PG_VERSION_NUM >= 160000
#include "utils/guc_hooks.h"
#endif
#include "utils/inval.h"
#include "utils/plancache.h"
#include "utils/syscache.h"

#include "server/lookups.h"

static void (*before_lookup) (void);
static CCHashFN next_hash_schema;
static CCHashFN next_hash_enum;
static CCHashFN next_hash_role;
static void (*before_name) (const char *name);
static CCHashFN next_hash_name;

static uint32
hash_schema(Datum key)
{
	before_lookup();
	return next_hash_schema(key);
}

static uint32
hash_enum(Datum key)
{
	before_lookup();
	return next_hash_enum(key);
}

/* Within a portal, this is far more likely to be a privilege check than the first lookup of a statement. */
static uint32
hash_role(Datum key)
{
	if (ActivePortal == NULL && DatumGetObjectId(key) == GetUserId())
		before_lookup();
	return next_hash_role(key);
}

static uint32
hash_name(Datum key)
{
	before_name(DatumGetCString(key));
	return next_hash_name(key);
}

/* Returns the previous function.  The key must exist. */
static CCHashFN
wrap_hash(int cache_id, Datum key, CCHashFN own)
{
	HeapTuple	tuple = SearchSysCache1(cache_id, key);
	CatCache   *cache;
	CCHashFN	next;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "lookup of a built-in object failed in cache %d", cache_id);
	cache = ((CatCTup *) ((char *) tuple - offsetof(CatCTup, tuple)))->my_cache;
	next = cache->cc_hashfunc[0];
	cache->cc_hashfunc[0] = own;
	ReleaseSysCache(tuple);
	return next;
}

/* The caches can be reached only through their entries.  A search also initializes a cache, which happens once. */
void
qdb_watch_lookups(void (*callback) (void))
{
	CatCList   *labels = SearchSysCacheList1(ENUMTYPOIDNAME, ObjectIdGetDatum(InvalidOid));

	before_lookup = callback;
	next_hash_schema = wrap_hash(NAMESPACENAME, CStringGetDatum("pg_catalog"), hash_schema);
	next_hash_role = wrap_hash(AUTHOID, ObjectIdGetDatum(BOOTSTRAP_SUPERUSERID), hash_role);
	next_hash_enum = labels->my_cache->cc_hashfunc[0];
	labels->my_cache->cc_hashfunc[0] = hash_enum;
	ReleaseSysCacheList(labels);
}

/* Both caches have a name as their first key, and therefore the same hash function. */
void
qdb_watch_names(void (*callback) (const char *name))
{
	static const int caches[] = {RELNAMENSP, PROCNAMEARGSNSP};

	before_name = callback;
	for (int i = 0; i < lengthof(caches); i++)
	{
		CatCList   *list = SearchSysCacheList1(caches[i], CStringGetDatum(""));

		next_hash_name = list->my_cache->cc_hashfunc[0];
		list->my_cache->cc_hashfunc[0] = hash_name;
		ReleaseSysCacheList(list);
	}
}

/* PostgreSQL looks up every item but pg_temp, even "".  A false negative costs only time. */
static bool
path_names_schema(void)
{
	const char *item = namespace_search_path;

	while (*(item += strspn(item, ", \t\n\r\f\v")) != '\0')
	{
		if (pg_strncasecmp(item + (*item == '"'), "pg_temp", strlen("pg_temp")) != 0)
			return true;
		item += strcspn(item, ",");
	}
	return false;
}

void
qdb_force_lookup(void)
{
	assign_search_path(namespace_search_path, NULL);
#if PG_VERSION_NUM >= 170000
	/* This empties the cache of paths, and no other (postgres.md 103). */
	CallSyscacheCallbacks(DATABASEOID, QDB_FORCED_LOOKUP_HASH);
#endif

	/* Then all names of user objects are qualified, and analysis finds them. */
	if (!path_names_schema())
		ResetPlanCache();
}
