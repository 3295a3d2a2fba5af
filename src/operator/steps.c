/*-------------------------------------------------------------------------
 *
 * steps.c
 *		Carry out a step that core/operator/next_step.c has chosen.
 *
 * A step that writes several objects writes the one last that shows the step as done.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

static bool
mark_dirty(const QdbVisit *visit, const QdbApplied *applied)
{
	char		label[QDB_LABEL_SIZE];

	if (visit->revision == NULL)
		return true;
	qdb_format_applied(applied, atoi(LABEL(visit->revision, "version")), label);
	return qdb_patch("Secret", visit->revision,
					 qdb_build("{s{s{ss ss}}}", "metadata", "labels", QDB_APPLIED_LABEL, label, QDB_DIRTY_LABEL, "true"));
}

static const char *
witness_service(const QdbVisit *visit)
{
	return qdb_path("Service", visit->namespace, qdb_format("%s-0", NAME(visit->witness_set)));
}

/* Helm would delete the witness, and the Service that is its address, while it still has a vote. */
static bool
protect_witness(const QdbVisit *visit)
{
	json_t	   *patch = qdb_build("{s{s{ss?}}}", "metadata", "annotations", "helm.sh/resource-policy",
								  visit->seen.wanted.witness ? NULL : "keep");

	return visit->witness_set == NULL ||
		((qdb_request("PATCH", witness_service(visit), patch) != NULL || qdb_http_status == 404) &&
		 qdb_patch("StatefulSet", visit->witness_set, patch));
}

static bool
delete_witness(const QdbVisit *visit)
{
	return (qdb_request("DELETE", witness_service(visit), NULL) != NULL || qdb_http_status == 404) &&
		qdb_delete("StatefulSet", visit->witness_set, "Background");
}

static bool
prepare_run(const QdbVisit *visit, const QdbNextStep *next)
{
	QdbApplied	installed = visit->seen.release.applied;

	installed.replicas = next->record_pods;
	return (next->record_pods == 0 || mark_dirty(visit, &installed)) &&
		qdb_limit_voters(visit, next->applied.replicas);
}

/* An interrupted run may have created a StatefulSet with other claim templates, which Helm cannot change back. */
static bool
reapply(const QdbVisit *visit, const QdbApplied *applied)
{
	json_t	   *objects = visit->seen.release.dirty ? qdb_render_again(visit, applied) : qdb_build("[]");

	EACH(object, objects)
	{
		json_t	   *set = qdb_find_named(visit->sets, NAME(object));

		if (EQUAL(TEXT(object, "kind"), "StatefulSet") && set != NULL &&
			(set == visit->edited_set || !qdb_has_claim_sizes(set, qdb_claim_sizes(object))))
			return qdb_delete("StatefulSet", set, "Orphan");
	}
	return objects != NULL && qdb_reapply(visit, applied);
}

static bool
own(const QdbVisit *visit, const char *kind, json_t *object)
{
	json_t	   *owners = qdb_owner(visit);

	if (qdb_find(AT(object, "metadata", "ownerReferences"), "uid", TEXT(visit->resource, "metadata", "uid")) != NULL)
		return true;
	json_array_extend(owners, AT(object, "metadata", "ownerReferences"));
	return qdb_patch(kind, object, qdb_build("{s{sO}}", "metadata", "ownerReferences", owners));
}

/*
 * With these references, Kubernetes deletes the release together with the resource.  Unlike a
 * finalizer, that needs no operator, so it cannot block the deletion of a namespace.
 */
static bool
own_release(const QdbVisit *visit)
{
	json_t	   *objects;
	const char *kind;

	for (size_t i = 0; (kind = qdb_release_kind(i)) != NULL; i++)
	{
		/* The kinds of the Prometheus operator may not be defined. */
		if ((objects = qdb_list_metadata(kind, visit->namespace, visit->selector)) == NULL && qdb_http_status != 404)
			return false;
		EACH(object, objects)
		{
			json_t	   *annotations = AT(object, "metadata", "annotations");

			if (EQUAL(TEXT(annotations, "meta.helm.sh/release-name"), visit->name) &&
				!EQUAL(TEXT(annotations, "helm.sh/resource-policy"), "keep") && !own(visit, kind, object))
				return false;
		}
	}
	objects = qdb_list_metadata("Secret", visit->namespace, qdb_format("owner=helm,name=%s", visit->name));
	if (objects == NULL)
		return false;
	EACH(revision, objects)
	{
		if (!EQUAL(NAME(revision), NAME(visit->last_revision)) && !own(visit, "Secret", revision))
			return false;
	}
	return qdb_patch("Secret", visit->last_revision,
					 qdb_build("{s{s{ss ss}}}", "metadata", "labels", QDB_TEMPLATES_LABEL, visit->templates,
							   QDB_OBJECTS_LABEL, qdb_format("%d", visit->nobjects))) &&
		own(visit, "Secret", visit->last_revision);
}

