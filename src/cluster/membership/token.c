/*-------------------------------------------------------------------------
 *
 * token.c
 *		One-use tokens for joining.
 *
 * The replicated state keeps only the SHA-256 of the secret.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/api_token.h"
#include "base/status.h"
#include "cluster/membership/membership.h"

/* The text that is handed out once the token is committed; by request slot. */
static char texts[QDB_MAX_REQUESTS][QDB_TOKEN_TEXT_SIZE];

bool
qdb_parse_token(const char *text, QdbTokenText *token)
{
	return qdb_token_parse(text, token) && token->join;
}

static void
token_done(uint64 slot, uint64 unused, bool known, QdbResult result)
{
	qdb_publish_state();
	if (known && result == QDB_OK)
		qdb_answer_request((int) slot, 0, texts[slot]);
	else if (known && result == QDB_TOO_MANY)
		qdb_refuse_request((int) slot, ERRCODE_CONFIGURATION_LIMIT_EXCEEDED,
						   "the limit of 16 unused join tokens has been reached",
						   "Use one of the tokens listed in quantadb_join_tokens, or revoke one with quantadb_revoke_join_token().");
	else if (known && result == QDB_OLD_MEMBERS)
		qdb_refuse_request((int) slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, qdb_result_text(result),
						   "Start all members first, or remove those that are lost.");
	else if (!known && !qdb_majority_is_reachable())
		qdb_refuse_request((int) slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, QDB_NO_MAJORITY_FOR_JOIN, NULL);
	else
		qdb_refuse_request((int) slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   known ? qdb_result_text(result) : "timed out waiting for the Raft leader",
						   "Request another token. Unused tokens expire automatically.");
	memset(texts[slot], 0, sizeof(texts[slot]));
}

void
qdb_start_token(int slot, const QdbRequest *request)
{
	QdbCommand	command;
	QdbTokenText token = {.join = true};
	int			role = QDB_ROLE_VOTER;

	memset(&command, 0, sizeof(command));
	if (request->args.token.role[0] != '\0' && !qdb_parse_role(request->args.token.role, &role))
	{
		qdb_refuse_request(slot, ERRCODE_INVALID_PARAMETER_VALUE, "unrecognized member role",
						   "Valid roles are \"voter\", \"witness\", \"replica\", and \"router\".");
		return;
	}
	if (!qdb_new_secret(&token.id, token.secret) ||
		!qdb_hash_secret(token.secret, command.token.secret_hash))
	{
		qdb_refuse_request(slot, ERRCODE_INTERNAL_ERROR, "could not generate a random token", NULL);
		return;
	}
	if (role == QDB_ROLE_WITNESS || role == QDB_ROLE_ROUTER)
		token.id <<= 1;			/* see qdb_is_witness_token */
	command.type = QDB_CMD_TOKEN_ADD;
	command.token.id = token.id;
	command.token.role = (uint8) role;
	command.token.expires_us = qdb_unix_us() +
		(request->args.token.ttl_seconds > 0 ? request->args.token.ttl_seconds : 3600) * INT64CONST(1000000);
	if (!qdb_plaintext() && !qdb_authority_hash(token.ca_hash))
	{
		qdb_refuse_request(slot, ERRCODE_CONFIG_FILE_ERROR, qdb_keys_error(), NULL);
		return;
	}
	qdb_token_format(&token, texts[slot]);
	if (!qdb_propose(&command, token_done, slot, 0))
		qdb_refuse_request(slot, ERRCODE_CONFIGURATION_LIMIT_EXCEEDED,
						   "too many cluster commands are in progress", "Try again later.");
}
