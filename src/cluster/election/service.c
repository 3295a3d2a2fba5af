/*-------------------------------------------------------------------------
 *
 * service.c
 *		Publish whether this node can serve clients, for health checks and probes.
 *
 * A smart shutdown (SIGTERM, which container runtimes send) refuses new connections
 * and waits for the existing ones, so it never ends if there is a connection pool.
 * Meanwhile the node would keep the primary role, or could be elected.  In a cluster
 * of several members it is therefore turned into a fast shutdown.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"

#include "base/router/shmem.h"
#include "cluster/election/symptoms.h"
#include "cluster/replicas/replicas.h"

#define CAUGHT_UP_BYTES		(16 * 1024 * 1024)
#define NO_STREAM_US		INT64CONST(5000000)

static QdbCommitWatch watch;
static const char *stall = NULL;

bool
qdb_majority_streams(void)
{
	uint64		ids[QDB_MAX_MEMBERS + 1] = {qdb_co.self.member};
	size_t		n = 1;

	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_shared->streams[i].member != 0 && qdb_shared->streams[i].streaming)
			ids[n++] = qdb_shared->streams[i].member;
	}
	SpinLockRelease(&qdb_shared->mutex);
	return qdb_is_majority(qdb_co.state, ids, n);
}

static const char *
why_commits_stall(void)
{
	QdbCommitSigns signs = {
		.now_us = qdb_co.now_us,
		.waits = !RecoveryInProgress() && qdb_may_write() && !qdb_is_async(qdb_co.state),
		.majority_streams = qdb_majority_streams(),
		.flush = qdb_co.wal_end,
		.quorum = pg_atomic_read_u64(&qdb_shared->quorum.lsn)
	};

	return qdb_why_commits_stall(&watch, &signs, qdb_stall_timeout_ms * INT64CONST(1000));
}

int64
qdb_commit_wait_us(void)
{
	return watch.advanced_us == 0 ? 0 : qdb_co.now_us - watch.advanced_us;
}

/* This reports what the last qdb_service_tick() has found.  No WAL could be handed over in a switchover. */
void
qdb_look_at_commits(QdbSymptom *symptom)
{
	if (stall == NULL)
		return;
	symptom->lasted_us = qdb_co.now_us - Min(watch.advanced_us, watch.streamed_us);
	symptom->justifies_failover = symptom->hangs = true;
	strlcpy(symptom->why, stall, sizeof(symptom->why));
}

/* The primary, if it is another node that is reachable and accepts writes; otherwise NULL. */
static const QdbPeer *
reachable_primary(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbPeer *peer = grant != NULL ? qdb_mesh_peer(grant->holder) : NULL;

	return peer != NULL && qdb_peer_connected(peer) && peer->gate_epoch == grant->epoch ? peer : NULL;
}

/* A learner that is about to become a voter does not count: a rolling update must wait for it. */
static bool
has_caught_up(const QdbPeer *primary)
{
	const QdbMember *self = qdb_self_member();

	if (primary == NULL || self == NULL || qdb_shared->node_state != QDB_NODE_REPLICA || qdb_co.state->change_open)
		return false;
	if (self->role == QDB_ROLE_LEARNER && (self->alone || qdb_count_voters(qdb_co.state) % 2 == 0))
		return false;
	return GetXLogReplayRecPtr(NULL) + CAUGHT_UP_BYTES >= primary->wal_end;
}

/*
 * Only the time in which the primary completes commits counts.  An election, or a primary without any stream, must
 * not make all members unready at once.
 */
static bool
has_lost_stream(const QdbPeer *primary)
{
	static int64 excused_us = 0;

	if (excused_us == 0 || primary == NULL || primary->failing || qdb_shared->node_state == QDB_NODE_REPLICA)
		excused_us = qdb_co.now_us;
	return qdb_co.now_us - excused_us >= NO_STREAM_US;
}

/* Transactions of routed sessions get quantadb.switchover_grace to finish. */
static bool
hasten_shutdown(void)
{
	static int64 since_us = 0;
	static bool signaled = false;

	if (since_us == 0 && access("postmaster.pid", R_OK) == 0 && qdb_server_is_stopping())
		since_us = qdb_co.now_us;
	if (since_us == 0)
		return false;
	if (!signaled && qdb_co.state->nmembers > 1 && qdb_effects.drain_routed(true))
	{
		ereport(LOG, (errmsg("[cluster] converting smart shutdown to fast shutdown, because this server is a cluster member")));
		qdb_end_shutdown_grace();
		signaled = qdb_escalate_shutdown(SIGINT);
	}
	return true;
}

void
qdb_service_tick(const char *sickness)
{
	QdbSharedService service = qdb_shared->service;
	const QdbPeer *primary = reachable_primary();
	bool		is_primary = !RecoveryInProgress() && qdb_is_followed();
	const char *why = qdb_why_commits_lack_copy();

	/* Another primary would lack a second copy too, so that is no symptom. */
	stall = why_commits_stall();
	if (stall != NULL)
		why = stall;
	if (why != NULL && service.failure[0] == '\0')
		ereport(LOG, (errmsg("[cluster] %s", why)));
	strlcpy(service.failure, sickness[0] == '\0' && why != NULL ? why : sickness, sizeof(service.failure));
	service.caught_up = !has_lost_stream(primary) && (service.caught_up || is_primary || has_caught_up(primary));
	if (is_primary || primary != NULL)
		service.primary_seen_us = is_primary ? qdb_co.now_us : primary->heard_us;
	service.stopping = hasten_shutdown();

	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->service = service;
	SpinLockRelease(&qdb_shared->mutex);
}
