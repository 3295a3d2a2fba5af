/*-------------------------------------------------------------------------
 *
 * next_step.c
 *		The operator's decisions (next_step.h).
 *
 * A change has three parts.  First a pod tries the spec, and nothing else is
 * touched until it has passed.  Then Helm applies the spec, which stops no
 * server: the StatefulSets do not replace their pods, and their number does not
 * go down.  Last, the running cluster is brought into line, one step at a time.
 *
 * The functions that return bool return true if they have decided.
 *
 *-------------------------------------------------------------------------
 */
#include "core/operator/next_step.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/rules.h"

#define LARGER(a, b)	((a) > (b) ? (a) : (b))

#define TAKE(step, ...)	decide(next, step, QDB_OUTLOOK_PROGRESSING, __VA_ARGS__)
#define AWAIT(...)		decide(next, QDB_STEP_WAIT, QDB_OUTLOOK_PROGRESSING, __VA_ARGS__)
#define STALL(...)		decide(next, QDB_STEP_WAIT, QDB_OUTLOOK_STALLED, __VA_ARGS__)
#define REST(...)		decide(next, QDB_STEP_WAIT, __VA_ARGS__)

__attribute__((format(printf, 5, 6)))
static bool
decide(QdbNextStep *next, QdbOperatorStep step, QdbOutlook outlook, const char *reason, const char *format,...)
{
	va_list		arguments;

	next->step = step;
	next->outlook = outlook;
	next->reason = reason;
	va_start(arguments, format);
	vsnprintf(next->message, sizeof(next->message), format, arguments);
	va_end(arguments);
	return true;
}

static void
respect_failure(const QdbSeen *seen, QdbNextStep *next)
{
	const char *why = seen->failed[next->step];

	if (why != NULL)
		STALL(next->step == QDB_STEP_CHECK && !seen->check_interrupted ? "Refused" : "StepFailed", "%s", why);
}

/* ---- facts ---- */

static bool
has_primary(const QdbSeen *seen)
{
	return seen->cluster.primary[0] != '\0';
}

static bool
is_asleep(const QdbSeen *seen)
{
	return seen->objects.sleeps && seen->objects.exists && seen->objects.replicas == 0;
}

/* The values of an overtaken revision would bring back an earlier password, or earlier voters. */
static bool
needs_repair(const QdbSeen *seen)
{
	return seen->release.exists && (seen->release.known || seen->objects.voters > 0) &&
		((seen->release.dirty && !seen->release.overtaken) || !seen->objects.exists);
}

static bool
is_broken(const QdbSeenPod *pod)
{
	return !pod->ready && !pod->terminating &&
		(!pod->running || pod->vacated || pod->unready_seconds >= QDB_BROKEN_SECONDS);
}

static bool
is_expected(const QdbSeen *seen, const QdbSeenPod *pod)
{
	return pod->witness ? seen->objects.witness : pod->ordinal < seen->objects.replicas;
}

static bool
upgrade_is_done(const QdbSeen *seen)
{
	int			upgraded = 0;

	for (int i = 0; i < seen->npods; i++)
		upgraded += is_expected(seen, &seen->pods[i]) && seen->pods[i].upgraded;
	return seen->objects.replicas > 0 && upgraded == seen->objects.replicas + seen->objects.witness;
}

/*
 * The members learn of a cancellation only after a delay, so it is safe only while they cannot
 * begin.  They need every pod, and a pod that starts from now on has the new configuration.
 */
static bool
upgrade_can_be_canceled(const QdbSeen *seen)
{
	bool		held = seen->cluster.upgrade_error[0] != '\0';

	for (int i = 0; i < seen->npods; i++)
	{
		const QdbSeenPod *pod = &seen->pods[i];

		held |= !pod->witness && !pod->terminating && (pod->outdated || is_broken(pod));
	}
	return held && has_primary(seen) && seen->cluster.postgres == seen->release.applied.upgrade_from;
}

/* The primary is last, so there is one switchover, and no standby has lower limits than its primary. */
static int
next_outdated_pod(const QdbSeen *seen)
{
	int			best = -1;
	int			best_rank = 0;

	for (int i = 0; i < seen->npods; i++)
	{
		const QdbSeenPod *pod = &seen->pods[i];
		int			rank = strcmp(pod->name, seen->cluster.primary) == 0 ? 1 : pod->witness ? 2 : 3 + pod->ordinal;

		if (pod->outdated && strcmp(pod->name, seen->cluster.drained_pod) == 0)
			return i;
		if (pod->outdated && rank > best_rank)
		{
			best = i;
			best_rank = rank;
		}
	}
	return best;
}

