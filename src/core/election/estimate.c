/*-------------------------------------------------------------------------
 *
 * estimate.c
 *		How long writes would be unavailable if the primary were lost now.
 *
 * That is the time to notice the loss, and then the time that the best successor needs to replay.  An
 * election prefers the node that has replayed most, even if another one would be faster.  The winner first
 * gets the WAL of whichever voter has the most, be that a witness, so its backlog ends there.
 * WAL that only the primary has is never replayed, whatever the durability.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/estimate.h"

/* Far more than anyone waits, and far from an overflow. */
#define LONGEST_US		1e15

/* To spare a drained node, writes wait for the replay of at most this much WAL. */
#define SPARING_BYTES	(64 * 1024 * 1024)

QdbSuccessors
qdb_view_successors(const QdbState *state, const QdbRehearsalNode *nodes, size_t n)
{
	const QdbGrant *grant = qdb_current_grant(state);
	QdbSuccessors view = {state, nodes, n < QDB_MAX_MEMBERS ? n : QDB_MAX_MEMBERS};

	if (grant != NULL && grant->opened && !state->seat_released)
		view.primary = grant->holder;
	return view;
}

const QdbRehearsalNode *
qdb_node_in(const QdbSuccessors *view, uint64_t member)
{
	for (size_t i = 0; i < view->n; i++)
		if (view->nodes[i].member == member)
			return &view->nodes[i];
	return NULL;
}

bool
qdb_survives(const QdbSuccessors *view, const QdbRehearsalNode *node)
{
	const QdbMember *member = qdb_member_by_id(view->state, node->member);

	return member != NULL && member->role == QDB_ROLE_VOTER && node->connected && node->member != view->primary;
}

bool
qdb_majority_survives(const QdbSuccessors *view)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (size_t i = 0; i < view->n; i++)
		if (qdb_survives(view, &view->nodes[i]))
			ids[n++] = view->nodes[i].member;
	return qdb_is_majority(view->state, ids, n);
}

bool
qdb_can_succeed(const QdbSuccessors *view, const QdbRehearsalNode *node)
{
	const QdbMember *member = qdb_member_by_id(view->state, node->member);

	return qdb_survives(view, node) && node->why_not[0] == '\0' && node->wal_end != 0 &&
		member->priority > 0 && qdb_is_data_voter(member);
}

bool
qdb_can_spare_drained(uint64_t replayed, uint64_t end)
{
	return replayed == 0 || end <= replayed + SPARING_BYTES;
}

static bool
is_drained(const QdbSuccessors *view, const QdbRehearsalNode *node)
{
	return qdb_member_by_id(view->state, node->member)->drained_us != 0;
}

bool
qdb_is_contender(const QdbSuccessors *view, const QdbRehearsalNode *node)
{
	if (!qdb_can_succeed(view, node))
		return false;
	for (size_t i = 0; is_drained(view, node) && i < view->n; i++)
	{
		const QdbRehearsalNode *other = &view->nodes[i];

		if (qdb_can_succeed(view, other) && !is_drained(view, other) &&
			qdb_can_spare_drained(other->pace.replayed, other->wal_end))
			return false;
	}
	return true;
}

uint64_t
qdb_surviving_end(const QdbSuccessors *view)
{
	uint64_t	end = 0;

	for (size_t i = 0; i < view->n; i++)
	{
		const QdbRehearsalNode *node = &view->nodes[i];

		/* A node that awaits a rewind can have WAL of an abandoned timeline. */
		if (qdb_survives(view, node) && (node->streaming || qdb_can_succeed(view, node)) && node->wal_end > end)
			end = node->wal_end;
	}
	return end;
}

int64_t
qdb_detection_us(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);
	uint32_t	ms = state->settings.failover_ms;

	/* A lease ends within the silence, or is waited for. */
	return (int64_t) (grant != NULL && grant->lease_ms > ms ? grant->lease_ms : ms) * 1000;
}

/* Nobody knows when a stall will end, so it is expected to last as long again. */
int64_t
qdb_replay_time_us(const QdbPace *pace, uint64_t end)
{
	double		us;

	if (!qdb_pace_is_known(pace))
		return -1;
	if (pace->replayed >= end)
		return 0;
	us = (double) (end - pace->replayed) * 1e6 / (double) pace->rate + pace->stalled_ms * 1e3;
	return (int64_t) (us < LONGEST_US ? us : LONGEST_US);
}

QdbEstimate
qdb_estimate_failover(const QdbSuccessors *view)
{
	QdbEstimate best = {.failover_us = -1,.backlog_bytes = -1};
	uint64_t	end = qdb_surviving_end(view);

	if (view->primary == 0 || !qdb_majority_survives(view))
		return best;
	for (size_t i = 0; i < view->n; i++)
	{
		const QdbRehearsalNode *node = &view->nodes[i];
		int64_t		us = qdb_detection_us(view->state) + qdb_replay_time_us(&node->pace, end);

		if (!qdb_is_contender(view, node))
			continue;

		/* A member that has not reported its pace yet may be the best one. */
		if (!qdb_pace_is_known(&node->pace))
			return (QdbEstimate) {.failover_us = -1,.backlog_bytes = -1};
		if (node->pace.replayed < best.pace.replayed ||
			(best.successor != 0 && node->pace.replayed == best.pace.replayed && us >= best.failover_us))
			continue;
		best.successor = node->member;
		best.failover_us = us;
		best.backlog_bytes = end > node->pace.replayed ? (int64_t) (end - node->pace.replayed) : 0;
		best.pace = node->pace;
	}
	return best;
}
