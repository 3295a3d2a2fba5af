/*-------------------------------------------------------------------------
 *
 * accounts.c
 *		Count the sessions of each role and database, and refuse a login that exceeds a limit.
 *
 * PostgreSQL applies CONNECTION LIMIT to backends, which released sessions do not have.  So the backend of a
 * login reports the limits, and the router applies them to its sessions.  Only authenticated clients are counted.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#include <sys/resource.h>

#include "common/hashfn.h"
#include "utils/hsearch.h"

/* For the router's own files, and for telling clients that no others are left. */
#define RESERVED_FILES	64

static HTAB *roles = NULL;
static HTAB *databases = NULL;
static uint32 nsessions = 0;

/* Like the server, uses the last value of a parameter, and truncates it.  The rest of each name is zeroed. */
void
qdb_read_names(const QdbSession *session, char *user, char *database)
{
	QdbBytes	parameters = qdb_buffer_bytes(&session->parameters);
	const char *given_user = "";
	const char *given_database = "";
	const char *name;
	const char *value;

	while ((name = qdb_take_string(&parameters)) != NULL && (value = qdb_take_string(&parameters)) != NULL)
	{
		if (strcmp(name, "user") == 0)
			given_user = value;
		else if (strcmp(name, "database") == 0)
			given_database = value;
	}
	memset(user, 0, NAMEDATALEN);
	memset(database, 0, NAMEDATALEN);
	strlcpy(user, given_user, NAMEDATALEN);
	strlcpy(database, given_database[0] != '\0' ? given_database : given_user, NAMEDATALEN);
}

uint32
qdb_hash_names(const QdbSession *session)
{
	char		names[2][NAMEDATALEN];

	qdb_read_names(session, names[0], names[1]);
	return hash_bytes((const unsigned char *) names, sizeof(names));
}

bool
qdb_take_connection_limits(QdbSession *session, QdbBytes parameter)
{
	QdbLogin   *login = &session->login;
	const char *name = qdb_take_string(&parameter);
	const char *value = qdb_take_string(&parameter);

	if (value == NULL || strcmp(name, QDB_LIMITS_PARAMETER) != 0)
		return false;
	login->has_limits = sscanf(value, "%d %d", &login->role_limit, &login->database_limit) == 2;
	return true;
}

static QdbAccount *
enter(HTAB **accounts, const char *name, bool read_only)
{
	HASHCTL		layout = {.keysize = NAMEDATALEN,.entrysize = sizeof(QdbAccount)};
	QdbAccount *account;
	bool		found;

	if (*accounts == NULL)
		*accounts = hash_create("quantadb router accounts", 16, &layout, HASH_ELEM | HASH_BLOBS);
	account = hash_search(*accounts, name, HASH_ENTER, &found);
	if (!found)
		account->bytes = account->transcript_bytes = account->sessions[false] = account->sessions[true] = 0;
	account->sessions[read_only]++;
	return account;
}

static void
leave(HTAB *accounts, QdbAccount *account, bool read_only)
{
	account->sessions[read_only]--;
	if (account->sessions[false] + account->sessions[true] == 0)
		(void) hash_search(accounts, account->name, HASH_REMOVE, NULL);
}

/* PostgreSQL's limit is for one server, and read-only sessions are spread over all replicas. */
static bool
exceeds(const QdbSession *session, const QdbAccount *account, int limit)
{
	int64		servers = 0;

	for (uint32 i = 0; session->read_only && i < qdb_router_state.state.nmembers; i++)
		servers += qdb_router_state.routes[i].replica;
	return session->login.has_limits && limit >= 0 && account->sessions[session->read_only] > limit * Max(servers, 1);
}

static void
refuse_for_limit(QdbSession *session, const char *kind, const QdbAccount *account)
{
	char		message[64 + NAMEDATALEN];

	snprintf(message, sizeof(message), "too many connections for %s \"%s\"", kind, account->name);
	qdb_refuse_session(session, "53300", message, "The limit includes sessions whose backend has been released.",
					   "Close unused connections or increase the CONNECTION LIMIT.");
}

int64
qdb_count_spare_files(void)
{
	struct rlimit files = {.rlim_cur = RLIM_INFINITY};

	(void) getrlimit(RLIMIT_NOFILE, &files);
	return (int64) Min(files.rlim_cur, PG_INT32_MAX) - RESERVED_FILES - nsessions - qdb_nsplit_links -
		qdb_nshared_links - qdb_class_counts[QDB_CLASS_LINKED] - qdb_class_counts[QDB_CLASS_DISPLACED];
}

bool
qdb_check_max_connections(QdbSession *session)
{
	if (nsessions >= qdb_router_max_connections)
		qdb_refuse_session(session, "53300", "the router has too many clients", NULL,
						   "Close unused connections or increase quantadb.router_max_connections.");
	else if (qdb_count_spare_files() < 0)
		qdb_refuse_session(session, "53300", "the router is out of file descriptors", NULL,
						   "Close unused connections or increase the server's hard limit on open files.");
	return session->stage < QDB_CLIENT_CLOSING;
}

bool
qdb_join_accounts(QdbSession *session)
{
	char		user[NAMEDATALEN];
	char		database[NAMEDATALEN];

	if (!qdb_check_max_connections(session))
		return false;
	qdb_read_names(session, user, database);
	qdb_uncharge_session(session);
	session->role = enter(&roles, user, session->read_only);
	session->database_account = enter(&databases, database, session->read_only);
	nsessions++;
	if (exceeds(session, session->role, session->login.role_limit))
		refuse_for_limit(session, "role", session->role);
	else if (exceeds(session, session->database_account, session->login.database_limit))
		refuse_for_limit(session, "database", session->database_account);
	else if (qdb_role_crowds_others(session->role))
		qdb_refuse_session(session, "53200", "the router has no memory for another session of this role", NULL,
						   QDB_MEMORY_HINT);
	return session->role != NULL;
}

void
qdb_leave_accounts(QdbSession *session)
{
	if (session->role == NULL)
		return;
	qdb_uncharge_session(session);
	leave(roles, session->role, session->read_only);
	leave(databases, session->database_account, session->read_only);
	session->role = session->database_account = NULL;
	nsessions--;
}