/* Returns true, with a reason, unless every member that should exist is working. */
static bool
is_degraded(const QdbSeen *seen, char *why)
{
	const QdbSeenCluster *cluster = &seen->cluster;
	int			missing = seen->objects.replicas + seen->objects.witness;

	for (int i = 0; i < seen->npods; i++)
	{
		const QdbSeenPod *pod = &seen->pods[i];

		if (is_expected(seen, pod))
			missing--;
		if (pod->terminating)
			return snprintf(why, QDB_STATUS_TEXT_SIZE, "pod %s is stopping", pod->name) > 0;
		if (is_expected(seen, pod) && !pod->ready)
			return snprintf(why, QDB_STATUS_TEXT_SIZE, "pod %s is not ready%s%s",
							pod->name, pod->why[0] != '\0' ? ": " : "", pod->why) > 0;
	}
	if (missing > 0)
		return snprintf(why, QDB_STATUS_TEXT_SIZE, "%d of the pods have not been created%s%s", missing,
						seen->objects.why_no_pod[0] != '\0' ? ": " : "", seen->objects.why_no_pod) > 0;
	if (!has_primary(seen))
		return snprintf(why, QDB_STATUS_TEXT_SIZE, "no primary accepts writes%s%s",
						cluster->why_not[0] != '\0' ? ": " : "", cluster->why_not) > 0;
	if (cluster->paused)
		return snprintf(why, QDB_STATUS_TEXT_SIZE, "automatic failover is paused") > 0;
	if (cluster->can_lose < 1 && cluster->voters + cluster->witness >= 3)
		return snprintf(why, QDB_STATUS_TEXT_SIZE, "the loss of one more voter can stop writes") > 0;
	return false;
}

/* ---- the data ---- */

/* These steps need no run of Helm, and come before all others, so that no refused or failed change delays them. */
static bool
protect_data(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbSeenObjects *objects = &seen->objects;
	bool		ours = seen->release.known || seen->release.last_is_ours;

	if (seen->release.doomed)
		return AWAIT("Waiting", "the objects of a deleted resource with this name still exist");
	if (QDB_KEEPS(QDB_OPERATOR_RULE_GUARD, ours && objects->voters > 0 && objects->guarded != qdb_needs_guard(seen)))
		return TAKE(QDB_STEP_GUARD, "Configuring", "%s the pods to create an empty cluster",
					objects->guarded ? "allowing" : "forbidding");
	if (!QDB_KEEPS(QDB_OPERATOR_RULE_HOLD, objects->deleted_claim[0] != '\0'))
		return false;
	STALL("VolumeDeleted", "claim %s is being deleted, and its data is lost when its pod stops; all changes wait until the claim is gone",
		  objects->deleted_claim);
	if (QDB_KEEPS(QDB_OPERATOR_RULE_AWAKE, ours && objects->router_scales && objects->replicas > 0) &&
		seen->failed[QDB_STEP_KEEP_AWAKE] == NULL)
	{
		next->step = QDB_STEP_KEEP_AWAKE;
		next->applied = seen->release.applied;
		next->applied.replicas = LARGER(next->applied.replicas, qdb_pods_to_keep(seen));
	}
	return true;
}

/* Returns the first pod among the voters, or among the replicas, whose directory is in that state. */
static const QdbSeenPod *
find_directory(const QdbSeen *seen, bool voter, QdbPodData data)
{
	for (const QdbSeenPod *pod = seen->pods; pod < seen->pods + seen->npods; pod++)
	{
		if (!pod->witness && (pod->ordinal < seen->objects.voters) == voter && pod->data == data)
			return pod;
	}
	return NULL;
}

static bool
voters_are_blank(const QdbSeen *seen)
{
	int			blank = 0;

	for (const QdbSeenPod *pod = seen->pods; pod < seen->pods + seen->npods; pod++)
		blank += !pod->witness && pod->ordinal < seen->objects.voters && pod->data == QDB_DATA_BLANK;
	return blank > 0 && blank == seen->objects.voters;
}

