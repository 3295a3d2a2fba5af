/*-------------------------------------------------------------------------
 *
 * control.c
 *		Calls that change the cluster: same rights and answers as SQL.
 *
 * A bearer token of role "admin" or a member's certificate is needed, always.  A call first puts who
 * asked for what into the journal, by a commit in Raft, and only then asks the
 * coordinator through the mailbox, as a backend does; the connection sleeps
 * meanwhile.  A connection that is closed takes nothing back: the outcome
 * is in the journal.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "base/base.h"
#include "base/bootstrap.h"
#include "base/router/pool.h"
#include "base/router/shmem.h"
#include "core/state/input.h"
#include "http/body.h"

#define PROPOSE_TIMEOUT_US	(15 * INT64CONST(1000000))
#define PROMOTE_TIMEOUT_US	(3600 * INT64CONST(1000000))	/* as in api/functions.c */
#define WISH_TIMEOUT_US		(30 * INT64CONST(1000000))
#define MAX_TTL_SECONDS		(30 * 86400)

/* NULL: the body is not what a call takes, answer is filled. */
static pg_noinline QdbBody *
parse_body(const QdbHttpRequest *request, QdbHttpAnswer *answer)
{
	QdbHttpAnswer *volatile out = answer;
	QdbBody    *volatile body = palloc(sizeof(QdbBody));
	const char *volatile why = NULL;
	MemoryContext context = CurrentMemoryContext;

	PG_TRY();
	{
		const char *damage;
		const char *text = qdb_body_text(request->body, request->body_length, &damage);

		why = text != NULL ? qdb_body_parse(text, body) : damage;
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		why = CopyErrorData()->message;
		FlushErrorState();
	}
	PG_END_TRY();
	if (why == NULL)
		return body;
	qdb_answer_error(out, 400, "request body is not a JSON object with scalar values", why,
					 "Send an object, for example {\"node\": \"n2\"}.");
	return NULL;
}

static const char *
describe_keys(const char *const *names)
{
	char	   *text = psprintf("This request accepts \"%s\"", names[0]);

	for (int i = 1; names[i] != NULL; i++)
		text = psprintf("%s%s \"%s\"", text, names[i + 1] != NULL ? "," : " and", names[i]);
	return psprintf("%s.", text);
}

/* Members that the call does not know are an error: a typo must not pass. */
static bool
check_fields(const QdbBody *body, const char *const *names, QdbHttpAnswer *answer)
{
	for (unsigned f = 0; f < body->nfields; f++)
	{
		bool		known = false;

		for (int i = 0; names[i] != NULL; i++)
			known = known || strcmp(names[i], body->fields[f].name) == 0;
		if (known)
			continue;
		qdb_answer_error(answer, 400, "request body contains an unrecognized key",
						 psprintf("The key is \"%s\".", body->fields[f].name),
						 names[0] == NULL ? "This request accepts no keys." : describe_keys(names));
		return false;
	}
	return true;
}

/*
 * A text of at most size - 1 bytes into field, which keeps its value where the
 * body has none.  False: answer is filled.
 */
static bool
text_field(const QdbBody *body, const char *name, char *field, size_t size, QdbHttpAnswer *answer)
{
	const QdbBodyField *f = qdb_body_field(body, name);

	if (f == NULL)
		return true;
	if (f->kind == QDB_BODY_TEXT && !f->too_long && strlcpy(field, f->text, size) < size)
		return true;
	qdb_answer_error(answer, 400, psprintf("invalid \"%s\"", name),
					 psprintf("The value must be a string of at most %zu bytes.", size - 1), NULL);
	return false;
}

bool
qdb_read_only_key(const QdbBody *body, const char *name, char *field, size_t size, QdbHttpAnswer *answer)
{
	const char *const names[] = {name, NULL};

	return check_fields(body, names, answer) && text_field(body, name, field, size, answer);
}

static bool
bool_field(const QdbBody *body, const char *name, bool *field, QdbHttpAnswer *answer)
{
	const QdbBodyField *f = qdb_body_field(body, name);

	if (f == NULL)
		return true;
	if (f->kind == QDB_BODY_BOOL)
	{
		*field = f->flag;
		return true;
	}
	qdb_answer_error(answer, 400, psprintf("invalid \"%s\"", name), "The value must be true or false.", NULL);
	return false;
}

