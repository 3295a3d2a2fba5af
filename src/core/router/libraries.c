/*-------------------------------------------------------------------------
 *
 * libraries.c
 *		Decide whether the code of a shared library may keep state in a session.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/libraries.h"

#include <string.h>

/* The most common ones come first.  isn is missing because isn_weak() is declared immutable. */
static const char stateless[] =
"plpgsql quantadb citus citus_columnar vector postgis postgis_raster postgis_topology pg_trgm citext hstore ltree "
"pgcrypto uuid-ossp btree_gin btree_gist unaccent dict_snowball llvmjit libpqwalreceiver pgoutput wal2json "
"_int adminpack amcheck auto_explain autoinc bloom cube dblink dict_int dict_xsyn earthdistance file_fdw "
"fuzzystrmatch insert_username lo moddatetime old_snapshot pageinspect pg_buffercache pg_freespacemap "
"pg_logicalinspect pg_prewarm pg_stat_statements pg_surgery pg_visibility pg_walinspect pgrowlocks pgstattuple "
"pgxml postgres_fdw refint seg sslinfo tablefunc tcn test_decoding tsm_system_rows tsm_system_time "
"cyrillic cyrillic_and_mic euc2004_sjis2004 euc_cn_and_mic euc_jp_and_sjis euc_kr_and_mic euc_tw_and_big5 "
"latin2_and_win1250 latin_and_mic utf8_and_big5 utf8_and_cyrillic utf8_and_euc2004 utf8_and_euc_cn "
"utf8_and_euc_jp utf8_and_euc_kr utf8_and_euc_tw utf8_and_gb18030 utf8_and_gbk utf8_and_iso8859 "
"utf8_and_iso8859_1 utf8_and_johab utf8_and_sjis utf8_and_sjis2004 utf8_and_uhc utf8_and_win";

static bool
is_suffix(const char *rest)
{
	return rest[0] == '\0' || strcmp(rest, ".so") == 0 || (rest[0] == '-' && rest[1] >= '0' && rest[1] <= '9');
}

bool
qdb_library_is_listed(const char *path, const char *list)
{
	static const char separators[] = ", \t\"";
	const char *slash = strrchr(path, '/');
	const char *name = slash != NULL ? slash + 1 : path;

	while (*(list += strspn(list, separators)) != '\0')
	{
		size_t		length = strcspn(list, separators);

		if (strncmp(list, name, length) == 0 && is_suffix(name + length))
			return true;
		list += length;
	}
	return false;
}

bool
qdb_library_is_stateless(const char *path, const char *safe)
{
	return qdb_library_is_listed(path, stateless) || qdb_library_is_listed(path, safe);
}

/* A new backend would open the connections of these two again, but another session must not find them open. */
bool
qdb_library_is_shareable(const char *path, const char *safe)
{
	return qdb_library_is_stateless(path, safe) && !qdb_library_is_listed(path, "dblink postgres_fdw");
}