/* Blank voters wait for such a replica without a limit (packaging/container/peers.sh). */
static bool
report_replica_data(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbSeenPod *replica = find_directory(seen, false, QDB_DATA_PRESENT);

	if (!voters_are_blank(seen))
		return false;
	if (replica != NULL)
	{
		/* The number of votes must be odd. */
		int			voters = replica->ordinal + 1 + (replica->ordinal + seen->objects.witness) % 2;

		return STALL("DataOnReplica", "no voter has data, but replica %s has; to keep it, delete the claims of any other pods that a scale-down has removed, raise voters and replicas to at least %d, and run quantadb_recover() in that pod; to give it up, delete its claim and then the pod",
					 replica->name, voters);
	}
	return seen->objects.guarded && seen->objects.absent_replica[0] != '\0' &&
		STALL("DataOnReplica", "no voter has data, but the claim of replica %s can have; raise replicas to start that pod, or delete the claim to give up its data",
			  seen->objects.absent_replica);
}

/* A pod's verdict is as old as its last attempt, and a volume can have come back since. */
static bool
data_may_exist(const QdbSeen *seen)
{
	return find_directory(seen, true, QDB_DATA_PRESENT) != NULL ||
		find_directory(seen, false, QDB_DATA_PRESENT) != NULL ||
		(seen->objects.guarded &&
		 (find_directory(seen, false, QDB_DATA_UNKNOWN) != NULL || seen->objects.absent_replica[0] != '\0'));
}

static bool
report_lost_data(const QdbSeen *seen, QdbNextStep *next)
{
	if (report_replica_data(seen, next))
		return true;
	if (data_may_exist(seen))
		return false;
	for (next->pod = 0; next->pod < seen->npods && !has_primary(seen); next->pod++)
	{
		const QdbSeenPod *pod = &seen->pods[next->pod];

		if (!pod->found_no_data || pod->terminating)
			continue;
		if (seen->objects.guarded)
			return STALL("DataLost", "no voter has data, and pod %s could not restore a backup; bring back a volume or a backup, or set replaceLostCluster to \"%s\" for an empty cluster%s%s",
						 pod->name, qdb_existing_cluster(seen), pod->why[0] != '\0' ? "; " : "", pod->why);

		/* Kubernetes would take up to five minutes to start it again. */
		if (!pod->running)
			return TAKE(QDB_STEP_DELETE_POD, "ReplacingPods", "replacing pod %s for an empty cluster", pod->name);
	}
	return false;
}

/* ---- the release ---- */

static bool
reapply(const QdbSeen *seen, QdbNextStep *next, int replicas, const char *reason, const char *message)
{
	next->applied = seen->release.applied;
	next->applied.replicas = replicas;
	next->applied.stopped = seen->wanted.stopped;
	return TAKE(QDB_STEP_REAPPLY, reason, "%s", message);
}

static bool
repair(const QdbSeen *seen, QdbNextStep *next)
{
	return reapply(seen, next, qdb_pods_to_keep(seen), "Repairing", "running Helm again with the last applied spec");
}

static bool
settle_release(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbSeenRelease *release = &seen->release;

	if (release->pending && !release->last_is_ours)
		return STALL("ReleaseBusy", "another run of Helm has not ended; if it was interrupted, use \"helm rollback\"");
	if (release->pending)
	{
		next->applied = release->applied;
		next->applied.replicas = qdb_pods_to_keep(seen);
		return TAKE(QDB_STEP_CLEAR_PENDING, "Repairing", "discarding an interrupted run of Helm");
	}
	if (seen->objects.deleting)
		return AWAIT("Applying", "a StatefulSet is being deleted");
	if (release->last_is_ours && !release->owned)
		return TAKE(QDB_STEP_OWN, "Applying", "marking the objects as belonging to this resource");
	if (seen->cluster.upgrading)
		return AWAIT("Upgrading", "the members are upgrading to PostgreSQL %d", release->applied.postgres);
	return false;
}

/*
 * Both use the release's own values, so that a change of the spec is applied to running pods.  But if that
 * fails, for example because the policy no longer allows those values, a new spec may be what it needs.
 */
