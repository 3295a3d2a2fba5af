/*-------------------------------------------------------------------------
 *
 * tokens.c
 *		Tokens for control over HTTP and for joining: create, revoke, list; new keys for all.
 *
 * The secret is made here, shown once, and forgotten: the cluster keeps its
 * hash.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "miscadmin.h"

#include "api/sql.h"
#include "base/api_token.h"
#include "net/tls.h"
#include "core/state/input.h"

#define MAX_TTL_US		(3660 * USECS_PER_DAY)

PG_FUNCTION_INFO_V1(qdb_sql_api_token);
PG_FUNCTION_INFO_V1(qdb_sql_revoke_api_token);
PG_FUNCTION_INFO_V1(qdb_sql_api_tokens);
PG_FUNCTION_INFO_V1(qdb_sql_revoke_join_token);
PG_FUNCTION_INFO_V1(qdb_sql_join_tokens);
PG_FUNCTION_INFO_V1(qdb_sql_rotate_certificates);

static const char *
role_text(int role)
{
	return role == QDB_API_ADMIN ? "admin" : "monitor";
}

static int
role_argument(const char *text)
{
	char		word[QDB_NAME_SIZE];
	bool		fits = qdb_read_word(text, word, sizeof(word));

	if (fits && pg_strcasecmp(word, "admin") == 0)
		return QDB_API_ADMIN;
	if (fits && pg_strcasecmp(word, "monitor") == 0)
		return QDB_API_MONITOR;
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("invalid role: \"%s\"", text),
			 errdetail("A token with the role \"monitor\" is read-only."),
			 errhint("Valid roles for HTTP tokens are \"admin\" and \"monitor\".")));
	return QDB_API_NONE;
}

void
qdb_set_token_creator(char *name)
{
	char	   *creator = qdb_utf8(GetUserNameFromId(GetUserId(), false));

	strlcpy(name, creator, pg_encoding_mbcliplen(PG_UTF8, creator, strlen(creator), QDB_NAME_SIZE - 1) + 1);
}

Datum
qdb_sql_api_token(PG_FUNCTION_ARGS)
{
	QdbCommand	command = {.type = QDB_CMD_API_TOKEN_ADD};
	QdbApiToken *stored = &command.api_token;
	int64		ttl;
	QdbTokenText token = {0};
	char		shown[QDB_TOKEN_TEXT_SIZE];

	qdb_require_admin("create an API token");
	qdb_require_arguments(fcinfo, 2);
	qdb_require_member();
	ttl = qdb_interval_us(PG_GETARG_INTERVAL_P(1));
	stored->role = role_argument(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	if (ttl < USECS_PER_SEC || ttl > MAX_TTL_US)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid token lifetime"),
				 errdetail("The lifetime must be between 1 second and 10 years."),
				 errhint("Specify an interval, for example '90 days'.")));
	if (!qdb_new_secret(&token.id, token.secret) ||
		!qdb_hash_secret(token.secret, stored->secret_hash))
		ereport(ERROR,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("could not generate a random token"),
				 errhint("Try again.")));
	stored->id = token.id;
	stored->expires_us = qdb_unix_us() + ttl;
	qdb_set_token_creator(stored->creator);
	qdb_run_command(&command, "create an HTTP token");
	qdb_token_format(&token, shown);
	PG_RETURN_TEXT_P(cstring_to_text(shown));
}

/* The id of a token, or all of it: that may be pasted too. */
uint64
qdb_token_id_argument(const struct varlena *argument, const char *prefix, const char *view)
{
	char		word[QDB_TOKEN_TEXT_SIZE];
	char	   *id = word;
	char	   *end;
	uint64		number;

	if (!qdb_read_word(text_to_cstring(argument), word, sizeof(word)))
		strlcpy(word, "too long", sizeof(word));
	if (strncmp(id, prefix, strlen(prefix)) == 0)
	{
		id += strlen(prefix);
		id[strcspn(id, ".")] = '\0';
	}
	number = strtou64(id, &end, 16);
	if (*id == '\0' || *end != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid token ID: \"%s\"", id),
				 errdetail("A token ID consists of up to 16 hexadecimal digits."),
				 errhint("The IDs are listed in the view %s.", view)));
	return number;
}

Datum
qdb_sql_revoke_api_token(PG_FUNCTION_ARGS)
{
	QdbCommand	command = {.type = QDB_CMD_API_TOKEN_REVOKE};

	qdb_require_admin("revoke an API token");
	qdb_refuse_in_block("quantadb_revoke_api_token()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	command.api_token.id = qdb_token_id_argument(PG_GETARG_TEXT_PP(0), "qdbapi.", "quantadb_api_tokens");
	qdb_run_command(&command, "revoke the HTTP token");
	PG_RETURN_VOID();
}

Datum
qdb_sql_revoke_join_token(PG_FUNCTION_ARGS)
{
	QdbCommand	command = {.type = QDB_CMD_TOKEN_REVOKE};

	qdb_require_admin("revoke a join token");
	qdb_refuse_in_block("quantadb_revoke_join_token()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	command.token.id = qdb_token_id_argument(PG_GETARG_TEXT_PP(0), "qdbjoin.", "quantadb_join_tokens");
	qdb_run_command(&command, "revoke the join token");
	PG_RETURN_VOID();
}

/* Expired ones are not shown: they are good for nothing. */
Datum
qdb_sql_api_tokens(PG_FUNCTION_ARGS)
{
	QdbState   *state;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	state = qdb_copy_state();
	for (int i = 0; i < QDB_MAX_API_TOKENS; i++)
	{
		const QdbApiToken *token = &state->api_tokens[i];

		if (token->id != 0 && token->expires_us > qdb_unix_us())
			QDB_PUT_ROW(fcinfo, QDB_LOCAL(psprintf("%016llx", (unsigned long long) token->id)),
						QDB_LOCAL(role_text(token->role)), QDB_STRING(token->creator), QDB_TIME(token->created_us),
						QDB_TIME(token->expires_us));
	}
	return (Datum) 0;
}

Datum
qdb_sql_join_tokens(PG_FUNCTION_ARGS)
{
	QdbState   *state;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	state = qdb_copy_state();
	for (int i = 0; i < QDB_MAX_TOKENS; i++)
	{
		const QdbToken *token = &state->tokens[i];

		if (token->id != 0 && token->expires_us > qdb_unix_us())
			QDB_PUT_ROW(fcinfo, QDB_LOCAL(psprintf("%016llx", (unsigned long long) token->id)),
						QDB_LOCAL(qdb_role_text(token->role)), QDB_TIME(token->expires_us));
	}
	return (Datum) 0;
}

/* Returns when the members know; each then makes a new key within seconds. */
Datum
qdb_sql_rotate_certificates(PG_FUNCTION_ARGS)
{
	QdbCommand	command = {.type = QDB_CMD_ROTATE_KEYS};

	qdb_require_admin("rotate the certificates");
	qdb_refuse_in_block("quantadb_rotate_certificates()");
	qdb_require_member();
	if (qdb_company_certificates())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot rotate certificates issued by an external CA"),
				 errhint("Replace the files named by quantadb.tls_cert_file and quantadb.tls_key_file, then reload the configuration.")));
	qdb_run_command(&command, "rotate the certificates");
	PG_RETURN_VOID();
}
