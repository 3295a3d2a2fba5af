/*-------------------------------------------------------------------------
 *
 * voter_plan.c
 *		Decide how the members follow quantadb.voters.
 *
 * The first of these steps that applies is taken:
 *
 *	1. A listed replica becomes a learner, and an unlisted learner a replica.
 *	   An unlisted witness without a vote is removed.
 *	2. A listed learner that has caught up becomes a voter.
 *	3. Once every entry is a voter, an unlisted voter becomes a replica.  If it
 *	   is the primary or the Raft leader, that role is moved first.  An absent
 *	   voter is removed if another voter now runs at its entry.
 *
 * The condition of step 3 means that an entry with a mistake in it, or a server
 * that never starts, cannot reduce the number of voters.
 *
 *-------------------------------------------------------------------------
 */
#include "core/bootstrap/voter_plan.h"

#include <stdio.h>
#include <string.h>

#include "core/region/state_swap.h"
#include "core/election/replace.h"
#include "core/rules.h"

#define SWITCHOVER_MIN_US	(10 * INT64_C(1000000))
#define SWITCHOVER_MAX_US	(3600 * INT64_C(1000000))

static int
entry_of(const QdbVoters *list, const QdbMember *member)
{
	return qdb_find_listed(list, member->host, member->http_port);
}

static bool
is_listed(const QdbVoters *list, const QdbMember *member)
{
	return entry_of(list, member) >= 0;
}

/* Is every entry a voter, and can one of them be the primary? */
static bool
is_complete(const QdbState *state, const QdbVoters *list)
{
	uint32_t	entries = 0;
	bool		primary = false;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->role != QDB_ROLE_VOTER || !is_listed(list, member))
			continue;
		entries |= 1U << entry_of(list, member);
		primary = primary || (!member->witness && member->priority > 0);
	}
	return primary && entries == (1U << list->n) - 1;
}

static bool
reports_list(const QdbLeaderView *view, const QdbVoters *list, uint64_t member)
{
	const QdbPeerView *peer = qdb_peer_in(view, member);

	return peer != NULL && peer->connected && peer->voters_digest == qdb_voters_digest(list);
}

bool
qdb_list_in_force(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;
	bool		matches = false;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		matches = matches || is_listed(list, &state->members[i]);
		if (reports_list(view, list, state->members[i].id))
			ids[n++] = state->members[i].id;
	}
	return matches && qdb_is_majority(state, ids, n) && !qdb_swap_suspends_list(state, list);
}

/* The replacement of a voter gets its vote back as long as that voter would have kept it. */
bool
qdb_list_denies_vote(const QdbState *state, const QdbVoters *list, const QdbMember *learner)
{
	return !is_listed(list, learner) && (!learner->alone || is_complete(state, list));
}

static bool
propose(QdbListStep *step, uint8_t type, const QdbState *state, const QdbMember *member, const char *reason)
{
	QdbCommand *command = &step->command;

	command->type = type;
	command->epoch = state->epoch;
	command->membership = state->membership;
	command->member = *member;
	memcpy(command->node, member->name, sizeof(command->node));
	snprintf(command->text, sizeof(command->text), "%s", reason);
	return true;
}

static bool
propose_role(QdbListStep *step, const QdbState *state, const QdbMember *member, uint8_t role, const char *because)
{
	static const char *const of_node[] = {"role changed to replica", "role changed to learner", "role changed to voter"};
	static const char *const of_witness[] = {"the witness no longer votes", "the witness will get a vote", "the witness got a vote"};
	char		reason[QDB_REASON_SIZE];

	snprintf(reason, sizeof(reason), "%s because the node %s", member->witness ? of_witness[role] : of_node[role], because);
	propose(step, QDB_CMD_MEMBER_ROLE, state, member, reason);
	step->command.member.role = role;
	return true;
}

/* Does it acknowledge commits now? */
static bool
is_live(const QdbState *state, const QdbLeaderView *view, uint64_t member)
{
	const QdbPeerView *peer = qdb_peer_in(view, member);

	return peer != NULL && peer->connected && (peer->caught_up || member == qdb_current_grant(state)->holder);
}