static bool
stop_or_start(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbSeenRelease *release = &seen->release;
	bool		yields = QDB_KEEPS(QDB_OPERATOR_RULE_NEW_SPEC, seen->failed[QDB_STEP_REAPPLY] != NULL) &&
		strcmp(release->applied.spec, seen->wanted.spec) != 0;

	/* If no vote is moving, a start needs only the voters.  It then cannot fail for the sake of a replica. */
	bool		settled = release->known && release->completed && !release->dirty && seen->objects.voters > 0;

	if (!seen->wanted.stopped)
		return release->applied.stopped && !yields &&
			reapply(seen, next, qdb_pods_to_keep(seen), "Starting", "starting the pods");

	/* An interrupted installation has no values to use, so it is completed first. */
	if (!release->exists && seen->objects.exists)
		return false;
	if (release->exists && (!release->applied.stopped || release->dirty || seen->objects.replicas > 0))
		return !yields && reapply(seen, next, settled ? seen->objects.voters : qdb_pods_to_keep(seen),
								  "Stopping", "stopping the pods");
	if (seen->check.state != QDB_CHECK_NONE)
		return TAKE(QDB_STEP_DISCARD_CHECK, "Stopping", "deleting the pod that checked the spec");
	for (int i = 0; i < seen->npods; i++)
	{
		/* A witness that has left the release keeps running until it has lost its vote. */
		if (!seen->pods[i].witness || seen->objects.witness)
			return AWAIT("Stopping", "pod %s is stopping", seen->pods[i].name);
	}
	return REST(QDB_OUTLOOK_UNREADY, "Stopped", "the cluster is stopped");
}

/* ---- checking and applying a spec ---- */

static bool
await_check(const QdbImageCheck *check, QdbNextStep *next)
{
	switch (check->state)
	{
		case QDB_CHECK_NONE:
			return TAKE(QDB_STEP_CHECK, "Checking", "checking the spec");
		case QDB_CHECK_OBSOLETE:
			return TAKE(QDB_STEP_DISCARD_CHECK, "Checking", "deleting the pod that checked another spec");
		case QDB_CHECK_RUNNING:
			return AWAIT("Checking", "a pod is trying the image and the configuration");
		case QDB_CHECK_BLOCKED:
		case QDB_CHECK_FAILED:
			return STALL("Refused", "%s", check->why);
		case QDB_CHECK_PASSED:
			break;
	}
	return false;
}

/* Unless this decides, next->applied.upgrade_from says whether the image needs an upgrade. */
static bool
judge_version(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbApplied *applied = &seen->release.applied;
	int			from = seen->cluster.postgres;
	int			to = seen->check.postgres;

	if (applied->upgrade_from != 0 && !upgrade_is_done(seen))
	{
		if (to == applied->postgres)
			from = applied->upgrade_from;
		else if (!upgrade_can_be_canceled(seen))
			return AWAIT("Upgrading", "the upgrade to PostgreSQL %d cannot be canceled now", applied->postgres);
	}
	if (from == 0 || from == to)
		return false;
	if (from > to)
		return STALL("Refused", "the image has PostgreSQL %d, but the data is of version %d", to, from);
	if (!seen->wanted.upgrade_image)
		return STALL("Refused", "the image has PostgreSQL %d, but the data is of version %d; to upgrade it, set upgradeImage to an image with both",
					 to, from);
	if (seen->wanted.sleeps || seen->objects.sleeps)
		return STALL("Refused", "a cluster with sleep.after cannot be upgraded to PostgreSQL %d; remove that field first", to);
	if (seen->wanted.voters != seen->objects.voters || seen->wanted.witness != seen->objects.witness)
		return STALL("Refused", "the voters cannot be changed together with the major version");
	if (await_check(&seen->upgrade_check, next))
		return true;
	if (seen->upgrade_check.postgres != from || seen->upgrade_check.newest != to)
		return STALL("Refused", "upgradeImage does not upgrade from PostgreSQL %d to %d", from, to);
	next->applied.upgrade_from = from;
	return false;
}

static bool
apply(const QdbSeen *seen, QdbNextStep *next, int postgres)
{
	QdbApplied *applied = &next->applied;

	memcpy(applied->spec, seen->wanted.spec, sizeof(applied->spec));
	memcpy(applied->chart, seen->wanted.chart, sizeof(applied->chart));
	applied->postgres = postgres;
	applied->stopped = seen->wanted.stopped && seen->release.exists;

	/* No member can join during an upgrade, and a later start must not depend on pods that never ran. */
	applied->replicas = LARGER(qdb_pods_to_keep(seen), applied->upgrade_from != 0 ? 0 :
							   applied->stopped ? seen->wanted.voters : seen->wanted.replicas);
	if (applied->upgrade_from != 0)
		return TAKE(QDB_STEP_APPLY, "Upgrading", "applying the image with both versions of PostgreSQL");
	return TAKE(QDB_STEP_APPLY, "Applying", "applying the spec");
}

