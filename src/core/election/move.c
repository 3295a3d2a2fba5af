/*-------------------------------------------------------------------------
 *
 * move.c
 *		A promotion that somebody asks for: may it be tried, and what did it
 *		cost.
 *
 * Judged from any node's view of the cluster, so that a user gets an answer
 * where he asks.  What is refused here costs nothing; what passes may still fail,
 * since the state decides when the MOVE is applied, and the reports after it.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/failover.h"

#include <stdio.h>
#include <string.h>

static const QdbPeerView *
find_peer(const QdbLeaderView *view, uint64_t member)
{
	for (size_t i = 0; i < view->npeers && i < QDB_MAX_MEMBERS; i++)
		if (view->peers[i].member == member)
			return &view->peers[i];
	return NULL;
}

static bool
is_connected(const QdbLeaderView *view, uint64_t member)
{
	const QdbPeerView *peer = find_peer(view, member);

	return member == view->self || (peer != NULL && peer->connected);
}

static bool
has_majority(const QdbState *state, const QdbLeaderView *view)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (size_t i = 0; i < view->npeers && i < QDB_MAX_MEMBERS; i++)
		if (is_connected(view, view->peers[i].member))
			ids[n++] = view->peers[i].member;
	return qdb_is_majority(state, ids, n);
}

static void
say(char *why, char *hint, const char *why_text, const char *hint_text)
{
	snprintf(why, QDB_REASON_SIZE, "%s", why_text);
	snprintf(hint, QDB_REASON_SIZE, "%s", hint_text);
}

/* What no force changes. */
static QdbResult
judge_target(const QdbState *state, const QdbLeaderView *view, const QdbMember *target,
			 char *why, char *hint)
{
	const QdbPeerView *peer = find_peer(view, target->id);

	if (target->router)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is a router member and has no data", target->name);
		snprintf(hint, QDB_REASON_SIZE, "%s", "Promote another node. The members are listed in the view quantadb_nodes.");
		return QDB_NOT_VOTER;
	}
	if (target->role != QDB_ROLE_VOTER)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is a %s, not a voter", target->name,
				 target->role == QDB_ROLE_LEARNER ? "learner" : "replica");
		snprintf(hint, QDB_REASON_SIZE, "%s", target->role == QDB_ROLE_LEARNER ?
				 "A learner becomes a voter once it has caught up. If that would make the "
				 "number of voters even, it waits for a second learner." :
				 "First make the node a voter with quantadb_set_role().");
		return QDB_NOT_VOTER;
	}
	if (!qdb_is_data_voter(target))
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is a witness and has no tables", target->name);
		snprintf(hint, QDB_REASON_SIZE, "%s", "Promote another node. The members are listed in the view quantadb_nodes.");
		return QDB_BAD_VALUE;
	}
	if (target->priority <= 0)
	{
		say(why, hint, "the node cannot become primary because quantadb.priority is 0",
			"Set quantadb.priority above 0 on that node and reload the configuration.");
		return QDB_PRIORITY_ZERO;
	}
	if (target->drained_us != 0)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is drained", target->name);
		snprintf(hint, QDB_REASON_SIZE, "%s", "Call quantadb_undrain() first, or promote another node.");
		return QDB_DRAINED;
	}
	if (!has_majority(state, view))
	{
		say(why, hint, "a majority of voters is not reachable from this node; nothing was changed",
			"Restart or reconnect the missing voters. If they are permanently lost, use quantadb_recover().");
		return QDB_NO_MAJORITY;
	}
	if (!is_connected(view, target->id))
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is not connected", target->name);
		snprintf(hint, QDB_REASON_SIZE, "%s", "Start that node, or promote another one. The members are listed in the view quantadb_nodes.");
		return QDB_NO_MAJORITY;
	}
	if (peer != NULL && !peer->able)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" cannot become primary: %s", target->name,
				 peer->why_not != NULL && peer->why_not[0] != '\0' ? peer->why_not : "no reason was reported");
		snprintf(hint, QDB_REASON_SIZE, "%s", "The column why_not of quantadb_nodes shows the reason for each node.");
		return QDB_BAD_VALUE;
	}
	return QDB_OK;
}

