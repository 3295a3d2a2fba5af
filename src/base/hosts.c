/*-------------------------------------------------------------------------
 *
 * hosts.c
 *		Resolve host names without blocking on a name server.
 *
 * getaddrinfo() blocks until the resolver times out, by default after ten
 * seconds, while a lease lasts less than one.  Each lookup therefore runs in a
 * thread.  The thread touches only its entry in lookups[], never PostgreSQL's
 * state.  It blocks all signals, because the server's handlers must run in the
 * main thread.
 *
 * glibc's getaddrinfo_a() would do the same, but it bypasses replacements of
 * getaddrinfo() such as nss_wrapper, and other C libraries lack it.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <sys/un.h>

#include "lib/stringinfo.h"

#include "base/hosts.h"

#define HOSTS_FILE			QDB_DIR "/hosts"
#define MAX_LOOKUPS			(2 * QDB_MAX_MEMBERS)
#define FRESH_US			INT64CONST(500000)	/* minimum time between
												 * lookups of a name */
#define STORE_US			INT64CONST(5000000)

typedef struct Lookup
{
	char		host[QDB_HOST_SIZE];	/* empty: unused */
	bool		running;		/* a thread is using the entry */
	int			error;			/* EAI_* code of the last lookup, or 0 */
	int64		answered_us;	/* 0: never */
	QdbAddresses found;			/* result of the last successful lookup */
	uint32		failures;		/* failed connection attempts; selects the
								 * address */
	struct sockaddr_storage first;	/* first address of the list that
									 * "failures" refers to */
} Lookup;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;	/* guards lookups */
static Lookup lookups[MAX_LOOKUPS];

void
qdb_set_port(struct sockaddr_storage *address, int port)
{
	if (address->ss_family == AF_INET)
		((struct sockaddr_in *) address)->sin_port = htons(port);
	else
		((struct sockaddr_in6 *) address)->sin6_port = htons(port);
}

socklen_t
qdb_address_size(const struct sockaddr_storage *address)
{
	if (address->ss_family == AF_UNIX)
		return sizeof(struct sockaddr_un);
	return address->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

/* May run in a thread. */
static int
look_up(const char *host, int flags, QdbAddresses *found)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM,.ai_flags = flags};
	struct addrinfo *list = NULL;
	int			error = getaddrinfo(host, NULL, &hints, &list);

	found->n = 0;
	for (struct addrinfo *a = list; error == 0 && a != NULL && found->n < QDB_HOST_ADDRESSES; a = a->ai_next)
	{
		if (a->ai_family != AF_INET && a->ai_family != AF_INET6)
			continue;
		memset(&found->list[found->n], 0, sizeof(found->list[0]));
		memcpy(&found->list[found->n++], a->ai_addr, a->ai_addrlen);
	}
	if (list != NULL)
		freeaddrinfo(list);
	return error == 0 && found->n == 0 ? EAI_NONAME : error;
}

static void *
lookup_thread(void *arg)
{
	Lookup	   *entry = arg;
	QdbAddresses found;
	int			error = look_up(entry->host, 0, &found);

	pthread_mutex_lock(&mutex);
	entry->error = error;
	entry->answered_us = qdb_now_us();
	if (error == 0)
		entry->found = found;
	entry->running = false;
	pthread_mutex_unlock(&mutex);
	return NULL;
}

/* The caller holds the mutex. */
static void
start_lookup(Lookup *entry)
{
	pthread_t	thread;
	pthread_attr_t detached;
	sigset_t	all;
	sigset_t	before;

	sigfillset(&all);
	entry->running = true;
	pthread_attr_init(&detached);
	pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, &detached, lookup_thread, entry) != 0)
	{
		entry->running = false;
		entry->error = EAI_MEMORY;
		entry->answered_us = qdb_now_us();
	}
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&detached);
}

/*
 * Returns the entry for a host, recycling the oldest one if necessary, or NULL
 * if all entries are busy.
 */
static Lookup *
entry_of(const char *host)
{
	Lookup	   *spare = NULL;

	for (int i = 0; i < MAX_LOOKUPS; i++)
	{
		if (strcmp(lookups[i].host, host) == 0)
			return &lookups[i];
		if (!lookups[i].running && (spare == NULL || lookups[i].answered_us < spare->answered_us))
			spare = &lookups[i];
	}
	if (spare != NULL)
	{
		memset(spare, 0, sizeof(*spare));
		strlcpy(spare->host, host, sizeof(spare->host));
	}
	return spare;
}

