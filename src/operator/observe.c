/*-------------------------------------------------------------------------
 *
 * observe.c
 *		Read a resource's spec, its Helm release and its objects.
 *
 * Nothing is cached, so a step always sees the effect of the one before it.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define DEFAULT_VOTERS	3
#define TEMPLATE_DIGEST_SIZE	17

static void
read_spec(QdbVisit *visit)
{
	QdbWanted  *wanted = &visit->seen.wanted;
	json_t	   *spec = visit->spec;
	json_t	   *lasting = qdb_keep(json_copy(spec));

	wanted->voters = AT(spec, "voters") != NULL ? NUMBER(spec, "voters") : DEFAULT_VOTERS;
	wanted->replicas = NUMBER(spec, "replicas") > wanted->voters ? NUMBER(spec, "replicas") : wanted->voters;
	wanted->witness = json_is_true(AT(spec, "witness", "enabled"));
	wanted->stopped = json_is_true(AT(spec, "stopped"));
	wanted->sleeps = TEXT(spec, "sleep", "after")[0] != '\0';
	wanted->upgrade_image = AT(spec, "upgradeImage") != NULL;
	COPY(wanted->replace_cluster, TEXT(spec, "replaceLostCluster"));
	json_object_del(lasting, "replaceLostCluster");
	json_object_del(lasting, "replicas");
	json_object_del(lasting, "requests");
	json_object_del(lasting, "stopped");
	qdb_digest(lasting, wanted->spec, sizeof(wanted->spec));
	COPY(wanted->chart, qdb_options.chart_digest);
}

/* ---- the release ---- */

static int
version_of(json_t *revision)
{
	return atoi(LABEL(revision, "version"));
}

static bool
read_applied(json_t *revision, QdbApplied *applied)
{
	return qdb_parse_applied(LABEL(revision, QDB_APPLIED_LABEL), version_of(revision), applied);
}

/* Returns whether the object belongs to this resource. */
static bool
read_owner(QdbVisit *visit, json_t *object)
{
	json_t	   *owner = qdb_find(AT(object, "metadata", "ownerReferences"), "kind", QDB_KIND);
	bool		ours = EQUAL(TEXT(owner, "uid"), TEXT(visit->resource, "metadata", "uid"));

	visit->seen.release.doomed |= owner != NULL && !ours;
	return ours;
}

/* Helm marks the old revision as superseded before it marks the new one as deployed. */
static void
choose_revisions(QdbVisit *visit, json_t *revisions)
{
	EACH(revision, revisions)
	{
		const char *status = LABEL(revision, "status");

		if (version_of(revision) > version_of(visit->last_revision))
			visit->last_revision = revision;
		if ((EQUAL(status, "deployed") || EQUAL(status, "superseded")) &&
			version_of(revision) > version_of(visit->revision))
			visit->revision = revision;
	}
}

static bool
observe_release(QdbVisit *visit)
{
	QdbSeenRelease *release = &visit->seen.release;
	const char *selector = qdb_format("owner=helm,name=%s", visit->name);
	json_t	   *revisions = qdb_list_metadata("Secret", visit->namespace, selector);
	const char *status;
	QdbApplied	later = {0};

	choose_revisions(visit, revisions);
	status = LABEL(visit->last_revision, "status");
	release->exists = visit->revision != NULL;
	release->known = release->exists && read_applied(visit->revision, &release->applied);
	release->owned = read_owner(visit, visit->last_revision);
	release->dirty = !EQUAL(status, "deployed") || EQUAL(LABEL(visit->revision, QDB_DIRTY_LABEL), "true");
	release->overtaken = EQUAL(status, "superseded");
	release->pending = strncmp(status, "pending", strlen("pending")) == 0 || EQUAL(status, "uninstalling");
	release->last_is_ours = !EQUAL(status, "uninstalling") && read_applied(visit->last_revision, &later);
	release->completed = release->exists &&
		NUMBER(visit->resource, "status", "completedRevision") == version_of(visit->revision);
	release->last_replicas = later.replicas;
	return revisions != NULL;
}

