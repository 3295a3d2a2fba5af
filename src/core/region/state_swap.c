/*-------------------------------------------------------------------------
 *
 * state_swap.c
 *		The commands that begin, reverse and end a region swap, and the choice
 *		of the members that it moves the votes to.
 *
 * The target region receives as many votes as the primary's region gives up.
 * Voters elsewhere, such as a witness at a third site, keep theirs.  If the
 * target region already has a voter with tables, the cluster spans regions on
 * purpose, and only the primary role moves.
 *
 *-------------------------------------------------------------------------
 */
#include "core/region/state_swap.h"

#include <stdio.h>
#include <string.h>

#include "core/election/quorum.h"
#include "core/rules.h"
#include "core/state/state_internal.h"

static bool
is_in(const QdbMember *member, const char *region)
{
	return strcmp(member->region, region) == 0;
}

/* Such a learner receives its vote as soon as it has caught up. */
static bool
is_owed_a_vote(const QdbMember *member)
{
	return member->role == QDB_ROLE_VOTER || (member->role == QDB_ROLE_LEARNER && member->alone);
}

/* Among equals, the member that joined first is chosen. */
static bool
is_preferred(const QdbState *state, const QdbMember *a, const QdbMember *b)
{
	if (qdb_is_lost(state, a->id) != qdb_is_lost(state, b->id))
		return qdb_is_lost(state, b->id);
	if (a->witness != b->witness)
		return b->witness;
	return a->priority > b->priority;
}

/* Marks up to "wanted" members of the region, and returns how many there were. */
static uint32_t
choose_voters(const QdbState *state, const char *region, uint32_t wanted, uint8_t *parts)
{
	uint32_t	n;

	for (n = 0; n < wanted; n++)
	{
		const QdbMember *best = NULL;

		for (uint32_t i = 0; i < state->nmembers; i++)
		{
			const QdbMember *member = &state->members[i];

			if (is_in(member, region) && parts[i] == QDB_SWAP_NO_PART && member->role != QDB_ROLE_VOTER &&
				!member->router && !member->stays_replica &&
				(best == NULL || is_preferred(state, member, best)))
				best = member;
		}
		if (best == NULL)
			break;
		parts[best - state->members] = QDB_SWAP_GAINS;
	}
	return n;
}

static QdbResult
refuse(QdbResult result, char *hint, const char *text)
{
	snprintf(hint, QDB_REASON_SIZE, "%s", text);
	return result;
}

static QdbResult
plan_votes(const QdbState *state, const char *origin, const char *region, uint8_t *parts, char *why, char *hint)
{
	uint32_t	wanted = 0;
	uint32_t	found;

	for (uint32_t i = 0; i < state->nmembers; i++)
		if (is_in(&state->members[i], region) && qdb_is_data_voter(&state->members[i]))
			return QDB_OK;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (!is_in(&state->members[i], origin) || !is_owed_a_vote(&state->members[i]))
			continue;
		parts[i] = QDB_SWAP_LOSES;
		wanted++;
	}
	found = choose_voters(state, region, wanted, parts);
	if (found == wanted)
		return QDB_OK;
	snprintf(why, QDB_REASON_SIZE, "region \"%s\" is too small: %u of its members can take a vote, and region \"%s\" has %u",
			 region, (unsigned) found, origin, (unsigned) wanted);
	return refuse(QDB_LAST_VOTER, hint, "Add nodes to the region, or first reduce the number of voters with quantadb_set_role(). "
				  "Router members do not count, nor do nodes that were replicas when the region last had the votes.");
}

QdbResult
qdb_plan_swap(const QdbState *state, const char *region, uint8_t *parts, char *why, char *hint)
{
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *primary = grant != NULL ? qdb_member_by_id(state, grant->holder) : NULL;
	bool		exists = false;
	QdbResult	result;

	memset(parts, QDB_SWAP_NO_PART, QDB_MAX_MEMBERS);
	for (uint32_t i = 0; i < state->nmembers; i++)
		exists = exists || (region[0] != '\0' && is_in(&state->members[i], region));
	if (!exists)
	{
		snprintf(why, QDB_REASON_SIZE, "region \"%s\" does not exist", region);
		return refuse(QDB_NO_MEMBER, hint, "The regions are listed in the view quantadb_regions. Each node names its own in quantadb.region.");
	}
	if (primary == NULL || !grant->opened || state->seat_released)
	{
		snprintf(why, QDB_REASON_SIZE, "the cluster has no primary");
		return refuse(QDB_CHANGE_OPEN, hint, "Wait until quantadb_status() shows a primary. If its region is lost, use quantadb_recover().");
	}
	if (is_in(primary, region))
		return QDB_UNCHANGED;
	if (!state->settings.auto_failover)
	{
		snprintf(why, QDB_REASON_SIZE, "the cluster is paused");
		return refuse(QDB_PAUSED, hint, "Call quantadb_resume() first.");
	}
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (!qdb_is_data_voter(&state->members[i]) || state->members[i].region[0] != '\0')
			continue;
		snprintf(why, QDB_REASON_SIZE, "voter \"%s\" is in no region", state->members[i].name);
		return refuse(QDB_BAD_VALUE, hint, "Set quantadb.region on that node.");
	}
	result = plan_votes(state, primary->region, region, parts, why, hint);
	if (result != QDB_OK)
		return result;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (is_in(member, region) && !member->witness && member->priority > 0 && member->drained_us == 0 &&
			(parts[i] == QDB_SWAP_GAINS || member->role == QDB_ROLE_VOTER))
			return QDB_OK;
	}
	snprintf(why, QDB_REASON_SIZE, "no node of region \"%s\" can become primary", region);
	return refuse(QDB_PRIORITY_ZERO, hint, "Undrain a data node of that region, or set its quantadb.priority above 0.");
}

