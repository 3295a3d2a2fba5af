/*-------------------------------------------------------------------------
 *
 * http.c
 *		Answer POST /bootstrap and GET /bootstrap/directory.
 *
 * Servers that know the cluster's secret use the first route to find, create and
 * join the cluster.  See core/bootstrap/bootstrap_message.h.
 *
 * Process: http.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include <unistd.h>

#include "base/api_token.h"
#include "bootstrap/internal.h"
#include "net/keys.h"
#include "net/tls.h"

#define FRESH_US		(30 * INT64CONST(1000000))
#define TOKEN_US		(600 * INT64CONST(1000000))
#define PROPOSE_US		(5 * INT64CONST(1000000))

/* Returns the key that signed the request, or NULL after filling the answer. */
static const uint8 *
authenticate(const QdbHttpRequest *request, QdbHttpAnswer *answer)
{
	static char logged[QDB_REASON_SIZE];
	QdbBootstrapKeys *keys = palloc(sizeof(QdbBootstrapKeys));
	char		why[QDB_REASON_SIZE];

	if (qdb_listed_voters()->n == 0)
	{
		qdb_answer_error(answer, 409, "quantadb.voters is not set on that server", NULL, NULL);
		return NULL;
	}
	if (!qdb_read_bootstrap_keys(keys, why))
	{
		/* The sender is not authenticated, so only the log gets the path. */
		if (strcmp(why, logged) != 0)
			ereport(LOG, (errmsg("[http] could not answer a bootstrap request: %s", why)));
		strlcpy(logged, why, sizeof(logged));
		qdb_answer_error(answer, 503, "that server could not read its quantadb.secret_file", NULL, NULL);
		return NULL;
	}
	for (int i = 0; i < keys->n; i++)
	{
		if (qdb_verify_bootstrap_message(keys->keys[i], NULL, (const uint8 *) request->body, request->body_length))
			return keys->keys[i];
	}
	qdb_answer_error(answer, 403, "the secret in quantadb.secret_file differs", NULL, NULL);
	return NULL;
}

/* A witness does not know whether the cluster is still forming, so it admits no one. */
static bool
can_admit(uint8 *ca_hash)
{
	const QdbStatus *status = qdb_collect_status();
	const QdbMember *self = qdb_member_by_id(status->state, status->self);

	if (self == NULL || qdb_shared->removed || self->role != QDB_ROLE_VOTER || self->witness || status->raft_leader == 0)
		return false;
	return qdb_plaintext() ||
		((qdb_company_certificates() || access(QDB_CA_KEY, R_OK) == 0) && qdb_authority_hash(ca_hash));
}

static void
put_description(const uint8 *key, const QdbHttpRequest *request, QdbHttpAnswer *answer)
{
	QdbBootstrapAnswer message = {.clock_us = qdb_now_us()};
	uint8		buf[QDB_BOOTSTRAP_MESSAGE_MAX + QDB_MAC_SIZE];
	uint32		length = QDB_BOOTSTRAP_MESSAGE_MAX;

	strlcpy(message.cluster_name, qdb_cluster_name, sizeof(message.cluster_name));
	qdb_describe_self(&message.directory);
	if (message.directory.kind == QDB_DIRECTORY_MEMBER && message.directory.cluster_id[0] != '\0')
		message.directory.admits = can_admit(message.ca_hash);
	if (!qdb_encode_bootstrap_answer(&message, buf, &length))
		elog(ERROR, "could not encode a bootstrap answer");
	qdb_sign_bootstrap_message(key, (const uint8 *) request->body + request->body_length - QDB_MAC_SIZE, buf, length);
	answer->status = 200;
	answer->content_type = "application/octet-stream";
	appendBinaryStringInfo(&answer->body, (const char *) buf, length + QDB_MAC_SIZE);
}

/* Returns true if the answer has to wait for the coordinator. */
static bool
start_admission(const uint8 *key, const QdbBootstrapRequest *message, QdbHttpAnswer *answer, QdbControl *control)
{
	QdbCommand	command = {.type = QDB_CMD_TOKEN_ADD};
	QdbTokenText token;

	qdb_derive_join_token(key, message, &token);
	if (!qdb_hash_secret(token.secret, command.token.secret_hash))
		elog(ERROR, "could not compute a SHA-256 digest");
	command.token.id = token.id;
	command.token.role = message->role;
	command.token.expires_us = qdb_unix_us() + TOKEN_US;
	if (qdb_find_token(qdb_copy_state(), &command.token, qdb_unix_us()) != NULL)
	{
		answer->status = 200;
		appendStringInfoString(&answer->body, "{\"ok\": true}\n");
		return false;
	}
	return qdb_start_command(&command, "create a join token", PROPOSE_US, answer, control);
}

static bool
is_meant_for_this_server(const QdbBootstrapRequest *message)
{
	QdbDirectory self;
	int64		now = qdb_now_us();

	qdb_describe_self(&self);
	return strcmp(message->cluster_name, qdb_cluster_name) == 0 && message->receiver_start == self.start &&
		message->receiver_clock_us <= now && message->receiver_clock_us > now - FRESH_US;
}

static bool
post_bootstrap(const QdbHttpRequest *request, QdbHttpAnswer *answer, QdbControl *control)
{
	const uint8 *key = authenticate(request, answer);
	QdbBootstrapRequest message;

	if (key == NULL)
		return false;
	if (!qdb_decode_bootstrap_request((const uint8 *) request->body, request->body_length - QDB_MAC_SIZE, &message))
	{
		qdb_answer_error(answer, 400, "that server runs an incompatible version of QuantaDB", NULL, NULL);
		return false;
	}
	if (message.action != QDB_ASK_DESCRIBE && !is_meant_for_this_server(&message))
	{
		qdb_answer_error(answer, 409, "the request is outdated or was meant for another server", NULL, NULL);
		return false;
	}
	if (message.action == QDB_ASK_ADMIT)
		return start_admission(key, &message, answer, control);
	if (message.action == QDB_ASK_PROMISE)
		qdb_promise_round(&message.sender, &message.round);
	put_description(key, request, answer);
	return false;
}

/*
 * A start script asks unlisted servers for this before it fills a data directory.  A blank server has no certificate,
 * so the answer goes to anyone, and says no more than the script needs.
 */
static bool
get_directory(const QdbHttpRequest *request, QdbHttpAnswer *answer, QdbControl *control)
{
	QdbDirectory self;

	qdb_describe_self(&self);
	if (self.kind == QDB_DIRECTORY_UNKNOWN)
	{
		qdb_answer_error(answer, 503, "this server has not inspected its data directory",
						 "The server is still starting, or quantadb.voters is not set.", NULL);
		return false;
	}
	answer->status = 200;
	appendStringInfo(&answer->body, "{\"blank\": %s}\n", self.kind == QDB_DIRECTORY_BLANK ? "true" : "false");
	return false;
}

/* The messages authenticate themselves, and their senders have no certificates yet. */
const QdbHttpRoute qdb_bootstrap_routes[] = {
	{QDB_CHANGING_ROUTE("/bootstrap", POST),.unauthenticated = post_bootstrap},
	{"/bootstrap/directory", QDB_METHOD_GET, "GET, HEAD, OPTIONS", NULL, "",.unauthenticated = get_directory},
	{NULL}
};
