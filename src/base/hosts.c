/*-------------------------------------------------------------------------
 *
 * hosts.c
 *		Addresses of hosts, without ever waiting for a name server.
 *
 * getaddrinfo() blocks until the resolver gives up, by default for ten seconds, and
 * a lease lasts less than one.  So each look-up has a thread.  The thread touches
 * its entry of questions[] and nothing of PostgreSQL's; all signals are blocked in it,
 * because the server's handlers may only run in the process's own thread.
 *
 * glibc's getaddrinfo_a() would do the same, but it passes by what a
 * library such as nss_wrapper puts in getaddrinfo's place, and others lack it.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "lib/stringinfo.h"

#include "base/hosts.h"

#define HOSTS_FILE			QDB_DIR "/hosts"
#define MAX_QUESTIONS			(2 * QDB_MAX_MEMBERS)
#define FRESH_US			INT64CONST(500000)	/* an answer is not asked for
												 * again */
#define STORE_US			INT64CONST(5000000)

typedef struct Question
{
	char		host[QDB_HOST_SIZE];	/* empty: unused */
	bool		asked;			/* a thread is at it: the entry stays */
	int			error;			/* of the last answer, EAI_...; 0 good */
	int64		answered_us;	/* 0: never */
	QdbAddresses found;			/* by the last one that was good */
	uint32		failures;		/* of attempts to connect: chooses the address */
	struct sockaddr_storage first;	/* of the list that failures refers to */
} Question;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;	/* guards questions */
static Question questions[MAX_QUESTIONS];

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
ask(void *arg)
{
	Question   *question = arg;
	QdbAddresses found;
	int			error = look_up(question->host, 0, &found);

	pthread_mutex_lock(&mutex);
	question->error = error;
	question->answered_us = qdb_now_us();
	if (error == 0)
		question->found = found;
	question->asked = false;
	pthread_mutex_unlock(&mutex);
	return NULL;
}

/* Under the mutex. */
static void
start_asking(Question *question)
{
	pthread_t	thread;
	pthread_attr_t detached;
	sigset_t	all;
	sigset_t	before;

	sigfillset(&all);
	question->asked = true;
	pthread_attr_init(&detached);
	pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&thread, &detached, ask, question) != 0)
	{
		question->asked = false;
		question->error = EAI_MEMORY;
		question->answered_us = qdb_now_us();
	}
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&detached);
}

/* The entry of a host, if need be that which was answered longest ago; NULL: all are being asked for. */
static Question *
entry_of(const char *host)
{
	Question   *spare = NULL;

	for (int i = 0; i < MAX_QUESTIONS; i++)
	{
		if (strcmp(questions[i].host, host) == 0)
			return &questions[i];
		if (!questions[i].asked && (spare == NULL || questions[i].answered_us < spare->answered_us))
			spare = &questions[i];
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

/* Adds an address that is not among them yet. */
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

/* IPv4 first: "localhost" listens on both, a peer's name may not. */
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

/* Under state_lock; NULL: no member has gone by this name. */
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
	Question	copy = {.error = EAI_AGAIN};
	Question   *question;
	const QdbKnownHost *known;
	QdbKnownHost seen = {0};

	if (look_up(host, AI_NUMERICHOST, found) == 0)
		return QDB_LOOKUP_KNOWN;
	pthread_mutex_lock(&mutex);
	question = entry_of(host);
	if (question != NULL && !question->asked &&
		(question->answered_us == 0 || qdb_now_us() - question->answered_us > FRESH_US))
	{
		start_asking(question);
		for (int i = 0; i < patience_ms && question->asked; i++)
		{
			pthread_mutex_unlock(&mutex);
			pg_usleep(1000);
			pthread_mutex_lock(&mutex);
		}
	}
	if (question != NULL)
		copy = *question;
	pthread_mutex_unlock(&mutex);

	found->n = 0;
	if (qdb_shared != NULL)		/* the router has none */
	{
		LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
		known = known_host(host);
		if (known != NULL)
			seen = *known;
		LWLockRelease(qdb_shared->state_lock);
	}

	/*
	 * A name server may go on giving an old address, so the one at which the
	 * member was reached comes first, unless it has called from another
	 * since.
	 */
	if (seen.came_from.ss_family == 0 || same_address(&seen.came_from, &seen.reached))
		add_address(found, &seen.reached);
	add_answer(found, &copy.found);
	add_address(found, &seen.came_from);
	add_address(found, &seen.reached);
	if (found->n > 0)
		return QDB_LOOKUP_KNOWN;
	if (copy.asked && copy.answered_us == 0)
		return QDB_LOOKUP_WAITS;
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
	for (int i = 0; i < MAX_QUESTIONS; i++)
	{
		if (strcmp(questions[i].host, host) != 0)
			continue;
		if (!same_address(&questions[i].first, &found.list[0]))
			questions[i].failures = 0;
		questions[i].first = found.list[0];
		failures = questions[i].failures;
	}
	pthread_mutex_unlock(&mutex);
	*address = found.list[failures % found.n];
	return lookup;
}

void
qdb_address_failed(const char *host)
{
	pthread_mutex_lock(&mutex);
	for (int i = 0; i < MAX_QUESTIONS; i++)
	{
		if (strcmp(questions[i].host, host) == 0)
			questions[i].failures++;
	}
	pthread_mutex_unlock(&mutex);
}

/* ---- what all processes of the server know ---- */

/* Under state_lock: the entry of a host, if need be that which was noted longest ago. */
static QdbKnownHost *
place_for(const char *host)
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
	known = place_for(host);
	known->noted_us = qdb_now_us();
	noted = reached ? &known->reached : &known->came_from;
	if (!same_address(noted, &plain))
	{
		*noted = plain;
		qdb_shared->hosts_changed = true;
	}

	/*
	 * Where it came from need not be where it listens: only a guess until it
	 * is reached.
	 */
	if (reached)
		memset(&known->came_from, 0, sizeof(known->came_from));
	LWLockRelease(qdb_shared->state_lock);
}

/* A line each: address, blank, host.  What cannot be read is left out: the name is looked up then. */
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
		known = place_for(host);
		if (known->reached.ss_family == 0)
			known->reached = found.list[0];
		else
			known->came_from = found.list[0];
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
		write_line(&text, qdb_shared->hosts[i].host, &qdb_shared->hosts[i].came_from);
	}
	LWLockRelease(qdb_shared->state_lock);

	/*
	 * Logged where it fails; without the file names have to be looked up
	 * after a restart.
	 */
	(void) qdb_write_file(HOSTS_FILE, text.data, text.len);
}