bool
qdb_is_at_swap_goal(const QdbState *state, const QdbMember *member)
{
	return member->swap_part == QDB_SWAP_GAINS || (member->swap_part == QDB_SWAP_NO_PART && is_in(member, state->swap.region));
}

static QdbResult
begin_swap(QdbState *state, const QdbCommand *command, const char *region)
{
	QdbSwap    *swap = &state->swap;
	uint8_t		parts[QDB_MAX_MEMBERS];
	char		text[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];
	QdbResult	result = qdb_plan_swap(state, region, parts, text, hint);
	const QdbMember *primary;

	if (result != QDB_OK)
		return result;
	primary = qdb_member_by_id(state, qdb_current_grant(state)->holder);
	qdb_copy_text(swap->region, sizeof(swap->region), region, QDB_VALUE_SIZE);
	qdb_copy_text(swap->origin, sizeof(swap->origin), primary->region, sizeof(primary->region));
	swap->number++;
	swap->active = true;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		QdbMember  *member = &state->members[i];

		member->swap_part = parts[i];
		if (is_in(member, swap->origin))
			member->stays_replica = member->role == QDB_ROLE_REPLICA;
	}
	snprintf(text, sizeof(text), "moving %s from region %s to region %s",
			 primary->swap_part == QDB_SWAP_LOSES ? "the votes and the primary" : "the primary, but no votes,",
			 swap->origin, swap->region);
	qdb_add_journal(state, command, "swap_begin", "", text);
	return QDB_OK;
}

static QdbResult
reverse_swap(QdbState *state, const QdbCommand *command, const char *region)
{
	QdbSwap    *swap = &state->swap;
	const QdbMember *target = qdb_member_by_id(state, state->move.target);
	char		text[QDB_REASON_SIZE];

	/* A primary that has not stepped down yet then stays. */
	if (target != NULL && !state->move.force && qdb_is_at_swap_goal(state, target))
		qdb_clear_move(state);
	memcpy(swap->origin, swap->region, sizeof(swap->origin));
	qdb_copy_text(swap->region, sizeof(swap->region), region, QDB_VALUE_SIZE);
	swap->number++;
	swap->undoing = !swap->undoing;
	swap->switchovers = 0;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		QdbMember  *member = &state->members[i];

		if (member->swap_part != QDB_SWAP_NO_PART)
			member->swap_part = member->swap_part == QDB_SWAP_GAINS ? QDB_SWAP_LOSES : QDB_SWAP_GAINS;
	}
	snprintf(text, sizeof(text), "returning to region %s on request", swap->region);
	qdb_add_journal(state, command, "swap_reverse", "", text);
	return QDB_OK;
}

QdbResult
qdb_apply_swap(QdbState *state, const QdbCommand *command)
{
	QdbCmdSwap	args = qdb_unpack_swap(command);
	const QdbSwap *swap = &state->swap;

	if (!qdb_is_filled_text(args.region, sizeof(swap->region)))
		return QDB_BAD_VALUE;
	if (swap->active && strcmp(swap->region, args.region) == 0)
		return QDB_UNCHANGED;
	if (args.swap_number != swap->number)
		return QDB_STALE;
	if (!swap->active)
		return begin_swap(state, command, args.region);
	return strcmp(swap->origin, args.region) == 0 ? reverse_swap(state, command, args.region) : QDB_MOVE_OPEN;
}

void
qdb_settle_in_region(QdbState *state, const char *region)
{
	QdbSwap		settled = {.number = state->swap.number + state->swap.active};

	qdb_copy_text(settled.region, sizeof(settled.region), region, sizeof(settled.region));
	state->swap = settled;
	for (uint32_t i = 0; i < state->nmembers; i++)
		state->members[i].swap_part = QDB_SWAP_NO_PART;
}

QdbResult
qdb_apply_swap_end(QdbState *state, const QdbCommand *command)
{
	char		text[QDB_REASON_SIZE];

	if (command->number == 0 || qdb_is_stale_swap_step(state, command) || command->membership != state->membership)
		return QDB_STALE;
	snprintf(text, sizeof(text), state->swap.undoing ? "the swap is undone, and the cluster remains in region %s" :
			 "the cluster has moved to region %s", state->swap.region);
	qdb_add_journal(state, command, "swap_end", "", text);
	qdb_settle_in_region(state, state->swap.region);
	return QDB_OK;
}

/* A step is chosen for one direction and one primary. */
bool
qdb_is_stale_swap_step(const QdbState *state, const QdbCommand *command)
{
	return state->swap.number != 0 && command->number != 0 &&
		(!state->swap.active || command->number != state->swap.number || command->epoch != state->epoch);
}

bool
qdb_swap_suspends_list(const QdbState *state, const QdbVoters *list)
{
	bool		has_voter = false;
	bool		has_entry = false;

	for (uint32_t i = 0; i < state->nmembers && state->swap.region[0] != '\0'; i++)
	{
		const QdbMember *member = &state->members[i];

		if (!is_in(member, state->swap.region))
			continue;
		has_voter = has_voter || member->role == QDB_ROLE_VOTER;
		has_entry = has_entry || (!member->witness && qdb_find_listed(list, member->host, member->http_port) >= 0);
	}
	return QDB_KEEPS(QDB_RULE_SWAP_OVER_LIST, state->swap.active || (has_voter && !has_entry));
}
