/*-------------------------------------------------------------------------
 *
 * pass.c
 *		One pass through the primary's buffers, on both sides.
 *
 * The standby asks for the next batch when its worker has finished the previous one.
 * If anything fails, the pass ends, and the next one begins after the usual interval.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "server/buffers.h"

#include "cluster/peers/peers.h"
#include "warm/warm.h"

#define BATCH_US			(100 * 1000)	/* between two requests, at least */
#define ANSWER_US			(5 * 1000 * 1000)

typedef struct Pass
{
	bool		is_running;
	bool		has_more;		/* the last batch has not arrived yet */
	bool		is_asking;
	uint32		next;			/* first buffer of the next batch */
	int64		asked_us;
	int64		waiting_since_us;	/* for the next pass; 0 if not waiting */
} Pass;

int			qdb_warm_interval_ms = 60000;

static QdbWorker worker = {"quantadb warmer", "qdb_warm_main", BgWorkerStart_ConsistentState};
static Pass pass;
static QdbHotPages message;

static bool
send_message(uint64 member)
{
	uint8		buf[QDB_HOT_PAGES_BYTES];
	uint32		length = sizeof(buf);

	return qdb_hot_pages_encode(&message, buf, &length) && qdb_mesh_send(member, QDB_FRAME_HOT_PAGES, buf, length);
}

static void
answer(uint64 member)
{
	uint32		end = (uint32) Min((uint64) message.first + QDB_HOT_BATCH, (uint64) NBuffers);

	message.is_answer = true;
	message.next = end < NBuffers ? end : 0;
	for (uint32 i = message.first; i < end; i++)
	{
		QdbBufferPage found = qdb_peek_buffer(i);
		QdbHotPage	page = {{found.tablespace, found.database, found.relation, (uint8) found.fork}, found.block};

		if (qdb_relation_name_ok(&page.relation))
			message.pages[message.npages++] = page;
	}
	(void) send_message(member);
}

/* The primary, if this node streams and could succeed it; otherwise NULL. */
static const QdbPeer *
primary_to_follow(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	if (qdb_warm_interval_ms == 0 || grant == NULL || !grant->opened ||
		qdb_shared->node_state != QDB_NODE_REPLICA || (qdb_co.why_not[0] != '\0' && !qdb_co.reserved))
		return NULL;
	return qdb_mesh_peer(grant->holder);
}

void
qdb_receive_hot_pages(QdbPeer *peer, const QdbFrame *frame)
{
	if (!qdb_hot_pages_decode(frame->payload, frame->length, &message))
		return;
	if (!message.is_answer && qdb_shared->node_state == QDB_NODE_PRIMARY)
		answer(peer->member);
	else if (message.is_answer && pass.is_asking && message.first == pass.next && peer == primary_to_follow())
	{
		pass.is_asking = false;
		pass.has_more = message.next != 0;
		pass.next = message.next;
		qdb_shared_warm->batch = message;
		qdb_set_warm_batch_full(true);
	}
}

/* Returns false when the pass is over. */
static bool
continue_pass(uint64 primary)
{
	if (!qdb_worker_is_running(&worker))
		return false;
	if (pass.is_asking)
		return qdb_co.now_us - pass.asked_us < ANSWER_US;
	if (qdb_warm_batch_is_full() || qdb_co.now_us - pass.asked_us < BATCH_US)
		return true;
	if (!pass.has_more)
		return false;
	message.is_answer = false;
	message.first = pass.next;
	message.next = message.npages = 0;
	pass.is_asking = true;
	pass.asked_us = qdb_co.now_us;
	return send_message(primary);
}

static void
begin_pass(void)
{
	worker.arg = Int32GetDatum(MyProcPid);
	pass = (Pass) {.has_more = true};
	qdb_set_warm_batch_full(false);
	pass.is_running = qdb_start_worker(&worker);
}

void
qdb_warm_tick(void)
{
	const QdbPeer *primary = primary_to_follow();

	if (pass.is_running && primary != NULL && continue_pass(primary->member))
		return;
	if (pass.is_running)
		qdb_stop_worker(&worker);
	pass.is_running = pass.is_asking = false;
	if (qdb_worker_is_running(&worker) || primary == NULL)
		pass.waiting_since_us = 0;
	else if (pass.waiting_since_us == 0)
		pass.waiting_since_us = qdb_co.now_us;
	else if (qdb_co.now_us - pass.waiting_since_us >= qdb_warm_interval_ms * INT64CONST(1000))
		begin_pass();
}
