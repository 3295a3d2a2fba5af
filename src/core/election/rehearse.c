/*-------------------------------------------------------------------------
 *
 * rehearse.c
 *		What a failover to a member would cost now.
 *
 * The choice follows the rules of qdb_choose_seat, with the positions that were last
 * heard in the place of reports: a scan may still find more.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/rehearse.h"

#include <stdio.h>

#include "core/election/readiness.h"

#define BEHIND_US		1000000

/* An election passes over a node that is behind in replay.  Less than this could be the age of a heartbeat. */
static bool
is_behind(const QdbRehearsalNode *a, const QdbRehearsalNode *b)
{
	return qdb_pace_is_known(&b->pace) && qdb_replay_time_us(&a->pace, b->pace.replayed) > BEHIND_US;
}

static bool
is_better(const QdbState *state, const QdbRehearsalNode *a, const QdbRehearsalNode *b)
{
	const QdbMember *ma = qdb_member_by_id(state, a->member);
	const QdbMember *mb = qdb_member_by_id(state, b->member);

	if (is_behind(a, b) || is_behind(b, a))
		return is_behind(b, a);
	if (a->wal_end != b->wal_end)
		return a->wal_end > b->wal_end;
	if (ma->priority != mb->priority)
		return ma->priority > mb->priority;
	return ma->id < mb->id;
}

static const QdbRehearsalNode *
choose(const QdbSuccessors *view)
{
	const QdbRehearsalNode *best = NULL;

	for (const QdbRehearsalNode *node = view->nodes; node < view->nodes + view->n; node++)
		if (qdb_is_contender(view, node) && (best == NULL || is_better(view->state, node, best)))
			best = node;
	return qdb_majority_survives(view) ? best : NULL;
}

static void
explain(const QdbSuccessors *view, const QdbRehearsalNode *target, const QdbRehearsalNode *chosen, QdbRehearsal *r)
{
	const QdbState *state = view->state;
	const QdbMember *winner = chosen != NULL ? qdb_member_by_id(state, chosen->member) : NULL;
	char		why[QDB_REASON_SIZE];

	if (target->member == view->primary)
		snprintf(r->why_not, sizeof(r->why_not), "the node is already the primary");
	else if (target->why_not[0] != '\0')
		snprintf(r->why_not, sizeof(r->why_not), "%s", target->why_not);
	else if (qdb_member_by_id(state, target->member)->drained_us != 0)
		snprintf(r->why_not, sizeof(r->why_not), "the node is drained");
	else if (chosen == NULL)
		snprintf(r->why_not, sizeof(r->why_not), "without the primary, there would be no majority of voters or no eligible node");
	else if (view->primary != 0 && !qdb_switchover_is_short(view, target->member, why))
		snprintf(r->why_not, sizeof(r->why_not), "a switchover would be refused: %.220s", why);
	else if (!state->settings.auto_failover)
		snprintf(r->why_not, sizeof(r->why_not), "the cluster is paused, so automatic failover is disabled");
	else if (r->loss_bytes > 0 && (uint64_t) r->loss_bytes > state->settings.max_lag_bytes)
		snprintf(r->why_not, sizeof(r->why_not), "a failover would lose %lld bytes, but max_lag_on_failover is %llu",
				 (long long) r->loss_bytes, (unsigned long long) state->settings.max_lag_bytes);
	else if (chosen->member != target->member && chosen->wal_end > target->wal_end)
		snprintf(r->why_not, sizeof(r->why_not), "%s has %llu bytes more WAL", winner->name,
				 (unsigned long long) (chosen->wal_end - target->wal_end));
	else if (is_behind(target, chosen))
		snprintf(r->why_not, sizeof(r->why_not), "%s has replayed more", winner->name);
	else if (chosen->member != target->member)
		snprintf(r->why_not, sizeof(r->why_not), "%s has as much WAL, and has a higher priority or joined earlier", winner->name);
}

static void
estimate_waits(const QdbSuccessors *view, const QdbRehearsalNode *node, const QdbRehearsalNode *holder, QdbRehearsal *r)
{
	uint64_t	end = qdb_surviving_end(view);

	if (!node->connected || !qdb_pace_is_known(&node->pace))
		return;
	r->failover_us = qdb_detection_us(view->state) + qdb_replay_time_us(&node->pace, end);
	if (holder != NULL && holder->wal_end > end)
		end = holder->wal_end;
	r->switchover_us = qdb_replay_time_us(&node->pace, end);
}

void
qdb_rehearse(const QdbState *state, const QdbRehearsalNode *nodes, size_t n,
			 uint64_t target, QdbRehearsal *r)
{
	const QdbGrant *grant = qdb_current_grant(state);
	QdbSuccessors view = qdb_view_successors(state, nodes, n);
	uint64_t	primary = view.primary;
	const QdbRehearsalNode *node = qdb_node_in(&view, target);
	const QdbRehearsalNode *holder = qdb_node_in(&view, primary);
	const QdbRehearsalNode *chosen = choose(&view);
	bool		lossless;

	*r = (QdbRehearsal)
	{
		.chosen = chosen != NULL ? chosen->member : 0,
			.bytes_behind = -1,.replay_lag_us = -1,.failover_us = -1,.switchover_us = -1,.loss_bytes = -1
	};
	if (node == NULL)
	{
		snprintf(r->why_not, sizeof(r->why_not), "the node is not known to this server");
		return;
	}
	if (holder != NULL && holder->wal_end != 0 && node->wal_end != 0)
		r->bytes_behind = holder->wal_end > node->wal_end ? (int64_t) (holder->wal_end - node->wal_end) : 0;
	if (node->slots_lost != NULL)
		r->slots_lost = *node->slots_lost;
	r->replay_lag_us = target == primary ? 0 : node->lag_us;
	/* Under quorum, a voter gets all that was acknowledged before it wins (I7). */
	lossless = node->awaited || qdb_member_by_id(state, target)->role == QDB_ROLE_VOTER;
	r->loss_bytes = lossless && !qdb_is_async(state) ? 0 : r->bytes_behind;
	if (grant != NULL && target != primary)
		estimate_waits(&view, node, holder, r);
	explain(&view, node, chosen, r);
}
