/*-------------------------------------------------------------------------
 *
 * region_relay.c
 *		Choose the member that streams from the primary for a standby region.
 *
 * Every node begins an epoch, or survives the loss of its relay, by streaming
 * from the primary.  The relay is the best of those that do, and the others then
 * move to it.  It remains the relay for as long as it keeps up.
 *
 * If the relay falls behind the primary, either it or the network is slow.  To
 * find out which, one other node streams from the primary for a short trial, and
 * replaces the relay if it gets ahead.  Trials are rare, because a second stream
 * only harms a network that is already saturated.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/region_relay.h"

#include <string.h>

static int64_t
period_us(const QdbRelayView *view)
{
	return 10 * view->beat_us > QDB_RELAY_PERIOD_US ? 10 * view->beat_us : QDB_RELAY_PERIOD_US;
}

static bool
can_relay(const QdbRelayNode *node)
{
	return node->direct && !node->manual;
}

static void
update_marks(QdbRelayChoice *choice, const QdbRelayView *view)
{
	if (view->now_us - choice->marked_us < period_us(view))
		return;
	choice->marked_us = view->now_us;
	choice->older = choice->newer;
	choice->newer = (QdbRelayMark)
	{
		.primary_end = view->primary_end
	};
	for (int i = 0; i < view->nnodes; i++)
	{
		if (can_relay(&view->nodes[i]) && view->nodes[i].wal_end > choice->newer.relay_end)
			choice->newer.relay_end = view->nodes[i].wal_end;
	}
}

/* A total order, so that nodes with the same information agree. */
static bool
is_better(const QdbRelayChoice *choice, const QdbRelayNode *a, const QdbRelayNode *b)
{
	bool		a_keeps_up = a->wal_end >= choice->older.relay_end;
	bool		b_keeps_up = b->wal_end >= choice->older.relay_end;

	if (a_keeps_up != b_keeps_up)
		return a_keeps_up;
	if (a->pinned != b->pinned)
		return a->pinned;
	if (a->claims != b->claims)
		return a->claims;
	return a->member < b->member;
}

/* The node that runs a trial against the relay; 0 if there is none. */
static uint64_t
find_challenger(const QdbRelayChoice *choice, const QdbRelayView *view)
{
	uint64_t	challenger = 0;

	for (int i = 0; i < view->nnodes; i++)
	{
		const QdbRelayNode *node = &view->nodes[i];

		if (node->member != choice->relay && node->following && !node->manual &&
			node->wal_end >= choice->older.relay_end && (challenger == 0 || node->member < challenger))
			challenger = node->member;
	}
	return challenger;
}

uint64_t
qdb_relay_choose(QdbRelayChoice *choice, const QdbRelayView *view)
{
	const QdbRelayNode *best = NULL;
	bool		pinned = false;
	bool		relay_is_listed = false;
	bool		all_follow = true;

	if (choice->epoch != view->epoch)
	{
		memset(choice, 0, sizeof(*choice));
		choice->epoch = view->epoch;
		choice->began_us = view->now_us;
	}
	update_marks(choice, view);
	for (int i = 0; i < view->nnodes; i++)
	{
		const QdbRelayNode *node = &view->nodes[i];

		pinned |= node->member == view->self && node->pinned;
		relay_is_listed |= node->member == choice->relay;
		all_follow &= node->following;
		if (can_relay(node) && (best == NULL || is_better(choice, node, best)))
			best = node;
	}

	/*
	 * A restarted node can be streaming before the relay's first heartbeat
	 * arrives.  It must not claim the role then, or it might win the tie.
	 */
	if (best != NULL && best->member == view->self && choice->relay != view->self && !all_follow &&
		view->now_us - choice->began_us < period_us(view))
		best = NULL;

	/*
	 * A relay without a successor may only be reconnecting.
	 * qdb_upstream_choose() decides how long to wait for it.
	 */
	if (best != NULL ? best->member != choice->relay : !relay_is_listed)
	{
		choice->relay = best != NULL ? best->member : 0;
		choice->trial_until_us = choice->next_trial_us = 0;
	}
	if (best != NULL && best->wal_end >= choice->older.primary_end)
		choice->next_trial_us = 0;
	if (pinned || choice->relay == view->self)
		return 0;
	if (best != NULL && best->wal_end < choice->older.primary_end && view->now_us >= choice->next_trial_us &&
		find_challenger(choice, view) == view->self)
	{
		choice->trial_until_us = view->now_us + QDB_RELAY_TRIAL_PERIODS * period_us(view);
		choice->next_trial_us = view->now_us + QDB_RELAY_PAUSE_PERIODS * period_us(view);
	}
	return view->now_us < choice->trial_until_us ? 0 : choice->relay;
}