/* Only a run of Helm renews a generated certificate, or puts a changed password into a URI. */
static bool
observe_secrets(QdbVisit *visit)
{
	json_t	   *secrets = qdb_list_metadata("Secret", visit->namespace, visit->selector);
	time_t		last_run = qdb_parse_time(TEXT(visit->revision, "metadata", "creationTimestamp"));

	visit->nobjects += json_array_size(secrets);
	EACH(secret, secrets)
	{
		time_t		renewal = qdb_parse_time(TEXT(secret, "metadata", "annotations", "quantadb/renew-after"));

		visit->seen.objects.password_lost |= AT(secret, "metadata", "annotations", "quantadb/password-lost") != NULL;
		visit->seen.release.dirty |= renewal >= last_run && renewal < time(NULL) - 1;
		EACH(change, AT(secret, "metadata", "managedFields"))
		{
			visit->seen.release.dirty |= AT(change, "fieldsV1", "f:data") != NULL &&
				!EQUAL(TEXT(change, "manager"), "helm") && qdb_parse_time(TEXT(change, "time")) > last_run;
		}
	}
	return secrets != NULL;
}

/* ---- workloads ---- */

static bool
is_stale(json_t *workload)
{
	return NUMBER(workload, "status", "observedGeneration") != NUMBER(workload, "metadata", "generation");
}

static void
read_routers(QdbVisit *visit, json_t *workload)
{
	int			wanted = NUMBER(workload, "spec", "replicas");

	visit->router_image = TEXT(json_array_get(AT(workload, "spec", "template", "spec", "containers"), 0), "image");
	if (is_stale(workload) || NUMBER(workload, "status", "replicas") != wanted ||
		NUMBER(workload, "status", "readyReplicas") != wanted ||
		NUMBER(workload, "status", "updatedReplicas") != wanted)
		visit->seen.objects.routers_ready = false;
}

static void
read_set(QdbVisit *visit, json_t *set)
{
	QdbSeenObjects *objects = &visit->seen.objects;

	(void) read_owner(visit, set);
	objects->deleting |= AT(set, "metadata", "deletionTimestamp") != NULL;
	objects->stale |= is_stale(set);
	if (EQUAL(POD_COMPONENT(set), "server"))
	{
		objects->exists = true;
		objects->replicas = NUMBER(set, "spec", "replicas");
	}
	else if (EQUAL(POD_COMPONENT(set), "witness"))
	{
		objects->witness_set = true;
		visit->witness_set = set;
	}
	else if (EQUAL(POD_COMPONENT(set), "router"))
	{
		objects->sleeps = true;
		read_routers(visit, set);
	}
}

/*
 * Helm does not remove what someone else has added to a template, so an edited StatefulSet is created again.
 * Annotations do not count, because "kubectl rollout restart" and similar tools ask for new pods with one.
 */
static void
notice_edit(QdbVisit *visit, json_t *set)
{
	const char *recorded = LABEL(visit->last_revision, QDB_TEMPLATES_LABEL);
	json_t	   *template = AT(set, "spec", "template");
	char		digest[TEMPLATE_DIGEST_SIZE];

	if (!EQUAL(POD_COMPONENT(set), "server") && !(set == visit->witness_set && visit->seen.objects.witness))
		return;
	qdb_digest(qdb_build("[O?O?O?]", AT(template, "spec"), AT(template, "metadata", "labels"),
						 AT(set, "spec", "updateStrategy")), digest, sizeof(digest));
	visit->templates = qdb_format("%s%s", visit->templates, digest);

	/* After an interrupted run, the difference is Helm's own.  Helm copies the label to the next revision. */
	if (visit->seen.release.known && visit->seen.release.owned && !visit->seen.release.dirty &&
		recorded[0] != '\0' && strstr(recorded, digest) == NULL)
		visit->edited_set = set;
}

