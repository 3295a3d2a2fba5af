/*-------------------------------------------------------------------------
 *
 * drain.c
 *		Drain the member of a pod that is to be replaced, and end that drain.
 *
 * A drain outlasts the pod and the operator.  The status therefore names the pod before the drain begins,
 * and until it has ended.  That also tells it from a drain that a person has asked for.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define FIELD	"drainedPod"

static const char *
query_primary(const QdbVisit *visit, const char *sql, const char *what)
{
	return qdb_query(visit, qdb_find_pod(visit, visit->seen.cluster.primary), QDB_QUERY_SECONDS, sql, what);
}

static bool
is_drained(const QdbVisit *visit, const char *name)
{
	EACH(problem, AT(visit->cluster_status, "problems"))
	{
		if (EQUAL(TEXT(problem, "node"), name) &&
			(EQUAL(TEXT(problem, "name"), "member_drained") || EQUAL(TEXT(problem, "name"), "drained_too_long")))
			return true;
	}
	return false;
}

void
qdb_observe_drains(QdbVisit *visit)
{
	QdbSeen    *seen = &visit->seen;
	const char *name = TEXT(visit->resource, "status", FIELD);
	const char *answer;
	int			pod;

	for (int i = 0; i < seen->npods; i++)
		seen->pods[i].drained = is_drained(visit, seen->pods[i].name);

	/* The name becomes part of a query. */
	if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0')
		return;
	COPY(seen->cluster.drained_pod, name);
	if ((pod = qdb_find_pod(visit, name)) < 0 || !seen->pods[pod].drained || !seen->pods[pod].outdated)
		return;
	answer = query_primary(visit,
						   qdb_format("SELECT coalesce(remaining, '') = '' FROM public.quantadb_drains"
									  " WHERE node = '%s'", name), "follow the drain");
	seen->pods[pod].vacated = answer != NULL && answer[0] == 't';
}

/* The members refuse to drain an only voter, for example.  The pod is then replaced without a drain. */
bool
qdb_drain_pod(const QdbVisit *visit, int pod)
{
	if (!qdb_record(visit, FIELD, qdb_build("s", visit->seen.pods[pod].name)))
		return false;
	if (qdb_query(visit, pod, QDB_QUERY_SECONDS, "SELECT public.quantadb_drain(node, 0) FROM public.quantadb_status()",
				  "drain the member") == NULL)
		qdb_log("%s/%s: %s", visit->namespace, visit->name, qdb_error);
	return true;
}

bool
qdb_undrain_pod(const QdbVisit *visit)
{
	const char *name = visit->seen.cluster.drained_pod;

	return (!is_drained(visit, name) ||
			query_primary(visit, qdb_format("SELECT public.quantadb_undrain('%s')", name), "end the drain") != NULL) &&
		qdb_record(visit, FIELD, json_null());
}
