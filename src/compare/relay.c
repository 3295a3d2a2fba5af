/*-------------------------------------------------------------------------
 *
 * relay.c
 *		Start the worker when a request has come, and relay the messages of older members.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include <limits.h>

#include "miscadmin.h"

#include "cluster/part.h"
#include "cluster/peers/relay.h"

#define POLL_MS			10
#define SLOT_WAIT_US	(3 * 1000 * 1000)	/* other workers run briefly */

static void
receive_frame(QdbPeer *peer, const QdbFrame *frame)
{
	QdbCompareMessage message;

	if (qdb_compare_decode(frame->payload, frame->length, &message))
		qdb_relay_from_peer(qdb_compare_service, message.is_answer ? QDB_TO_ASKER : QDB_TO_WORKER, peer, frame);
}

static void
refuse_requests(void)
{
	QdbCompareMessage job;
	QdbMessage	request;

	while (qdb_take_message(qdb_compare_service, QDB_TO_WORKER, &request))
	{
		if (qdb_compare_decode(request.payload, request.length, &job))
			qdb_send_compare_answer(&request, &job,
									"no background worker slot is available; increase max_worker_processes");
	}
}

static int
poll_requests(void)
{
	static QdbWorker worker = {
		"quantadb compare", "qdb_compare_main", BgWorkerStart_ConsistentState,.connects = true,.notifies = true
	};
	static int64 no_slot_since_us = 0;

	qdb_relay_to_peers(qdb_compare_service);
	worker.arg = Int32GetDatum(MyProcPid);
	if (!qdb_has_messages(qdb_compare_service, QDB_TO_WORKER) || qdb_worker_is_running(&worker) ||
		qdb_start_worker(&worker))
	{
		no_slot_since_us = 0;
		return INT_MAX;
	}
	if (no_slot_since_us == 0)
		no_slot_since_us = qdb_co.now_us;
	else if (qdb_co.now_us - no_slot_since_us >= SLOT_WAIT_US)
		refuse_requests();
	return POLL_MS;
}

const QdbCoordinatorPart qdb_compare_part = {
	.before_raft_opens = qdb_load_differs_mark,
	.before_election = qdb_act_on_differs_mark,
	.tick = qdb_schedule_comparison,
	.poll = poll_requests,
	.frames = {[QDB_FRAME_COMPARE] = receive_frame},
};
