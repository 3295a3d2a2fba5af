/*-------------------------------------------------------------------------
 *
 * feature.c
 *		The setting, the HTTP routes, the status and the metric of drains.
 *
 *-------------------------------------------------------------------------
 */
#include "drain/drain.h"

#include "utils/guc.h"

#include "base/feature.h"
#include "base/router/shmem.h"
#include "core/state/input.h"
#include "http/http.h"

#define WAIT_MS		30000

static void
define_settings(void)
{
	DefineCustomIntVariable("quantadb.router_drain_delay",
							"Sets the time for which the router of a drained node keeps serving its clients.",
							"-1 means that it serves them throughout the drain.", &qdb_router_drain_delay_ms, 10000, -1,
							INT_MAX, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
}

static void
put_result(StringInfo body, const QdbRequest *request)
{
	qdb_put_flag(body, "finished", request->message[0] == '\0');
	qdb_put_text(body, "remaining", request->message);
}

static bool
prepare_drain(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	QdbRequest *request = &control->request;
	bool		undo = strcmp(control->path, "/cluster/undrain") == 0;
	char		typed[QDB_NAME_SIZE] = "";

	request->kind = QDB_REQ_DRAIN;
	request->args.drain.undo = undo;
	request->args.drain.wait_ms = WAIT_MS;
	control->what = undo ? "undrain the node" : "drain the node";
	control->put_result = undo ? NULL : put_result;
	if (undo ? !qdb_read_only_key(body, "node", typed, sizeof(typed), answer) :
		!qdb_read_key_and_discard(body, "node", typed, sizeof(typed), &request->args.drain.discard_unlogged, answer))
		return false;
	if (!qdb_read_word(typed, request->args.drain.node, QDB_NAME_SIZE) || request->args.drain.node[0] == '\0')
	{
		qdb_answer_error(answer, 400, "invalid \"node\"", "The value is missing, null or empty.",
						 "Send, for example, {\"node\": \"n2\"}.");
		return false;
	}
	control->deadline_us = qdb_now_us() + (WAIT_MS + QDB_DRAIN_SLACK_MS) * INT64CONST(1000);
	snprintf(note, QDB_REASON_SIZE, "%s %.*s", undo ? "undrain" : "drain", QDB_NAME_SIZE, request->args.drain.node);
	return true;
}

static const QdbHttpRoute routes[] = {
	{QDB_CHANGING_ROUTE("/cluster/drain", POST),.prepare = prepare_drain},
	{QDB_CHANGING_ROUTE("/cluster/undrain", POST),.prepare = prepare_drain},
	{NULL}
};

static void
put_status(StringInfo body)
{
	const QdbStatus *status = qdb_collect_status();
	const char *separator = "";

	qdb_put_key(body, "drains");
	appendStringInfoChar(body, '[');
	for (const QdbNodeStatus *node = status->nodes; node < status->nodes + status->nnodes; node++)
	{
		if (node->member->drained_us == 0)
			continue;
		appendStringInfo(body, "%s{", separator);
		qdb_put_text(body, "node", node->member->name);
		qdb_put_time(body, "since", node->member->drained_us);
		qdb_put_text(body, "remaining", qdb_drain_remaining(status, node));
		appendStringInfoChar(body, '}');
		separator = ", ";
	}
	appendStringInfoChar(body, ']');
}

static void
put_metrics(StringInfo out, const QdbStatus *status)
{
	qdb_put_family(out, "member_drained", "gauge", "1 if the member is drained for maintenance.");
	for (const QdbNodeStatus *node = status->nodes; node < status->nodes + status->nnodes; node++)
		qdb_put_sample(out, "member_drained", "node", node->member->name, node->member->drained_us != 0);
}

const QdbFeature qdb_drain_feature = {
	.define_settings = define_settings,
	.coordinator = &qdb_drain_part,
	.routes = routes,
	.put_status = put_status,
	.put_metrics = put_metrics,
};
