/*-------------------------------------------------------------------------
 *
 * access.c
 *		Who may read the status pages, and who may change the cluster.
 *
 * The pages name roles, slots and addresses, for which SQL demands a login.  So they are shown only to a client on
 * this machine, to a member, and to the holder of a token.  A change always needs a member's certificate or a token
 * with the role "admin".
 *
 * Process: quantadb http.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include <arpa/inet.h>

#include "base/api_token.h"
#include "base/datadir/file.h"
#include "base/feature.h"
#include "core/state/input.h"

#define MIN_TOKEN_LENGTH	22	/* 128 bits in base64 */
#define MAX_FILE_SIZE		8192

bool
qdb_names_loopback(const char *host)
{
	char		name[INET6_ADDRSTRLEN];
	bool		is_ipv6 = host[0] == '[';
	size_t		length = strcspn(host + is_ipv6, is_ipv6 ? "]" : ":");
	struct in_addr v4;
	struct in6_addr v6;

	if (length >= sizeof(name))
		return false;
	strlcpy(name, host + is_ipv6, length + 1);
	if (is_ipv6)
		return inet_pton(AF_INET6, name, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
	return pg_strcasecmp(name, "localhost") == 0 ||
		(inet_pton(AF_INET, name, &v4) == 1 && ntohl(v4.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET);
}

/* Any client can cause this message, so it is not repeated.  NULL means that the file is in order again. */
static void
log_fault_of_file(const char *fault)
{
	static char logged[QDB_REASON_SIZE];

	if (fault != NULL && strncmp(fault, logged, sizeof(logged) - 1) != 0)
		ereport(LOG, (errmsg("[http] could not use \"%s\" as quantadb.monitor_token_file: %s",
							 qdb_monitor_token_file, fault)));
	strlcpy(logged, fault != NULL ? fault : "", sizeof(logged));
}

/* The file is read every time, so that a token is accepted or refused as soon as the file has changed. */
static bool
is_in_token_file(const char *bearer)
{
	char		text[MAX_FILE_SIZE + 1];
	const char *fault = NULL;
	char	   *rest = text;
	bool		found = false;
	ssize_t		size;

	if (qdb_monitor_token_file[0] == '\0')
		return false;
	size = qdb_read_file(qdb_monitor_token_file, text, sizeof(text));
	if (size < 0 || size > MAX_FILE_SIZE)
	{
		log_fault_of_file(strerror(size < 0 ? errno : EFBIG));
		return false;
	}
	text[size] = '\0';
	for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
	{
		size_t		length;
		const char *token = qdb_trim(line, &length);

		if (length >= MIN_TOKEN_LENGTH)
			found |= length == strlen(bearer) && qdb_same_bytes((const uint8 *) token, (const uint8 *) bearer, length);
		else if (length > 0)
			fault = psprintf("ignoring a line of fewer than %d characters", MIN_TOKEN_LENGTH);
	}
	explicit_bzero(text, sizeof(text));
	log_fault_of_file(fault);
	return found;
}

static bool
is_of_joiner(const char *bearer)
{
	QdbTokenText text;
	QdbToken	token = {0};

	if (!qdb_token_parse(bearer, &text) || !text.join || !qdb_hash_secret(text.secret, token.secret_hash))
		return false;
	qdb_foreach_feature(feature)
	{
		if (feature->knows_joiner != NULL && feature->knows_joiner(&text))
			return true;
	}
	token.id = text.id;
	return qdb_find_token(qdb_copy_state(), &token, qdb_unix_us()) != NULL;
}

/* Returns NULL if the request has no bearer token. */
static const char *
find_bearer(const QdbHttpRequest *request)
{
	static const char scheme[] = "Bearer ";
	const char *token;
	size_t		length;

	if (request->authorization == NULL || pg_strncasecmp(request->authorization, scheme, strlen(scheme)) != 0)
		return NULL;
	token = qdb_trim(request->authorization + strlen(scheme), &length);
	return pnstrdup(token, length);
}

/* Fills who with the holder's description, or with the reason why the result is QDB_API_NONE. */
static QdbApiRole
find_role(const QdbHttpRequest *request, char *who, size_t who_size)
{
	const char *bearer = find_bearer(request);
	QdbApiRole	role;

	if (request->member != NULL)
	{
		strlcpy(who, request->member, who_size);
		return QDB_API_ADMIN;
	}
	if (bearer == NULL)
	{
		strlcpy(who, "no bearer token was provided", who_size);
		return QDB_API_NONE;
	}
	role = qdb_api_token_check(bearer, request->method == QDB_METHOD_GET, who, who_size);
	return role == QDB_API_NONE && is_in_token_file(bearer) ? QDB_API_MONITOR : role;
}

bool
qdb_may_read(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbHttpRoute *route)
{
	char		why[QDB_REASON_SIZE];

	if (request->local || route->access == QDB_ACCESS_ANYONE || find_role(request, why, sizeof(why)) != QDB_API_NONE)
		return true;
	if (route->often || route->access == QDB_ACCESS_BRIEF)
	{
		answer->brief = true;
		return true;
	}
	if (route->access == QDB_ACCESS_JOINER && find_bearer(request) != NULL && is_of_joiner(find_bearer(request)))
		return true;
	qdb_answer_error(answer, 401, "not authorized", why,
					 "Send \"Authorization: Bearer TOKEN\" with a token from quantadb_api_token(), or use localhost.");
	answer->challenge = true;
	return false;
}

bool
qdb_authorize(const QdbHttpRequest *request, QdbHttpAnswer *answer, char *who, size_t who_size)
{
	QdbApiRole	role = find_role(request, who, who_size);

	if (role == QDB_API_ADMIN)
		return true;
	if (role == QDB_API_NONE)
	{
		qdb_answer_error(answer, 401, "not authorized", who,
						 "Send \"Authorization: Bearer TOKEN\" with a token from quantadb_api_token('admin').");
		answer->challenge = true;
		return false;
	}
	qdb_answer_error(answer, 403, "permission denied", "The token has a read-only role.",
					 "Use a token with role \"admin\".");
	return false;
}