bool
qdb_read_key_and_discard(const QdbBody *body, const char *name, char *field, size_t size, bool *discard_unlogged,
						 QdbHttpAnswer *answer)
{
	const char *const names[] = {name, "discard_unlogged", NULL};

	return check_fields(body, names, answer) && text_field(body, name, field, size, answer) &&
		bool_field(body, names[1], discard_unlogged, answer);
}

/* The command goes into the request that follows the note. */
static bool
put_command(QdbControl *control, QdbCommand *command, QdbHttpAnswer *answer)
{
	command->time_us = qdb_unix_us();
	if (!qdb_set_request_command(&control->request, QDB_REQ_PROPOSE, command))
	{
		qdb_answer_error(answer, 400, "request is too large", NULL, NULL);
		return false;
	}
	return true;
}

static bool
put_setting(QdbControl *control, const char *name, const char *value, QdbHttpAnswer *answer)
{
	QdbCommand	command;
	char		why[QDB_REASON_SIZE];
	const char *hint;

	if (!qdb_read_cluster_setting(name, value, &command, why, sizeof(why), &hint))
	{
		qdb_answer_error(answer, 400, "could not change the setting", why, hint);
		return false;
	}
	control->what = "change the setting";
	return put_command(control, &command, answer);
}

/* A script whose variable is empty sends "" or null: it means a node, and not this one. */
static bool
names_nobody(const QdbBody *body, const char *node)
{
	char		word[QDB_NAME_SIZE];

	for (unsigned i = 0; i < body->nfields; i++)
		if (strcmp(body->fields[i].name, "node") == 0)
			return qdb_read_word(node, word, sizeof(word)) && word[0] == '\0';
	return false;
}

static bool
prepare_promote(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	static const char *const names[] = {"node", "force", "discard_unlogged", NULL};
	QdbRequest *request = &control->request;

	request->kind = QDB_REQ_PROMOTE;
	control->what = "promote the node";
	if (!check_fields(body, names, answer) ||
		!text_field(body, "node", request->args.promote.node, QDB_NAME_SIZE, answer) ||
		!bool_field(body, "force", &request->args.promote.force, answer) ||
		!bool_field(body, "discard_unlogged", &request->args.promote.discard_unlogged, answer))
		return false;
	if (names_nobody(body, request->args.promote.node))
	{
		qdb_answer_error(answer, 400, "invalid \"node\"", "The value is null or empty.",
						 "Specify a member, or omit the key to promote this node.");
		return false;
	}
	control->deadline_us = qdb_now_us() + PROMOTE_TIMEOUT_US;
	snprintf(note, QDB_REASON_SIZE, "promote %s%s",
			 request->args.promote.node[0] != '\0' ? request->args.promote.node : qdb_shared->identity.name,
			 request->args.promote.force ? " by force" : "");
	return true;
}

static bool
prepare_pause(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	static const char *const names[] = {NULL};
	bool		pause = strcmp(control->path, "/cluster/pause") == 0;

	strlcpy(note, pause ? "pause automatic failover" : "resume automatic failover", QDB_REASON_SIZE);
	return check_fields(body, names, answer) &&
		put_setting(control, "auto_failover", pause ? "off" : "on", answer);
}

/* One setting a call: each is one command, and half a change helps nobody. */
static bool
prepare_settings(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	const QdbBodyField *f = &body->fields[0];

	if (body->nfields != 1)
	{
		qdb_answer_error(answer, 400, "request body must contain exactly one setting",
						 psprintf("The body contains %u settings.", body->nfields),
						 "Send, for example, {\"failover_timeout\": \"1s\"}.");
		return false;
	}
	if (f->kind == QDB_BODY_NULL || f->too_long)
	{
		qdb_answer_error(answer, 400, "invalid value for the setting",
						 psprintf("The value must be a string of at most %d bytes, a number, or a boolean.", QDB_VALUE_SIZE - 1), NULL);
		return false;
	}
	snprintf(note, QDB_REASON_SIZE, "set %s", f->name);
	return put_setting(control, f->name, f->kind != QDB_BODY_BOOL ? f->text : f->flag ? "on" : "off", answer);
}

