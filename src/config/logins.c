/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Check the clients logged in to this server against another member's
 *		pg_hba.conf.
 *
 * A client is reported as refused only if that is certain.  A rule that
 * depends on TLS or host names may or may not match, and is resolved in the
 * client's favor.  The coordinator cannot read catalogs, so each backend
 * records its role memberships at login.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include <arpa/inet.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_collation.h"
#include "common/hashfn.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "regex/regex.h"
#include "replication/walsender.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "storage/shmem.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/relcache.h"

#define MAX_ROLES		16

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
	bool		physical;		/* a physical replication connection */
	int			nroles;			/* more than MAX_ROLES: the list is incomplete */
	uint32		roles[MAX_ROLES];	/* hashed names of the user and its groups */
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

static uint32
hash_name(const char *name)
{
	return hash_bytes((const unsigned char *) name, strlen(name));
}

/* A role can have thousands of groups, all of which the system cache would load. */
static List *
append_groups(List *roles, Oid role)
{
	Relation	catalog = table_open(AuthMemRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_auth_members_member, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(role));
	scan = systable_beginscan(catalog, AuthMemMemRoleIndexId, criticalSharedRelcachesBuilt, NULL, 1, &key);
	while (list_length(roles) <= MAX_ROLES && HeapTupleIsValid(row = systable_getnext(scan)))
		roles = list_append_unique_oid(roles, ((Form_pg_auth_members) GETSTRUCT(row))->roleid);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return roles;
}

static void
note_roles(Login *login)
{
	Oid			user = get_role_oid(login->user, true);
	List	   *roles = OidIsValid(user) ? list_make1_oid(user) : NIL;

	for (int i = 0; i < Min(list_length(roles), MAX_ROLES); i++)
	{
		Oid			role = list_nth_oid(roles, i);
		const char *name = GetUserNameFromId(role, true);

		login->roles[i] = name != NULL ? hash_name(name) : 0;
		if (list_length(roles) <= MAX_ROLES)
			roles = append_groups(roles, role);
	}
	login->nroles = list_length(roles);
	list_free(roles);
}

/* Unix-socket clients are ignored, since they cannot follow the primary to another machine. */
void
qdb_note_login(const Port *port)
{
	int			number = (int) (MyProc - ProcGlobal->allProcs);
	Login		login = {.pid = MyProcPid,.family = port->raddr.addr.ss_family};

	qdb_remember_login_rule(port);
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
	login.physical = am_walsender && !am_db_walsender;
	if (login.pid != 0)
		note_roles(&login);

	/*
	 * Each backend writes only its own entry, so the readers take the lock
	 * exclusively.
	 */
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	logins[number] = login;
	LWLockRelease(qdb_shared->state_lock);
}

static Match
match_group(const char *group, const Login *login)
{
	uint32		hash = hash_name(group);

	for (int i = 0; i < Min(login->nroles, MAX_ROLES); i++)
	{
		if (login->roles[i] == hash)
			return MATCH_YES;
	}
	return login->nroles > MAX_ROLES ? MATCH_MAYBE : MATCH_NO;
}

/* A literal name, or a regular expression after a slash. */
static Match
match_name(const char *word, const char *name)
{
	pg_wchar   *text;
	regex_t		regex;
	Match		match = MATCH_MAYBE;

	if (strcmp(word, "/") == 0)
		return MATCH_MAYBE;		/* a name that describe.c could not send */
	if (word[0] != '/')
		return strcmp(word, "all") == 0 || strcmp(word, name) == 0 ? MATCH_YES : MATCH_NO;
	text = palloc((strlen(word) + strlen(name) + 1) * sizeof(pg_wchar));
	if (pg_regcomp(&regex, text, pg_mb2wchar(word + 1, text), REG_ADVANCED, C_COLLATION_OID) == REG_OKAY)
	{
		int			result = pg_regexec(&regex, text, pg_mb2wchar(name, text), 0, NULL, 0, NULL, 0);

		if (result == REG_OKAY || result == REG_NOMATCH)
			match = result == REG_OKAY ? MATCH_YES : MATCH_NO;
		pg_regfree(&regex);
	}
	pfree(text);
	return match;
}

static Match
match_user(const char *word, const Login *login)
{
	return word[0] == '+' ? match_group(word + 1, login) : match_name(word, login->user);
}

static Match
match_database(const char *word, const Login *login)
{
	bool		replication = strcmp(word, "replication") == 0;

	if (replication || login->physical)
		return replication && login->physical ? MATCH_YES : MATCH_NO;
	if (strcmp(word, "sameuser") == 0)
		return strcmp(login->database, login->user) == 0 ? MATCH_YES : MATCH_NO;
	if (strcmp(word, "samerole") == 0 || strcmp(word, "samegroup") == 0)
		return match_group(login->database, login);
	return match_name(word, login->database);
}

static Match
match_list(char *list, Match (*match_word) (const char *word, const Login *login), const Login *login)
{
	Match		best = MATCH_NO;
	char	   *save = NULL;

	for (const char *word = strtok_r(list, ",", &save); word != NULL; word = strtok_r(NULL, ",", &save))
	{
		Match		match = match_word(word, login);

		best = Max(best, match);
	}
	return best;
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
	matches[1] = match_list(fields[1], match_database, login);
	matches[2] = match_list(fields[2], match_user, login);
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
			snprintf(who, size, "user \"%s\" on database \"%s\" from %s", copy[i].user,
					 copy[i].physical ? "replication" : copy[i].database,
					 inet_ntop(copy[i].family, copy[i].address, address, sizeof(address)));
	}
	pfree(copy);
	return found;
}
