/*-------------------------------------------------------------------------
 *
 * policy.c
 *		Refuse objects that would give the author of a resource the operator's rights, or a node's.
 *
 * The author chooses the image, and can add containers and volumes, so the pods are the
 * author's.  The rules apply to the rendered objects instead of the values, and therefore
 * also cover values that the chart gains later.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define ONE_OF(text, ...)	is_one_of(text, (const char *const[]) {__VA_ARGS__, NULL})
#define RBAC_GROUP			"rbac.authorization.k8s.io"

static bool
is_one_of(const char *text, const char *const *choices)
{
	while (*choices != NULL && !EQUAL(text, *choices))
		choices++;
	return *choices != NULL;
}

static bool
is_rendered(json_t *objects, const char *kind, const char *name)
{
	EACH(object, objects)
	{
		if (EQUAL(TEXT(object, "kind"), kind) && EQUAL(NAME(object), name))
			return true;
	}
	return false;
}

/* Of a pod or of a container. */
static bool
context_is_allowed(json_t *context)
{
	const char *key;
	json_t	   *value;

	json_object_foreach(context, key, value)
	{
		bool		allowed = json_is_null(value) ||
			ONE_OF(key, "runAsUser", "runAsGroup", "runAsNonRoot", "fsGroup", "fsGroupChangePolicy",
				   "supplementalGroups", "readOnlyRootFilesystem", "allowPrivilegeEscalation");

		if (EQUAL(key, "privileged"))
			allowed |= json_is_false(value);
		else if (EQUAL(key, "capabilities"))
			allowed |= json_array_size(AT(value, "add")) == 0;
		else if (ONE_OF(key, "seccompProfile", "appArmorProfile"))
			allowed |= ONE_OF(TEXT(value, "type"), "RuntimeDefault", "Localhost");
		if (!allowed)
			return qdb_fail("the operator does not allow this value of \"%s\" in a security context", key);
	}
	return true;
}

static bool
containers_are_allowed(json_t *containers)
{
	EACH(container, containers)
	{
		if (!context_is_allowed(AT(container, "securityContext")))
			return false;
		EACH(port, AT(container, "ports"))
		{
			if (AT(port, "hostPort") != NULL)
				return qdb_fail("the operator does not allow the hostPort of container \"%s\"", TEXT(container, "name"));
		}
	}
	return true;
}

static bool
sources_are_allowed(json_t *volume, const char *name)
{
	const char *type;
	json_t	   *source;

	json_object_foreach(volume, type, source)
	{
		if (!ONE_OF(type, "name", "emptyDir", "configMap", "secret", "downwardAPI", "projected", "image") &&
			!qdb_lists(qdb_options.volume_types, type))
			return qdb_fail("volume \"%s\" has type \"%s\", which is not in the operator's allow.volumeTypes", name, type);
	}
	EACH(projected, AT(volume, "projected", "sources"))
	{
		if (!sources_are_allowed(projected, name))
			return false;
	}
	return true;
}

static bool
account_is_allowed(json_t *spec, json_t *objects)
{
	const char *name = TEXT(spec, "serviceAccountName");

	/* Others may have given rights to the namespace's default account. */
	if (AT(spec, "serviceAccountName") == NULL)
		return json_is_false(AT(spec, "automountServiceAccountToken")) ||
			qdb_fail("the operator does not allow a pod to have the token of the default service account");
	return is_rendered(objects, "ServiceAccount", name) || qdb_lists(qdb_options.service_accounts, name) ||
		qdb_fail("service account \"%s\" is not in the operator's allow.serviceAccounts", name);
}

static bool
pod_is_allowed(json_t *pod, json_t *objects)
{
	json_t	   *spec = AT(pod, "spec");
	const char *key;
	json_t	   *value;

	json_object_foreach(AT(pod, "metadata", "annotations"), key, value)
	{
		if (strstr(key, ".security.beta.kubernetes.io/") != NULL ||
			strstr(key, ".security.alpha.kubernetes.io/") != NULL)
			return qdb_fail("the operator does not allow the annotation \"%s\"", key);
	}
	json_object_foreach(spec, key, value)
	{
		if (!ONE_OF(key, "containers", "initContainers", "volumes", "securityContext", "serviceAccountName",
					"automountServiceAccountToken", "enableServiceLinks", "imagePullSecrets", "priorityClassName",
					"terminationGracePeriodSeconds", "dnsConfig", "topologySpreadConstraints", "affinity",
					"nodeSelector", "tolerations"))
			return qdb_fail("the operator does not allow \"%s\" in a pod", key);
	}
	EACH(volume, AT(spec, "volumes"))
	{
		if (!sources_are_allowed(volume, TEXT(volume, "name")))
			return false;
	}
	return account_is_allowed(spec, objects) && context_is_allowed(AT(spec, "securityContext")) &&
		containers_are_allowed(AT(spec, "containers")) && containers_are_allowed(AT(spec, "initContainers"));
}

