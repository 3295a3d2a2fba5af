/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Tables that are written in several regions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "utils/guc.h"

#include "base/feature.h"
#include "core/problems/list.h"
#include "http/http.h"
#include "multimaster/arrivals.h"
#include "multimaster/peers.h"

static int	peer_timeout_ms = 20000;	/* only the SQL code reads it */

static void
define_settings(void)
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

static void
put_metrics(StringInfo out, const QdbStatus *status)
{
	QdbPeerGauges sum;

	qdb_put_metric(out, "conflicts_total", "counter",
				   "Writes to shared tables that lost a conflict, as detected by this node.",
				   pg_atomic_read_u64(&qdb_shared->counters.conflicts));

	/* Only a primary that has peers knows the rest. */
	if (!qdb_sum_peer_gauges(&sum))
		return;
	qdb_put_metric(out, "held_tables", "gauge",
				   "Shared tables whose changes from a peer are held after an error.", sum.held_tables);
	qdb_put_metric(out, "differing_rows", "gauge",
				   "Rows of shared tables that were found to differ from a peer's.", sum.differing_rows);
	qdb_put_metric(out, "differing_objects", "gauge",
				   "Objects of shared tables and schemas that differ from a peer's.", sum.differing_objects);
	qdb_put_metric(out, "read_only_shared_tables", "gauge",
				   "Shared tables that refuse writes until this region has caught up.", sum.read_only_tables);
	qdb_put_metric(out, "one_sided_tables", "gauge",
				   "Shared tables that a peer has dropped or stopped sharing.", sum.one_sided_tables);
	qdb_put_metric(out, "low_sequences", "gauge",
				   "Sequences of shared tables that are running out of values in this region.", sum.low_sequences);
}

static void
find_disconnected_peers(QdbProblemList *list)
{
	QdbSlotUsage *slots;
	int			n = qdb_read_user_slots(&slots);
	char		names[QDB_REASON_SIZE] = "";

	for (int i = 0; i < n; i++)
	{
		if (!slots[i].active && strncmp(NameStr(slots[i].name), "peer_", strlen("peer_")) == 0)
			qdb_append_name(names, NameStr(slots[i].name));
	}
	if (names[0] != '\0')
		qdb_add_problem(list, QDB_PROBLEM_PEER_DISCONNECTED, 0, names, "another region is not reading its slot");
}

static void
own_problems(QdbProblemList *list)
{
	QdbPeerGauges sum;

	if (!qdb_may_write() || !qdb_sum_peer_gauges(&sum))
		return;
	find_disconnected_peers(list);
	if (sum.held_tables > 0)
		qdb_add_problem(list, QDB_PROBLEM_CHANGES_HELD, 0, NULL, "changes of another region cannot be applied");
	if (sum.differing_rows > 0)
		qdb_add_problem(list, QDB_PROBLEM_REGIONS_DIFFER, 0, NULL, "shared tables differ from those of another region");
	else if (sum.differing_objects > 0)
		qdb_add_problem(list, QDB_PROBLEM_REGIONS_DIFFER, 0, NULL, "the schema differs from that of another region");
	if (sum.one_sided_tables > 0)
		qdb_add_problem(list, QDB_PROBLEM_TABLE_UNSHARED, 0, NULL, "another region has stopped sharing a table");
	if (sum.read_only_tables > 0)
		qdb_add_problem(list, QDB_PROBLEM_SHARED_READ_ONLY, 0, NULL,
						"shared tables refuse writes until this region has caught up");
	if (sum.low_sequences > 0)
		qdb_add_problem(list, QDB_PROBLEM_SEQUENCE_LOW, 0, NULL, "a sequence of a shared table has few values left");
}

static void
install(void)
{
	qdb_install_peer_subscriptions();
	qdb_install_ddl_hook();
}

static void
shmem_request(void)
{
	qdb_peer_stats_shmem_request();
	qdb_arrivals_shmem_request();
}

static void
shmem_startup(void)
{
	qdb_peer_stats_shmem_startup();
	qdb_arrivals_shmem_startup();
}

const QdbFeature qdb_multimaster_feature = {
	.define_settings = define_settings,
	.install = install,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.put_metrics = put_metrics,
	.own_problems = own_problems,
};
