/*-------------------------------------------------------------------------
 *
 * safeguards.c
 *		What every step of the operator must preserve: the pods that may vote,
 *		and the knowledge that a cluster has existed.
 *
 *-------------------------------------------------------------------------
 */
#include "core/operator/safeguards.h"

#include <string.h>

#include "core/rules.h"

#define LARGER(a, b)	((a) > (b) ? (a) : (b))
#define SMALLER(a, b)	((a) < (b) ? (a) : (b))

/* A pod gets a vote only while it runs.  Without a primary to ask, its claim shows that it may have run. */
static int
pods_that_may_vote(const QdbSeen *seen)
{
	int			pods = seen->cluster.voter_pods;

	if (seen->cluster.primary[0] == '\0')
		pods = seen->objects.claimed_pods;
	for (int i = 0; i < seen->npods; i++)
	{
		if (!seen->pods[i].witness && !seen->pods[i].terminating)
			pods = LARGER(pods, seen->pods[i].ordinal + 1);
	}
	return pods;
}

int
qdb_pods_to_keep(const QdbSeen *seen)
{
	const QdbSeenRelease *release = &seen->release;
	const QdbSeenObjects *objects = &seen->objects;
	int			recorded = release->applied.replicas;
	int			listed = objects->voters > 0 ? objects->voters : release->last_replicas;

	/* A run that has failed may have asked for pods that Kubernetes will never accept. */
	if (!QDB_KEEPS(QDB_OPERATOR_RULE_REAL_PODS, release->dirty && (release->known || !release->exists)))
		return LARGER(LARGER(recorded, release->last_replicas), LARGER(objects->replicas, objects->voters));

	/* A running cluster needs no record. */
	if (seen->cluster.primary[0] != '\0' && objects->replicas > 0 &&
		strcmp(release->applied.spec, seen->wanted.spec) == 0)
		return LARGER(objects->replicas, LARGER(seen->wanted.voters, seen->cluster.voter_pods));
	return LARGER(LARGER(recorded, objects->replicas), SMALLER(listed, pods_that_may_vote(seen)));
}

/* A release that Helm has installed, or claims without a release, were there before this resource. */
static bool
was_found(const QdbSeen *seen)
{
	const QdbSeenObjects *objects = &seen->objects;

	if (objects->voters > 0 || objects->exists)
		return seen->release.exists && !seen->release.known;

	/* Whoever deletes both a resource and its claims wants to begin again. */
	return !seen->release.exists && objects->claimed_pods > 0 && objects->deleted_claim[0] == '\0';
}

const char *
qdb_existing_cluster(const QdbSeen *seen)
{
	if (seen->cluster.id[0] != '\0')
		return seen->cluster.id;
	if (QDB_KEEPS(QDB_OPERATOR_RULE_REMEMBER, seen->cluster.last_id[0] != '\0'))
		return seen->cluster.last_id;

	/* Operator 0.4.0 has recorded only the version.  A resource that was created again has no status. */
	return QDB_KEEPS(QDB_OPERATOR_RULE_REMEMBER,
					 seen->cluster.postgres != 0 || seen->objects.guarded || was_found(seen)) ? "unknown" : "";
}

bool
qdb_needs_guard(const QdbSeen *seen)
{
	const char *id = qdb_existing_cluster(seen);
	const char *request = seen->wanted.replace_cluster;

	return id[0] != '\0' && (request[0] == '\0' || QDB_KEEPS(QDB_OPERATOR_RULE_ONE_REQUEST, strcmp(request, id) != 0));
}
