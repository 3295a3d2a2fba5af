/*-------------------------------------------------------------------------
 *
 * node.c
 *		State shared by all files of the coordinator: this node's identity, its
 *		Raft instance, and the copy of the replicated state that other processes
 *		read.
 *
 */
#include "postgres.h"

#include "cluster/internal.h"

#define RAFT_BEAT_LEAST_MS	50
#define RAFT_BEAT_MOST_MS	500

QdbCoordinator qdb_co;

static const QdbRaftCallbacks *raft_callbacks;

const QdbMember *
qdb_self_member(void)
{
	return qdb_member_by_id(qdb_co.state, qdb_co.self.member);
}

bool
qdb_is_raft_leader(void)
{
	return qdb_co.raft != NULL && qdb_raft_leader(qdb_co.raft) == qdb_co.self.member;
}

QdbBoot
qdb_self_boot(void)
{
	QdbBoot		boot = {qdb_co.self.member, qdb_co.self.incarnation, qdb_co.self.boot};

	return boot;
}

bool
qdb_grant_is_ours(const QdbGrant *grant)
{
	QdbBoot		self = qdb_self_boot();

	return qdb_grant_is_of(grant, &self);
}

void
qdb_set_raft_callbacks(const QdbRaftCallbacks *callbacks)
{
	raft_callbacks = callbacks;
}

/*
 * Raft's heartbeat interval.  A failover needs a Raft leader, so a long
 * quantadb.heartbeat_interval must not delay the leader's election.  A very
 * short one would cause an election whenever a host is briefly busy.
 */
static int
raft_heartbeat_ms(void)
{
	return Min(Max(qdb_heartbeat_ms, RAFT_BEAT_LEAST_MS), RAFT_BEAT_MOST_MS);
}

bool
qdb_open_raft(char *why, size_t why_size)
{
	int			beat_ms = raft_heartbeat_ms();
	QdbRaftCallbacks callbacks = *raft_callbacks;

	callbacks.promised = qdb_shared->member ? qdb_shared->promise.epoch : 0;
	qdb_co.raft = qdb_raft_open(QDB_RAFT_DIR, qdb_co.self.member, qdb_co.state, &callbacks,
								10 * beat_ms, beat_ms, why, why_size);
	return qdb_co.raft != NULL;
}

void
qdb_close_raft(void)
{
	if (qdb_co.raft != NULL)
		qdb_raft_close(qdb_co.raft);
	qdb_co.raft = NULL;
}

/*
 * After a restart of this worker, Raft replays its log from a snapshot.  Do
 * not publish the state until it has caught up with what was published before.
 */
void
qdb_publish_state(void)
{
	const QdbState *shown = &qdb_shared->state;

	if (!qdb_co.state_changed)
		return;
	if (qdb_co.state->epoch < shown->epoch || qdb_co.state->membership < shown->membership ||
		qdb_co.state->journal_next < shown->journal_next)
		return;
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	memcpy(&qdb_shared->state, qdb_co.state, sizeof(QdbState));
	LWLockRelease(qdb_shared->state_lock);
	qdb_co.state_changed = false;
	qdb_wake_streamer();
}

void
qdb_become_member(void)
{
	qdb_shared->identity = qdb_co.self;
	qdb_shared->removed = false;
	pg_write_barrier();
	qdb_shared->member = true;
}
