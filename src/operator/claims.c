/*-------------------------------------------------------------------------
 *
 * claims.c
 *		Compare volume claims with the templates of their StatefulSet, and change their sizes.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

static const char *
size_text(json_t *claim)
{
	return TEXT(claim, "spec", "resources", "requests", "storage");
}

/* Kubernetes rewrites a size, for example 1024Mi as 1Gi, and can round it. */
static bool
is_less(const char *size, const char *other)
{
	return qdb_parse_quantity(size) + 1 < qdb_parse_quantity(other);
}

static json_t *
templates_of(json_t *set)
{
	return AT(set, "spec", "volumeClaimTemplates");
}

static const char *
capacity_text(json_t *claim)
{
	return TEXT(claim, "status", "capacity", "storage");
}

static const char *
class_of(json_t *claim)
{
	return TEXT(claim, "spec", "storageClassName");
}

static bool
has_phase(json_t *claim, const char *phase)
{
	return EQUAL(TEXT(claim, "status", "phase"), phase);
}

/* Returns the pod's ordinal, or -1 unless the claim was made from that template. */
static int
claim_ordinal(json_t *claim, json_t *set, json_t *template)
{
	const char *prefix = qdb_format("%s-%s-", NAME(template), NAME(set));
	const char *rest;

	if (strncmp(NAME(claim), prefix, strlen(prefix)) != 0)
		return -1;
	rest = NAME(claim) + strlen(prefix);
	return rest[0] != '\0' && rest[strspn(rest, "0123456789")] == '\0' ? atoi(rest) : -1;
}

static bool
set_request(const QdbVisit *visit, const char *name, const char *size, bool dry_run)
{
	const char *path = qdb_path("PersistentVolumeClaim", visit->namespace, name);
	json_t	   *patch = qdb_build("{s{s{ss}} s{s{s{ss}}}}", "metadata", "annotations", QDB_SIZE_ANNOTATION, size,
								  "spec", "resources", "requests", "storage", size);

	return qdb_request("PATCH", qdb_format("%s%s", path, dry_run ? "?dryRun=All" : ""), patch) != NULL;
}

bool
qdb_grow_claim(const QdbVisit *visit, const char *name, const char *size, bool dry_run)
{
	return set_request(visit, name, size, dry_run) ||
		qdb_fail("could not enlarge claim %s to %s: %s", name, size, qdb_error);
}

bool
qdb_cancel_growth(const QdbVisit *visit)
{
	return set_request(visit, visit->seen.objects.large_claim, visit->lower_size, false);
}

/* Does a pod of the StatefulSet still lack a volume of the installed size?  That size can then be taken back. */
static bool
awaits_size(const QdbVisit *visit, json_t *set, json_t *installed)
{
	EACH(claim, visit->claims)
	{
		int			ordinal = claim_ordinal(claim, set, installed);

		if (ordinal >= 0 && ordinal < NUMBER(set, "spec", "replicas") &&
			is_less(capacity_text(claim), size_text(installed)))
			return true;
	}
	return false;
}

/* "old" is the installed template, or NULL. */
static bool
claim_can_follow(const QdbVisit *visit, json_t *claim, json_t *set, json_t *template, json_t *old)
{
	if (claim_ordinal(claim, set, template) < 0 || !has_phase(claim, "Bound"))
		return true;
	if (old != NULL && !EQUAL(class_of(old), class_of(template)))
		return qdb_fail("cannot change the storage class of StatefulSet %s", NAME(set));
	if (is_less(size_text(template), size_text(old)) && is_less(size_text(template), size_text(claim)) &&
		!awaits_size(visit, set, old))
		return qdb_fail("cannot shrink claim %s from %s to %s", NAME(claim), size_text(claim), size_text(template));
	return !is_less(size_text(claim), size_text(template)) ||
		qdb_grow_claim(visit, NAME(claim), size_text(template), true);
}

bool
qdb_claims_can_follow(const QdbVisit *visit, json_t *rendered_set)
{
	json_t	   *installed = templates_of(qdb_find_named(visit->sets, NAME(rendered_set)));

	if (installed != NULL && json_array_size(installed) != json_array_size(templates_of(rendered_set)))
		return qdb_fail("cannot add or remove a volume of StatefulSet %s", NAME(rendered_set));
	EACH(template, templates_of(rendered_set))
	{
		EACH(claim, visit->claims)
		{
			if (!claim_can_follow(visit, claim, rendered_set, template, qdb_find_named(installed, NAME(template))))
				return false;
		}
	}
	return true;
}

static const char *
class_key(json_t *template)
{
	return qdb_format("%s/class", NAME(template));
}

/* The result also has the classes. */
json_t *
qdb_claim_sizes(json_t *set)
{
	json_t	   *sizes = qdb_build("{}");

	EACH(template, templates_of(set))
	{
		json_object_set_new(sizes, NAME(template), json_string(size_text(template)));
		json_object_set_new(sizes, class_key(template), json_string(class_of(template)));
	}
	return sizes;
}