static bool
prepare_join(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	static const char *const names[] = {"role", "ttl_seconds", NULL};
	const QdbBodyField *ttl = qdb_body_field(body, "ttl_seconds");
	QdbRequest *request = &control->request;
	int64	   *seconds = &request->args.token.ttl_seconds;
	int			role;

	request->kind = QDB_REQ_TOKEN;
	*seconds = 3600;
	strlcpy(request->args.token.role, "voter", sizeof(request->args.token.role));
	control->what = "create a join token";
	if (!check_fields(body, names, answer) ||
		!text_field(body, "role", request->args.token.role, QDB_NAME_SIZE, answer))
		return false;
	if (!qdb_parse_role(request->args.token.role, &role))
	{
		qdb_answer_error(answer, 400, "invalid role", NULL, "Valid roles are \"voter\", \"witness\", \"replica\", and \"router\".");
		return false;
	}
	if (ttl != NULL && (!qdb_body_integer(ttl, seconds) || *seconds < 1 || *seconds > MAX_TTL_SECONDS))
	{
		qdb_answer_error(answer, 400, "invalid \"ttl_seconds\"",
						 "The value must be an integer between 1 and 2592000 (30 days).", NULL);
		return false;
	}
	snprintf(note, QDB_REASON_SIZE, "create a join token for a %s", request->args.token.role);
	return true;
}

/*
 * A change of the member that "/cluster/nodes/NAME" or "/cluster/nodes/NAME/role" names; the
 * name is not longer than names are.
 */
static bool
prepare_wish(const char *path, QdbControl *control, QdbHttpAnswer *answer)
{
	const char *name = path + strlen("/cluster/nodes/");
	char	   *node = pnstrdup(name, strcspn(name, "/"));
	const QdbMember *member = qdb_member_typed(qdb_copy_state(), node);

	if (member == NULL)
	{
		qdb_answer_error(answer, 404, "node does not exist", psprintf("The cluster has no member named \"%s\".", node),
						 "GET /cluster/nodes lists the members.");
		return false;
	}
	strlcpy(control->request.args.member.node, member->name, sizeof(control->request.args.member.node));
	control->deadline_us = qdb_now_us() + WISH_TIMEOUT_US;
	return true;
}

static bool
prepare_role(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	static const char *const names[] = {"role", NULL};
	char		text[QDB_NAME_SIZE] = "";
	int			role;

	control->what = "change the role";
	control->request.kind = QDB_REQ_ROLE;
	if (!check_fields(body, names, answer) || !text_field(body, "role", text, sizeof(text), answer) ||
		!prepare_wish(control->path, control, answer))
		return false;
	if (!qdb_parse_role(text, &role))
	{
		qdb_answer_error(answer, 400, "invalid role", NULL,
						 "Send {\"role\": \"voter\"} or {\"role\": \"replica\"}.");
		return false;
	}
	control->request.args.member.role = role;
	snprintf(note, QDB_REASON_SIZE, "make %s a %s", control->request.args.member.node, text);
	return true;
}

static bool
prepare_remove(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	static const char *const names[] = {NULL};

	control->what = "remove the node";
	control->request.kind = QDB_REQ_REMOVE;
	if (!check_fields(body, names, answer) || !prepare_wish(control->path, control, answer))
		return false;
	snprintf(note, QDB_REASON_SIZE, "remove %s", control->request.args.member.node);
	return true;
}