static bool
adjust_nonvoter(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, QdbListStep *step)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeerView *peer = qdb_peer_in(view, member->id);

		if (member->role == QDB_ROLE_LEARNER && qdb_list_denies_vote(state, list, member))
			return propose_role(step, state, member, QDB_ROLE_REPLICA, "is not in quantadb.voters");
		if (member->role != QDB_ROLE_REPLICA || member->router)
			continue;
		if (is_listed(list, member))
			return propose_role(step, state, member, QDB_ROLE_LEARNER, "is in quantadb.voters");

		/* A removed member stops at once, so Raft must no longer need it. */
		if (member->witness && peer != NULL && !peer->raft_voter)
			return propose(step, QDB_CMD_MEMBER_REMOVE, state, member,
						   "removed because the witness is not in quantadb.voters");
	}
	return false;
}

/*
 * An even number of voters tolerates no more failures than the odd number below
 * it, so a learner waits for another one that is visibly catching up.
 */
static bool
give_vote(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, QdbListStep *step)
{
	const QdbMember *ready = NULL;
	uint32_t	nready = 0;
	bool		another_is_due = false;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->role != QDB_ROLE_LEARNER || !is_listed(list, member))
			continue;
		if (!is_live(state, view, member->id))
			another_is_due = another_is_due || qdb_is_connected_in(view, member->id);
		else if (nready++ == 0)
			ready = member;
	}
	if (ready == NULL || (nready == 1 && another_is_due && qdb_count_voters(state) % 2 == 1) ||
		!qdb_keeps_ca_key(state, view, ready))
		return false;
	return propose_role(step, state, ready, QDB_ROLE_VOTER, "is in quantadb.voters and has caught up");
}

/*
 * Raft's configuration follows the state with a delay, and in any order.  If a
 * vote were taken before Raft counts the one that was given, Raft could be left
 * without a majority.  An unreachable voter cannot be added, and is not needed.
 */
static bool
raft_has_followed(const QdbState *state, const QdbLeaderView *view)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbPeerView *peer = qdb_peer_in(view, state->members[i].id);

		if (peer != NULL && (state->members[i].role == QDB_ROLE_VOTER ? peer->connected && !peer->raft_voter : peer->raft_voter))
			return false;
	}
	return true;
}

static bool
keeps_live_majority(const QdbState *state, const QdbLeaderView *view, const QdbMember *leaving)
{
	uint32_t	live = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		live += member != leaving && member->role == QDB_ROLE_VOTER && is_live(state, view, member->id);
	}
	return 2 * live > qdb_count_voters(state) - 1;
}

/* Voters lose their votes in this order: failed ones, standbys, the Raft leader, the primary. */
static int
cost_of_leaving(const QdbState *state, const QdbLeaderView *view, uint64_t member)
{
	if (member == qdb_current_grant(state)->holder)
		return 3;
	if (member == view->self)
		return 2;
	return is_live(state, view, member) ? 1 : 0;
}

/* A StatefulSet deletes its pods from the highest number down, and may not wait for the votes. */
static bool
leaves_before(const QdbState *state, const QdbLeaderView *view, const QdbMember *a, const QdbMember *b)
{
	int			difference = cost_of_leaving(state, view, b->id) - cost_of_leaving(state, view, a->id);

	return difference != 0 ? difference > 0 : strcmp(a->name, b->name) > 0;
}

static bool
move_primary(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, QdbListStep *step)
{
	const QdbMember *best = NULL;
	char		why[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (is_listed(list, member) && is_live(state, view, member->id) &&
			qdb_judge_move(state, view, member->id, false, why, hint) == QDB_OK &&
			(best == NULL || member->priority > best->priority))
			best = member;
	}
	return best != NULL &&
		propose(step, QDB_CMD_MOVE, state, best, "switching over because the primary is not in quantadb.voters");
}

/* The next leader must have the same list, or it would not continue.  The primary is the last choice. */
static bool
move_leadership(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, QdbListStep *step)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->role == QDB_ROLE_VOTER && is_listed(list, member) && reports_list(view, list, member->id) &&
			(step->leader == 0 || step->leader == qdb_current_grant(state)->holder))
			step->leader = member->id;
	}
	return step->leader != 0;
}

/*
 * A machine that is rebuilt with another host name joins under a new name, and
 * so does not replace its former member.  Both then match the same entry.
 */