/* A quota or an admission policy that refuses a pod appears only as an event. */
static void
read_refusals(QdbVisit *visit, json_t *set)
{
	const char *fields = qdb_format("involvedObject.uid=%s,reason=FailedCreate", TEXT(set, "metadata", "uid"));
	const char *path = qdb_path("Event", visit->namespace, NULL);

	if (NUMBER(set, "status", "replicas") >= NUMBER(set, "spec", "replicas"))
		return;
	EACH(event, AT(qdb_request("GET", qdb_format("%s?fieldSelector=%s", path, qdb_escape(fields)), NULL), "items"))
	{
		COPY(visit->seen.objects.why_no_pod, TEXT(event, "message"));
	}
}

/* The router's StatefulSet and its Role have the same name. */
static bool
observe_router_role(QdbVisit *visit)
{
	EACH(set, visit->sets)
	{
		if (!EQUAL(POD_COMPONENT(set), "router") || visit->seen.objects.deleted_claim[0] == '\0')
			continue;
		visit->router_role = qdb_request("GET", qdb_path("Role", visit->namespace, NAME(set)), NULL);
		visit->seen.objects.router_scales = json_array_size(AT(visit->router_role, "rules")) > 0;
		return visit->router_role != NULL || qdb_http_status == 404;
	}
	return true;
}

static bool
observe_objects(QdbVisit *visit)
{
	QdbSeenObjects *objects = &visit->seen.objects;
	json_t	   *deployments;
	json_t	   *maps;

	if ((visit->sets = qdb_list("StatefulSet", visit->namespace, visit->selector)) == NULL ||
		(deployments = qdb_list("Deployment", visit->namespace, visit->selector)) == NULL ||
		(maps = qdb_list("ConfigMap", visit->namespace, visit->selector)) == NULL ||
		(visit->claims = qdb_list("PersistentVolumeClaim", visit->namespace, visit->selector)) == NULL)
		return false;
	visit->nobjects += json_array_size(visit->sets) + json_array_size(deployments) + json_array_size(maps);
	objects->routers_ready = true;
	visit->mark = visit->templates = "";
	EACH(set, visit->sets)
	{
		read_set(visit, set);
	}
	EACH(deployment, deployments)
	{
		read_routers(visit, deployment);
	}
	EACH(map, maps)
	{
		if (qdb_read_configmap(visit, map))
			(void) read_owner(visit, map);
	}
	EACH(set, visit->sets)
	{
		notice_edit(visit, set);
		read_refusals(visit, set);
		if (!qdb_add_unlabeled_claims(visit, set))
			return false;
	}
	visit->seen.release.dirty |= visit->edited_set != NULL || visit->map == NULL;
	qdb_observe_claims(visit);
	return qdb_observe_absent_replicas(visit) && observe_router_role(visit);
}

/* Someone has deleted an object if there are fewer than after the last run of Helm. */
static bool
observe_losses(QdbVisit *visit)
{
	/* Only a cluster that sleeps has the last three, and no client can wake it without them. */
	static const char *const kinds[] = {
		"Service", "PodDisruptionBudget", "NetworkPolicy", "ServiceAccount", "Role", "RoleBinding"
	};

	for (size_t i = 0; i < lengthof(kinds) - (visit->seen.objects.sleeps ? 0 : 3); i++)
	{
		json_t	   *objects = qdb_list_metadata(kinds[i], visit->namespace, visit->selector);

		if (objects == NULL)
			return false;
		visit->nobjects += json_array_size(objects);
	}
	if (visit->seen.release.owned)
		visit->seen.release.dirty |= visit->nobjects < atoi(LABEL(visit->last_revision, QDB_OBJECTS_LABEL));
	return true;
}

/* ---- pods ---- */

static const char *
why_not_running(json_t *pod)
{
	json_t	   *scheduled = qdb_find(AT(pod, "status", "conditions"), "type", "PodScheduled");

	if (EQUAL(TEXT(scheduled, "status"), "False"))
		return TEXT(scheduled, "message");
	EACH(status, AT(pod, "status", "containerStatuses"))
	{
		if (AT(status, "state", "waiting") != NULL)
			return qdb_format("container %s waits, with reason %s", TEXT(status, "name"),
							  TEXT(status, "state", "waiting", "reason"));
	}
	return "";
}

