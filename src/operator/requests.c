/*-------------------------------------------------------------------------
 *
 * requests.c
 *		Take the backup, or make the switchover, that spec.requests asks for.
 *
 * The status keeps the ID and the outcome of the last request of each kind.  It is written last, so an
 * operator that is killed repeats a request instead of losing it.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define BACKUP_FIELD		"backupRequest"
#define SWITCHOVER_FIELD	"switchoverRequest"
#define SWITCHOVER_SECONDS	60

static const char *const backups_query =
"SELECT json_build_object('running', running, 'error', error,"
" 'ended', extract(epoch FROM greatest(last_success, last_failure))::text) FROM public.quantadb_backups";

static const char *
backup_id(const QdbVisit *visit)
{
	return TEXT(visit->spec, "requests", "backup", "id");
}

static json_t *
running_backup(const QdbVisit *visit)
{
	json_t	   *record = AT(visit->resource, "status", BACKUP_FIELD);

	return EQUAL(TEXT(record, "id"), backup_id(visit)) && EQUAL(TEXT(record, "state"), "Running") ? record : NULL;
}

static bool
is_new(const QdbVisit *visit, const char *kind, const char *field)
{
	const char *id = TEXT(visit->spec, "requests", kind, "id");

	return id[0] != '\0' && !EQUAL(id, TEXT(visit->resource, "status", field, "id"));
}

static json_t *
read_backups(const QdbVisit *visit)
{
	const char *answer = qdb_query(visit, qdb_find_pod(visit, visit->seen.cluster.primary), QDB_QUERY_SECONDS,
								   backups_query, "read the state of the backups");

	return answer != NULL ? qdb_keep(json_loads(answer, 0, NULL)) : NULL;
}

/* A backup that began before the request can lack what it is meant to save, so the request waits for its end. */
void
qdb_observe_requests(QdbVisit *visit)
{
	QdbSeen    *seen = &visit->seen;

	seen->wanted.switchover = is_new(visit, "switchover", SWITCHOVER_FIELD);
	if (seen->cluster.primary[0] == '\0' || (!is_new(visit, "backup", BACKUP_FIELD) && running_backup(visit) == NULL))
		return;
	seen->wanted.backup = true;
	visit->backups = read_backups(visit);
	seen->cluster.backing_up = json_is_true(AT(visit->backups, "running"));
}

static bool
record(const QdbVisit *visit, const char *field, const char *id, const char *state, const char *message,
	   const char *after)
{
	char		text[QDB_STATUS_TEXT_SIZE];

	COPY(text, message);
	if (!qdb_record(visit, field,
					qdb_build("{ss ss ss ss*}", "id", id, "state", state, "message", text, "after", after)))
		return false;
	if (EQUAL(state, "Failed"))
		qdb_record_event(visit, true, "RequestFailed", text);
	return true;
}

/* If no backup has ended since the request, a change of the primary has canceled it. */
bool
qdb_follow_backup_request(const QdbVisit *visit)
{
	const char *id = backup_id(visit);
	json_t	   *running = running_backup(visit);
	json_t	   *backups = visit->backups != NULL ? visit->backups : read_backups(visit);
	const char *error = TEXT(backups, "error");

	if (backups == NULL)
		return running == NULL && record(visit, BACKUP_FIELD, id, "Failed", qdb_error, "");
	if (json_is_true(AT(backups, "running")))
		return true;
	if (running != NULL && !EQUAL(TEXT(running, "after"), TEXT(backups, "ended")))
		return record(visit, BACKUP_FIELD, id, error[0] != '\0' ? "Failed" : "Completed", error, "");
	if (qdb_query(visit, qdb_find_pod(visit, visit->seen.cluster.primary), QDB_QUERY_SECONDS,
				  "SELECT public.quantadb_backup()", "start a backup") == NULL)
		return record(visit, BACKUP_FIELD, id, "Failed", qdb_error, "");
	return record(visit, BACKUP_FIELD, id, "Running", "", TEXT(backups, "ended"));
}

/* A refusal is final, because a switchover at some later time would come as a surprise. */
bool
qdb_follow_switchover_request(const QdbVisit *visit)
{
	json_t	   *request = AT(visit->spec, "requests", "switchover");
	const char *target = TEXT(request, "to");
	int			pod = qdb_find_pod(visit, target);
	bool		done = EQUAL(target, visit->seen.cluster.primary);

	if (pod < 0 || visit->seen.pods[pod].witness)
		qdb_fail("could not switch over: the cluster has no pod \"%s\" with data", target);
	else if (!done)
		done = qdb_query(visit, pod, SWITCHOVER_SECONDS, "SELECT public.quantadb_promote()", "switch over") != NULL;
	return record(visit, SWITCHOVER_FIELD, TEXT(request, "id"), done ? "Completed" : "Failed", done ? "" : qdb_error,
				  NULL);
}
