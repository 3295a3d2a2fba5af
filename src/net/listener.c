/*-------------------------------------------------------------------------
 *
 * listener.c
 *		Accept connections and let them wait, within bounds, until they have
 *		shown who they are.
 *
 * One epoll descriptor holds the listeners and all that wait, so that the
 * worker's own wait set need not change with each of them.
 *
 *-------------------------------------------------------------------------
 */
#include "net/listener.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define MAX_LISTENERS		8
#define MAX_WAITING			256
#define MAX_PER_ADDRESS		64
#define MAX_RAW_PER_ADDRESS 128 /* as many as are served */
#define ACCEPTS_PER_TURN	64
#define TURN_US				INT64CONST(10000)
#define DEADLINE_US			INT64CONST(5000000)
#define LISTEN_AGAIN_US		INT64CONST(5000000)

typedef struct Waiting
{
	int			fd;				/* -1: place is free */
	QdbChannel *channel;		/* NULL for RAW */
	int64		since_us;
	uint32		events;
	struct sockaddr_storage address;
	socklen_t	address_length;
} Waiting;

struct QdbListener
{
	QdbListenerKind kind;
	const char *addresses;
	int			port;
	bool		complete;		/* all of them are listened on */
	int64		listened_us;	/* when that was tried */
	int			epoll_fd;
	int			nlisteners;
	int			listeners[MAX_LISTENERS];
	int			nused;			/* all later entries of waiting are free */
	Waiting		waiting[MAX_WAITING];
};

/* Listens on what is missing, and watches for connections there. */
static void
listen_more(QdbListener *door, char *why)
{
	int			before = door->nlisteners;

	door->complete = qdb_listen(door->addresses, door->port, door->listeners, &door->nlisteners, MAX_LISTENERS, why);
	door->listened_us = qdb_now_us();
	for (int i = before; i < door->nlisteners; i++)
	{
		struct epoll_event event = {.events = EPOLLIN,.data.u32 = MAX_WAITING + i};

		if (epoll_ctl(door->epoll_fd, EPOLL_CTL_ADD, door->listeners[i], &event) == 0)
			continue;
		snprintf(why, QDB_REASON_SIZE, "could not wait for connections: %s", strerror(errno));
		while (door->nlisteners > i)
			close(door->listeners[--door->nlisteners]);
	}
}

QdbListener *
qdb_listener_open(const char *addresses, int port, QdbListenerKind kind, char *why)
{
	QdbListener *door = calloc(1, sizeof(QdbListener));

	if (door == NULL)
	{
		strlcpy(why, "out of memory", QDB_REASON_SIZE);
		return NULL;
	}
	door->kind = kind;
	door->addresses = addresses;
	door->port = port;
	for (int i = 0; i < MAX_WAITING; i++)
		door->waiting[i].fd = -1;
	door->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (door->epoll_fd < 0)
		snprintf(why, QDB_REASON_SIZE, "could not create an epoll descriptor: %s", strerror(errno));
	else
		listen_more(door, why);
	if (door->nlisteners > 0)
		return door;
	qdb_listener_close(door);
	return NULL;
}

void
qdb_listener_describe(const QdbListener *door, char *text, size_t size)
{
	text[0] = '\0';
	for (int i = 0; i < door->nlisteners; i++)
	{
		struct sockaddr_storage address;
		socklen_t	length = sizeof(address);
		char		host[NI_MAXHOST];
		size_t		used = strlen(text);

		if (getsockname(door->listeners[i], (struct sockaddr *) &address, &length) == 0 &&
			getnameinfo((struct sockaddr *) &address, length, host, sizeof(host), NULL, 0, NI_NUMERICHOST) == 0)
			snprintf(text + used, size - used, "%s%s", used > 0 ? ", " : "", host);
	}
}

/* Closing a socket takes it out of the epoll set. */
static void
turn_away(Waiting *waiting)
{
	if (waiting->channel != NULL)
		qdb_channel_close(waiting->channel);
	else if (waiting->fd >= 0)
		close(waiting->fd);
	waiting->channel = NULL;
	waiting->fd = -1;
}

void
qdb_listener_close(QdbListener *door)
{
	if (door == NULL)
		return;
	for (int i = 0; i < MAX_WAITING; i++)
		turn_away(&door->waiting[i]);
	for (int i = 0; i < door->nlisteners; i++)
		close(door->listeners[i]);
	if (door->epoll_fd >= 0)
		close(door->epoll_fd);
	free(door);
}

int
qdb_listener_fd(const QdbListener *door)
{
	return door->epoll_fd;
}

bool
qdb_same_client(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
	if (a->ss_family != b->ss_family)
		return false;
	if (a->ss_family == AF_INET)
		return ((const struct sockaddr_in *) a)->sin_addr.s_addr ==
			((const struct sockaddr_in *) b)->sin_addr.s_addr;
	/* A host has a whole /64. */
	return memcmp(&((const struct sockaddr_in6 *) a)->sin6_addr,
				  &((const struct sockaddr_in6 *) b)->sin6_addr, 8) == 0;
}

/* A free place, if need be that of the one that has waited longest. */
static Waiting *
find_place(QdbListener *door, const struct sockaddr_storage *address)
{
	Waiting    *spare = NULL;
	Waiting    *oldest = NULL;
	Waiting    *oldest_same = NULL;
	int			same = 0;

	for (int i = 0; i < MAX_WAITING; i++)
	{
		Waiting    *w = &door->waiting[i];

		if (w->fd < 0)
		{
			spare = spare != NULL ? spare : w;
			continue;
		}
		if (oldest == NULL || w->since_us < oldest->since_us)
			oldest = w;
		if (!qdb_same_client(&w->address, address))
			continue;
		same++;
		if (oldest_same == NULL || w->since_us < oldest_same->since_us)
			oldest_same = w;
	}
	if (same >= (door->kind == QDB_LISTENER_RAW ? MAX_RAW_PER_ADDRESS : MAX_PER_ADDRESS))
		spare = oldest_same;
	else if (spare == NULL)
		spare = oldest;
	turn_away(spare);
	door->nused = Max(door->nused, spare - door->waiting + 1);
	return spare;
}

