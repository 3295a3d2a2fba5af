/*-------------------------------------------------------------------------
 *
 * ready.c
 *		Keep authenticated links to the likely successors, which sessions take when the primary changes.
 *
 * One postmaster forks all backends, so hundreds of sessions would wait for seconds.  A ready link has its process
 * and its TLS session, but no user or database yet (backend/login/ready.c).  A session continues on it with HELLO, and
 * is checked as on any other link.  core/router/ready.c decides how many there are.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/link/link.h"

#include <sys/resource.h>

#include "core/router/ready.h"
#include "net/pass.h"

#define STEP_US		INT64CONST(20000)	/* between two changes for one server */
#define STEADY_US	INT64CONST(3000000) /* a burst of sessions changes nothing */
#define START_US	INT64CONST(10000000)
#define RETRY_US	INT64CONST(1000000)
#define DOUBLINGS	6

typedef struct ReadyLink
{
	QdbLink		link;			/* in stage LOGIN, it waits for the reply to QDB_READY */
	dlist_node	node;
	QdbReserve *reserve;
} ReadyLink;

struct QdbReserve
{
	dlist_head	links;			/* in stage EARLY, oldest first */
	uint32		nlinks;
	ReadyLink  *starting;
	int			trend;
	int64		next_us;		/* of the next change */
	uint32		failures;		/* consecutive ones */
};

/* Pending events can refer to these until the next tick.  The list also serves as the owner of all our sockets. */
static dlist_head retired = DLIST_STATIC_INIT(retired);

static void
retire(ReadyLink *ready)
{
	if (ready->reserve->starting == ready)
		ready->reserve->starting = NULL;
	else
	{
		dlist_delete(&ready->node);
		ready->reserve->nlinks--;
	}
	qdb_socket_close(&ready->link.socket);
	dlist_push_tail(&retired, &ready->node);
}

/* A server that accepts no sessions refuses every attempt. */
static void
give_up(ReadyLink *ready)
{
	QdbReserve *reserve = ready->reserve;

	if (ready->link.stage == QDB_LINK_HANDSHAKE)
		qdb_distrust_pass(&ready->link);
	reserve->next_us = qdb_router_now_us + (RETRY_US << reserve->failures);
	reserve->failures = Min(reserve->failures + 1, DOUBLINGS);
	retire(ready);
}

/* Returns false if the link has failed.  It always uses TLS, which HELLO can end. */
static bool
shake_hands(QdbLink *link)
{
	QdbBuffer  *in = &link->socket.in;

	if (link->stage == QDB_LINK_CONNECTING && in->length > 0)
	{
		if (in->length != 1 || in->data[0] != QDB_NOTE)
			return false;
		qdb_buffer_clear(in);
		if (qdb_start_link_auth(link, false) != NULL)
			return false;
	}
	if (link->stage == QDB_LINK_HANDSHAKE && qdb_continue_link_auth(link) != NULL)
		return false;
	if (link->stage == QDB_LINK_EARLY)
	{
		qdb_add_feed_request(&link->socket.out, QDB_READY);
		link->stage = QDB_LINK_LOGIN;
	}
	qdb_socket_flush(&link->socket);
	return true;
}

static void
take_reply(ReadyLink *ready, const QdbMessage *reply)
{
	QdbReserve *reserve = ready->reserve;
	QdbLink    *link = &ready->link;

	if (reply->type == QDB_MSG_PASS)
	{
		qdb_keep_pass(link, reply->body);
		retire(ready);
	}
	else if (reply->type != QDB_READY || reply->size != link->socket.in.length)
		give_up(ready);
	else
	{
		qdb_buffer_clear(&link->socket.in);
		link->stage = QDB_LINK_EARLY;
		dlist_push_tail(&reserve->links, &ready->node);
		reserve->nlinks++;
		reserve->starting = NULL;
		reserve->failures = 0;
	}
}

static void
drive(ReadyLink *ready)
{
	QdbLink    *link = &ready->link;
	QdbMessage	reply;

	if (link->stage != QDB_LINK_HANDSHAKE)
		qdb_socket_read(&link->socket);
	if (ready != ready->reserve->starting)
	{
		if (link->socket.read_closed || link->socket.in.length > 0)
			retire(ready);
	}
	else if (link->stage == QDB_LINK_LOGIN && qdb_peek_message(qdb_buffer_bytes(&link->socket.in), &reply))
		take_reply(ready, &reply);
	else if (!shake_hands(link) || link->socket.read_closed)
		give_up(ready);
	qdb_socket_watch(&link->socket, true);
}

/* Returns false if the socket is not that of a ready link. */
bool
qdb_ready_link_event(QdbSocket *socket)
{
	if (socket->owner != &retired)
		return false;
	if (socket->fd >= 0)
		drive((ReadyLink *) ((char *) socket - offsetof(ReadyLink, link.socket)));
	return true;
}

