/*-------------------------------------------------------------------------
 *
 * check.c
 *		Try a spec before it is applied.
 *
 * The chart and the policy judge the values, and the API server judges the pods and the
 * claims in dry runs.  Then one pod runs packaging/container/check.sh.  It is made from the
 * rendered template of the servers, with empty volumes instead of claims, and with copies
 * of the rendered ConfigMaps and Secrets.  That pod is also the record of the result.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define CHECK_LABEL			QDB_GROUP "/check"
#define SPEC_ANNOTATION		QDB_GROUP "/spec"
#define CLAIMS_ANNOTATION	QDB_GROUP "/claims"
#define UPGRADE_CONTAINER	"quantadb-upgrade-image"
#define SCRIPT				"/usr/local/lib/quantadb/check.sh"

/* The kubelet warns of conditions that pass by themselves, too. */
#define PATIENCE_SECONDS	20

/*
 * The nodes may have no room for one more server, and a quota none for its limits.  But a LimitRange
 * can refuse a smaller pod, so the sizes are tried in this order.
 */
typedef enum PodSize
{
	SMALL_REQUESTS, SMALL_LIMITS, FULL_SIZE
} PodSize;

static const char *
selector(const QdbVisit *visit)
{
	return qdb_format(CHECK_LABEL "=%s", visit->name);
}

static const char *
checked_spec(const QdbVisit *visit)
{
	return qdb_format("%s.%s", visit->seen.wanted.spec, visit->seen.wanted.chart);
}

static json_t *
metadata(const QdbVisit *visit)
{
	return qdb_build("{ss+ s{ss} sO}", "generateName", visit->name, "-check-", "labels", CHECK_LABEL, visit->name,
					 "ownerReferences", qdb_owner(visit));
}

/* The pod is deleted last, so that an interrupted deletion is noticed. */
bool
qdb_discard_check(const QdbVisit *visit)
{
	static const char *const kinds[] = {"ConfigMap", "Secret", "Pod"};

	for (size_t i = 0; i < lengthof(kinds); i++)
	{
		json_t	   *objects = qdb_list_metadata(kinds[i], visit->namespace, selector(visit));

		if (objects == NULL)
			return false;
		EACH(object, objects)
		{
			if (!qdb_delete(kinds[i], object, "Background"))
				return false;
		}
	}
	return true;
}

/* ---- beginning a check ---- */

/* A quota may have no room for one more pod, but a replacement needs none. */
static bool
pod_is_admitted(const QdbVisit *visit, json_t *workload, json_t *pod)
{
	const char *path = qdb_path("Pod", visit->namespace, NULL);

	json_object_set_new(qdb_child(pod, "metadata"), "generateName", json_sprintf("%s-", NAME(workload)));

	/* The release may have yet to create this account. */
	if (!qdb_lists(qdb_options.service_accounts, TEXT(pod, "spec", "serviceAccountName")))
		json_object_del(AT(pod, "spec"), "serviceAccountName");
	return qdb_request("POST", qdb_format("%s?dryRun=All&fieldValidation=Strict", path), pod) != NULL ||
		strstr(qdb_error, "exceeded quota") != NULL ||
		qdb_fail("Kubernetes would refuse the pods of %s %s: %s", TEXT(workload, "kind"), NAME(workload), qdb_error);
}

static json_t *
pod_without_claims(json_t *workload)
{
	json_t	   *pod = qdb_keep(json_deep_copy(AT(workload, "spec", "template")));

	EACH(claim, AT(workload, "spec", "volumeClaimTemplates"))
	{
		json_array_append(AT(pod, "spec", "volumes"), qdb_build("{ss s{}}", "name", NAME(claim), "emptyDir"));
	}
	json_object_update(pod, qdb_build("{ss ss}", "apiVersion", "v1", "kind", "Pod"));
	return pod;
}

/* If the reference names a rendered object, makes it name a copy. */
static bool
redirect(const QdbVisit *visit, json_t *objects, const char *kind, json_t *reference)
{
	const char *key = AT(reference, "secretName") != NULL ? "secretName" : "name";

	EACH(object, objects)
	{
		json_t	   *copy;

		if (!EQUAL(TEXT(object, "kind"), kind) || !EQUAL(NAME(object), TEXT(reference, key)))
			continue;
		copy = qdb_keep(json_copy(object));
		json_object_set(copy, "metadata", metadata(visit));
		if ((copy = qdb_request("POST", qdb_path(kind, visit->namespace, NULL), copy)) == NULL)
			return false;
		json_object_set_new(reference, key, json_string(NAME(copy)));
		return true;
	}
	return true;
}

