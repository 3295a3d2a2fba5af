/*-------------------------------------------------------------------------
 *
 * region_swap.c
 *		Decide whether a region swap may begin, and what its next step is.
 *
 * With three voters in each region, the votes of the old and the new one are:
 *
 *	3:0  3:1  3:2  switchover  3:3  2:3  1:3  0:3
 *
 * Each step is an ordinary membership change (I13) or switchover, so no commit
 * can be lost.  The order is about availability.  Until a primary accepts
 * writes in the new region, the old one is a majority by itself: its commits do
 * not wait for the other region, and it can undo the swap if that region fails.
 * No vote is taken unless a majority of the remaining voters acknowledges
 * commits.
 *
 *-------------------------------------------------------------------------
 */
#include "core/region/region_swap.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/rules.h"
#include "core/election/replace.h"

#define MAX_SWITCHOVERS		3	/* each attempt can pause writes */
#define SWITCHOVER_RETRY_US	INT64_C(500000)
#define MAX_DOUBLINGS		7

/* What the rules look at. */
typedef struct Scene
{
	const QdbState *state;
	const QdbLeaderView *view;
	const QdbMember *primary;
	bool		arrived;		/* the primary is at the goal */
	bool		overdue;		/* the swap has been blocked for too long */
	uint32_t	voters;
	uint32_t	live;			/* of these, who acknowledges commits */
	uint32_t	others;			/* of these, who is not at the goal */
	uint32_t	live_others;
	uint32_t	candidates;		/* voters at the goal that can be the primary */
	QdbSwapStep *step;
} Scene;

static bool
is_live(const Scene *scene, const QdbMember *member)
{
	const QdbPeerView *peer = qdb_peer_in(scene->view, member->id);

	return peer != NULL && peer->connected && (peer->caught_up || member == scene->primary);
}

static bool
is_connected(const Scene *scene, const QdbMember *member)
{
	return qdb_is_connected_in(scene->view, member->id);
}

static bool
votes_in_raft(const Scene *scene, const QdbMember *member)
{
	const QdbPeerView *peer = qdb_peer_in(scene->view, member->id);

	return peer != NULL && peer->raft_voter;
}

static int32_t
priority_of(const QdbMember *member)
{
	return member->witness ? 0 : member->priority;
}

static void
count_voters(Scene *scene)
{
	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];
		bool		other = !qdb_is_at_swap_goal(scene->state, member);

		if (member->role != QDB_ROLE_VOTER)
			continue;
		scene->voters++;
		scene->live += is_live(scene, member);
		scene->others += other;
		scene->live_others += other && is_live(scene, member);
		scene->candidates += !other && priority_of(member) > 0;
	}
}

static bool
propose(const Scene *scene, uint8_t type, const QdbMember *member, const char *reason)
{
	QdbCommand *command = &scene->step->command;

	command->type = type;
	command->epoch = scene->state->epoch;
	command->membership = scene->state->membership;
	command->number = scene->state->swap.number;
	if (member != NULL)
	{
		command->member.id = member->id;
		command->member.incarnation = member->incarnation;
		memcpy(command->node, member->name, sizeof(command->node));
		snprintf(command->text, sizeof(command->text), "%s for the swap to region %s", reason, scene->state->swap.region);
	}
	return true;
}

/* A learner that is left at the end receives its vote without waiting for a second one. */
static bool
propose_role(const Scene *scene, const QdbMember *member, uint8_t role)
{
	static const char *const reasons[] = {"role changed to replica", "role changed to learner", "role changed to voter"};

	scene->step->command.member.role = role;
	scene->step->command.flag = role == QDB_ROLE_LEARNER;
	return propose(scene, QDB_CMD_MEMBER_ROLE, member, reasons[role]);
}

static bool block(const Scene *scene, const char *format,...) __attribute__((format(printf, 2, 3)));

/* Only a swap that is not being undone has a way out. */
static bool
block(const Scene *scene, const char *format,...)
{
	const QdbSwap *swap = &scene->state->swap;
	QdbSwapStep *step = scene->step;
	QdbCmdSwap	back = {.swap_number = swap->number};
	va_list		args;

	va_start(args, format);
	vsnprintf(step->obstacle, sizeof(step->obstacle), format, args);
	va_end(args);
	if (!scene->overdue || swap->undoing)
		return true;
	snprintf(back.region, sizeof(back.region), "%s", swap->origin);
	step->command = qdb_pack_swap(&back);
	snprintf(step->command.text, sizeof(step->command.text), "returning to region %s: %.160s", swap->origin, step->obstacle);
	return propose(scene, QDB_CMD_SWAP, NULL, NULL);
}