static void
open_link(QdbReserve *reserve, uint32 slot)
{
	ReadyLink  *ready = palloc0(sizeof(ReadyLink));
	QdbLink    *link = &ready->link;

	ready->reserve = reserve;
	reserve->starting = ready;
	link->socket.fd = -1;
	link->member = qdb_router_state.state.members[slot].id;
	link->stage = QDB_LINK_CONNECTING;
	link->deadline_us = qdb_router_now_us + START_US;
	if (qdb_address_link(link, slot) && qdb_socket_connect_backend(&link->socket, &link->address, &retired))
		qdb_socket_watch(&link->socket, true);
	else
		give_up(ready);
}

bool
qdb_take_ready_link(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbReserve *reserve = qdb_server_of(link->member)->reserve;

	while (reserve != NULL && reserve->nlinks > 0)
	{
		ReadyLink  *ready = dlist_head_element(ReadyLink, node, &reserve->links);
		bool		trusted = qdb_server_is_still_trusted(&ready->link);

		if (trusted)
		{
			qdb_socket_watch(&ready->link.socket, false);
			ready->link.epoch = link->epoch;
			*link = ready->link;
			link->socket.owner = session;
			ready->link.socket = (QdbSocket) {.fd = -1,.owner = &retired};
		}
		retire(ready);
		if (trusted)
			return true;
	}
	return false;
}

/* Returns true if the number of links is about to change again. */
static bool
adjust(QdbServer *server, int slot, uint32 wanted)
{
	QdbReserve *reserve = server->reserve;
	int			trend;

	if (reserve == NULL && wanted == 0)
		return false;
	if (reserve == NULL)
	{
		reserve = server->reserve = palloc0(sizeof(QdbReserve));
		dlist_init(&reserve->links);
	}
	if (reserve->starting != NULL && qdb_router_now_us > reserve->starting->link.deadline_us)
		give_up(reserve->starting);
	if (reserve->nlinks > 0 &&
		!qdb_server_is_still_trusted(&dlist_head_element(ReadyLink, node, &reserve->links)->link))
		wanted = 0;
	trend = qdb_ready_links_trend(reserve->nlinks, wanted);
	if (trend != reserve->trend)
		reserve->next_us = Max(reserve->next_us, qdb_router_now_us + STEADY_US);
	reserve->trend = trend;
	if (trend != 0 && reserve->starting == NULL && qdb_router_now_us >= reserve->next_us)
	{
		reserve->next_us = qdb_router_now_us + STEP_US;
		if (trend > 0)
			open_link(reserve, slot);
		else
			retire(dlist_head_element(ReadyLink, node, &reserve->links));
	}
	return trend != 0 && reserve->next_us <= qdb_router_now_us + STEP_US;
}

/* The links to all servers get at most a quarter of the file descriptors. */
static uint32
limit_for_each(uint32 nservers)
{
	static struct rlimit files;

	if (files.rlim_cur == 0 && getrlimit(RLIMIT_NOFILE, &files) != 0)
		return 0;
	return Min((rlim_t) qdb_router_ready_links, files.rlim_cur / 4 / Max(nservers, 1));
}

static bool
adjust_all(uint32 sessions)
{
	const QdbState *state = &qdb_router_state.state;
	bool		replicas[QDB_MAX_MEMBERS];
	bool		likely[QDB_MAX_MEMBERS] = {0};
	uint32		nlikely = 0;
	uint32		wanted;
	bool		busy = false;

	for (uint32 i = 0; i < state->nmembers; i++)
		replicas[i] = qdb_router_state.routes[i].replica;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		likely[i] = qdb_is_likely_successor(state, replicas, i);
		nlikely += likely[i];
		(void) qdb_server_of(state->members[i].id);
	}
	wanted = qdb_ready_links_wanted(sessions, limit_for_each(nlikely));
	for (int i = 0; i < list_length(qdb_servers); i++)
	{
		QdbServer  *server = list_nth(qdb_servers, i);
		int			slot = qdb_member_slot(server->member);

		busy |= adjust(server, slot, slot >= 0 && likely[slot] ? wanted : 0);
	}
	return busy;
}

/* Nothing is opened or closed during a change of primary, or before all sessions have moved. */
bool
qdb_ready_links_tick(uint64 primary, bool wanted)
{
	uint64		total = 0;
	bool		busy = false;

	while (!dlist_is_empty(&retired))
		pfree(dlist_container(ReadyLink, node, dlist_pop_head_node(&retired)));
	if (primary != 0 && qdb_class_counts[QDB_CLASS_DISPLACED] == 0)
	{
		const uint32 *counts = qdb_server_of(primary)->counts;
		uint32		writers = counts[QDB_CLASS_LINKED] - Min(counts[QDB_CLASS_LINKED], counts[QDB_CLASS_READER]);

		busy = adjust_all(wanted ? writers : 0);
	}
	for (int i = 0; i < list_length(qdb_servers); i++)
	{
		const QdbReserve *reserve = ((QdbServer *) list_nth(qdb_servers, i))->reserve;

		total += reserve != NULL ? reserve->nlinks : 0;
	}
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_READY_LINKS), total);
	return busy;
}