/* This concerns only this node's router and must work without a majority, so it is answered at once. */
static bool
prepare_terminate(const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer)
{
	static const char *const names[] = {"id", NULL};
	const QdbBodyField *field = qdb_body_field(body, "id");
	int64		id;
	QdbTermination result;

	if (!check_fields(body, names, answer))
		return false;
	if (field == NULL || !qdb_body_integer(field, &id))
	{
		qdb_answer_error(answer, 400, "invalid \"id\"", NULL, "Send an ID from GET /router/released.");
		return false;
	}

	/* Any member of quantadb_admin can create a token. */
	result = qdb_router_pid() != 0 ? qdb_terminate_released(id, false) : QDB_TERMINATION_NOT_FOUND;
	if (result == QDB_TERMINATION_DENIED)
		qdb_answer_error(answer, 403, "permission denied", "A token cannot terminate the session of a superuser.",
						 "Change the role's password, or set NOLOGIN. The session then ends at its next request.");
	else if (result == QDB_TERMINATION_NOT_FOUND)
		qdb_answer_error(answer, 404, "released session not found", NULL, "It may have ended, or have a backend again.");
	else
	{
		answer->status = 200;
		appendStringInfoString(&answer->body, "{\"ok\": true}\n");
	}
	return false;
}

const QdbHttpRoute qdb_control_routes[] = {
	{QDB_CHANGING_ROUTE("/cluster/promote", POST),.prepare = prepare_promote},
	{QDB_CHANGING_ROUTE("/cluster/pause", POST),.prepare = prepare_pause},
	{QDB_CHANGING_ROUTE("/cluster/resume", POST),.prepare = prepare_pause},
	{QDB_CHANGING_ROUTE("/cluster/join", POST),.prepare = prepare_join},
	{QDB_CHANGING_ROUTE("/cluster/settings", PATCH),.prepare = prepare_settings},
	{QDB_CHANGING_ROUTE("/router/terminate", POST),.prepare = prepare_terminate},
	{NULL}
};

/* routes.c matches the name. */
const QdbHttpRoute qdb_node_route = {QDB_CHANGING_ROUTE("/cluster/nodes/{name}", DELETE),.prepare = prepare_remove};
const QdbHttpRoute qdb_role_route = {QDB_CHANGING_ROUTE("/cluster/nodes/{name}/role", POST),.prepare = prepare_role};

/* False: the mailbox is full, answer is filled. */
static bool
post(QdbControl *control, const QdbRequest *request, QdbHttpAnswer *answer)
{
	control->slot = qdb_request_post(request);
	if (control->slot >= 0)
		return true;
	qdb_answer_error(answer, 503, psprintf("could not %s", control->what),
					 "Too many requests are in progress.", "Try again.");
	return false;
}

static bool
post_note(QdbControl *control, const char *who, const char *note, QdbHttpAnswer *answer)
{
	QdbCommand	command = {.type = QDB_CMD_NOTE};
	QdbRequest *request = palloc0(sizeof(QdbRequest));

	command.time_us = qdb_unix_us();
	strlcpy(command.value, "control", sizeof(command.value));
	strlcpy(command.node, qdb_shared->identity.name, sizeof(command.node));
	snprintf(command.text, sizeof(command.text), "%.100s asked to %.140s", who, note);
	if (!qdb_set_request_command(request, QDB_REQ_PROPOSE, &command))
		elog(ERROR, "journal entry is too long");
	return post(control, request, answer);
}

bool
qdb_start_control(const QdbHttpRoute *route, const QdbHttpRequest *request, QdbHttpAnswer *answer, QdbControl *control)
{
	char		who[QDB_REASON_SIZE] = "";
	char		note[QDB_REASON_SIZE] = "";
	const QdbBody *body;

	memset(control, 0, sizeof(*control));
	control->path = request->path;
	control->slot = -1;
	control->deadline_us = qdb_now_us() + PROPOSE_TIMEOUT_US;
	if (!qdb_shared->member)
	{
		qdb_answer_error(answer, 409, "this server is not a member of a cluster", NULL,
						 "Connect with SQL and call quantadb_init(), or quantadb_join() with a token from POST /cluster/join on a member.");
		return false;
	}
	if (!qdb_authorize(request, answer, who, sizeof(who)) ||
		(body = parse_body(request, answer)) == NULL ||
		!route->prepare(body, control, note, answer) ||
		!post_note(control, who, note, answer))
		return false;
	ereport(LOG, (errmsg("[http] %s asked to %s", who, note)));
	return true;
}

