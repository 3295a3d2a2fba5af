/*-------------------------------------------------------------------------
 *
 * causes.c
 *		Find out why a pod is not ready, and which pods have data.
 *
 * A cause is only shown.  Decisions use the state of the data directories.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define LOOK_SECONDS	2
#define OWN_PREFIX		"quantadb-"

/* A voter that waits for a replica runs no server, so it cannot be asked over HTTP.  See data_directory.sh. */
static const char *const directory_script =
"if [ -e \"$PGDATA/quantadb/identity\" ]; then printf data;"
" elif [ -e \"$PGDATA/quantadb.unfilled\" ]; then printf blank; fi";

static QdbPodData
look_at_directory(const QdbVisit *visit, int i)
{
	const QdbSeenPod *pod = &visit->seen.pods[i];
	const char *command[] = {"sh", "-c", directory_script, NULL};
	const char *answer;

	if (pod->ready)
		return QDB_DATA_PRESENT;
	if (!pod->running)
		return pod->found_no_data ? QDB_DATA_BLANK : QDB_DATA_UNKNOWN;
	if ((answer = qdb_exec(visit->pods[i], LOOK_SECONDS, command)) == NULL)
		return QDB_DATA_UNKNOWN;
	return EQUAL(answer, "data") ? QDB_DATA_PRESENT : EQUAL(answer, "blank") ? QDB_DATA_BLANK : QDB_DATA_UNKNOWN;
}

/* A pod on a lost node does not answer, so an ordinary outage asks at most one. */
static void
observe_directories(QdbVisit *visit)
{
	QdbSeen    *seen = &visit->seen;
	bool		has_replicas = seen->objects.absent_replica[0] != '\0' || seen->objects.replicas > seen->objects.voters;
	bool		gave_up = false;

	for (int i = 0; i < seen->npods; i++)
		gave_up |= seen->pods[i].found_no_data;
	if (seen->cluster.primary[0] != '\0' || (!has_replicas && !gave_up))
		return;
	for (int i = 0; i < seen->npods; i++)
	{
		QdbSeenPod *pod = &seen->pods[i];

		if (pod->witness)
			continue;
		pod->data = look_at_directory(visit, i);
		if (!gave_up && pod->ordinal < seen->objects.voters && pod->data != QDB_DATA_BLANK)
			return;
	}
}

/* Returns the message without its time, or NULL.  In a server that runs, FATAL only ends a session. */
static const char *
message_of(const char *line, bool running)
{
	const char *error = strstr(line, "PANIC:  ");

	if (strncmp(line, OWN_PREFIX, strlen(OWN_PREFIX)) == 0)
		return strstr(line, ": hint: ") == NULL ? line : NULL;
	if (error == NULL)
		error = strstr(line, "FATAL:  ");
	return running || strstr(line, "the database system is ") != NULL ? NULL : error;
}

/* The last error of a container that has exited often only sums up the one before it. */
static const char *
cause_in_log(json_t *pod, bool running)
{
	char	   *log = qdb_read_log(pod);
	char	   *rest = NULL;
	const char *before = "";
	const char *last = "";

	if (log == NULL)
		return "";
	for (const char *line = strtok_r(log, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest))
	{
		const char *message = message_of(line, running);

		if (message == NULL || EQUAL(message, last))
			continue;
		before = last;
		last = message;
	}
	return running || before[0] == '\0' ? last : qdb_format("%s; %s", before, last);
}

static void
explain(QdbVisit *visit, int i)
{
	QdbSeenPod *pod = &visit->seen.pods[i];
	json_t	   *answer = qdb_ask_pod(visit, i, "/readiness");
	const char *logged = answer == NULL ? cause_in_log(visit->pods[i], pod->running) : "";

	if (TEXT(answer, "reason")[0] != '\0')
		COPY(pod->why, TEXT(answer, "reason"));
	else if (logged[0] != '\0')
		COPY(pod->why, qdb_format("its log says: %s", logged));
}

void
qdb_observe_causes(QdbVisit *visit)
{
	bool		first = true;

	observe_directories(visit);

	/* The status names no other pods. */
	for (int i = 0; i < visit->seen.npods; i++)
	{
		const QdbSeenPod *pod = &visit->seen.pods[i];

		if (pod->ready || pod->terminating || (!first && !pod->found_no_data))
			continue;
		explain(visit, i);
		first = false;
	}
}
