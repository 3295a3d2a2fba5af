/*-------------------------------------------------------------------------
 *
 * preparation.c
 *		Prepare a planned switchover while writes go on.
 *
 * Process: coordinator of the primary.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "postmaster/bgwriter.h"

#include "base/settings/limit_change.h"
#include "cluster/election/election.h"

#define RETRY_US		(10 * 60 * INT64CONST(1000000))

static QdbPreparation preparation;
static int64 asked_us;

/* The checkpoint for which a switchover was first refused. */
static XLogRecPtr refused_at = InvalidXLogRecPtr;
static int64 refused_us;

/* A stream's positions can be newer than those of the last heartbeat. */
static void
add_stream(QdbRehearsalNode *node)
{
	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbStreamStatus *stream = &qdb_shared->streams[i];

		if (stream->member != node->member || !stream->streaming)
			continue;
		node->streaming = true;
		node->wal_end = Max(node->wal_end, stream->flush);
		node->lag_us = stream->apply_lag_us;
		node->pace.replayed = Max(node->pace.replayed, stream->apply);
	}
	SpinLockRelease(&qdb_shared->mutex);
}

QdbSuccessors
qdb_collect_successors(QdbRehearsalNode nodes[QDB_MAX_MEMBERS])
{
	const QdbState *state = qdb_co.state;

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(state->members[i].id);
		QdbRehearsalNode *node = &nodes[i];

		*node = (QdbRehearsalNode) {.member = state->members[i].id,.why_not = "",.lag_us = -1};
		if (node->member == qdb_co.self.member && RecoveryInProgress())
		{
			node->connected = true;
			node->why_not = qdb_co.why_not;
			node->wal_end = qdb_co.wal_end;
			node->pace = qdb_co.pace;
		}
		else if (node->member == qdb_co.self.member)
		{
			node->connected = true;
			node->wal_end = GetFlushRecPtr(NULL);
		}
		else if (peer != NULL)
		{
			node->connected = qdb_peer_connected(peer);
			node->why_not = peer->why_not;
			node->wal_end = peer->wal_end;
			node->pace = peer->pace;
			add_stream(node);
		}
	}
	return qdb_view_successors(state, nodes, state->nmembers);
}

void
qdb_begin_preparation(uint64 target)
{
	preparation = (QdbPreparation) {.target = target,.mark = pg_atomic_read_u64(&qdb_shared->quorum.record_end)};
}

bool
qdb_switchover_is_prepared(bool late, char *why)
{
	QdbRehearsalNode nodes[QDB_MAX_MEMBERS];
	QdbSuccessors view = qdb_collect_successors(nodes);
	QdbReadiness readiness;

	preparation.late = late;
	preparation.redo = qdb_completed_redo();
	preparation.asked_ago_us = qdb_co.now_us - asked_us;
	preparation.retried = refused_at != InvalidXLogRecPtr && preparation.redo >= refused_at &&
		qdb_co.now_us - refused_us < RETRY_US;
	readiness = qdb_judge_readiness(&view, &preparation, why);
	if (readiness == QDB_NEEDS_CHECKPOINT)
	{
		ereport(LOG, (errmsg("[failover] requesting a checkpoint, so that this node returns quickly after the switchover")));
		preparation.asked_at = GetFlushRecPtr(NULL);
		asked_us = qdb_co.now_us;
		RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
		preparation.asked_ago_us = 0;
		readiness = qdb_judge_readiness(&view, &preparation, why);
	}

	/* Attempts in quick succession must not keep raising the checkpoint that the next one waits for. */
	if (readiness == QDB_AWAITS_CHECKPOINT && late &&
		(refused_at == InvalidXLogRecPtr || qdb_co.now_us - refused_us >= RETRY_US))
	{
		refused_at = preparation.asked_at;
		refused_us = qdb_co.now_us;
	}
	return readiness == QDB_READY;
}
