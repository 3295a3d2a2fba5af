/*-------------------------------------------------------------------------
 *
 * drained.c
 *		Apply and judge drains, and plan the switchovers of a drained primary.
 *
 *-------------------------------------------------------------------------
 */
#include "core/drain/drained.h"

#include <stdio.h>
#include <string.h>

#include "core/state/facts.h"
#include "core/state/state_internal.h"

#define FIRST_DELAY_US		INT64_C(5000000)
#define MAX_DOUBLINGS		6

#define OTHERS_HINT			"The view quantadb_problems shows what is wrong with the other nodes."

static bool
is_candidate(const QdbMember *member)
{
	return qdb_is_data_voter(member) && member->priority > 0 && member->drained_us == 0;
}

static QdbResult
check_drain(const QdbState *state, const QdbMember *member)
{
	uint32_t	candidates = 0;

	if (member->witness && !member->router)
		return QDB_BAD_VALUE;
	if (state->move.target == member->id)
		return QDB_MOVE_OPEN;
	for (uint32_t i = 0; i < state->nmembers; i++)
		candidates += is_candidate(&state->members[i]);
	return is_candidate(member) && candidates == 1 ? QDB_LAST_VOTER : QDB_OK;
}

QdbResult
qdb_apply_drain(QdbState *state, const QdbCommand *command)
{
	int			i = qdb_member_index(state, command->member.id);
	QdbMember  *member;
	QdbResult	result;

	if (i < 0)
		return QDB_NO_MEMBER;
	member = &state->members[i];
	if (command->flag == (member->drained_us != 0))
		return QDB_UNCHANGED;
	if (command->flag && (result = check_drain(state, member)) != QDB_OK)
		return result;
	member->drained_us = !command->flag ? 0 : command->time_us > 0 ? command->time_us : 1;
	if (command->flag)
		qdb_add_journal(state, command, "drain", member->name, "drained for maintenance");
	else
		qdb_add_journal(state, command, "undrain", member->name, "back in service");
	return QDB_OK;
}

/* The target of the last attempt comes last, because it may have a fault that only the switchover finds. */
static const QdbMember *
choose_successor(const QdbState *state, const QdbLeaderView *view, uint64_t primary, const char *tried, char *why)
{
	const QdbMember *best = NULL;
	char		refusal[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];

	snprintf(why, QDB_REASON_SIZE, "no other node can become the primary");
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeerView *peer = qdb_peer_in(view, member->id);

		if (member->id == primary || !is_candidate(member))
			continue;
		if (qdb_judge_move(state, view, member->id, false, refusal, hint) != QDB_OK)
			snprintf(why, QDB_REASON_SIZE, "%s", refusal);
		else if (peer == NULL || !peer->streaming)
			snprintf(why, QDB_REASON_SIZE, "node \"%s\" is not streaming", member->name);
		else if (best == NULL || strcmp(best->name, tried) == 0 ||
				 (member->priority > best->priority && strcmp(member->name, tried) != 0))
			best = member;
	}
	return best;
}

static QdbResult
refuse(QdbResult result, char *hint, const char *text)
{
	snprintf(hint, QDB_REASON_SIZE, "%s", text);
	return result;
}

static bool
is_working(const QdbLeaderView *view, const QdbGrant *grant, uint64_t member)
{
	const QdbPeerView *peer = qdb_peer_in(view, member);

	return peer != NULL && peer->connected && (peer->streaming || (grant != NULL && grant->holder == member));
}

/*
 * Returns a voter that does not work, if that is why commits need this member.  Of two voters, commits need both
 * whatever their state, and the user knows that.
 */