static bool
leaves_live_majority(const Scene *scene, const QdbMember *leaving)
{
	return !QDB_KEEPS(QDB_RULE_SWAP_LIVE_MAJORITY, 2 * (scene->live - is_live(scene, leaving)) <= scene->voters - 1);
}

/* Would the voters outside the goal still decide alone, if there were so many voters in all? */
static bool
others_keep_majority(const Scene *scene, uint32_t voters)
{
	return !QDB_KEEPS(QDB_RULE_SWAP_OLD_MAJORITY, 2 * scene->live_others <= voters);
}

/*
 * Blocks a change of this member's vote that would allow a majority without the
 * CA key.  A new voter fetches the key at once.  An undo does not wait forever.
 */
static bool
awaits_ca_key(const Scene *scene, const QdbMember *changing)
{
	if (qdb_keeps_ca_key(scene->state, scene->view, changing) || (scene->state->swap.undoing && scene->overdue))
		return false;
	return block(scene, "fewer than half of the voters would have the CA key");
}

/* A learner that is left in the other region would receive a vote later. */
static bool
rule_nonvoters(const Scene *scene)
{
	const QdbState *state = scene->state;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->swap_part == QDB_SWAP_GAINS)
		{
			if (member->role == QDB_ROLE_REPLICA || (member->role == QDB_ROLE_LEARNER && !member->alone))
				return propose_role(scene, member, QDB_ROLE_LEARNER);
		}
		else if (member->role == QDB_ROLE_LEARNER &&
				 (member->swap_part == QDB_SWAP_LOSES ||
				  (scene->primary->swap_part != QDB_SWAP_NO_PART && strcmp(member->region, state->swap.origin) == 0)))
			return propose_role(scene, member, QDB_ROLE_REPLICA);
	}
	return false;
}

/*
 * Raft's configuration follows the state with a delay and in any order, so it is awaited after each
 * change.  Raft cannot add a voter that has stopped since, and the state takes that vote back.
 */
static bool
rule_raft_follows(const Scene *scene)
{
	const QdbMember *awaited = NULL;

	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];

		if ((member->role == QDB_ROLE_VOTER) == votes_in_raft(scene, member))
			continue;
		if (member->role == QDB_ROLE_VOTER && member->swap_part != QDB_SWAP_NO_PART && !is_connected(scene, member) &&
			leaves_live_majority(scene, member))
			return propose_role(scene, member, member->swap_part == QDB_SWAP_GAINS ? QDB_ROLE_LEARNER : QDB_ROLE_REPLICA);
		awaited = member;
	}
	return awaited != NULL && block(scene, "Raft has not adopted the role of node \"%s\"", awaited->name);
}

/* The majority does not move to a region that has already lost a node. */
static bool
rule_goal_is_whole(const Scene *scene)
{
	if (scene->state->swap.undoing || 2 * scene->others <= scene->voters)
		return false;
	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];

		if (member->swap_part == QDB_SWAP_GAINS && !is_live(scene, member))
			return block(scene, is_connected(scene, member) ? "node \"%s\" has not caught up" : "node \"%s\" is unreachable",
						 member->name);
	}
	return false;
}

/* The next leader need not move again.  The primary is the last choice. */
static bool
move_leadership(const Scene *scene)
{
	QdbSwapStep *step = scene->step;

	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];

		if (member->role == QDB_ROLE_VOTER && member->swap_part != QDB_SWAP_LOSES && is_live(scene, member) &&
			(step->leader == 0 || step->leader == scene->primary->id))
			step->leader = member->id;
	}
	snprintf(step->obstacle, sizeof(step->obstacle), "the Raft leadership has not moved");
	return true;
}

static bool
is_leaving(const Scene *scene, const QdbMember *member)
{
	return member->swap_part == QDB_SWAP_LOSES && member->role == QDB_ROLE_VOTER && member != scene->primary;
}