static void
watch(QdbListener *door, Waiting *waiting, int operation, uint32 events)
{
	struct epoll_event event = {.events = events,.data.u32 = waiting - door->waiting};

	waiting->events = events;
	if (epoll_ctl(door->epoll_fd, operation, waiting->fd, &event) != 0)
		turn_away(waiting);
}

static uint32
wanted_events(const Waiting *waiting)
{
	return EPOLLIN |
		(waiting->channel != NULL && qdb_channel_wants_write(waiting->channel) ? EPOLLOUT : 0);
}

/* Accepts at least one pending connection, so that handshakes in progress cannot keep out new ones. */
static void
accept_some(QdbListener *door, int listener, int64 until_us)
{
	for (int i = 0; i < ACCEPTS_PER_TURN && (i == 0 || qdb_now_us() < until_us); i++)
	{
		struct sockaddr_storage address;
		socklen_t	length = sizeof(address);
		int			fd = accept4(listener, (struct sockaddr *) &address, &length,
								 SOCK_NONBLOCK | SOCK_CLOEXEC);
		Waiting    *waiting;

		if (fd < 0)
			return;
		waiting = find_place(door, &address);
		if (door->kind != QDB_LISTENER_RAW)
		{
			waiting->channel = qdb_channel_accepted(fd, door->kind == QDB_LISTENER_UNAUTHENTICATED);
			if (waiting->channel == NULL)
				continue;
		}
		waiting->fd = fd;
		waiting->since_us = qdb_now_us();
		waiting->address = address;
		waiting->address_length = length;
		watch(door, waiting, EPOLL_CTL_ADD, wanted_events(waiting));
	}
}

static void
drive(QdbListener *door, Waiting *waiting)
{
	if (waiting->fd < 0 || waiting->channel == NULL)
		return;
	if (qdb_channel_state(waiting->channel) == QDB_CHANNEL_CONNECTING)
		qdb_channel_drive(waiting->channel);
	if (qdb_channel_state(waiting->channel) == QDB_CHANNEL_FAILED)
	{
		ereport(DEBUG1, (errmsg_internal("[cluster] refused a connection: %s",
										 qdb_channel_error(waiting->channel))));
		turn_away(waiting);
	}
	else if (wanted_events(waiting) != waiting->events)
		watch(door, waiting, EPOLL_CTL_MOD, wanted_events(waiting));
}

/*
 * A TLS handshake takes milliseconds of CPU time, and anyone can start one.  The work of a turn is limited by
 * the clock, so that a process with a small share of the CPU still sends its heartbeats.  Sockets that are
 * not served remain ready.
 */
void
qdb_listener_tick(QdbListener *door)
{
	struct epoll_event events[MAX_LISTENERS + ACCEPTS_PER_TURN];
	int			n = epoll_wait(door->epoll_fd, events, lengthof(events), 0);
	int64		now = qdb_now_us();
	char		why[QDB_REASON_SIZE];

	if (!door->complete && now - door->listened_us > LISTEN_AGAIN_US)
		listen_more(door, why);
	for (int i = 0; i < n && (i == 0 || qdb_now_us() < now + TURN_US); i++)
	{
		if (events[i].data.u32 < MAX_WAITING)
			drive(door, &door->waiting[events[i].data.u32]);
	}
	for (int i = 0; i < n; i++)
	{
		if (events[i].data.u32 >= MAX_WAITING)
			accept_some(door, door->listeners[events[i].data.u32 - MAX_WAITING], now + TURN_US);
	}
	for (int i = 0; i < door->nused; i++)
	{
		Waiting    *w = &door->waiting[i];

		if (w->fd >= 0 && now - w->since_us > DEADLINE_US)
			turn_away(w);
	}
	while (door->nused > 0 && door->waiting[door->nused - 1].fd < 0)
		door->nused--;
}

/* Out of the set: the socket now belongs to another one. */
static void
leave(QdbListener *door, Waiting *waiting)
{
	(void) epoll_ctl(door->epoll_fd, EPOLL_CTL_DEL, waiting->fd, NULL);
	waiting->channel = NULL;
	waiting->fd = -1;
}

QdbChannel *
qdb_listener_take(QdbListener *door)
{
	for (int i = 0; i < door->nused; i++)
	{
		Waiting    *w = &door->waiting[i];
		QdbChannel *channel = w->channel;

		if (w->fd >= 0 && channel != NULL && qdb_channel_state(channel) == QDB_CHANNEL_UP)
		{
			leave(door, w);
			return channel;
		}
	}
	return NULL;
}

int
qdb_listener_take_socket(QdbListener *door, struct sockaddr_storage *address, socklen_t *length)
{
	for (int i = 0; i < door->nused; i++)
	{
		Waiting    *w = &door->waiting[i];
		int			fd = w->fd;
		char		byte;
		ssize_t		n;

		if (fd < 0)
			continue;
		n = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
		if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
			continue;
		if (n <= 0)
		{
			turn_away(w);
			continue;
		}
		*address = w->address;
		*length = w->address_length;
		leave(door, w);
		return fd;
	}
	return -1;
}