static bool
needs_running_members(const QdbSeen *seen)
{
	const QdbSeenObjects *objects = &seen->objects;
	int			postgres = seen->release.applied.postgres;

	if (postgres != 0 && seen->check.postgres != postgres)
		return true;

	/* The ConfigMap can be among the objects that a failed start was to restore. */
	if (objects->voters == 0)
		return seen->wanted.voters > qdb_pods_to_keep(seen) || seen->wanted.witness != objects->witness_set;
	return seen->wanted.voters != objects->voters || seen->wanted.witness != objects->witness;
}

static bool
check_and_apply(const QdbSeen *seen, QdbNextStep *next)
{
	/* A start that has failed may have started the pods. */
	bool		stopped = seen->wanted.stopped || (seen->release.applied.stopped && !has_primary(seen));

	if (await_check(&seen->check, next))
		return true;
	if (seen->release.exists && stopped && needs_running_members(seen))
		return STALL("Refused", "the voters and the major version cannot be changed until the cluster has started");
	if (judge_version(seen, next))
		return true;
	if (seen->outgrown && seen->failed[QDB_STEP_APPLY] == NULL)
	{
		next->applied = seen->release.applied;
		next->applied.replicas = qdb_pods_to_keep(seen);
		return TAKE(QDB_STEP_DETACH, "GrowingVolumes", "deleting a StatefulSet without its pods, to change its claim templates");
	}
	return apply(seen, next, seen->check.postgres);
}

static bool
change_spec(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbApplied *applied = &seen->release.applied;
	bool		upgraded = applied->upgrade_from != 0 && upgrade_is_done(seen);
	bool		same_spec = seen->release.known && strcmp(applied->spec, seen->wanted.spec) == 0;
	bool		same_chart = strcmp(applied->chart, seen->wanted.chart) == 0;

	if (same_spec && same_chart)
		return upgraded && apply(seen, next, applied->postgres);

	/* The chart of a new operator can restart every pod, so the clusters take turns. */
	if (same_spec && !upgraded && (seen->others_busy || is_asleep(seen) || applied->upgrade_from != 0))
		return false;
	check_and_apply(seen, next);
	respect_failure(seen, next);

	/* If the repair fails, the new spec may be what it needs. */
	if (next->step != QDB_STEP_APPLY && next->step != QDB_STEP_DETACH && needs_repair(seen) &&
		seen->failed[QDB_STEP_REAPPLY] == NULL)
		repair(seen, next);
	return true;
}

/* ---- bringing the cluster into line with the applied spec ---- */

static bool
probe(const QdbSeen *seen, QdbNextStep *next)
{
	if (!seen->cluster.probed)
		return TAKE(QDB_STEP_PROBE, "Configuring", "asking the pods for their configuration");
	return seen->cluster.restarting && AWAIT("Restarting", "the members are restarting one at a time");
}

/* The kubelet updates a pod's files within a minute or two, or at once if the pod is changed. */
static bool
await_configuration(const QdbSeen *seen, QdbNextStep *next)
{
	for (next->pod = 0; next->pod < seen->npods; next->pod++)
	{
		const QdbSeenPod *pod = &seen->pods[next->pod];

		if (pod->ready && !pod->notified)
			return TAKE(QDB_STEP_NOTIFY_POD, "Configuring", "updating the files of pod %s", pod->name);
	}
	if (probe(seen, next))
		return true;
	if (seen->cluster.reload_error[0] != '\0')
		return STALL("ReloadFailed", "%s", seen->cluster.reload_error);
	for (int i = 0; i < seen->npods; i++)
	{
		if (seen->pods[i].ready && !seen->pods[i].witness && !seen->pods[i].loaded)
			return AWAIT("Configuring", "pod %s has not loaded the configuration yet", seen->pods[i].name);
	}
	return false;
}

/* A member with the old list of voters could still give one of these pods a vote. */
static bool
remove_pods(const QdbSeen *seen, QdbNextStep *next)
{
	bool		servers = qdb_pods_to_keep(seen) > seen->wanted.replicas;
	bool		witness = seen->objects.witness_set && !seen->objects.witness;

	if ((!servers && !witness) || !has_primary(seen) || seen->release.applied.upgrade_from != 0)
		return false;
	if (seen->cluster.reload_error[0] != '\0' && next_outdated_pod(seen) >= 0)
		return false;
	if (await_configuration(seen, next))
		return true;
	if (witness && !seen->cluster.witness)
		return TAKE(QDB_STEP_DELETE_WITNESS, "Scaling", "deleting the witness, which has left the cluster");
	if (servers && seen->cluster.voter_pods <= seen->wanted.replicas)
		return reapply(seen, next, seen->wanted.replicas, "Scaling", "removing pods that do not vote");
	return false;
}

