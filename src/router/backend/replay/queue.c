/*-------------------------------------------------------------------------
 *
 * queue.c
 *		Start interrupted requests on a new primary in the order in which they were first sent.
 *
 * They may have been waiting for the locks of sessions that move, and should get those locks in the
 * same order.  So each has a turn, which ends when it waits for a lock or has its response.  A request that is
 * merely slow loses its turn after a short time.  The other sessions that have moved come last.
 *
 * The order only keeps the lock queues fair.  No rule of protocol.md depends on it, or on the routers' clocks.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

/* These are fractions of quantadb.router_replay_window. */
#define TURN_US		(qdb_router_replay_window_ms * INT64CONST(1000) / 40)
#define QUEUE_US	(qdb_router_replay_window_ms * INT64CONST(1000) / 5)

typedef struct Place
{
	pg_atomic_uint64 sent;		/* by the router's clock; 0 once the place has
								 * been left */
	pg_atomic_uint64 turn_us;	/* when its turn began, or 0 */
	PGPROC	   *volatile owner; /* set before turn_us */
	PGPROC	   *volatile follower;	/* woken when the turn begins or ends */
} Place;

typedef struct Queue
{
	pg_atomic_uint64 deadline_us;	/* set by the first session that waits */
	pg_atomic_uint32 nplaces;
	Place		places[FLEXIBLE_ARRAY_MEMBER];
} Queue;

static Queue *queue = NULL;
static Place *own = NULL;

void
qdb_queue_shmem(bool starts)
{
	Size		size = offsetof(Queue, places) + MaxBackends * sizeof(Place);
	bool		is_new;

	queue = qdb_use_shmem("quantadb interrupted requests", size, starts, &is_new);
	if (!is_new)
		return;
	pg_atomic_init_u64(&queue->deadline_us, 0);
	pg_atomic_init_u32(&queue->nplaces, 0);
	for (Place *place = queue->places; place < queue->places + MaxBackends; place++)
	{
		pg_atomic_init_u64(&place->sent, 0);
		pg_atomic_init_u64(&place->turn_us, 0);
		place->owner = place->follower = NULL;
	}
}

static void
wake_follower(const Place *place)
{
	PGPROC	   *follower;

	pg_memory_barrier();
	follower = place->follower;
	if (follower != NULL)
		SetLatch(&follower->procLatch);
}

/* Called at the end of each request. */
void
qdb_leave_queue(void)
{
	if (own == NULL)
		return;
	pg_atomic_write_u64(&own->sent, 0);
	wake_follower(own);
	own = NULL;
}

static void
leave_at_exit(int code, Datum arg)
{
	qdb_leave_queue();
}

void
qdb_join_queue(uint64 sent)
{
	uint32		index = pg_atomic_fetch_add_u32(&queue->nplaces, 1);

	if (index >= MaxBackends)
		return;
	own = &queue->places[index];
	pg_atomic_write_u64(&own->sent, sent);
	on_proc_exit(leave_at_exit, 0);
}

/* Returns the last of the places ahead of this session, or NULL. */
static Place *
place_ahead(void)
{
	uint32		nplaces = Min(pg_atomic_read_u32(&queue->nplaces), MaxBackends);
	uint64		own_sent = own != NULL ? pg_atomic_read_u64(&own->sent) : PG_UINT64_MAX;
	uint64		last_sent = 1;
	Place	   *last = NULL;

	for (Place *place = queue->places; place < queue->places + nplaces; place++)
	{
		uint64		sent = pg_atomic_read_u64(&place->sent);

		if (sent >= last_sent && (sent < own_sent || (sent == own_sent && place < own)))
		{
			last = place;
			last_sent = sent;
		}
	}
	return last;
}

/* A backend cannot report that it begins to wait for a lock, so its follower polls. */
static void
watch(Place *place)
{
	uint64		turn_us;

	if (own != NULL)
		place->follower = MyProc;
	pg_memory_barrier();
	turn_us = pg_atomic_read_u64(&place->turn_us);
	pg_read_barrier();
	if (turn_us != 0 && ((place->owner->wait_event_info & 0xFF000000) == PG_WAIT_LOCK || qdb_now_us() >= turn_us + TURN_US))
		pg_atomic_write_u64(&place->sent, 0);
	if (pg_atomic_read_u64(&place->sent) != 0)
		qdb_wait_at_most(own != NULL && turn_us != 0 ? 1 : 5);
}

bool
qdb_queue_has_time(void)
{
	uint64		now_us = qdb_now_us();
	uint64		deadline_us = 0;

	return pg_atomic_compare_exchange_u64(&queue->deadline_us, &deadline_us, now_us + QUEUE_US) || now_us < deadline_us;
}

/* Called before the first request of a session that has moved. */
void
qdb_await_turn(void)
{
	Place	   *ahead;

	while ((ahead = place_ahead()) != NULL && qdb_queue_has_time())
		watch(ahead);
	if (own == NULL)
		return;
	own->owner = MyProc;
	pg_write_barrier();
	pg_atomic_write_u64(&own->turn_us, qdb_now_us());
	wake_follower(own);
}