static bool
redirect_all(const QdbVisit *visit, json_t *objects, json_t *node)
{
	const char *key;
	json_t	   *value;

	EACH(item, node)
	{
		if (!redirect_all(visit, objects, item))
			return false;
	}
	json_object_foreach(node, key, value)
	{
		const char *kind = NULL;

		if (EQUAL(key, "secret") || EQUAL(key, "secretRef") || EQUAL(key, "secretKeyRef"))
			kind = "Secret";
		else if (EQUAL(key, "configMap") || EQUAL(key, "configMapRef") || EQUAL(key, "configMapKeyRef"))
			kind = "ConfigMap";
		if (kind != NULL ? !redirect(visit, objects, kind, value) : !redirect_all(visit, objects, value))
			return false;
	}
	return true;
}

static double
amount(json_t *quantity)
{
	return json_is_number(quantity) ? json_number_value(quantity) : qdb_parse_quantity(qdb_text(quantity));
}

/* A request defaults to the limit. */
static void
lower(json_t *container, const char *resource, const char *most, bool with_limit)
{
	json_t	   *resources = qdb_child(container, "resources");
	json_t	   *request = AT(resources, AT(resources, "requests", resource) != NULL ? "requests" : "limits", resource);

	if (amount(request) > qdb_parse_quantity(most))
		json_object_set_new(qdb_child(resources, "requests"), resource, json_string(most));
	if (with_limit && amount(AT(resources, "limits", resource)) > qdb_parse_quantity(most))
		json_object_set_new(AT(resources, "limits"), resource, json_string(most));
}

/* A server that starts touches only the small part of its shared memory that describes the buffers. */
static void
resize_container(json_t *container, PodSize size)
{
	double		megabytes = amount(AT(container, "resources", "limits", "memory")) / 16 / (1024 * 1024);

	if (size == SMALL_REQUESTS)
	{
		lower(container, "cpu", "100m", false);
		lower(container, "memory", "128Mi", false);
	}
	else if (size == SMALL_LIMITS)
	{
		lower(container, "cpu", "500m", true);
		lower(container, "memory", qdb_format("%.0fMi", megabytes > 512 ? megabytes : 512), true);
	}
}

static bool
post_pod(const QdbVisit *visit, const json_t *pod)
{
	for (PodSize size = SMALL_REQUESTS; size <= FULL_SIZE; size++)
	{
		json_t	   *copy = qdb_keep(json_deep_copy(pod));

		EACH(container, AT(copy, "spec", "containers"))
		{
			resize_container(container, size);
		}
		if (qdb_request("POST", qdb_path("Pod", visit->namespace, NULL), copy) != NULL)
			return true;
		if (qdb_http_status / 100 != 4)
			break;
	}
	return qdb_fail("could not create the pod that checks the spec: %s", qdb_error);
}

/* Of a sidecar, only the image and the references are tried.  It does not matter whether it has "true". */
static void
convert_container(json_t *container, bool sidecar)
{
	static const char *const unwanted[] = {
		"args", "lifecycle", "livenessProbe", "readinessProbe", "startupProbe", "ports"
	};

	for (size_t i = 0; i < lengthof(unwanted); i++)
		json_object_del(container, unwanted[i]);
	json_object_update(container, qdb_build("{s[s] ss}", "command", sidecar ? "true" : SCRIPT,
											"terminationMessagePolicy", "FallbackToLogsOnError"));
}

static void
add_upgrade_container(json_t *containers, json_t *image)
{
	json_t	   *container = json_deep_copy(json_array_get(containers, 0));
	const char *tag = TEXT(image, "tag");
	const char *digest = TEXT(image, "digest");

	json_object_set_new(container, "name", json_string(UPGRADE_CONTAINER));
	json_object_set_new(container, "image",
						json_sprintf("%s%s%s%s%s", TEXT(image, "repository"), tag[0] != '\0' ? ":" : "", tag,
									 digest[0] != '\0' ? "@" : "", digest));
	json_array_append_new(containers, container);
}