/* An unreachable voter only enlarges the majority that is needed. */
static bool
rule_take_unused_vote(const Scene *scene)
{
	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];

		if (is_leaving(scene, member) && !is_connected(scene, member) && leaves_live_majority(scene, member) &&
			(scene->arrived || others_keep_majority(scene, scene->voters - 1)))
			return propose_role(scene, member, QDB_ROLE_REPLICA);
	}
	return false;
}

/* A switchover needs a candidate at the goal, even if the other region then loses its majority. */
static bool
rule_give_vote(const Scene *scene)
{
	const QdbMember *best = NULL;

	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];

		if (member->swap_part == QDB_SWAP_GAINS && member->role == QDB_ROLE_LEARNER && is_live(scene, member) &&
			(best == NULL || priority_of(member) > priority_of(best)))
			best = member;
	}
	if (best == NULL)
		return false;
	if (!scene->arrived && scene->others < scene->voters && !others_keep_majority(scene, scene->voters + 1) &&
		(scene->candidates > 0 || priority_of(best) <= 0))
		return false;
	return awaits_ca_key(scene, best) || propose_role(scene, best, QDB_ROLE_VOTER);
}

static bool
rule_switch_over(const Scene *scene)
{
	const QdbState *state = scene->state;
	uint32_t	attempts = state->swap.switchovers;
	const QdbMember *best = NULL;
	char		obstacle[QDB_REASON_SIZE] = "no voter of the region can become primary";
	char		why[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];

	if (scene->arrived)
		return false;

	/* No vote has moved, so there is nothing else to undo. */
	if (state->swap.undoing && scene->overdue && scene->primary->swap_part == QDB_SWAP_NO_PART)
		return false;
	if (attempts >= MAX_SWITCHOVERS && !state->swap.undoing)
	{
		Scene		failed = *scene;

		failed.overdue = true;
		return block(&failed, "%u switchovers have failed", (unsigned) attempts);
	}
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->role != QDB_ROLE_VOTER || priority_of(member) <= 0 || !qdb_is_at_swap_goal(state, member))
			continue;
		if (qdb_judge_move(state, scene->view, member->id, false, why, hint) != QDB_OK)
			memcpy(obstacle, why, sizeof(obstacle));
		else if (!is_live(scene, member))
			snprintf(obstacle, sizeof(obstacle), "node \"%s\" has not caught up", member->name);
		else if (best == NULL || member->priority > best->priority)
			best = member;
	}
	if (best == NULL)
		return block(scene, "%s", obstacle);
	if (attempts > 0 && scene->view->now_us - scene->view->move_seen_us <
		SWITCHOVER_RETRY_US << (attempts < MAX_DOUBLINGS ? attempts : MAX_DOUBLINGS))
		return true;
	return propose(scene, QDB_CMD_MOVE, best, "switching over");
}

/* Voters lose their votes in this order: lagging ones, the others, the Raft leader. */
static int
cost_of_leaving(const Scene *scene, const QdbMember *member)
{
	return member->id == scene->view->self ? 2 : is_live(scene, member);
}

static bool
rule_take_vote(const Scene *scene)
{
	const QdbMember *leaving = NULL;
	const QdbMember *due = NULL;

	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *member = &scene->state->members[i];

		if (member->swap_part == QDB_SWAP_GAINS && member->role == QDB_ROLE_LEARNER && is_connected(scene, member))
			due = member;
		if (is_leaving(scene, member) && (leaving == NULL || cost_of_leaving(scene, member) < cost_of_leaving(scene, leaving)))
			leaving = member;
	}
	if (leaving == NULL)
		return false;
	if (due != NULL && !scene->overdue)
		return block(scene, "node \"%s\" has not caught up", due->name);
	if (!leaves_live_majority(scene, leaving))
		return block(scene, "without node \"%s\", a majority of the voters would not acknowledge commits", leaving->name);
	if (awaits_ca_key(scene, leaving))
		return true;

	/* If the transfer does not succeed, Raft chooses a leader after the change. */
	if (leaving->id == scene->view->self && !scene->overdue)
		return move_leadership(scene);
	return propose_role(scene, leaving, QDB_ROLE_REPLICA);
}