static bool
key_is_known(const char *kind, const char *key)
{
	if (ONE_OF(key, "apiVersion", "kind", "metadata"))
		return true;
	if (EQUAL(kind, "ConfigMap"))
		return EQUAL(key, "data");
	if (EQUAL(kind, "Secret"))
		return ONE_OF(key, "data", "type");
	if (EQUAL(kind, "Role"))
		return EQUAL(key, "rules");
	if (EQUAL(kind, "RoleBinding"))
		return ONE_OF(key, "roleRef", "subjects");
	return !EQUAL(kind, "ServiceAccount") && EQUAL(key, "spec");
}

static bool
fields_are_allowed(json_t *object)
{
	const char *kind = TEXT(object, "kind");
	const char *key;
	json_t	   *value;

	/* Helm takes an object of any kind for a list if it has "items". */
	json_object_foreach(object, key, value)
	{
		if (!key_is_known(kind, key))
			return qdb_fail("the operator does not allow \"%s\" in %s \"%s\"", key, kind, NAME(object));
	}

	/* A hook replaces the object with its name, whoever owns that. */
	if (AT(object, "metadata", "annotations", "helm.sh/hook") != NULL && !EQUAL(kind, "StatefulSet"))
		return qdb_fail("the operator does not allow the annotation \"helm.sh/hook\" on %s \"%s\"", kind, NAME(object));

	/* With another type, a Secret can ask for the token of any account. */
	if (EQUAL(kind, "Secret") && !ONE_OF(TEXT(object, "type"), "Opaque", "kubernetes.io/tls"))
		return qdb_fail("the operator does not allow type \"%s\" for Secret \"%s\"", TEXT(object, "type"), NAME(object));
	return true;
}

/* Is this the account, the role or the binding with which the router of serverless mode scales that StatefulSet? */
static bool
lets_router_scale(json_t *object, const char *set, json_t *objects)
{
	const char *router = qdb_format("%s-router", set);
	json_t	   *rules = qdb_build("[{s[s] s[s] s[s] s[s]}]", "apiGroups", "apps", "resources", "statefulsets/scale",
								  "resourceNames", set, "verbs", "patch");
	json_t	   *role = qdb_build("{ss ss ss}", "apiGroup", RBAC_GROUP, "kind", "Role", "name", router);
	json_t	   *subjects = qdb_build("[{ss ss ss}]", "kind", "ServiceAccount", "name", router,
									 "namespace", TEXT(object, "metadata", "namespace"));

	if (!EQUAL(NAME(object), router))
		return false;
	if (EQUAL(TEXT(object, "kind"), "Role"))
		return json_equal(AT(object, "rules"), rules) || json_equal(AT(object, "rules"), qdb_build("[]"));
	if (EQUAL(TEXT(object, "kind"), "RoleBinding"))
		return json_equal(AT(object, "roleRef"), role) && is_rendered(objects, "Role", router) &&
			json_equal(AT(object, "subjects"), subjects) && is_rendered(objects, "ServiceAccount", router);
	return true;
}

/* Kubernetes would let the operator pass on any right that it has. */
static bool
rights_are_allowed(json_t *object, json_t *objects)
{
	if (!ONE_OF(TEXT(object, "kind"), "ServiceAccount", "Role", "RoleBinding"))
		return true;
	EACH(set, objects)
	{
		if (EQUAL(TEXT(set, "kind"), "StatefulSet") && lets_router_scale(object, NAME(set), objects))
			return true;
	}
	return qdb_fail("the operator does not allow %s \"%s\", which differs from that of the router in serverless mode",
					TEXT(object, "kind"), NAME(object));
}

bool
qdb_objects_are_allowed(json_t *objects, const char *namespace)
{
	EACH(object, objects)
	{
		const char *kind = TEXT(object, "kind");
		json_t	   *pod = AT(object, "spec", "template");
		size_t		i = 0;

		while (qdb_release_kind(i) != NULL && !EQUAL(qdb_release_kind(i), kind))
			i++;
		if (qdb_release_kind(i) == NULL || !EQUAL(TEXT(object, "metadata", "namespace"), namespace))
			return qdb_fail("the operator does not allow %s \"%s\" in namespace \"%s\"",
							kind, NAME(object), TEXT(object, "metadata", "namespace"));
		if (!fields_are_allowed(object) || !rights_are_allowed(object, objects))
			return false;

		/* check.c makes a pod from the template of any kind. */
		if ((pod != NULL || ONE_OF(kind, "StatefulSet", "Deployment")) && !pod_is_allowed(pod, objects))
			return false;
	}
	return true;
}