static bool
add_pods(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbApplied *applied = &seen->release.applied;
	int			replicas = LARGER(qdb_pods_to_keep(seen), applied->upgrade_from != 0 ? 0 : seen->wanted.replicas);

	/* In serverless mode, the router sets the number too. */
	if (replicas <= applied->replicas && (replicas <= seen->objects.replicas || seen->objects.sleeps))
		return false;
	reapply(seen, next, replicas, "Scaling", "setting the number of pods");
	next->step = QDB_STEP_ADD_PODS;
	return true;
}

static bool
is_being_replaced(const QdbSeen *seen)
{
	int			missing = seen->objects.replicas + seen->objects.witness;

	for (int i = 0; i < seen->npods; i++)
	{
		const QdbSeenPod *pod = &seen->pods[i];

		missing -= is_expected(seen, pod);
		if (pod->terminating || (!pod->outdated && !pod->ready && pod->unready_seconds < QDB_BROKEN_SECONDS))
			return true;
	}
	return missing > 0;
}

/* A pod that is not ready can still acknowledge commits, for example if it is drained. */
static bool
is_needed_for_writes(const QdbSeen *seen, const QdbSeenPod *pod)
{
	int			votes = seen->cluster.voters + seen->cluster.witness;

	return pod->in_quorum && votes >= 3 && seen->cluster.in_quorum - 1 <= votes / 2;
}

/*
 * Such a pod serves no client, and the new template may be what it needs.  If it runs, the primary
 * can still depend on its vote.
 */
static bool
replace_broken_pod(const QdbSeen *seen, QdbNextStep *next)
{
	for (next->pod = 0; next->pod < seen->npods; next->pod++)
	{
		const QdbSeenPod *pod = &seen->pods[next->pod];

		if (pod->outdated && is_broken(pod) &&
			!(pod->running && has_primary(seen) && (is_being_replaced(seen) || is_needed_for_writes(seen, pod))))
			return TAKE(QDB_STEP_DELETE_POD, "ReplacingPods", "replacing pod %s%s", pod->name,
						pod->vacated ? "" : ", which is not ready");
	}
	return false;
}

static bool
votes_are_moving(const QdbSeen *seen)
{
	const QdbSeenCluster *cluster = &seen->cluster;

	return cluster->learners || cluster->voters != seen->wanted.voters || cluster->voter_pods != seen->wanted.voters ||
		cluster->witness != seen->wanted.witness;
}

static bool
follow_upgrade(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbSeenCluster *cluster = &seen->cluster;
	int			postgres = seen->release.applied.postgres;

	if (cluster->upgrade_error[0] != '\0')
		return STALL("UpgradeFailed", "%s", cluster->upgrade_error);
	return AWAIT("Upgrading", "the members are upgrading to PostgreSQL %d%s%s",
				 postgres, cluster->upgrade_wait[0] != '\0' ? ": " : "", cluster->upgrade_wait);
}

static bool
be_ready(const QdbSeen *seen, QdbNextStep *next, const char *reason, const char *message)
{
	if (seen->objects.password_lost)
		return STALL("Refused", "the cluster runs, but the application's password is in no Secret, and is not replaced; set app.password to it, or to a new one");
	return REST(QDB_OUTLOOK_READY, reason, "%s", message);
}

static bool
rest(const QdbSeen *seen, QdbNextStep *next)
{
	char		why[QDB_STATUS_TEXT_SIZE];

	if (is_degraded(seen, why))
		return REST(QDB_OUTLOOK_UNREADY, has_primary(seen) ? "Degraded" : "Unavailable", "%s", why);
	if (!seen->objects.routers_ready)
		return REST(QDB_OUTLOOK_UNREADY, "Degraded", "not all router pods are ready");
	return be_ready(seen, next, "Running", "the cluster runs as specified");
}

/* While a sidecar fails, the disruption budget is used up, although every member is working. */
static QdbOperatorStep
way_to_replace(const QdbSeen *seen)
{
	for (int i = 0; i < seen->npods; i++)
	{
		if (seen->pods[i].sidecar_fails)
			return QDB_STEP_DELETE_POD;
	}
	return QDB_STEP_EVICT_POD;
}

/*
 * The router ends with its pod, so a drain first ends its sessions between transactions.  That makes a pod
 * unready, unless it is the primary, and replace_broken_pod() then takes over.
 */
