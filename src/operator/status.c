/*-------------------------------------------------------------------------
 *
 * status.c
 *		Write the status of a resource, and events.
 *
 * The status has no field that changes by itself, so an idle resource causes no write.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define MAX_PROBLEMS	32

/* The conditions that follow from the members' problems.  The first problem that is present gives the reason. */
static const struct
{
	const char *type;
	const char *problem;
	const char *reason;
}			troubles[] = {
	{"Archiving", "archive_failing", "ArchiveFailing"},
	{"Archiving", "archive_behind", "ArchiveBehind"},
	{"BackedUp", "backup_failing", "BackupFailing"},
	{"BackedUp", "backup_not_restorable", "BackupNotRestorable"},
	{"BackedUp", "archive_gap", "ArchiveGap"},
	{"BackedUp", "backup_overdue", "BackupOverdue"},
};

static const char *const backup_conditions[] = {"Archiving", "BackedUp"};

static json_t *
find_condition(json_t *resource, const char *type)
{
	return qdb_find(AT(resource, "status", "conditions"), "type", type);
}

bool
qdb_is_progressing(json_t *resource)
{
	return EQUAL(TEXT(find_condition(resource, "Progressing"), "status"), "True");
}

static bool
has_stalled(json_t *resource, const char *reason)
{
	json_t	   *stalled = find_condition(resource, "Stalled");

	return EQUAL(TEXT(stalled, "reason"), reason) &&
		NUMBER(stalled, "observedGeneration") == NUMBER(resource, "metadata", "generation");
}

bool
qdb_is_blocked(json_t *resource)
{
	return has_stalled(resource, "Blocked");
}

json_t *
qdb_read_problems(json_t *answer)
{
	json_t	   *problems = qdb_build("[]");

	EACH(problem, AT(answer, "problems"))
	{
		char		cause[QDB_STATUS_TEXT_SIZE];

		if (EQUAL(TEXT(problem, "severity"), "notice") || json_array_size(problems) == MAX_PROBLEMS)
			continue;
		COPY(cause, TEXT(problem, "cause"));
		json_array_append(problems, qdb_build("{ss ss ss ss ss}", "node", TEXT(problem, "node"),
											  "name", TEXT(problem, "name"), "severity", TEXT(problem, "severity"),
											  "cause", cause, "runbook", TEXT(problem, "runbook")));
	}
	return json_array_size(problems) > 0 ? problems : NULL;
}

bool
qdb_same_problems(json_t *a, json_t *b)
{
	bool		same = json_array_size(a) == json_array_size(b);

	for (size_t i = 0; same && i < json_array_size(a); i++)
	{
		json_t	   *one = json_array_get(a, i);
		json_t	   *other = json_array_get(b, i);

		same = EQUAL(TEXT(one, "name"), TEXT(other, "name")) && EQUAL(TEXT(one, "node"), TEXT(other, "node"));
	}
	return same;
}

static json_t *
condition(const QdbVisit *visit, const char *type, bool holds, const char *reason, const char *message)
{
	json_t	   *old = find_condition(visit->resource, type);
	const char *status = holds ? "True" : "False";
	char		text[QDB_STATUS_TEXT_SIZE];

	COPY(text, message);
	return qdb_build("{ss ss ss ss ss si}", "type", type, "status", status, "reason", reason, "message", text,
					 "lastTransitionTime",
					 EQUAL(TEXT(old, "status"), status) ? TEXT(old, "lastTransitionTime") : qdb_format_time(time(NULL)),
					 "observedGeneration", NUMBER(visit->resource, "metadata", "generation"));
}

static json_t *
conditions(const QdbVisit *visit, const QdbNextStep *next)
{
	const QdbSeenCluster *cluster = &visit->seen.cluster;
	bool		stalled = next->outlook == QDB_OUTLOOK_STALLED;
	json_t	   *available;

	if (cluster->primary[0] != '\0')
		available = condition(visit, "Available", true, "Primary", "a primary accepts writes");
	else if (EQUAL(next->reason, "Asleep"))
		available = condition(visit, "Available", true, "Asleep", "the next client wakes the cluster");
	else
		available = condition(visit, "Available", false, "NoPrimary",
							  cluster->why_not[0] != '\0' ? cluster->why_not : "no primary accepts writes");
	return qdb_build("[OOOO]",
					 condition(visit, "Ready", next->outlook == QDB_OUTLOOK_READY, next->reason, next->message),
					 available,
					 condition(visit, "Progressing", next->outlook == QDB_OUTLOOK_PROGRESSING,
							   next->reason, next->message),
					 condition(visit, "Stalled", stalled, next->reason, stalled ? next->message : ""));
}