/* Nothing is lost by a move between two nodes that have the same trouble. */
static QdbResult
check_reservation(const QdbLeaderView *view, const QdbGrant *grant, const QdbMember *target, char *why, char *hint)
{
	const QdbPeerView *peer = find_peer(view, target->id);
	const QdbPeerView *holder = grant != NULL ? find_peer(view, grant->holder) : NULL;

	if (peer == NULL || !qdb_has_reservation(peer) || (holder != NULL && qdb_has_reservation(holder)))
		return QDB_OK;
	snprintf(why, QDB_REASON_SIZE, "node \"%s\" could not serve all clients: %s", target->name, peer->why_not);
	snprintf(hint, QDB_REASON_SIZE, "%s", "Correct the problem on that node, or promote it with force.");
	return QDB_BAD_VALUE;
}

static QdbResult
judge_planned(const QdbState *state, const QdbMember *target, char *why, char *hint)
{
	const QdbGrant *grant = qdb_current_grant(state);

	if (!state->settings.auto_failover &&
		(state->ngrants == 0 || state->grants[state->ngrants - 1].holder != target->id))
	{
		say(why, hint, "the cluster is paused, so only the most recent primary can be promoted",
			"Call quantadb_resume() first, or promote with force.");
		return QDB_PAUSED;
	}
	if (grant == NULL || !grant->opened || state->seat_released)
	{
		say(why, hint, "a failover is in progress",
			"Wait until quantadb_status() shows a primary, or promote with force.");
		return QDB_CHANGE_OPEN;
	}
	if (state->change_open)
	{
		say(why, hint, "a membership change is in progress", "Try again in a few seconds.");
		return QDB_CHANGE_OPEN;
	}
	if (state->move.target != 0 && state->move.target != target->id)
	{
		say(why, hint, "the promotion of another node is in progress",
			"Check its progress in quantadb_journal, and try again in a few seconds.");
		return QDB_MOVE_OPEN;
	}
	return QDB_OK;
}

QdbResult
qdb_judge_move(const QdbState *state, const QdbLeaderView *view, uint64_t id,
			   bool force, char *why, char *hint)
{
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *target = qdb_member_by_id(state, id);
	QdbResult	result;

	why[0] = hint[0] = '\0';
	if (target == NULL)
	{
		say(why, hint, "the node does not exist", "The members are listed in the view quantadb_nodes.");
		return QDB_NO_MEMBER;
	}
	if (grant != NULL && grant->opened && !state->seat_released && grant->holder == id &&
		is_connected(view, id))
		return QDB_UNCHANGED;
	result = judge_target(state, view, target, why, hint);
	if (result == QDB_OK && !force)
		result = check_reservation(view, grant, target, why, hint);
	if (result == QDB_OK && !force)
		result = judge_planned(state, target, why, hint);
	return result;
}

void
qdb_tell_loss(const QdbState *state, const QdbGrant *grant, char *text, size_t size)
{
	const QdbReport *won = qdb_report_of(state, grant->holder);
	const QdbReport *most = NULL;
	const QdbMember *member;

	text[0] = '\0';

	for (uint32_t i = 0; i < state->nreports; i++)
		if (most == NULL || qdb_report_compare(&state->reports[i], most) > 0)
			most = &state->reports[i];
	if (won == NULL || grant->epoch != state->epoch || qdb_report_compare(most, won) <= 0)
		return;
	member = qdb_member_by_id(state, most->member);
	if (most->last_timeline == won->last_timeline)
		snprintf(text, size, "%llu bytes of WAL are discarded: %s has WAL up to %X/%X, the new primary up to %X/%X",
				 (unsigned long long) (most->end_lsn - won->end_lsn), member == NULL ? "?" : member->name,
				 (unsigned) (most->end_lsn >> 32), (unsigned) most->end_lsn,
				 (unsigned) (won->end_lsn >> 32), (unsigned) won->end_lsn);
	else
		snprintf(text, size, "WAL is discarded: %s has WAL of epoch %llu up to %X/%X, the new primary of epoch %llu up to %X/%X",
				 member == NULL ? "?" : member->name, (unsigned long long) most->last_epoch,
				 (unsigned) (most->end_lsn >> 32), (unsigned) most->end_lsn,
				 (unsigned long long) won->last_epoch,
				 (unsigned) (won->end_lsn >> 32), (unsigned) won->end_lsn);
}