static bool
same_address(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

/* Adds an address unless it is already in the list. */
static void
add_address(QdbAddresses *addresses, const struct sockaddr_storage *address)
{
	if (address->ss_family == 0 || addresses->n == QDB_HOST_ADDRESSES)
		return;
	for (int i = 0; i < addresses->n; i++)
	{
		if (same_address(&addresses->list[i], address))
			return;
	}
	addresses->list[addresses->n++] = *address;
}

/* Prefer IPv4: "localhost" listens on both families, but a peer might not. */
static void
add_answer(QdbAddresses *addresses, const QdbAddresses *answer)
{
	for (int i = 0; i < answer->n; i++)
	{
		if (answer->list[i].ss_family == AF_INET)
			add_address(addresses, &answer->list[i]);
	}
	for (int i = 0; i < answer->n; i++)
		add_address(addresses, &answer->list[i]);
}

/* Returns NULL if no member has used this name.  The caller holds state_lock. */
static QdbKnownHost *
known_host(const char *host)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (strcmp(qdb_shared->hosts[i].host, host) == 0)
			return &qdb_shared->hosts[i];
	}
	return NULL;
}

QdbLookup
qdb_find_host(const char *host, int patience_ms, QdbAddresses *found, const char **why)
{
	Lookup		copy = {.error = EAI_AGAIN};
	Lookup	   *entry;
	const QdbKnownHost *known;
	QdbKnownHost seen = {0};

	if (look_up(host, AI_NUMERICHOST, found) == 0)
		return QDB_LOOKUP_KNOWN;
	pthread_mutex_lock(&mutex);
	entry = entry_of(host);
	if (entry != NULL && !entry->running &&
		(entry->answered_us == 0 || qdb_now_us() - entry->answered_us > FRESH_US))
	{
		start_lookup(entry);
		for (int i = 0; i < patience_ms && entry->running; i++)
		{
			pthread_mutex_unlock(&mutex);
			pg_usleep(1000);
			pthread_mutex_lock(&mutex);
		}
	}
	if (entry != NULL)
		copy = *entry;
	pthread_mutex_unlock(&mutex);

	found->n = 0;
	if (qdb_shared != NULL)		/* the router is not attached to it */
	{
		LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
		known = known_host(host);
		if (known != NULL)
			seen = *known;
		LWLockRelease(qdb_shared->state_lock);
	}

	/*
	 * A name server can keep returning an old address.  So the address at
	 * which the member was last reached comes first, unless the member has
	 * since connected from a different one.
	 */
	if (seen.incoming_address.ss_family == 0 || same_address(&seen.incoming_address, &seen.reached))
		add_address(found, &seen.reached);
	add_answer(found, &copy.found);
	add_address(found, &seen.incoming_address);
	add_address(found, &seen.reached);
	if (found->n > 0)
		return QDB_LOOKUP_KNOWN;
	if (copy.running && copy.answered_us == 0)
		return QDB_LOOKUP_PENDING;
	*why = gai_strerror(copy.error);
	return QDB_LOOKUP_FAILED;
}

QdbLookup
qdb_next_address(const char *host, struct sockaddr_storage *address, const char **why)
{
	QdbAddresses found;
	QdbLookup	lookup = qdb_find_host(host, 0, &found, why);
	uint32		failures = 0;

	if (lookup != QDB_LOOKUP_KNOWN)
		return lookup;
	pthread_mutex_lock(&mutex);
	for (int i = 0; i < MAX_LOOKUPS; i++)
	{
		if (strcmp(lookups[i].host, host) != 0)
			continue;
		if (!same_address(&lookups[i].first, &found.list[0]))
			lookups[i].failures = 0;
		lookups[i].first = found.list[0];
		failures = lookups[i].failures;
	}
	pthread_mutex_unlock(&mutex);
	*address = found.list[failures % found.n];
	return lookup;
}

void
qdb_address_failed(const char *host)
{
	pthread_mutex_lock(&mutex);
	for (int i = 0; i < MAX_LOOKUPS; i++)
	{
		if (strcmp(lookups[i].host, host) == 0)
			lookups[i].failures++;
	}
	pthread_mutex_unlock(&mutex);
}

