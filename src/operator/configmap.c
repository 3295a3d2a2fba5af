/*-------------------------------------------------------------------------
 *
 * configmap.c
 *		Read the release's ConfigMap, and make the two changes that cannot wait for Helm.
 *
 * A run of Helm can fail, wakes a cluster, and brings the chart of a new operator.  The next
 * run overwrites these changes, and gets values that agree with them.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#define SERVER_FILE		"server.conf"

/* The chart never writes the operator's parameters into the first line. */
static const char *
find_line(const char *configuration, const char *name)
{
	const char *line = strstr(configuration, qdb_format("\n%s = '", name));

	return line != NULL ? line + 1 : NULL;
}

static const char *
read_parameter(const char *configuration, const char *name)
{
	const char *line = find_line(configuration, name);
	const char *value = line != NULL ? strchr(line, '\'') + 1 : "";

	return qdb_format("%.*s", (int) strcspn(value, "'"), value);
}

bool
qdb_read_configmap(QdbVisit *visit, json_t *map)
{
	QdbSeenObjects *objects = &visit->seen.objects;
	const char *configuration = TEXT(map, "data", SERVER_FILE);

	if (AT(map, "data", SERVER_FILE) == NULL)
		return false;
	visit->map = map;
	visit->mark = read_parameter(configuration, QDB_MARK_PARAMETER);
	objects->voters = atoi(TEXT(map, "data", "voters"));
	objects->witness = strstr(configuration, "-witness-0/witness'") != NULL;
	objects->guarded = EQUAL(read_parameter(configuration, QDB_GUARD_PARAMETER), "on");
	return true;
}

static bool
set_key(const QdbVisit *visit, const char *key, const char *text)
{
	return qdb_patch("ConfigMap", visit->map,
					 qdb_build("{s{ss} s{ss}}",
							   "metadata", "resourceVersion", TEXT(visit->map, "metadata", "resourceVersion"),
							   "data", key, text));
}

bool
qdb_set_guard(const QdbVisit *visit)
{
	const char *text = TEXT(visit->map, "data", SERVER_FILE);
	const char *line;

	while ((line = find_line(text, QDB_GUARD_PARAMETER)) != NULL)
		text = qdb_format("%.*s%s", (int) (line - 1 - text), text, strchrnul(line, '\n'));
	return set_key(visit, SERVER_FILE,
				   qdb_format("%s%s" QDB_GUARD_PARAMETER " = '%s'\n", text,
							  text[0] != '\0' && text[strlen(text) - 1] == '\n' ? "" : "\n",
							  qdb_needs_guard(&visit->seen) ? "on" : "off"));
}

/* The chart refuses fewer pods than this number, although a failed run may have written it and no more. */
bool
qdb_limit_voters(const QdbVisit *visit, int pods)
{
	return visit->seen.objects.voters <= pods || set_key(visit, "voters", qdb_format("%d", pods));
}
