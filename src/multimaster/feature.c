/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Tables that are written in several regions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/feature.h"
#include "base/monitor/user_slots.h"
#include "core/problems/list.h"
#include "http/http.h"
#include "multimaster/peers.h"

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
				   "Shared tables that refuse writes until this region has caught up, or a migration has ended.", sum.read_only_tables);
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
						"shared tables refuse writes until this region has caught up, or a migration has ended");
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
	qdb_rollback_shmem_request();
	qdb_peer_stats_shmem_request();
}

static void
shmem_startup(void)
{
	qdb_rollback_shmem_startup();
	qdb_peer_stats_shmem_startup();
}

const QdbFeature qdb_multimaster_feature = {
	.define_settings = qdb_define_multimaster_settings,
	.install = install,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.put_metrics = put_metrics,
	.own_problems = own_problems,
};
