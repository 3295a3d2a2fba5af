/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Serverless mode: its shared memory, status and metrics.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "storage/shmem.h"

#include "cluster/part.h"
#include "core/problems/list.h"
#include "http/http.h"
#include "sleep/sleep.h"

static void
shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbSharedSleep));
	qdb_sleep_logins_shmem_request();
}

static void
shmem_startup(void)
{
	bool		found;

	qdb_shared_sleep = ShmemInitStruct("quantadb sleep", sizeof(QdbSharedSleep), &found);
	if (!found)
		memset(qdb_shared_sleep, 0, sizeof(QdbSharedSleep));
	qdb_sleep_logins_shmem_startup();
}

static void
begin(void)
{
	if (qdb_is_router_member())
		qdb_sleeper_begin();
	else
		qdb_sleep_return_begin();
}

static void
tick(void)
{
	if (qdb_is_router_member())
		qdb_sleeper_tick();
	else
	{
		qdb_sleep_return_tick();
		qdb_sleep_journal_tick();
	}
}

static void
receive(QdbPeer *peer, const QdbFrame *frame)
{
	const QdbMember *sender = qdb_member_by_id(qdb_co.state, peer->member);
	QdbSleepMessage message;

	if (sender == NULL || !qdb_shared->member || !qdb_sleep_message_decode(frame->payload, frame->length, &message))
		return;
	if (message.is_report && qdb_is_router_member())
		qdb_take_sleep_report(peer, &message);
	else if (!message.is_report && sender->router && !qdb_is_witness())
		qdb_answer_sleep_question(peer, &message);
}

static QdbSleepStatus
read_status(void)
{
	QdbSleepStatus status;

	SpinLockAcquire(&qdb_shared->mutex);
	status = qdb_shared_sleep->status;
	SpinLockRelease(&qdb_shared->mutex);
	return status;
}

static void
put_status(StringInfo body)
{
	QdbSleepStatus status = read_status();

	if (!status.enabled)
		return;
	qdb_put_key(body, "sleep");
	appendStringInfoChar(body, '{');
	qdb_put_text(body, "state", qdb_sleep_phase_name(status.phase));
	qdb_put_text(body, "why_not", status.why_not);
	qdb_put_int(body, "wake_failures", status.failures);
	appendStringInfoChar(body, '}');
}

static void
put_metrics(StringInfo out, const QdbStatus *unused)
{
	QdbSleepStatus status = read_status();

	qdb_put_metric(out, "asleep", "gauge",
				   "1 while this router member has stopped the idle cluster, unless the wake has failed.",
				   status.phase >= QDB_STOPPING && status.failures == 0);
	qdb_put_metric(out, "wakes_total", "counter", "Times that a sleep of the cluster has ended.", status.wakes);
	qdb_put_metric(out, "wake_failures", "gauge", "Failed attempts of the wake that has not ended yet.",
				   status.failures);
}

/* Servers that were stopped on purpose are no problem. */
static void
cluster_problems(QdbProblemList *list, const QdbStatus *cluster)
{
	QdbSleepStatus status = read_status();

	if (status.failures > 0 && !qdb_cluster_is_healthy(cluster))
		qdb_add_problem(list, QDB_PROBLEM_WAKE_FAILED, cluster->self, NULL, "the cluster could not be woken");
	else if (status.phase >= QDB_STOPPING && !qdb_has_problem(list, QDB_PROBLEM_COORDINATOR_STUCK, cluster->self))
		list->n = 0;
	else if (status.failures > 0 && status.incomplete)
		qdb_add_problem(list, QDB_PROBLEM_WAKE_INCOMPLETE, cluster->self, NULL,
						"quantadb.wake_command has not started every member");
	if (status.stop_failed)
		qdb_add_problem(list, QDB_PROBLEM_SLEEP_FAILED, cluster->self, NULL,
						"quantadb.sleep_command has failed, or has not stopped every member");
}

static const QdbCoordinatorPart part = {
	.after_raft_opens = begin,
	.tick = tick,
	.cluster_is_stopping = qdb_is_sealed,
	.frames = {[QDB_FRAME_SLEEP] = receive},
};

const QdbFeature qdb_sleep_feature = {
	.define_settings = qdb_define_sleep_settings,
	.install = qdb_install_sleep_logins,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.coordinator = &part,
	.put_metrics = put_metrics,
	.put_status = put_status,
	.cluster_problems = cluster_problems,
};