void
qdb_next_swap_step(const QdbState *state, const QdbLeaderView *view, int64_t blocked_us, QdbSwapStep *step)
{
	const QdbGrant *grant = qdb_current_grant(state);
	Scene		scene = {.state = state,.view = view,.step = step};

	memset(step, 0, sizeof(*step));
	if (!state->swap.active || !state->settings.auto_failover || state->change_open || state->move.target != 0 ||
		grant == NULL || !grant->opened || state->seat_released || !qdb_is_connected_in(view, grant->holder))
		return;
	scene.primary = qdb_member_by_id(state, grant->holder);
	if (scene.primary == NULL)
		return;
	scene.arrived = qdb_is_at_swap_goal(state, scene.primary);
	scene.overdue = blocked_us / 1000 >= QDB_SWAP_PATIENCE * (int64_t) state->settings.open_ms;
	count_voters(&scene);
	if (!rule_nonvoters(&scene) && !rule_raft_follows(&scene) && !rule_goal_is_whole(&scene) &&
		!rule_take_unused_vote(&scene) && !rule_give_vote(&scene) && !rule_switch_over(&scene) && !rule_take_vote(&scene))
		propose(&scene, QDB_CMD_SWAP_END, NULL, NULL);
}

/* ---- the request ---- */

static QdbResult
judge_node(const QdbLeaderView *view, const QdbMember *member, uint64_t primary_end, char *why, char *hint)
{
	const QdbPeerView *peer = qdb_peer_in(view, member->id);

	if (peer == NULL || !peer->connected)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" of region \"%s\" is unreachable", member->name, member->region);
		snprintf(hint, QDB_REASON_SIZE, "Start or reconnect that node, or replace it with another one in the region.");
		return QDB_NO_MAJORITY;
	}
	if (peer->wal_end + QDB_SWAP_MAX_LAG < primary_end)
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" of region \"%s\" is %llu MB behind the primary", member->name,
				 member->region, (unsigned long long) ((primary_end - peer->wal_end) >> 20));
	else if (!peer->streaming)
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" of region \"%s\" is not streaming", member->name, member->region);
	else
		return QDB_OK;
	snprintf(hint, QDB_REASON_SIZE, "Try again when the node has caught up. The view quantadb_nodes shows its state and lag.");
	return QDB_CHANGE_OPEN;
}

/* A swap can be reversed whatever the nodes' condition: that may be the reason for the request. */
static QdbResult
judge_reversal(const QdbSwap *swap, const char *region, char *why, char *hint)
{
	if (strcmp(swap->region, region) == 0)
		return QDB_UNCHANGED;
	if (strcmp(swap->origin, region) == 0)
		return QDB_OK;
	snprintf(why, QDB_REASON_SIZE, "a swap to region \"%s\" is in progress", swap->region);
	snprintf(hint, QDB_REASON_SIZE, "Wait for it to end, or reverse it by promoting region \"%s\".", swap->origin);
	return QDB_MOVE_OPEN;
}

QdbResult
qdb_judge_swap(const QdbState *state, const QdbLeaderView *view, const char *region, char *why, char *hint)
{
	uint8_t		parts[QDB_MAX_MEMBERS];
	const QdbPeerView *primary;
	bool		moves_votes;
	QdbResult	result;

	why[0] = hint[0] = '\0';
	if (state->swap.active)
		return judge_reversal(&state->swap, region, why, hint);
	result = qdb_plan_swap(state, region, parts, why, hint);
	if (result != QDB_OK && result != QDB_UNCHANGED)
		return result;
	primary = qdb_peer_in(view, qdb_current_grant(state)->holder);
	if (primary == NULL || !primary->connected)
	{
		snprintf(why, QDB_REASON_SIZE, "the primary is unreachable from this node");
		snprintf(hint, QDB_REASON_SIZE, "A swap needs both regions. If the primary's region is lost, use quantadb_recover().");
		return QDB_NO_MAJORITY;
	}
	if (result == QDB_UNCHANGED)
		return result;

	/* All future voters must be ready; for a switchover alone, one voter is enough. */
	moves_votes = memchr(parts, QDB_SWAP_GAINS, state->nmembers) != NULL;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (moves_votes ? parts[i] != QDB_SWAP_GAINS :
			member->role != QDB_ROLE_VOTER || priority_of(member) <= 0 || strcmp(member->region, region) != 0)
			continue;
		result = judge_node(view, member, primary->wal_end, why, hint);
		if (moves_votes != (result == QDB_OK))
			break;
	}
	return result;
}