static bool
is_displaced(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, const QdbMember *member)
{
	const QdbPeerView *peer = qdb_peer_in(view, member->id);

	if (!is_listed(list, member) || peer == NULL || peer->connected || peer->silent_us < QDB_ABSENT_US)
		return false;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *other = &state->members[i];

		if (other->role == QDB_ROLE_VOTER && entry_of(list, other) == entry_of(list, member) && is_live(state, view, other->id))
			return true;
	}
	return false;
}

static bool
take_vote(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, QdbListStep *step)
{
	const QdbMember *leaving = NULL;

	if (QDB_KEEPS(QDB_RULE_GIVE_BEFORE_TAKE, !is_complete(state, list)) || !raft_has_followed(state, view))
		return false;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->role == QDB_ROLE_VOTER && (!is_listed(list, member) || is_displaced(state, view, list, member)) &&
			(leaving == NULL || leaves_before(state, view, member, leaving)))
			leaving = member;
	}
	if (leaving == NULL || !keeps_live_majority(state, view, leaving) || !qdb_keeps_ca_key(state, view, leaving))
		return false;
	if (is_listed(list, leaving))
		return propose(step, QDB_CMD_MEMBER_REMOVE, state, leaving,
					   "removed because the node is unreachable, and another voter has its entry in quantadb.voters");
	if (leaving->id == qdb_current_grant(state)->holder)
		return move_primary(state, view, list, step);

	/* If no successor has the list, Raft chooses one after the change. */
	if (leaving->id == view->self && move_leadership(state, view, list, step))
		return true;
	return propose_role(step, state, leaving, QDB_ROLE_REPLICA, "is not in quantadb.voters");
}

bool
qdb_follow_list(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, QdbListStep *step)
{
	const QdbGrant *grant = qdb_current_grant(state);

	memset(step, 0, sizeof(*step));
	if (!state->settings.auto_failover || state->change_open || state->move.target != 0 ||
		grant == NULL || !grant->opened || state->seat_released || !qdb_is_connected_in(view, grant->holder))
		return false;
	return adjust_nonvoter(state, view, list, step) || give_vote(state, view, list, step) ||
		take_vote(state, view, list, step);
}

/*
 * A switchover that fails pauses writes and adds to the journal, so each attempt
 * doubles the interval.  A new epoch is no sign of success, because the old
 * primary can win it.  After a success, that primary loses its vote.
 */
bool
qdb_pace_switchover(QdbSwitchoverPace *pace, const QdbState *state, int64_t now_us)
{
	if (pace->interval_us == 0 || pace->membership != state->membership)
		pace->interval_us = SWITCHOVER_MIN_US;
	else if (now_us < pace->next_us)
		return false;
	else
		pace->interval_us = pace->interval_us < SWITCHOVER_MAX_US / 2 ? 2 * pace->interval_us : SWITCHOVER_MAX_US;
	pace->membership = state->membership;
	pace->next_us = now_us + pace->interval_us;
	return true;
}

const QdbMember *
qdb_longest_absent(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list, int64_t absent_us)
{
	const QdbMember *longest = NULL;
	int64_t		heard_us = 0;

	if (!state->settings.auto_failover || state->change_open)
		return NULL;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeerView *peer = qdb_peer_in(view, member->id);

		if (member->role != QDB_ROLE_REPLICA || is_listed(list, member) || peer == NULL || peer->silent_us < absent_us)
			continue;
		if (longest == NULL || peer->heard_us < heard_us)
		{
			longest = member;
			heard_us = peer->heard_us;
		}
	}
	return longest;
}

bool
qdb_role_contradicts_list(const QdbVoters *list, const QdbMember *member, int role, char *why, char *hint)
{
	bool		listed = is_listed(list, member);

	if (member->router || role == QDB_ROLE_ROUTER || listed == (role != QDB_ROLE_REPLICA))
		return false;
	snprintf(why, QDB_REASON_SIZE, "node \"%s\" %s", member->name,
			 listed ? "is in quantadb.voters, so it must be a voter" : "is not in quantadb.voters, so it cannot be a voter");
	snprintf(hint, QDB_REASON_SIZE, "%s quantadb.voters on all members, and reload the configuration.",
			 listed ? "Remove the node from" : "Add the node to");
	return true;
}
