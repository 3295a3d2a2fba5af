/*-------------------------------------------------------------------------
 *
 * lockout.c
 *		Keep a change of pg_hba.conf from locking out the superuser who makes it.
 *
 * A session on a Unix socket is safe, because the local rules do not change.  For
 * a TCP session, every rule that might match must accept the credentials that it
 * logged in with, up to a rule that matches for certain.  Host names, regular
 * expressions, samenet and samehost are uncertain: they can give another result
 * on another member.  PostgreSQL's own matching works only during a login.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "libpq/hba.h"
#include "libpq/ifaddr.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/memutils.h"

#include "config/config.h"
#include "router/backend/routed.h"

typedef enum Match
{
	MATCH_NO,
	MATCH_MAYBE,
	MATCH_YES
} Match;

typedef struct Admission
{
	bool		decided;
	const char *obstacle;		/* a rule that could refuse the session */
} Admission;

/* The rule that admitted this session.  The server frees its own copy. */
static UserAuth login_method = uaImplicitReject;
static const char *login_line = "";
static bool login_ssl = false;

void
qdb_remember_login_rule(const Port *port)
{
	static char *copy = NULL;

	if (port->hba == NULL)
		return;
	login_method = port->hba->auth_method;
	login_ssl = port->ssl_in_use && !qdb_client_lacks_tls;
	if (copy != NULL)
		pfree(copy);
	login_line = copy = MemoryContextStrdup(TopMemoryContext, port->hba->rawline != NULL ? port->hba->rawline : "");
}

static bool
is_keyword(const AuthToken *token, const char *keyword)
{
	return !token->quoted && strcmp(token->string, keyword) == 0;
}

static Match
match_group(const char *group)
{
	Oid			user = get_role_oid(MyProcPort->user_name, true);
	Oid			role = get_role_oid(group, true);

	return OidIsValid(user) && OidIsValid(role) && is_member_of_role_nosuper(user, role) ? MATCH_YES : MATCH_NO;
}

static Match
match_name(const AuthToken *token, const char *name)
{
	if (token->string[0] == '/')
		return MATCH_MAYBE;
	return is_keyword(token, "all") || strcmp(token->string, name) == 0 ? MATCH_YES : MATCH_NO;
}

static Match
match_user(const AuthToken *token)
{
	return !token->quoted && token->string[0] == '+' ? match_group(token->string + 1) : match_name(token, MyProcPort->user_name);
}

static Match
match_database(const AuthToken *token)
{
	if (is_keyword(token, "replication"))
		return MATCH_NO;
	if (is_keyword(token, "sameuser"))
		return strcmp(MyProcPort->database_name, MyProcPort->user_name) == 0 ? MATCH_YES : MATCH_NO;
	if (is_keyword(token, "samerole") || is_keyword(token, "samegroup"))
		return match_group(MyProcPort->database_name);
	return match_name(token, MyProcPort->database_name);
}

static Match
match_any(const List *tokens, Match (*match_token) (const AuthToken *token))
{
	Match		best = MATCH_NO;

	for (int i = 0; i < list_length(tokens); i++)
	{
		Match		match = match_token(list_nth(tokens, i));

		best = Max(best, match);
	}
	return best;
}

static Match
match_connection(const HbaLine *line)
{
	const struct sockaddr_storage *client = &MyProcPort->raddr.addr;

	if (line->conntype == ctLocal || (line->conntype == ctHostSSL && !login_ssl) || (line->conntype == ctHostNoSSL && login_ssl))
		return MATCH_NO;
	if (line->ip_cmp_method == ipCmpMask && line->hostname == NULL &&
		(client->ss_family != line->addr.ss_family || !pg_range_sockaddr(client, &line->addr, &line->mask)))
		return MATCH_NO;
	if (line->conntype == ctHostGSS || line->conntype == ctHostNoGSS || line->hostname != NULL ||
		line->ip_cmp_method == ipCmpSameHost || line->ip_cmp_method == ipCmpSameNet)
		return MATCH_MAYBE;
	return MATCH_YES;
}

/* With other methods and with certificates, the rule's options decide too. */
static bool
accepts_credentials(const HbaLine *line)
{
	if (strcmp(line->rawline, login_line) == 0)
		return true;
	if (line->clientcert != clientCertOff)
		return false;
	return line->auth_method == uaTrust ||
		(line->auth_method == login_method && (login_method == uaSCRAM || login_method == uaMD5 || login_method == uaPassword));
}

static void
consider_rule(const HbaLine *line, void *arg)
{
	Admission  *admission = arg;
	Match		connection = match_connection(line);
	Match		database = match_any(line->databases, match_database);
	Match		user = match_any(line->roles, match_user);
	Match		match = Min(connection, Min(database, user));

	if (admission->decided || match == MATCH_NO)
		return;
	if (!accepts_credentials(line))
		admission->obstacle = pstrdup(line->rawline);

	/* The rule that admitted this session is known to match it. */
	admission->decided = admission->obstacle != NULL || match == MATCH_YES || strcmp(line->rawline, login_line) == 0;
}

void
qdb_require_admission(const char *rules)
{
	bool		by_tcp = MyProcPort != NULL && MyProcPort->raddr.addr.ss_family != AF_UNIX;
	Admission	admission = {0};

	qdb_validate_rules(rules, by_tcp ? consider_rule : NULL, &admission);
	if (by_tcp && (!admission.decided || admission.obstacle != NULL))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
				 errmsg("the new rules could lock out user \"%s\" on database \"%s\" from %s",
						MyProcPort->user_name, MyProcPort->database_name, MyProcPort->remote_host),
				 admission.obstacle != NULL ?
				 errdetail("Rule \"%s\" may apply to this session, and does not accept the way it logged in.", admission.obstacle) :
				 errdetail("No rule matches this session for certain."),
				 errhint("Keep the rule that admitted this session, or make the call through a Unix-domain socket.")));
}
