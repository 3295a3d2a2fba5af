/*-------------------------------------------------------------------------
 *
 * shutdown.c
 *		What the coordinator does when its server shuts down.
 *
 * Background workers end before PostgreSQL writes its shutdown checkpoint, which would be WAL that no other member has
 * (postgres.md 32).  So a primary freezes and steps down (handover.c), and ends the server without that checkpoint.
 * last_segment.c gets its last commits into the archive.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "access/xlog.h"
#include "storage/ipc.h"

#include "base/feature.h"
#include "base/router/shmem.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"

#define SESSIONS_END_US		(2 * 1000 * 1000)
#define STAY_US				(8 * 1000 * 1000)
#define OTHERS_STOP_US		(5 * 1000 * 1000)

void
qdb_shutdown_turn(void)
{
	qdb_co.now_us = qdb_now_us();
	qdb_mesh_turn();
	(void) qdb_raft_turn(qdb_co.raft);
	qdb_proposals_turn();
	qdb_publish_state();
	qdb_heartbeat_turn();
	qdb_leader_turn();
	qdb_last_segment_tick();
	pg_usleep(1000);
}

/* Routed backends postpone their exit until this is done (router/backend/login/grace.c). */
static void
drain_for_shutdown(void)
{
	int64		deadline = qdb_now_us() + qdb_switchover_grace_ms * INT64CONST(1000);

	while (!qdb_shutdown_grace_ended() && !qdb_effects.drain_routed(true) && qdb_now_us() < deadline)
	{
		qdb_shutdown_turn();
		qdb_lease_turn();		/* their commits need it */
	}
	qdb_end_shutdown_grace();
}

/*
 * As after a switchover, this node's router follows the election meanwhile.  If the seat
 * could not be released, the others may be waiting for this node to go.
 */
static void
await_archiver(void)
{
	while ((qdb_handover_is_released() || !qdb_connected_are_majority(false)) && qdb_awaits_archiver())
	{
		qdb_shutdown_turn();
		qdb_router_state_tick();
	}
	qdb_check_last_segment(false);
}

/* A standby's goodbye must follow its last acknowledgment, or the primary would not wait for that. */
static void
await_receiver(void)
{
	int64		deadline = qdb_now_us() + STAY_US;

	while (qdb_shared->archive.receiver_stays)
	{
		if (qdb_shared->receiver.epoch != qdb_co.state->epoch || qdb_now_us() > deadline)
		{
			(void) qdb_effects.park_receiver();
			return;
		}
		qdb_shutdown_turn();
	}
}

/*
 * A Raft leader begins a transfer before it stops.  It need not wait for the result, because its goodbye also
 * starts an election.  A candidate's goodbye does not, although it may have deposed the leader already, so a
 * candidate first tries to complete its election.
 */
static void
leave_leadership(void)
{
	int64		end_us = qdb_now_us() + 300 * 1000;
	bool		asked = false;

	while (qdb_raft_is_candidate(qdb_co.raft) && qdb_majority_is_reachable() && qdb_now_us() < end_us)
		qdb_shutdown_turn();
	for (uint32 i = 0; i < qdb_co.state->nmembers && qdb_is_raft_leader() && !asked; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];

		if (member->role == QDB_ROLE_VOTER && qdb_peer_connected(qdb_mesh_peer(member->id)))
			asked = qdb_raft_transfer(qdb_co.raft, member->id);
	}
}

/*
 * Ends the server without a shutdown checkpoint.  The lock on WAL is held until the
 * signal comes back to us: were it free for a moment, that checkpoint could begin.
 */
static void
end_server(void)
{
	ereport(LOG, (errmsg("[failover] stepped down as primary, shutting down without a checkpoint")));
	qdb_shared->handed_over = true;
	(void) qdb_escalate_shutdown(SIGQUIT);
	for (int i = 0; i < 1000; i++)
		pg_usleep(10 * 1000);
	_exit(2);
}

/* All other voters were shut down in order, so there is no failover until they start again. */
static bool
is_last_voter(void)
{
	const QdbState *state = qdb_co.state;

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(state->members[i].id);

		if (state->members[i].id == qdb_co.self.member || !qdb_counts_as_voter(state, state->members[i].id))
			continue;
		if (peer == NULL || !peer->gone || peer->goodbye_boot != peer->boot ||
			peer->goodbye_reason != QDB_GOODBYE_SHUTDOWN)
			return false;
	}
	return true;
}

/*
 * The last one that is stopped ends with a shutdown checkpoint, which pg_checksums and
 * pg_upgrade ask for.  It is WAL that the others lack: should they choose without this
 * node when all start again, it is rewound.  A session that waits for a quorum would
 * hold up PostgreSQL's shutdown for ever, so there must be none.
 */
static bool
may_end_cleanly(void)
{
	int64		deadline = qdb_now_us() + SESSIONS_END_US;

	while (is_last_voter() && qdb_now_us() < deadline)
	{
		if (!qdb_effects.sessions_left())
			return true;
		qdb_shutdown_turn();
	}
	return false;
}

/* An election would be wasted, and a primary that steps down loses its statistics. */
static void
await_other_voters(void)
{
	int64		deadline = qdb_now_us() + OTHERS_STOP_US;

	qdb_foreach_part(part, cluster_is_stopping)
	{
		while (part->cluster_is_stopping() && !is_last_voter() && qdb_now_us() < deadline)
			qdb_shutdown_turn();
	}
}

static bool
is_only_voter(void)
{
	const uint64 self = qdb_co.self.member;

	return qdb_is_majority(qdb_co.state, &self, 1);
}

/*
 * Returns true if the other voters have shut down meanwhile without electing anyone, so that this
 * node can end as the last one does.  No new process can start, so none will wait for a quorum.
 */
static bool
step_down(void)
{
	uint64		epoch = qdb_shared->seat.epoch;

	/* A switchover or an upgrade may rely on the end of WAL, and a sick disk may hang. */
	bool		may_write = qdb_shared->seat.releasing_epoch != epoch && !qdb_handover_is_for_sickness();

	qdb_release_at_shutdown(may_write && qdb_shutdown_switches_segment());
	await_archiver();
	return may_write && is_last_voter() && qdb_co.state->grants[qdb_co.state->ngrants - 1].epoch == epoch &&
		!qdb_writers_may_remain() && !qdb_effects.sessions_left();
}

void
qdb_shut_down(void)
{
	const QdbGrant *grant;
	bool		held;

	if (qdb_co.raft == NULL || !qdb_shared->member)
		qdb_worker_end();
	if (!qdb_server_is_stopping())
	{
		/* Only this worker was ended: the postmaster starts it again. */
		qdb_close_raft();
		proc_exit(1);
	}
	drain_for_shutdown();
	if (qdb_may_write())
		await_other_voters();
	grant = qdb_current_grant(qdb_co.state);
	held = grant != NULL && qdb_grant_is_ours(grant) && qdb_shared->seat.epoch == grant->epoch;
	/* Who is its own majority may write what it likes, unless commits wait for a standby. */
	held = held && (!is_only_voter() || qdb_shared->standby_wait.active || qdb_awaits_learner()) && !may_end_cleanly();
	qdb_prepare_for_shutdown(held);
	if (held)
		held = !step_down();
	else if (is_only_voter())
		qdb_check_last_segment(true);
	else
		await_archiver();
	await_receiver();
	leave_leadership();
	qdb_mesh_goodbye(QDB_GOODBYE_SHUTDOWN);
	qdb_close_raft();
	if (held)
		end_server();
	qdb_outlast_receiver();
	proc_exit(0);
}
