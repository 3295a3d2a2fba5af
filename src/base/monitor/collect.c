/*-------------------------------------------------------------------------
 *
 * collect.c
 *		Collect the problems of the whole cluster from this node's shared memory.
 *
 *-------------------------------------------------------------------------
 */
#include "base/monitor/collect.h"

#include "base/feature.h"
#include "base/monitor/usage.h"
#include "core/problems/judge.h"

static QdbMemberFacts
describe_member(const QdbNodeStatus *node)
{
	QdbMemberFacts facts = {
		.member = node->member,
		.primary = node->primary,
		.connected = node->connected,
		.failing = node->failing,
		.state = node->state,
		.why_not = node->why_not,
		.resynchronizing = node->progress.step[0] != '\0',
		.lag_bytes = node->lag_bytes,
		.report = qdb_copy_problem_report(node->member->id)
	};

	return facts;
}

QdbProblemList *
qdb_collect_problems(const QdbStatus *status)
{
	QdbProblemList *list = palloc(sizeof(QdbProblemList));
	QdbClusterFacts facts = {
		.state = status->state,
		.self = status->self,
		.name = qdb_shared->identity.name,
		.unix_us = qdb_unix_us(),
		.coordinator_beats = qdb_coordinator_beats(status),
		.majority = status->majority,
		.can_lose = status->can_lose,
		.webhook_backlog = qdb_webhook_backlog(status->state),
		.nmembers = status->nnodes
	};

	list->n = 0;
	if (!status->member)
		return list;
	for (int i = 0; i < status->nnodes; i++)
		facts.members[i] = describe_member(&status->nodes[i]);
	facts.nregions = qdb_collect_regions(status, facts.regions);
	qdb_judge_cluster(&facts, list);
	qdb_call_features(cluster_problems, list, status);
	return list;
}