static bool
create_pod(const QdbVisit *visit, json_t *objects, json_t *set, json_t *claims)
{
	json_t	   *pod = pod_without_claims(set);
	json_t	   *spec = AT(pod, "spec");
	json_t	   *own = metadata(visit);
	char	   *sizes = qdb_allocated(json_dumps(claims, JSON_COMPACT));

	json_object_set(own, "annotations",
					qdb_build("{ss ss}", SPEC_ANNOTATION, checked_spec(visit), CLAIMS_ANNOTATION, sizes));
	free(sizes);

	/*
	 * Admission policies and injectors need the servers' labels and annotations.  Without the name of the
	 * release, none of its objects selects the pod.  Other Services may, so the pod never becomes ready.
	 */
	json_object_update_missing(AT(own, "labels"), AT(pod, "metadata", "labels"));
	json_object_update_missing(AT(own, "annotations"), AT(pod, "metadata", "annotations"));
	json_object_del(AT(own, "labels"), "app.kubernetes.io/instance");
	json_object_set(pod, "metadata", own);
	json_object_update(spec, qdb_build("{ss si s[{ss}]}", "restartPolicy", "Never", "terminationGracePeriodSeconds", 1,
									   "readinessGates", "conditionType", CHECK_LABEL));
	json_object_del(spec, "topologySpreadConstraints");
	json_object_del(AT(spec, "affinity"), "podAntiAffinity");
	EACH(container, AT(spec, "containers"))
	{
		convert_container(container, container_index > 0);
	}
	if (!redirect_all(visit, objects, spec))
		return false;
	if (visit->seen.wanted.upgrade_image)
		add_upgrade_container(AT(spec, "containers"), qdb_upgrade_image(visit));
	return post_pod(visit, pod);
}

bool
qdb_begin_check(const QdbVisit *visit)
{
	json_t	   *objects = qdb_render(visit);
	json_t	   *claims = qdb_build("{}");
	json_t	   *servers = NULL;

	if (objects == NULL)
		return false;
	EACH(object, objects)
	{
		if (AT(object, "spec", "template") == NULL)
			continue;
		if (!pod_is_admitted(visit, object, pod_without_claims(object)) || !qdb_claims_can_follow(visit, object))
			return false;
		if (EQUAL(TEXT(object, "kind"), "StatefulSet"))
			json_object_set(claims, NAME(object), qdb_claim_sizes(object));
		if (EQUAL(POD_COMPONENT(object), "server"))
			servers = object;
	}
	if (servers == NULL)
		return qdb_fail("the chart has rendered no StatefulSet with data");

	/* Helm would delete the old StatefulSet, and the new one would begin with empty volumes. */
	if (visit->seen.objects.exists && qdb_find_named(visit->sets, NAME(servers)) == NULL)
		return qdb_fail("cannot rename the objects of the release to \"%s\"; check fullnameOverride", NAME(servers));
	return qdb_discard_check(visit) && create_pod(visit, objects, servers, claims);
}

/* ---- reading the result ---- */

static void
conclude(QdbImageCheck *check, QdbCheckState state, const char *why)
{
	check->state = state;
	COPY(check->why, why);
}

/* A missing Secret or ConfigMap of a volume appears only as an event. */
static void
read_warnings(const QdbVisit *visit, json_t *pod, QdbImageCheck *check)
{
	const char *path = qdb_path("Event", visit->namespace, NULL);
	const char *fields = qdb_format("involvedObject.uid=%s,reason=FailedMount", TEXT(pod, "metadata", "uid"));
	json_t	   *events = qdb_request("GET", qdb_format("%s?fieldSelector=%s", path, qdb_escape(fields)), NULL);

	EACH(event, AT(events, "items"))
	{
		if (strstr(TEXT(event, "message"), "timed out") == NULL)
			conclude(check, QDB_CHECK_BLOCKED, TEXT(event, "message"));
	}
}

/* The kubelet alternates between two messages about an image, which would keep changing the status. */
static bool
is_blocked(json_t *status, QdbImageCheck *check)
{
	const char *reason = TEXT(status, "state", "waiting", "reason");

	if (strstr(reason, "Image") != NULL)
		conclude(check, QDB_CHECK_BLOCKED, qdb_format("could not pull image \"%s\" for container \"%s\"",
													  TEXT(status, "image"), TEXT(status, "name")));
	else if (strstr(reason, "Error") != NULL)
		conclude(check, QDB_CHECK_BLOCKED, TEXT(status, "state", "waiting", "message"));
	return check->state == QDB_CHECK_BLOCKED;
}