static bool
replace_pod(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbSeenPod *pod = &seen->pods[next->pod];
	const char *recorded = seen->cluster.drained_pod;

	if (recorded[0] == '\0' && !pod->witness && !pod->drained && seen->release.applied.upgrade_from == 0)
		return TAKE(QDB_STEP_DRAIN_POD, "ReplacingPods", "draining pod %s", pod->name);
	if (strcmp(recorded, pod->name) == 0 && pod->drained && !pod->vacated && seen->waited_seconds < QDB_DRAIN_SECONDS)
		return AWAIT("ReplacingPods", "the drain of pod %s is not complete", pod->name);
	return TAKE(way_to_replace(seen), "ReplacingPods", "replacing pod %s", pod->name);
}

/* No Service leads to a pod that is stopping.  A new spec can be refused, and must not leave the pod drained. */
static bool
end_drain(const QdbSeen *seen, QdbNextStep *next)
{
	const char *name = seen->cluster.drained_pod;

	if (name[0] == '\0' || !has_primary(seen) || seen->failed[QDB_STEP_UNDRAIN_POD] != NULL)
		return false;
	for (const QdbSeenPod *pod = seen->pods; pod < seen->pods + seen->npods; pod++)
	{
		if (strcmp(pod->name, name) == 0 && pod->outdated && !pod->terminating &&
			strcmp(seen->release.applied.spec, seen->wanted.spec) == 0)
			return false;
	}
	return TAKE(QDB_STEP_UNDRAIN_POD, "ReplacingPods", "ending the drain of pod %s", name);
}

/* Every member is working. */
static bool
complete(const QdbSeen *seen, QdbNextStep *next)
{
	int			outdated = next_outdated_pod(seen);

	/* This comes first, because the configuration may work only with the new image. */
	if (outdated >= 0)
	{
		next->pod = outdated;
		return probe(seen, next) || replace_pod(seen, next);
	}
	if (await_configuration(seen, next))
		return true;
	if (votes_are_moving(seen))
		return AWAIT("MovingVotes", "the members have not yet given the votes to the specified pods");

	/* A new pod keeps the limits that its WAL records.  Only the members' own restart lowers them. */
	if (seen->cluster.needs_restart[0] != '\0')
		return TAKE(QDB_STEP_RESTART, "Restarting", "restarting the members for %s", seen->cluster.needs_restart);
	if (!seen->objects.routers_ready)
		return AWAIT("ReplacingPods", "not all router pods are ready and up to date");
	return TAKE(QDB_STEP_COMPLETE, "Completing", "updating the extension");
}

static bool
converge(const QdbSeen *seen, QdbNextStep *next)
{
	const QdbApplied *applied = &seen->release.applied;
	bool		outdated = next_outdated_pod(seen) >= 0;
	bool		completed = seen->release.completed && !outdated;
	char		why[QDB_STATUS_TEXT_SIZE];

	if (seen->release.dirty || !seen->objects.exists)
		return repair(seen, next);
	if (seen->check.state != QDB_CHECK_NONE)
		return TAKE(QDB_STEP_DISCARD_CHECK, "Applying", "deleting the pod that checked the spec");
	if (seen->objects.small_claim[0] != '\0' && seen->failed[QDB_STEP_GROW_CLAIM] == NULL)
		return TAKE(QDB_STEP_GROW_CLAIM, "GrowingVolumes", "enlarging claim %s", seen->objects.small_claim);

	/* Kubernetes allows this only since 1.34, and nothing depends on it. */
	if (seen->objects.large_claim[0] != '\0' && seen->failed[QDB_STEP_CANCEL_GROWTH] == NULL)
		return TAKE(QDB_STEP_CANCEL_GROWTH, "GrowingVolumes", "lowering the request of claim %s",
					seen->objects.large_claim);
	if (add_pods(seen, next))
		return true;
	if (is_asleep(seen))
		return completed ? be_ready(seen, next, "Asleep", "the next client wakes the cluster") :
			REST(QDB_OUTLOOK_UNREADY, "Asleep", "the change continues when a client wakes the cluster");
	if (seen->objects.stale)
		return AWAIT("Applying", "Kubernetes has not yet processed the change of a StatefulSet");

	/* This happens if no member answered when a release was adopted. */
	if (applied->upgrade_from == 0 && has_primary(seen) && seen->cluster.postgres != applied->postgres)
		return STALL("Refused", "the image has PostgreSQL %d, but the data is of version %d",
					 applied->postgres, seen->cluster.postgres);
	if (replace_broken_pod(seen, next) || report_lost_data(seen, next) || remove_pods(seen, next))
		return true;
	if (seen->objects.unbound_claim[0] != '\0')
		return STALL("Blocked", "claim %s has no volume, and still has an earlier size or class; delete it and its pod",
					 seen->objects.unbound_claim);
	if (applied->upgrade_from != 0 && !outdated)
		return follow_upgrade(seen, next);
	if (!completed)
		return is_degraded(seen, why) ? AWAIT("Waiting", "%s", why) : complete(seen, next);
	if (seen->objects.small_claim[0] != '\0')
		return STALL("StepFailed", "%s", seen->failed[QDB_STEP_GROW_CLAIM]);
	if (seen->objects.growing_claim[0] != '\0')
		return AWAIT("GrowingVolumes", "the volume of claim %s has not grown yet", seen->objects.growing_claim);
	return rest(seen, next);
}