static const QdbMember *
find_missing_voter(const QdbState *state, const QdbLeaderView *view, const QdbMember *member)
{
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *missing = NULL;
	uint64_t	working[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	if (member->role != QDB_ROLE_VOTER || qdb_count_voters(state) < 3 || !is_working(view, grant, member->id))
		return NULL;
	for (const QdbMember *other = state->members; other < state->members + state->nmembers; other++)
	{
		if (other->role != QDB_ROLE_VOTER || other->id == member->id)
			continue;
		if (is_working(view, grant, other->id))
			working[n++] = other->id;
		else
			missing = other;
	}
	return qdb_is_majority(state, working, n) ? NULL : missing;
}

QdbResult
qdb_judge_drain(const QdbState *state, const QdbLeaderView *view, const QdbMember *member, char *why, char *hint)
{
	const QdbGrant *grant = qdb_current_grant(state);
	QdbResult	result = check_drain(state, member);
	const QdbMember *missing = find_missing_voter(state, view, member);
	char		obstacle[QDB_REASON_SIZE];

	if (member->drained_us != 0)
		return QDB_OK;
	if (result == QDB_BAD_VALUE)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is a witness, which has no sessions and is never the primary", member->name);
		return refuse(result, hint, "You can stop a witness without draining it.");
	}
	if (result == QDB_MOVE_OPEN)
	{
		snprintf(why, QDB_REASON_SIZE, "a switchover to node \"%s\" is in progress", member->name);
		return refuse(result, hint, "Try again in a few seconds.");
	}
	if (result != QDB_OK)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is the only candidate for primary that is not drained", member->name);
		return refuse(result, hint, "First undrain another voter, or add one that has data and a quantadb.priority above 0.");
	}
	if (grant != NULL && grant->holder == member->id && !state->seat_released &&
		choose_successor(state, view, member->id, "", obstacle) == NULL)
	{
		snprintf(why, QDB_REASON_SIZE, "node \"%s\" is the primary, and cannot switch over: %.140s",
				 member->name, obstacle);
		return refuse(QDB_HOLDS_SEAT, hint, OTHERS_HINT);
	}
	if (missing == NULL)
		return QDB_OK;
	snprintf(why, QDB_REASON_SIZE, "commits depend on node \"%s\", because node \"%s\" is unreachable or not streaming",
			 member->name, missing->name);
	return refuse(QDB_NO_MAJORITY, hint, OTHERS_HINT);
}

/* Each attempt can pause writes, so the delay doubles.  A time in the future is that of a wrong clock. */
static bool
is_too_early(const QdbSeries *attempts, int64_t unix_us)
{
	int64_t		delay_us = FIRST_DELAY_US << (attempts->count <= MAX_DOUBLINGS ? attempts->count - 1 : MAX_DOUBLINGS);

	return attempts->last_us <= unix_us && attempts->last_us > unix_us - delay_us;
}

/* The state counts the attempts, because a switchover that fails late restarts this node and can elect it again. */
bool
qdb_plan_handover(const QdbState *state, const QdbLeaderView *view, QdbCommand *move, char *why)
{
	const QdbSeries *attempts = &state->facts.handovers;
	const char *tried = attempts->count > 0 ? state->facts.handover_target : "";
	const QdbMember *target = choose_successor(state, view, view->self, tried, why);
	QdbResult	operation = state->swap.active ? QDB_SWAPPING : state->operations.restart.active ? QDB_RESTARTING :
		state->upgrade.phase != QDB_UPGRADE_IDLE ? QDB_UPGRADING : QDB_OK;

	if (state->move.target != 0)
		snprintf(why, QDB_REASON_SIZE, "a switchover is in progress");
	else if (operation != QDB_OK)
		snprintf(why, QDB_REASON_SIZE, "%s", qdb_result_text(operation));
	else if (target != NULL && attempts->count > 0 && is_too_early(attempts, view->unix_us))
		snprintf(why, QDB_REASON_SIZE, "the switchover will be tried again, see quantadb_journal");
	else if (target != NULL)
	{
		QdbCmdHandover handover = {
			.epoch = state->epoch,.target = target->id,.by_drain = true,.reason = "the primary is drained"
		};

		*move = qdb_pack_handover(&handover);
		snprintf(why, QDB_REASON_SIZE, "a switchover is in progress");
		return true;
	}
	return false;
}