/* Returns NULL if the cluster is not meant to have backups.  "status" has the current problems and times. */
static json_t *
backup_condition(const QdbVisit *visit, json_t *status, const char *type)
{
	bool		enabled = json_is_true(AT(visit->spec, "backup", "enabled"));
	bool		missing = EQUAL(type, "BackedUp") && AT(status, "lastBackup") == NULL;
	json_t	   *old = find_condition(visit->resource, type);

	/* Only a primary archives and takes backups, so nothing changes while a cluster sleeps. */
	if (visit->seen.cluster.primary[0] == '\0')
		return old == NULL ? NULL :
			condition(visit, type, EQUAL(TEXT(old, "status"), "True"), TEXT(old, "reason"), TEXT(old, "message"));
	for (size_t i = 0; i < lengthof(troubles); i++)
	{
		json_t	   *problem = qdb_find(AT(status, "problems"), "name", troubles[i].problem);

		if (problem == NULL || !EQUAL(troubles[i].type, type))
			continue;
		if (missing && EQUAL(troubles[i].problem, "backup_overdue"))
			return condition(visit, type, false, "NoBackup", "the cluster has no backup yet");
		return condition(visit, type, false, troubles[i].reason, TEXT(problem, "cause"));
	}
	if (!enabled || !visit->reports_problems)
		return NULL;
	if (missing)
		return condition(visit, type, false, "NoBackup", "the cluster has no backup yet");
	return condition(visit, type, true, "Working", "the members report no problem");
}

static bool
is_another_cluster(json_t *status, const char *id)
{
	const char *old = TEXT(status, "clusterId");

	return old[0] != '\0' && !EQUAL(old, "unknown") && !EQUAL(old, id);
}

/* A restored or empty cluster does not inherit the backups. */
static void
set_cluster_id(json_t *status, const char *id)
{
	if (is_another_cluster(status, id))
	{
		json_object_del(status, "lastBackup");
		json_object_del(status, "lastVerifiedBackup");
	}
	if (id[0] != '\0')
		json_object_set_new(status, "clusterId", json_string(id));
}

/* A new primary does not know of the verifications by the old one. */
static void
set_later_time(json_t *status, const char *key, double when)
{
	if (when >= (double) qdb_parse_time(TEXT(status, key)) + 1 && when < 1e11)
		json_object_set_new(status, key, json_string(qdb_format_time((time_t) when)));
}

static json_t *
build_status(const QdbVisit *visit, const QdbNextStep *next)
{
	const QdbSeen *seen = &visit->seen;
	json_t	   *status = qdb_keep(json_deep_copy(qdb_child(visit->resource, "status")));
	int			replicas = 0;

	for (int i = 0; i < seen->npods; i++)
		replicas += !seen->pods[i].witness;
	json_object_update(status, qdb_build("{si si ss+ sO}",
										 "observedGeneration", NUMBER(visit->resource, "metadata", "generation"),
										 "replicas", replicas,
										 "selector", visit->selector, ",app.kubernetes.io/component=server",
										 "conditions", conditions(visit, next)));
	json_object_del(status, "primary");
	json_object_del(status, "canLose");
	if (seen->cluster.primary[0] != '\0')
		json_object_update(status, qdb_build("{ss si si}", "primary", seen->cluster.primary,
											 "canLose", seen->cluster.can_lose,
											 "postgresVersion", seen->cluster.postgres));
	if (visit->problems == NULL)
		json_object_del(status, "problems");
	else if (!qdb_same_problems(AT(status, "problems"), visit->problems))
		json_object_set(status, "problems", visit->problems);
	set_cluster_id(status, qdb_existing_cluster(seen));
	set_later_time(status, "lastBackup", visit->last_backup);
	set_later_time(status, "lastVerifiedBackup", visit->last_verified);
	for (size_t i = 0; i < lengthof(backup_conditions); i++)
	{
		json_t	   *more = backup_condition(visit, status, backup_conditions[i]);

		if (more != NULL)
			json_array_append(AT(status, "conditions"), more);
	}
	if (next->step == QDB_STEP_COMPLETE)
		json_object_set_new(status, "completedRevision", json_integer(atoi(LABEL(visit->revision, "version"))));
	else if (next->step == QDB_STEP_APPLY || next->step == QDB_STEP_EVICT_POD || next->step == QDB_STEP_DELETE_POD)
		json_object_del(status, "completedRevision");
	return status;
}