/* ---- after the decision ---- */

/* Loading an image, recovery, a clone and an upgrade can take long, but not while a pod cannot run. */
static int
patience(const QdbSeen *seen)
{
	int			missing = seen->objects.replicas + seen->objects.witness;
	bool		busy = seen->cluster.learners || seen->cluster.restarting || seen->release.applied.upgrade_from != 0;

	if (seen->check.state == QDB_CHECK_RUNNING || seen->cluster.upgrading)
		return QDB_BUSY_SECONDS;
	for (int i = 0; i < seen->npods; i++)
	{
		const QdbSeenPod *pod = &seen->pods[i];

		missing -= is_expected(seen, pod) && (pod->running || pod->terminating);
		busy |= !pod->ready;
	}
	return busy && missing <= 0 ? QDB_BUSY_SECONDS : QDB_BLOCKED_SECONDS;
}

static void
respect_deadline(const QdbSeen *seen, QdbNextStep *next)
{
	if (next->step != QDB_STEP_WAIT || next->outlook != QDB_OUTLOOK_PROGRESSING ||
		!QDB_KEEPS(QDB_OPERATOR_RULE_DEADLINE, seen->waited_seconds >= patience(seen)))
		return;
	next->outlook = QDB_OUTLOOK_STALLED;
	next->reason = "Blocked";
}

/*
 * A run that does not end can overwrite the objects that show which pods may vote, and its own number does not
 * count.  A release that another has made is marked only after a check has shown that it has our chart.
 */
static void
record_pods(const QdbSeen *seen, QdbNextStep *next)
{
	int			kept = qdb_pods_to_keep(seen);
	int			pods = kept < next->applied.replicas ? kept : next->applied.replicas;
	bool		again = next->step == QDB_STEP_REAPPLY || next->step == QDB_STEP_ADD_PODS;

	if (((again && seen->release.known) || (next->step == QDB_STEP_APPLY && seen->release.exists)) &&
		QDB_KEEPS(QDB_OPERATOR_RULE_RECORD, pods != seen->release.applied.replicas))
		next->record_pods = pods;
}

/* A request waits for a change that is in progress, but not for one that has stalled. */
static void
follow_requests(const QdbSeen *seen, QdbNextStep *next)
{
	if (next->step != QDB_STEP_WAIT || next->outlook == QDB_OUTLOOK_PROGRESSING || !has_primary(seen))
		return;
	if (seen->wanted.switchover && seen->failed[QDB_STEP_SWITCHOVER] == NULL)
		TAKE(QDB_STEP_SWITCHOVER, "Requested", "making the requested switchover");
	else if (seen->wanted.backup && !seen->cluster.backing_up && seen->failed[QDB_STEP_BACKUP] == NULL)
	{
		/* A backup says nothing about the health of the cluster, so the conditions stay. */
		next->step = QDB_STEP_BACKUP;
	}
}

QdbNextStep
qdb_next_operator_step(const QdbSeen *seen)
{
	QdbNextStep next = {0};

	if (!protect_data(seen, &next) && !settle_release(seen, &next) && !end_drain(seen, &next) &&
		!stop_or_start(seen, &next) && !change_spec(seen, &next))
		converge(seen, &next);
	respect_failure(seen, &next);
	respect_deadline(seen, &next);
	record_pods(seen, &next);
	follow_requests(seen, &next);
	next.tidies = next.step == QDB_STEP_OWN || strcmp(next.reason, "Repairing") == 0;
	return next;
}