bool
qdb_has_claim_sizes(json_t *set, json_t *sizes)
{
	EACH(template, templates_of(set))
	{
		const char *size = TEXT(sizes, NAME(template));

		if (is_less(size, size_text(template)) || is_less(size_text(template), size) ||
			!EQUAL(TEXT(sizes, class_key(template)), class_of(template)))
			return false;
	}
	return true;
}

/*
 * Returns a lower request for a claim that we have enlarged in vain, or NULL.  A request that a person has made
 * stays.  Kubernetes accepts only a request above the capacity.
 */
static const char *
lower_request(json_t *claim, json_t *template)
{
	const char *ours = TEXT(claim, "metadata", "annotations", QDB_SIZE_ANNOTATION);
	double		capacity = qdb_parse_quantity(capacity_text(claim));
	const char *size = size_text(template);

	if (capacity < 0 || is_less(ours, size_text(claim)) || is_less(size_text(claim), ours))
		return NULL;
	if (!is_less(capacity_text(claim), size))
		size = qdb_format("%lldMi", (long long) (capacity / (1024 * 1024)) + 1);
	return is_less(size, size_text(claim)) ? size : NULL;
}

/* The file system of a claim without a pod grows only when a pod mounts it again. */
static void
observe_claim(QdbVisit *visit, json_t *claim, json_t *set, json_t *template)
{
	QdbSeenObjects *objects = &visit->seen.objects;
	int			ordinal = claim_ordinal(claim, set, template);
	bool		needed = ordinal < NUMBER(set, "spec", "replicas");
	const char *lower = lower_request(claim, template);

	if (ordinal < 0)
		return;

	/* Kubernetes allows no change of a claim without a volume. */
	if (needed && has_phase(claim, "Pending") &&
		(is_less(size_text(template), size_text(claim)) ||
		 (class_of(template)[0] != '\0' && !EQUAL(class_of(template), class_of(claim)))))
		COPY(objects->unbound_claim, NAME(claim));
	if (!has_phase(claim, "Bound"))
		return;
	if (is_less(size_text(claim), size_text(template)))
	{
		COPY(objects->small_claim, NAME(claim));
		visit->claim_size = size_text(template);
	}
	else if (needed && is_less(capacity_text(claim), size_text(template)))
		COPY(objects->growing_claim, NAME(claim));
	if (lower != NULL)
	{
		COPY(objects->large_claim, NAME(claim));
		visit->lower_size = lower;
	}
}

/* A StatefulSet uses a claim that it finds, such as one made from a snapshot, and does not label it. */
static bool
add_claim(QdbVisit *visit, json_t *set, const char *name)
{
	json_t	   *claim;

	if (qdb_find_named(visit->claims, name) != NULL)
		return true;
	if ((claim = qdb_request("GET", qdb_path("PersistentVolumeClaim", visit->namespace, name), NULL)) == NULL)
		return qdb_http_status == 404;
	json_object_set(qdb_child(claim, "metadata"), "labels", AT(set, "spec", "template", "metadata", "labels"));
	json_array_append(visit->claims, claim);
	return true;
}

bool
qdb_add_unlabeled_claims(QdbVisit *visit, json_t *set)
{
	EACH(template, templates_of(set))
	{
		for (int i = 0; i < NUMBER(set, "spec", "replicas") && i < QDB_MAX_PODS; i++)
		{
			if (!add_claim(visit, set, qdb_format("%s-%s-%d", NAME(template), NAME(set), i)))
				return false;
		}
	}
	return true;
}

/* After the loss of all voters, deleting such a claim allows a restore.  Only a run of Helm tells the voters. */
bool
qdb_observe_absent_replicas(QdbVisit *visit)
{
	char	   *pods = qdb_format("%s", TEXT(visit->map, "metadata", "annotations", QDB_ABSENT_ANNOTATION));
	char	   *rest = NULL;

	for (const char *pod = strtok_r(pods, " ", &rest); pod != NULL; pod = strtok_r(NULL, " ", &rest))
	{
		const char *name = qdb_format("data-%s", pod);

		if (qdb_find_named(visit->claims, name) != NULL ||
			qdb_request("GET", qdb_path("PersistentVolumeClaim", visit->namespace, name), NULL) != NULL)
			COPY(visit->seen.objects.absent_replica, pod);
		else if (qdb_http_status != 404)
			return false;
		else
			visit->seen.release.dirty = true;
	}
	return true;
}

void
qdb_observe_claims(QdbVisit *visit)
{
	QdbSeenObjects *objects = &visit->seen.objects;

	/* These must be known without a StatefulSet, too. */
	EACH(claim, visit->claims)
	{
		const char *dash = strrchr(NAME(claim), '-');
		int			ordinal = dash != NULL ? atoi(dash + 1) : 0;

		if (AT(claim, "metadata", "deletionTimestamp") != NULL)
			COPY(objects->deleted_claim, NAME(claim));
		if (EQUAL(COMPONENT(claim), "server") && ordinal >= objects->claimed_pods && ordinal < QDB_MAX_PODS)
			objects->claimed_pods = ordinal + 1;
	}
	EACH(set, visit->sets)
	{
		EACH(template, templates_of(set))
		{
			EACH(claim, visit->claims)
			{
				observe_claim(visit, claim, set, template);
			}
		}
	}
}
