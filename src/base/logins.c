/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Check the clients logged in to this server against another member's
 *		pg_hba.conf.
 *
 * A client is reported as refused only if that is certain.  A rule that
 * depends on TLS, groups, regular expressions or host names may or may not
 * match, and is resolved in the client's favor.
 *
 *-------------------------------------------------------------------------
 */
#include "base/configs.h"

#include <arpa/inet.h>

#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/shmem.h"

/*
 * One entry per backend PGPROC, valid while the PGPROC has this pid.
 * Protected by state_lock.
 */
typedef struct Login
{
	pid_t		pid;
	char		database[NAMEDATALEN];
	char		user[NAMEDATALEN];
	int			family;
	uint8		address[16];
} Login;

typedef enum Match
{
	MATCH_NO,
	MATCH_MAYBE,
	MATCH_YES
} Match;

static Login *logins = NULL;

Size
qdb_logins_size(void)
{
	return mul_size(MaxBackends, sizeof(Login));
}

void
qdb_logins_startup(void)
{
	bool		found;

	logins = ShmemInitStruct("quantadb logins", qdb_logins_size(), &found);
	if (!found)
		memset(logins, 0, qdb_logins_size());
}

/* Unix-socket clients are ignored, since they cannot follow the primary to another machine. */
void
qdb_note_login(const Port *port)
{
	int			number = (int) (MyProc - ProcGlobal->allProcs);
	Login		login = {.pid = MyProcPid,.family = port->raddr.addr.ss_family};

	if (logins == NULL || number >= MaxBackends)
		return;
	if (login.family == AF_INET)
		memcpy(login.address, &((const struct sockaddr_in *) &port->raddr.addr)->sin_addr, 4);
	else if (login.family == AF_INET6)
		memcpy(login.address, &((const struct sockaddr_in6 *) &port->raddr.addr)->sin6_addr, 16);
	else
		login.pid = 0;
	strlcpy(login.database, port->database_name, sizeof(login.database));
	strlcpy(login.user, port->user_name, sizeof(login.user));

	/*
	 * Each backend writes only its own entry, so the readers take the lock
	 * exclusively.
	 */
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	logins[number] = login;
	LWLockRelease(qdb_shared->state_lock);
}

static Match
match_names(char *list, const char *name)
{
	Match		match = MATCH_NO;
	char	   *save = NULL;

	for (const char *word = strtok_r(list, ",", &save); word != NULL; word = strtok_r(NULL, ",", &save))
	{
		if (strcmp(word, "all") == 0 || strcmp(word, name) == 0)
			return MATCH_YES;
		if (word[0] == '+' || word[0] == '/' || strncmp(word, "same", 4) == 0)
			match = MATCH_MAYBE;
	}
	return match;
}

static Match
match_address(char *text, const Login *login)
{
	char	   *slash = strchr(text, '/');
	int			family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET;
	uint8		network[16];
	int			bits;

	if (strcmp(text, "all") == 0)
		return MATCH_YES;
	if (slash == NULL)
		return MATCH_MAYBE;
	*slash = '\0';
	bits = atoi(slash + 1);
	if (inet_pton(family, text, network) != 1 || bits < 0 || bits > (family == AF_INET ? 32 : 128))
		return MATCH_MAYBE;
	if (family != login->family)
		return MATCH_NO;
	for (int i = 0; i < bits; i++)
	{
		if (((network[i / 8] ^ login->address[i / 8]) & (0x80 >> i % 8)) != 0)
			return MATCH_NO;
	}
	return MATCH_YES;
}

/* Modifies the rule by splitting it into fields. */
static Match
match_rule(char *rule, const Login *login, bool *rejects)
{
	char	   *fields[6] = {NULL};
	char	   *save = NULL;
	Match		matches[4];
	Match		least = MATCH_YES;
	int			n = 0;

	for (char *field = strtok_r(rule, " ", &save); field != NULL && n < lengthof(fields); field = strtok_r(NULL, " ", &save))
		fields[n++] = field;
	if (n < 5 || strcmp(fields[0], "local") == 0)
		return MATCH_NO;
	*rejects = strcmp(fields[n - 1], "reject") == 0;
	matches[0] = strcmp(fields[0], "host") == 0 ? MATCH_YES : MATCH_MAYBE;
	matches[1] = match_names(fields[1], login->database);
	matches[2] = match_names(fields[2], login->user);
	matches[3] = match_address(fields[3], login);
	for (int i = 0; i < lengthof(matches); i++)
		least = Min(least, matches[i]);
	return least;
}

/* "rules" points to the first rule line of a configuration. */
static bool
is_refused(const char *rules, const Login *login)
{
	QdbConfigItem item;

	while (qdb_config_next(&rules, &item))
	{
		bool		rejects = false;
		Match		match = match_rule(item.value, login, &rejects);

		if (match == MATCH_YES || (match == MATCH_MAYBE && !rejects))
			return rejects;
	}
	return true;
}

bool
qdb_find_refused_login(const char *config, char *who, size_t size)
{
	const char *rules = strstr(config, "\n" QDB_CONFIG_RULE "\t");
	Login	   *copy;
	bool		found = false;

	if (rules == NULL)
		return false;
	copy = palloc(qdb_logins_size());
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	memcpy(copy, logins, qdb_logins_size());
	LWLockRelease(qdb_shared->state_lock);
	for (int i = 0; i < MaxBackends && !found; i++)
	{
		char		address[INET6_ADDRSTRLEN] = "";

		found = copy[i].pid != 0 && BackendPidGetProc(copy[i].pid) == &ProcGlobal->allProcs[i] && is_refused(rules + 1, &copy[i]);
		if (found)
			snprintf(who, size, "user \"%s\" on database \"%s\" from %s", copy[i].user, copy[i].database,
					 inet_ntop(copy[i].family, copy[i].address, address, sizeof(address)));
	}
	pfree(copy);
	return found;
}