bool
qdb_start_command(QdbCommand *command, const char *what, int64 timeout_us, QdbHttpAnswer *answer, QdbControl *control)
{
	memset(control, 0, sizeof(*control));
	control->slot = -1;
	control->noted = true;
	control->what = what;
	control->deadline_us = qdb_now_us() + timeout_us;
	return put_command(control, command, answer) && post(control, &control->request, answer);
}

static unsigned int
status_of(const QdbRequest *request)
{
	switch (request->sqlstate)
	{
		case ERRCODE_UNDEFINED_OBJECT:
			return 404;
		case ERRCODE_INVALID_PARAMETER_VALUE:
			return 400;
		case ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN:
			return 504;
		case ERRCODE_CANNOT_CONNECT_NOW:
		case ERRCODE_CONFIGURATION_LIMIT_EXCEEDED:
			return 503;
		case ERRCODE_FEATURE_NOT_SUPPORTED:
			return 501;
		default:
			return 409;
	}
}

/* Where a new server asks for its certificate, which only voters issue: here, or at one that is heard. */
static char *
join_address(void)
{
	const QdbStatus *status = qdb_collect_status();
	const QdbMember *voter = NULL;
	const char *host;
	int			port = qdb_http_port;

	qdb_apply_listed_host();
	host = qdb_advertise_host;
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbNodeStatus *node = &status->nodes[i];

		if (node->member->role == QDB_ROLE_VOTER && (node->self || (voter == NULL && node->connected)))
			voter = node->member;
	}
	if (voter != NULL && voter->id != qdb_shared->identity.member)
	{
		host = voter->host;
		port = voter->http_port;
	}
	return psprintf(strchr(host, ':') != NULL ? "[%s]:%d" : "%s:%d", host, port);
}

static void
answer_done(QdbHttpAnswer *answer, const QdbControl *control, const QdbRequest *request)
{
	StringInfo	body = &answer->body;

	answer->status = 200;
	appendStringInfoChar(body, '{');
	qdb_put_flag(body, "ok", true);
	if (request->kind == QDB_REQ_PROMOTE)
		qdb_put_int(body, "epoch", request->answer);
	else if (control->put_result != NULL)
		control->put_result(body, request);
	else if (request->kind == QDB_REQ_TOKEN)
	{
		qdb_put_text(body, "token", request->message);
		qdb_put_text(body, "next", psprintf("On the new server: SELECT quantadb_join('%s', 'TOKEN')", join_address()));
	}
	else if ((request->kind == QDB_REQ_ROLE || request->kind == QDB_REQ_REMOVE) && request->message[0] != '\0')
		qdb_put_text(body, "warning", request->message);
	appendStringInfoString(body, "}\n");
}

static void
answer_refused(QdbHttpAnswer *answer, const QdbControl *control, const QdbRequest *request)
{
	qdb_answer_error(answer, status_of(request), psprintf("could not %s", control->what),
					 request->message[0] != '\0' ? request->message : qdb_result_text(request->result),
					 request->hint[0] != '\0' ? request->hint :
					 request->kind == QDB_REQ_PROPOSE && request->result == QDB_BAD_VALUE ?
					 QDB_SETTINGS_HINT :
					 "See /cluster/journal for recent cluster events.");
}

bool
qdb_control_poll(QdbControl *control, QdbHttpAnswer *answer)
{
	QdbRequest *done = palloc0(sizeof(QdbRequest));

	if (!qdb_request_poll(control->slot, done))
	{
		if (qdb_now_us() <= control->deadline_us)
			return false;
		qdb_control_abandon(control);
		qdb_answer_error(answer, 504, psprintf("could not %s: timed out waiting for the cluster", control->what),
						 "The outcome is unknown. The request might still take effect.",
						 "Check /cluster/status and /cluster/journal before retrying.");
		return true;
	}
	control->slot = -1;
	if (!done->ok)
		answer_refused(answer, control, done);
	else if (control->noted)
		answer_done(answer, control, done);
	else
	{
		control->noted = true;
		return !post(control, &control->request, answer);
	}
	return true;
}

void
qdb_control_abandon(QdbControl *control)
{
	if (control->slot >= 0)
		qdb_request_abandon(control->slot);
	control->slot = -1;
}
