/*
 * turn.c
 *		For steps.t: observes the resource "db", takes the next step, and reports.
 *
 * Standard input has the objects by kind, the members' answer as "member", and as "refusals" the number of
 * pods that are not admitted.  "unlabeled" has claims by name, and "programs" what those in a pod print.
 * That can be an object, whose keys are parts of the last argument.  "logs" has the pods' logs by name.
 * The members require "token", if it is set.  "secrets" has the contents of Secrets by name.
 * The output has the resulting status, the writes, and the last arguments of the programs.
 *
 * Link with --wrap for each function below.
 */
#include "operator/operator.h"

static json_t *input;
static json_t *writes;
static json_t *commands;

static json_t *
record(const char *method, const char *path, const json_t *body)
{
	json_array_append(writes, qdb_build("{ss ss so?}", "method", method, "path", path, "body", json_deep_copy(body)));
	return qdb_build("{s{ss}}", "metadata", "name", "new");
}

json_t *
__wrap_qdb_list(const char *kind, const char *namespace, const char *selector)
{
	const char *key = strstr(selector, "owner=helm") != NULL ? "revisions" :
		strstr(selector, "/check") != NULL ? "checks" : kind;

	return AT(input, key) != NULL ? AT(input, key) : qdb_build("[]");
}

json_t *
__wrap_qdb_list_metadata(const char *kind, const char *namespace, const char *selector)
{
	return __wrap_qdb_list(kind, namespace, selector);
}

json_t *
__wrap_qdb_request(const char *method, const char *path, const json_t *body)
{
	qdb_http_status = 200;
	if (EQUAL(method, "GET") && strstr(path, "/persistentvolumeclaims/") != NULL)
	{
		json_t	   *claim = AT(input, "unlabeled", strrchr(path, '/') + 1);

		qdb_http_status = claim != NULL ? 200 : 404;
		return claim;
	}
	if (EQUAL(method, "GET") && strstr(path, "/secrets/") != NULL)
		return AT(input, "secrets", strrchr(path, '/') + 1);
	if (EQUAL(method, "GET"))
		return strstr(path, "/roles/") != NULL ? AT(input, "Role") : qdb_build("{sO?}", "items", AT(input, "Event"));
	if (EQUAL(path, qdb_path("Pod", "shop", NULL)) && NUMBER(input, "refusals") > 0)
	{
		json_object_set_new(input, "refusals", json_integer(NUMBER(input, "refusals") - 1));
		qdb_http_status = 403;
		qdb_fail("forbidden");
		return NULL;
	}
	return record(method, path, body);
}

bool
__wrap_qdb_patch(const char *kind, json_t *object, const json_t *patch)
{
	return record("PATCH", qdb_path(kind, "shop", NAME(object)), patch) != NULL;
}

bool
__wrap_qdb_delete(const char *kind, json_t *object, const char *propagation)
{
	return record("DELETE", qdb_path(kind, "shop", NAME(object)), qdb_build("s", propagation)) != NULL;
}

const char *
__wrap_qdb_ask_member(const char *address, const char *route, const char *token)
{
	qdb_http_status = EQUAL(token, TEXT(input, "token")) ? 200 : 401;
	if (qdb_http_status != 200)
		return "{}";
	if (EQUAL(route, "/readiness"))
		return TEXT(input, "readiness");
	return EQUAL(route, "/metrics") ? TEXT(input, "metrics") : TEXT(input, "member");
}

const char *
__wrap_qdb_exec(json_t *pod, int seconds, const char *const *command)
{
	json_t	   *output = AT(input, "programs", NAME(pod), command[EQUAL(command[0], "env") ? 2 : 0]);
	const char *part;
	json_t	   *value;

	while (command[1] != NULL)
		command++;
	json_array_append(commands, qdb_build("s++", NAME(pod), ": ", *command));
	qdb_fail("it has failed");
	json_object_foreach(output, part, value)
	{
		if (strstr(*command, part) != NULL)
			return json_string_value(value);
	}
	return json_string_value(output);
}

char *
__wrap_qdb_read_log(json_t *pod)
{
	return qdb_format("%s", TEXT(input, "logs", NAME(pod)));
}

int
main(void)
{
	QdbMemory	memory = {0};
	QdbVisit	visit = {.namespace = "shop", .name = "db", .memory = &memory};
	QdbNextStep next;

	input = qdb_keep(json_loadf(stdin, 0, NULL));
	writes = qdb_build("[]");
	commands = qdb_build("[]");
	qdb_options = (QdbOptions) {"chart", "c"};
	visit.resource = AT(input, "resource");
	visit.spec = AT(visit.resource, "spec");
	if (!qdb_observe(&visit))
		return 1;
	visit.seen.waited_seconds = NUMBER(input, "waited");
	next = qdb_next_operator_step(&visit.seen);
	if (next.step == QDB_STEP_PROBE)
	{
		if (!qdb_probe_members(&visit))
			visit.seen.failed[next.step] = qdb_error;
		next = qdb_next_operator_step(&visit.seen);
	}
	if (!qdb_take_step(&visit, &next))
	{
		visit.seen.failed[next.step] = qdb_error;
		visit.seen.check_interrupted = qdb_interrupted;
		next = qdb_next_operator_step(&visit.seen);
	}
	if (!qdb_report(&visit, &next))
		return 1;
	json_dumpf(qdb_build("{sO sO sO}", "status", AT(visit.resource, "status"), "writes", writes, "commands", commands),
			   stdout, 0);
	qdb_release_kept();
	return 0;
}