void
qdb_record_event(const QdbVisit *visit, bool warning, const char *reason, const char *message)
{
	const char *now = qdb_format_time(time(NULL));
	json_t	   *event = qdb_build("{s{ss+} s{ss ss ss ss ss} ss ss ss s{ss} ss ss si}",
								  "metadata", "generateName", visit->name, "-",
								  "involvedObject", "apiVersion", QDB_API_VERSION, "kind", QDB_KIND,
								  "name", visit->name, "namespace", visit->namespace,
								  "uid", TEXT(visit->resource, "metadata", "uid"),
								  "type", warning ? "Warning" : "Normal", "reason", reason, "message", message,
								  "source", "component", QDB_PROGRAM,
								  "firstTimestamp", now, "lastTimestamp", now, "count", 1);

	if (qdb_request("POST", qdb_path("Event", visit->namespace, NULL), event) == NULL)
		qdb_log("%s/%s: could not record an event: %s", visit->namespace, visit->name, qdb_error);
}

/* Every new cluster lacks a backup for a while, so that is no warning. */
static void
announce_backups(const QdbVisit *visit, json_t *old, json_t *new)
{
	for (size_t i = 0; i < lengthof(backup_conditions); i++)
	{
		json_t	   *before = qdb_find(AT(old, "conditions"), "type", backup_conditions[i]);
		json_t	   *after = qdb_find(AT(new, "conditions"), "type", backup_conditions[i]);
		const char *reason = TEXT(after, "reason");

		if (EQUAL(TEXT(after, "status"), "False") && !EQUAL(TEXT(before, "reason"), reason))
			qdb_record_event(visit, !EQUAL(reason, "NoBackup"), reason, TEXT(after, "message"));
	}
}

/* What a change waits for varies from second to second, and is only in the conditions. */
static void
announce(const QdbVisit *visit, const QdbNextStep *next, json_t *old, json_t *new)
{
	json_t	   *before = qdb_find(AT(old, "conditions"), "type", "Ready");
	json_t	   *after = qdb_find(AT(new, "conditions"), "type", "Ready");
	bool		stalled = next->outlook == QDB_OUTLOOK_STALLED;
	bool		reworded = !EQUAL(TEXT(before, "message"), TEXT(after, "message"));

	if (AT(new, "primary") != NULL && !EQUAL(TEXT(old, "primary"), TEXT(new, "primary")))
		qdb_record_event(visit, false, "Primary", qdb_format("%s is the primary", TEXT(new, "primary")));
	if (is_another_cluster(old, TEXT(new, "clusterId")))
		qdb_record_event(visit, true, "NewCluster", qdb_format("cluster %s has taken the place of cluster %s",
															   TEXT(new, "clusterId"), TEXT(old, "clusterId")));
	announce_backups(visit, old, new);
	if (reworded && next->step == QDB_STEP_WAIT)
		qdb_log("%s/%s: %s: %s", visit->namespace, visit->name, next->reason, next->message);
	if (!EQUAL(TEXT(before, "reason"), next->reason) || (reworded && (stalled || next->step != QDB_STEP_WAIT)))
		qdb_record_event(visit, stalled || EQUAL(next->reason, "Degraded") || EQUAL(next->reason, "Unavailable"),
						 next->reason, TEXT(after, "message"));
}

/* A failed run of Helm is undone at once, and that can take until the next attempt.  It must not hide the failure. */
static QdbNextStep
keep_failure(const QdbVisit *visit, QdbNextStep next)
{
	if (next.tidies && has_stalled(visit->resource, "StepFailed"))
	{
		next.outlook = QDB_OUTLOOK_STALLED;
		next.reason = "StepFailed";
		COPY(next.message, TEXT(find_condition(visit->resource, "Stalled"), "message"));
	}
	return next;
}

static bool
patch_status(const QdbVisit *visit, json_t *patch)
{
	const char *uid = TEXT(visit->resource, "metadata", "uid");

	return qdb_request("PATCH", qdb_format("%s/status", qdb_path(QDB_KIND, visit->namespace, visit->name)),
					   qdb_build("{s{ss} sO}", "metadata", "uid", uid, "status", patch)) != NULL;
}

bool
qdb_record(const QdbVisit *visit, const char *field, json_t *value)
{
	json_t	   *status = qdb_child(visit->resource, "status");

	if (!patch_status(visit, qdb_build("{sO}", field, value)))
		return false;
	if (json_is_null(value))
		json_object_del(status, field);
	else
		json_object_set(status, field, value);
	return true;
}

bool
qdb_report(const QdbVisit *visit, const QdbNextStep *next)
{
	QdbNextStep shown = keep_failure(visit, *next);
	json_t	   *new = build_status(visit, &shown);
	json_t	   *old = AT(visit->resource, "status");
	json_t	   *patch = qdb_build("{sn sn sn sn sn sn}", "primary", "canLose", "problems", "completedRevision",
								  "lastBackup", "lastVerifiedBackup");

	if (json_equal(old, new))
		return true;
	json_object_update(patch, new);
	if (!patch_status(visit, patch))
		return false;
	announce(visit, &shown, old, new);
	json_object_set(visit->resource, "status", new);
	return true;
}
