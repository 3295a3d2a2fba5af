/*-------------------------------------------------------------------------
 *
 * settings.c
 *		The settings of multi-master replication.  A build without the feature keeps this file.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "utils/guc.h"

#include "multimaster/peers.h"

int			qdb_compare_rate = 1000;
int			qdb_compare_interval_s = 60;
int			qdb_keep_deleted_s = 86400;
int			qdb_max_held_kb = 1024 * 1024;
bool		qdb_replicate_ddl = true;
static int	peer_timeout_ms = 20000;	/* only the SQL code reads it */

void
qdb_define_multimaster_settings(void)
{
	DefineCustomIntVariable("quantadb.compare_rate",
							"Sets how many rows of shared tables are compared with peers per second.",
							"0 turns the comparison off.", &qdb_compare_rate, 1000, 0, 1000000,
							PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.peer_timeout",
							"Sets how long a transaction waits for the other regions that it must coordinate with.",
							NULL, &peer_timeout_ms, 20000, 1000, INT_MAX,
							PGC_SUSET, GUC_UNIT_MS, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.compare_interval",
							"Sets the pause between two comparisons of a shared table with a peer.",
							NULL, &qdb_compare_interval_s, 60, 1, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.keep_deleted_keys",
							"Sets how long the deleted keys of shared tables are kept before they are purged.",
							"-1 turns the automatic purge off.", &qdb_keep_deleted_s, 86400, -1, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.max_held_size",
							"Sets the size of a peer's held changes at which its further changes wait in its WAL.",
							NULL, &qdb_max_held_kb, 1024 * 1024, 1, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_KB, NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.replicate_ddl",
							 "Sends DDL on shared schemas to the other regions.",
							 NULL, &qdb_replicate_ddl, true, PGC_SUSET, 0, NULL, NULL, NULL);
}