void
qdb_forget_failed_addresses(const char *host)
{
	pthread_mutex_lock(&mutex);
	for (int i = 0; i < MAX_LOOKUPS; i++)
	{
		if (strcmp(lookups[i].host, host) == 0)
			lookups[i].failures = 0;
	}
	pthread_mutex_unlock(&mutex);
}

/* ---- addresses shared by all processes of the server ---- */

/*
 * Returns the entry for a host, recycling the oldest one if necessary.  The
 * caller holds state_lock.
 */
static QdbKnownHost *
known_host_entry(const char *host)
{
	QdbKnownHost *place = known_host(host);

	if (place != NULL)
		return place;
	place = &qdb_shared->hosts[0];
	for (int i = 1; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_shared->hosts[i].noted_us < place->noted_us)
			place = &qdb_shared->hosts[i];
	}
	memset(place, 0, sizeof(*place));
	strlcpy(place->host, host, sizeof(place->host));
	place->noted_us = 1;
	return place;
}

void
qdb_note_host(const char *host, const struct sockaddr_storage *address, bool reached)
{
	struct sockaddr_storage plain = *address;
	struct sockaddr_storage *noted;
	QdbKnownHost *known;
	QdbAddresses numeric;

	if (host[0] == '\0' || (address->ss_family != AF_INET && address->ss_family != AF_INET6) ||
		look_up(host, AI_NUMERICHOST, &numeric) == 0)
		return;
	qdb_set_port(&plain, 0);
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	known = known_host_entry(host);
	known->noted_us = qdb_now_us();
	noted = reached ? &known->reached : &known->incoming_address;
	if (!same_address(noted, &plain))
	{
		*noted = plain;
		qdb_shared->hosts_changed = true;
	}

	/*
	 * The source address of a connection need not be one that the member
	 * listens on, so it is only a guess until the member is reached.
	 */
	if (reached)
		memset(&known->incoming_address, 0, sizeof(known->incoming_address));
	LWLockRelease(qdb_shared->state_lock);
}

/*
 * Each line has an address, a space and a host name.  Invalid lines are
 * skipped, and those names are resolved normally.
 */
void
qdb_hosts_load(void)
{
	FILE	   *file = fopen(HOSTS_FILE, "r");
	char		line[INET6_ADDRSTRLEN + QDB_HOST_SIZE + 2];

	while (file != NULL && fgets(line, sizeof(line), file) != NULL)
	{
		char	   *host = strchr(line, ' ');
		QdbKnownHost *known;
		QdbAddresses found;

		line[strcspn(line, "\n")] = '\0';
		if (host == NULL || host[1] == '\0' || strlen(host + 1) >= QDB_HOST_SIZE)
			continue;
		*host++ = '\0';
		if (look_up(line, AI_NUMERICHOST, &found) != 0)
			continue;
		known = known_host_entry(host);
		if (known->reached.ss_family == 0)
			known->reached = found.list[0];
		else
			known->incoming_address = found.list[0];
	}
	if (file != NULL)
		fclose(file);
}

static void
write_line(StringInfo text, const char *host, const struct sockaddr_storage *address)
{
	char		numeric[INET6_ADDRSTRLEN];

	if (address->ss_family != 0 &&
		getnameinfo((const struct sockaddr *) address, qdb_address_size(address), numeric, sizeof(numeric),
					NULL, 0, NI_NUMERICHOST) == 0)
		appendStringInfo(text, "%s %s\n", numeric, host);
}

void
qdb_hosts_tick(void)
{
	static int64 next_us = 0;
	StringInfoData text;

	if (!qdb_shared->hosts_changed || qdb_now_us() < next_us)
		return;
	next_us = qdb_now_us() + STORE_US;
	initStringInfo(&text);
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared->hosts_changed = false;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		write_line(&text, qdb_shared->hosts[i].host, &qdb_shared->hosts[i].reached);
		write_line(&text, qdb_shared->hosts[i].host, &qdb_shared->hosts[i].incoming_address);
	}
	LWLockRelease(qdb_shared->state_lock);

	/*
	 * A failure is logged.  Without the file, names must be resolved after a
	 * restart.
	 */
	(void) qdb_write_file(HOSTS_FILE, text.data, text.len);
}