static void
read_container(json_t *status, QdbImageCheck *check)
{
	json_t	   *end = AT(status, "state", "terminated");
	const char *message = TEXT(end, "message");

	check->state = QDB_CHECK_RUNNING;
	if (is_blocked(status, check) || end == NULL)
		return;
	if (NUMBER(end, "exitCode") == 0 && sscanf(message, "passed %2d %2d", &check->postgres, &check->newest) == 2 &&
		check->postgres > 0)
		check->state = QDB_CHECK_PASSED;
	else if (EQUAL(TEXT(end, "reason"), "StartError") && strstr(message, SCRIPT) != NULL)
		conclude(check, QDB_CHECK_FAILED,
				 qdb_format("image \"%s\" does not have QuantaDB 0.5.0 or later", TEXT(status, "image")));
	else
		conclude(check, QDB_CHECK_FAILED, qdb_format("a server could not start with this spec: %s",
													 message[0] != '\0' ? message : TEXT(end, "reason")));
}

static void
read_pod(QdbVisit *visit, json_t *pod)
{
	QdbImageCheck *check = &visit->seen.check;
	json_t	   *statuses = AT(pod, "status", "containerStatuses");
	json_t	   *scheduled = qdb_find(AT(pod, "status", "conditions"), "type", "PodScheduled");
	json_t	   *own = qdb_find(statuses, "name", QDB_CONTAINER);
	bool		slow = time(NULL) - qdb_parse_time(TEXT(pod, "metadata", "creationTimestamp")) > PATIENCE_SECONDS;

	read_container(own, check);
	read_container(qdb_find(statuses, "name", UPGRADE_CONTAINER), &visit->seen.upgrade_check);
	EACH(status, statuses)
	{
		if (check->state == QDB_CHECK_PASSED && !EQUAL(TEXT(status, "name"), UPGRADE_CONTAINER) &&
			AT(status, "state", "waiting") != NULL && !is_blocked(status, check))
			check->state = QDB_CHECK_RUNNING;
	}
	EACH(status, AT(pod, "status", "initContainerStatuses"))
	{
		if (check->state == QDB_CHECK_RUNNING && !is_blocked(status, check) &&
			NUMBER(status, "state", "terminated", "exitCode") != 0)
			conclude(check, QDB_CHECK_FAILED, qdb_format("init container \"%s\" failed", TEXT(status, "name")));
	}
	if (check->state != QDB_CHECK_RUNNING)
		return;
	if (EQUAL(TEXT(pod, "status", "phase"), "Failed"))
		conclude(check, QDB_CHECK_FAILED, qdb_format("pod %s failed: %s", NAME(pod), TEXT(pod, "status", "message")));
	else if (slow && EQUAL(TEXT(scheduled, "status"), "False"))
		conclude(check, QDB_CHECK_BLOCKED,
				 qdb_format("could not schedule the pod that checks the spec: %s", TEXT(scheduled, "message")));
	else if (slow && AT(own, "state", "waiting") != NULL)
		read_warnings(visit, pod, check);
}

bool
qdb_observe_check(QdbVisit *visit)
{
	json_t	   *pods = qdb_list("Pod", visit->namespace, selector(visit));

	EACH(pod, pods)
	{
		json_t	   *annotations = AT(pod, "metadata", "annotations");
		json_t	   *claims = qdb_keep(json_loads(TEXT(annotations, CLAIMS_ANNOTATION), 0, NULL));

		/* Another resource can give its pods this label and annotation. */
		if (qdb_find(AT(pod, "metadata", "ownerReferences"), "uid", TEXT(visit->resource, "metadata", "uid")) == NULL)
			continue;
		if (AT(pod, "metadata", "deletionTimestamp") != NULL)
			continue;
		if (!EQUAL(TEXT(annotations, SPEC_ANNOTATION), checked_spec(visit)))
		{
			visit->seen.check.state = QDB_CHECK_OBSOLETE;
			return true;
		}
		read_pod(visit, pod);
		EACH(set, visit->sets)
		{
			if (AT(claims, NAME(set)) != NULL && !qdb_has_claim_sizes(set, AT(claims, NAME(set))))
				visit->outgrown_set = set;
		}
	}
	return pods != NULL;
}