/*
 * The API server charges an eviction to the budget before it deletes the pod, and stops in between
 * if its client dies.  It then refuses every eviction for two minutes, even that of the same pod.
 */
static bool
is_charged(const QdbVisit *visit, json_t *pod)
{
	json_t	   *budgets = qdb_list("PodDisruptionBudget", visit->namespace, visit->selector);

	EACH(budget, budgets)
	{
		if (AT(budget, "status", "disruptedPods", NAME(pod)) != NULL)
			return true;
	}
	return false;
}

/* Unlike a deletion, this fails if a drain of a node has just taken another pod. */
static bool
evict(const QdbVisit *visit, json_t *pod)
{
	json_t	   *eviction = qdb_build("{ss ss s{ss} s{s{ss}}}", "apiVersion", "policy/v1", "kind", "Eviction",
									 "metadata", "name", NAME(pod),
									 "deleteOptions", "preconditions", "uid", TEXT(pod, "metadata", "uid"));
	const char *path = qdb_path("Pod", visit->namespace, NAME(pod));

	if (is_charged(visit, pod))
		return qdb_delete("Pod", pod, "Background");
	return qdb_request("POST", qdb_format("%s/eviction", path), eviction) != NULL ||
		qdb_fail("could not replace pod %s: %s", NAME(pod), qdb_error);
}

bool
qdb_take_step(const QdbVisit *visit, const QdbNextStep *next)
{
	switch (next->step)
	{
		case QDB_STEP_GUARD:
			return qdb_set_guard(visit);
		case QDB_STEP_KEEP_AWAKE:
			return mark_dirty(visit, &next->applied) &&
				qdb_patch("Role", visit->router_role, qdb_build("{s[]}", "rules"));
		case QDB_STEP_CLEAR_PENDING:
			return mark_dirty(visit, &next->applied) && qdb_delete("Secret", visit->last_revision, "Background");
		case QDB_STEP_CHECK:
			return qdb_begin_check(visit);
		case QDB_STEP_DISCARD_CHECK:
			return qdb_discard_check(visit);
		case QDB_STEP_DETACH:
			return mark_dirty(visit, &next->applied) && qdb_delete("StatefulSet", visit->outgrown_set, "Orphan");
		case QDB_STEP_APPLY:
			return prepare_run(visit, next) && protect_witness(visit) && qdb_apply_spec(visit, &next->applied);
		case QDB_STEP_REAPPLY:
		case QDB_STEP_ADD_PODS:
			return prepare_run(visit, next) && reapply(visit, &next->applied);
		case QDB_STEP_DELETE_WITNESS:
			return delete_witness(visit);
		case QDB_STEP_OWN:
			return own_release(visit);
		case QDB_STEP_GROW_CLAIM:
			return qdb_grow_claim(visit, visit->seen.objects.small_claim, visit->claim_size, false);
		case QDB_STEP_CANCEL_GROWTH:
			return qdb_cancel_growth(visit);
		case QDB_STEP_DRAIN_POD:
			return qdb_drain_pod(visit, next->pod);
		case QDB_STEP_UNDRAIN_POD:
			return qdb_undrain_pod(visit);
		case QDB_STEP_DELETE_POD:
			return qdb_delete("Pod", visit->pods[next->pod], "Background");
		case QDB_STEP_EVICT_POD:
			return evict(visit, visit->pods[next->pod]);
		case QDB_STEP_NOTIFY_POD:
			return qdb_patch("Pod", visit->pods[next->pod],
							 qdb_build("{s{s{ss}}}", "metadata", "annotations", QDB_MARK_ANNOTATION, visit->mark));
		case QDB_STEP_RESTART:
			return qdb_restart_members(visit);
		case QDB_STEP_COMPLETE:
			return qdb_update_extension(visit);
		case QDB_STEP_BACKUP:
			return qdb_follow_backup_request(visit);
		case QDB_STEP_SWITCHOVER:
			return qdb_follow_switchover_request(visit);
		case QDB_STEP_WAIT:
		case QDB_STEP_PROBE:
		case QDB_NSTEPS:
			break;
	}
	return true;
}
