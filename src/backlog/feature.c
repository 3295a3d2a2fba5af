/*-------------------------------------------------------------------------
 *
 * feature.c
 *		The time to fail over: the setting, shared memory, and the estimate in SQL, HTTP and the metrics.
 *
 *-------------------------------------------------------------------------
 */
#include "backlog/backlog.h"

#include <limits.h>

#include "storage/shmem.h"
#include "utils/guc.h"

#include "api/sql.h"
#include "base/views.h"
#include "cluster/election/election.h"
#include "cluster/part.h"
#include "core/backlog/throttle.h"
#include "core/problems/list.h"
#include "core/wal/lead.h"
#include "http/http.h"

/* A shorter stall is an ordinary slow record. */
#define STALLED_MS		1000

/* At the start of a burst, the rate of replay has yet to be measured. */
#define SETTLE_US		(5 * 1000 * 1000)

PG_FUNCTION_INFO_V1(qdb_sql_failover_estimate);

static const char *const writers_names[] = {
	[QDB_WRITERS_UNLIMITED] = "unlimited",
	[QDB_WRITERS_FREE] = "free",
	[QDB_WRITERS_SLOWED] = "slowed",
	[QDB_WRITERS_RELEASED] = "released",
};

static QdbWriters
current_writers(void)
{
	return pg_atomic_read_u32(&qdb_shared_backlog->writers);
}

static QdbViewRow
describe(const QdbStatus *status)
{
	static const char *const keys[] = {"successor", "estimate_ms", "backlog_bytes", "replay_rate", "replay", "writers"};
	QdbEstimate estimate = qdb_estimate_now(status);
	const QdbMember *successor = qdb_member_by_id(status->state, estimate.successor);
	const char *replay = estimate.pace.held ? "held" : estimate.pace.stalled_ms >= STALLED_MS ? "stalled" : "running";
	QdbViewRow	row = {
		lengthof(keys),
		{
			QDB_NAME(successor),
			QDB_MS(estimate.failover_us),
			QDB_KNOWN(estimate.backlog_bytes),
			QDB_KNOWN(estimate.pace.measured ? (int64) estimate.pace.rate : -1),
			QDB_TEXT(successor != NULL ? replay : NULL),
			QDB_TEXT(status->in_recovery ? NULL : writers_names[current_writers()])
		}
	};

	for (int i = 0; i < row.n; i++)
		row.values[i].key = keys[i];
	return row;
}

Datum
qdb_sql_failover_estimate(PG_FUNCTION_ARGS)
{
	QdbViewRow	row;

	qdb_require_monitor("monitor the cluster");
	qdb_require_member();
	row = describe(qdb_collect_status());
	return qdb_form_row(fcinfo, row.values, row.n);
}

static void
put_status(StringInfo body)
{
	qdb_put_key(body, "failover_estimate");
	appendStringInfoChar(body, '{');
	qdb_put_columns(body, describe(qdb_collect_status()));
	appendStringInfoChar(body, '}');
}

static void
put_metrics(StringInfo out, const QdbStatus *status)
{
	QdbEstimate estimate = qdb_estimate_now(status);

	if (estimate.successor != 0)
	{
		qdb_put_metric(out, "failover_estimate_seconds", "gauge",
					   "How long writes would be unavailable if the primary fell silent now.", estimate.failover_us / 1e6);
		qdb_put_metric(out, "failover_backlog_bytes", "gauge", "WAL that the best successor has yet to replay.",
					   estimate.backlog_bytes);
	}
	qdb_put_metric(out, "failover_limit_seconds", "gauge", "The setting quantadb.max_failover_time; 0 if it is off.",
				   qdb_max_failover_ms / 1e3);
	qdb_put_metric(out, "writer_wait_seconds_total", "counter", "Time that writers have waited for standbys to receive or replay WAL.",
				   pg_atomic_read_u64(&qdb_shared_backlog->waited_us) / 1e6);
}

static void
own_problems(QdbProblemList *list)
{
	static int64 slow_since_us = 0;
	QdbRehearsalNode nodes[QDB_MAX_MEMBERS];
	QdbEstimate estimate = {.failover_us = -1};
	long long	seconds;

	if (qdb_may_write())
	{
		QdbSuccessors view = qdb_collect_successors(nodes);

		estimate = qdb_estimate_failover(&view);
	}
	if (!qdb_failover_is_slow(qdb_co.state, estimate.failover_us, qdb_max_failover_ms * INT64CONST(1000)))
		slow_since_us = 0;
	else if (slow_since_us == 0)
		slow_since_us = qdb_co.now_us;

	seconds = estimate.failover_us / 1000000;
	if (current_writers() == QDB_WRITERS_RELEASED)
		qdb_add_problem(list, QDB_PROBLEM_SLOW_FAILOVER, 0, NULL,
						"replay has stopped on all successors, so quantadb.max_failover_time is not enforced");
	else if (slow_since_us != 0 && qdb_co.now_us - slow_since_us >= SETTLE_US)
		qdb_add_problem(list, QDB_PROBLEM_SLOW_FAILOVER, 0, NULL,
						"a failover would take about %lld s, because all successors are behind in replay", seconds);
	if (current_writers() == QDB_WRITERS_SLOWED)
		qdb_add_problem(list, QDB_PROBLEM_WRITERS_SLOWED, 0, NULL,
						"writers are slowed to keep a failover within quantadb.max_failover_time");
	else if (qdb_writers_await_voters())
		qdb_add_problem(list, QDB_PROBLEM_WRITERS_SLOWED, 0, NULL,
						"writers are slowed because a voter lacks half of quantadb.wal_retention_limit");
}

static void
define_settings(void)
{
	DefineCustomIntVariable("quantadb.max_failover_time",
							"Sets the estimated failover time above which the primary slows writers.",
							"0 disables the limit.", &qdb_max_failover_ms, 0, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
}

static void
shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbSharedBacklog));
}

static void
shmem_startup(void)
{
	bool		found;

	qdb_shared_backlog = ShmemInitStruct("quantadb backlog", sizeof(QdbSharedBacklog), &found);
	if (found)
		return;
	pg_atomic_init_u64(&qdb_shared_backlog->allowed, InvalidXLogRecPtr);
	pg_atomic_init_u64(&qdb_shared_backlog->lead_allowed, QDB_NO_BOUND);
	pg_atomic_init_u64(&qdb_shared_backlog->bulk_allowed, QDB_NO_BOUND);
	pg_atomic_init_u64(&qdb_shared_backlog->renewed_us, 0);
	pg_atomic_init_u32(&qdb_shared_backlog->writers, QDB_WRITERS_UNLIMITED);
	pg_atomic_init_u64(&qdb_shared_backlog->waited_us, 0);
	pg_atomic_init_u64(&qdb_shared_backlog->held_us, 0);
}

static const QdbCoordinatorPart part = {
	.tick = qdb_measure_replay_tick,
	.poll = qdb_limit_backlog_poll,
};

const QdbFeature qdb_backlog_feature = {
	.define_settings = define_settings,
	.install = qdb_install_writer_waits,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.coordinator = &part,
	.put_metrics = put_metrics,
	.put_status = put_status,
	.own_problems = own_problems,
};