/* If a node is lost, its pods are not ready either, but the statuses of their containers stay as they were. */
static bool
has_failing_sidecar(json_t *pod, json_t *server)
{
	EACH(status, AT(pod, "status", "containerStatuses"))
	{
		if (!json_is_true(AT(status, "ready")))
			return json_is_true(AT(server, "ready"));
	}
	return false;
}

/* Kubernetes keeps the last exit of a container while the next attempt runs, and after that has succeeded. */
static bool
has_found_no_data(json_t *container, json_t *ready)
{
	json_t	   *end = AT(container, "state", "terminated");

	if (end == NULL)
		end = AT(container, "lastState", "terminated");
	return NUMBER(end, "exitCode") == QDB_NO_DATA_STATUS && !EQUAL(TEXT(ready, "status"), "True") &&
		qdb_parse_time(TEXT(ready, "lastTransitionTime")) <= qdb_parse_time(TEXT(end, "finishedAt"));
}

static void
read_pod(const QdbVisit *visit, json_t *pod, QdbSeenPod *seen)
{
	json_t	   *ready = qdb_find(AT(pod, "status", "conditions"), "type", "Ready");
	json_t	   *container = qdb_find(AT(pod, "status", "containerStatuses"), "name", QDB_CONTAINER);
	const char *dash = strrchr(NAME(pod), '-');
	const char *set = qdb_format("%.*s", dash != NULL ? (int) (dash - NAME(pod)) : 0, NAME(pod));
	const char *revision = TEXT(qdb_find_named(visit->sets, set), "status", "updateRevision");

	COPY(seen->name, NAME(pod));
	seen->ordinal = dash != NULL ? atoi(dash + 1) : 0;
	seen->witness = EQUAL(COMPONENT(pod), "witness");
	seen->terminating = AT(pod, "metadata", "deletionTimestamp") != NULL;
	seen->running = AT(container, "state", "running") != NULL;
	seen->outdated = revision[0] != '\0' && !EQUAL(LABEL(pod, "controller-revision-hash"), revision);
	seen->ready = !seen->terminating &&
		(EQUAL(TEXT(ready, "status"), "True") || (seen->outdated && has_failing_sidecar(pod, container)));
	seen->sidecar_fails = seen->ready && !EQUAL(TEXT(ready, "status"), "True");
	seen->found_no_data = has_found_no_data(container, ready);
	seen->notified = EQUAL(TEXT(pod, "metadata", "annotations", QDB_MARK_ANNOTATION), visit->mark);
	if (!seen->ready && ready != NULL)
		seen->unready_seconds = (int) (time(NULL) - qdb_parse_time(TEXT(ready, "lastTransitionTime")));
	COPY(seen->why, why_not_running(pod));
}

static bool
observe_pods(QdbVisit *visit)
{
	QdbSeen    *seen = &visit->seen;
	json_t	   *pods = qdb_list("Pod", visit->namespace,
								qdb_format("%s,app.kubernetes.io/component in (server,witness)", visit->selector));

	if (json_array_size(pods) > QDB_MAX_PODS)
		return qdb_fail("more than %d pods have the labels of the release", QDB_MAX_PODS);
	EACH(pod, pods)
	{
		visit->pods[seen->npods] = pod;
		read_pod(visit, pod, &seen->pods[seen->npods++]);
	}
	return pods != NULL;
}

bool
qdb_observe(QdbVisit *visit)
{
	read_spec(visit);
	visit->selector = qdb_format("app.kubernetes.io/name=quantadb,app.kubernetes.io/instance=%s", visit->name);
	if (!observe_release(visit) || !observe_objects(visit) ||
		(visit->seen.release.known && (!observe_secrets(visit) || !observe_losses(visit))) ||
		!observe_pods(visit) || !qdb_observe_check(visit))
		return false;
	if (visit->outgrown_set == NULL)
		visit->outgrown_set = visit->edited_set;
	visit->seen.outgrown = visit->outgrown_set != NULL;
	qdb_observe_members(visit);
	qdb_observe_causes(visit);
	qdb_observe_drains(visit);
	qdb_observe_requests(visit);
	return true;
}
