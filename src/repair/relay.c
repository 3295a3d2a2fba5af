/*-------------------------------------------------------------------------
 *
 * relay.c
 *		Start the worker when it is needed, and relay the messages that do not use the streamer.
 *
 * Process: coordinator, which must not wait for a disk or a buffer itself.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include "datatype/timestamp.h"

#include "base/monitor/consistency.h"
#include "cluster/peers/relay.h"
#include "repair/zero.h"

#define RESTART_US		100000
#define SCRUB_GAP_US	(3 * USECS_PER_SEC) /* the slot stays free this long */
#define FIRST_PASS_US	(10 * USECS_PER_MINUTE)

int			qdb_scrub_interval_s = SECS_PER_DAY;

void
qdb_receive_page(QdbPeer *peer, const QdbFrame *frame)
{
	QdbPageMail mail = {qdb_peer_bit(peer->member)};

	if (mail.peers != 0 && qdb_page_message_decode(frame->payload, frame->length, &mail.message) &&
		!qdb_take_zero_answer(&mail))
		qdb_relay_from_peer(qdb_page_service, QDB_TO_WORKER, peer, frame);
}

static void
publish_peers(void)
{
	uint32		peers = 0;
	uint32		reachable = 0;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);
		const QdbMember *member = peer->member != 0 ? qdb_member_by_id(qdb_co.state, peer->member) : NULL;

		if (member == NULL || member->witness)
			continue;
		peers |= 1U << i;
		qdb_shared_repair->members[i] = member->id;
		if (qdb_peer_connected(peer))
			reachable |= 1U << i;
	}
	qdb_shared_repair->peers = peers;
	qdb_shared_repair->reachable = reachable;
}

static bool
wants_scrub(void)
{
	QdbSharedRepair *shared = qdb_shared_repair;
	int64		interval_us = qdb_scrub_interval_s * USECS_PER_SEC;
	int64		now = qdb_unix_us();
	int64		ended;
	bool		wanted;

	SpinLockAcquire(&qdb_shared->mutex);
	ended = shared->progress.ended_unix_us;
	shared->scrub_is_due = !shared->progress.in_pass &&
		(ended != 0 ? now - ended >= interval_us || ended - now > interval_us :
		 qdb_co.now_us - qdb_co.started_us >= Min(interval_us, FIRST_PASS_US));
	wanted = shared->scrub_is_due || shared->scrub_requested || shared->progress.in_pass;
	SpinLockRelease(&qdb_shared->mutex);
	return wanted && qdb_scrub_rate != 0 &&
		(qdb_shared->node_state == QDB_NODE_PRIMARY || qdb_shared->node_state == QDB_NODE_REPLICA);
}

void
qdb_page_relay_tick(void)
{
	static QdbWorker worker = {"quantadb pages", "qdb_pages_main", BgWorkerStart_PostmasterStart,.pause_us = RESTART_US};
	static int64 running_us = 0;
	QdbSharedRepair *shared = qdb_shared_repair;
	Latch	   *latch;
	bool		has_work;
	bool		has_slow_work;

	if (qdb_is_witness())
		return;
	publish_peers();
	qdb_relay_to_peers(qdb_page_service);
	qdb_zero_questions_tick();
	has_slow_work = wants_scrub() || shared->unrepaired != 0;
	SpinLockAcquire(&qdb_shared->mutex);
	has_work = shared->reported != shared->taken;
	latch = shared->latch;
	SpinLockRelease(&qdb_shared->mutex);
	has_work = has_work || qdb_has_messages(qdb_page_service, QDB_TO_WORKER) || qdb_lengths_need_worker();
	if (has_work && latch != NULL)
		SetLatch(latch);
	if (qdb_worker_is_running(&worker) || latch != NULL)
		running_us = qdb_co.now_us;
	else if (qdb_is_consistent() && (has_work ? qdb_worker_is_due(&worker) :
									 has_slow_work && qdb_co.now_us - running_us > SCRUB_GAP_US))
	{
		running_us = qdb_co.now_us;
		shared->has_no_worker_slot = !qdb_start_worker(&worker);
	}
}
