/*-------------------------------------------------------------------------
 *
 * membership.c
 *		From a wish about a member to the commands that bring it about.
 *
 *	replica -> voter		learner, alone; the leader makes it a voter once it has caught
 *							up (I11), whether or not that leaves an even number
 *	voter -> replica		one numbered change
 *	voter, here -> gone		replica first; removed when that change is closed
 *	anything else -> gone	removed
 *
 * A member is a witness from its join to its end: it has no tables, and gets none.
 *
 * A voter that lives hands its vote back before it is removed: while a change is
 * open the primary counts under both numbers (I13), and a node that is gone acks
 * nothing.  Of two voters neither could leave otherwise.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/membership.h"

#include <stdio.h>
#include <string.h>

#include "core/election/quorum.h"

static QdbResult
refuse(QdbResult result, char *why, char *hint, const char *why_text, const char *hint_text)
{
	snprintf(why, QDB_REASON_SIZE, "%s", why_text);
	snprintf(hint, QDB_REASON_SIZE, "%s", hint_text);
	return result;
}

static uint32_t
count_role(const QdbState *state, uint8_t role)
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
		n += state->members[i].role == role;
	return n;
}

/* Learners that will vote without waiting for a second one. */
static uint32_t
count_alone(const QdbState *state, uint64_t except)
{
	uint32_t	n = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
		n += state->members[i].role == QDB_ROLE_LEARNER && state->members[i].alone &&
			state->members[i].id != except;
	return n;
}

/* Learners without a partner fill an even number up, so only what stays even is told. */
static void
warn_even(const QdbState *state, const QdbMember *member, bool joins, char *warning)
{
	uint32_t	voters = count_role(state, QDB_ROLE_VOTER) + count_alone(state, member->id);
	uint32_t	waiting = count_role(state, QDB_ROLE_LEARNER) - count_alone(state, 0);

	if (member->role == QDB_ROLE_LEARNER && !member->alone)
		waiting--;
	voters = joins ? voters + 1 : voters - (member->role == QDB_ROLE_VOTER);
	if (voters == 0 || voters % 2 == 1 || waiting > 0)
		return;
	snprintf(warning, QDB_REASON_SIZE, "the cluster will have %u voters and tolerate the loss of %u, no more than with %u",
			 (unsigned) voters, (unsigned) (voters - 1) / 2, (unsigned) voters - 1);
}

/* Besides this member. */
static bool
has_other_data_voter(const QdbState *state, uint64_t member)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
		if (state->members[i].id != member && qdb_is_data_voter(&state->members[i]))
			return true;
	return false;
}

/* What no voter that holds the seat, or is the last one, may do. */
static QdbResult
check_leaving(const QdbState *state, const QdbMember *member, char *why, char *hint)
{
	const QdbGrant *grant = qdb_current_grant(state);

	if (!member->witness && count_role(state, QDB_ROLE_VOTER) > 1 && !has_other_data_voter(state, member->id))
		return refuse(QDB_LAST_VOTER, why, hint, "all other voters are witnesses, which cannot become primary",
					  "Make another member a voter first, or remove the witnesses.");
	if (grant != NULL && grant->holder == member->id && count_role(state, QDB_ROLE_VOTER) > 1)
		return refuse(QDB_HOLDS_SEAT, why, hint, qdb_result_text(QDB_HOLDS_SEAT),
					  "First switch over to another voter with quantadb_promote().");
	if (count_role(state, QDB_ROLE_VOTER) <= 1)
		return refuse(QDB_LAST_VOTER, why, hint, qdb_result_text(QDB_LAST_VOTER),
					  "First add another voter with quantadb_join() or quantadb_set_role().");
	return QDB_OK;
}

static void
fill_role(QdbCommand *command, uint8_t role, bool alone)
{
	command->type = QDB_CMD_MEMBER_ROLE;
	command->member.role = role;
	command->flag = alone;
}

static QdbResult
plan_role(const QdbState *state, const QdbMember *member, int role, QdbCommand *command,
		  char *why, char *hint, char *warning)
{
	if (role == QDB_ROLE_ROUTER)
		return member->router ? QDB_UNCHANGED :
			refuse(QDB_BAD_VALUE, why, hint, "a member that stores WAL cannot be converted to a router member",
				   "Remove the node, and join a new server with a token from quantadb_join_token('router').");
	if (member->router)
		return refuse(QDB_BAD_VALUE, why, hint, "a router member has no WAL and no tables, so its role cannot be changed",
					  "Remove the member with quantadb_remove(), and join the server again with a token for the new role.");
	if (role == QDB_ROLE_WITNESS && !member->witness)
		return refuse(QDB_BAD_VALUE, why, hint, "a data node cannot be converted to a witness",
					  "Remove the node, and join a new server with a token from quantadb_join_token('witness').");
	if (role == QDB_ROLE_REPLICA && member->witness)
		return refuse(QDB_BAD_VALUE, why, hint, "a witness has no tables and cannot serve reads",
					  "Remove the witness with quantadb_remove(), and join a new server as a replica.");
	if (role != QDB_ROLE_REPLICA)
	{
		if (member->role == QDB_ROLE_VOTER || (member->role == QDB_ROLE_LEARNER && member->alone))
			return QDB_UNCHANGED;
		fill_role(command, QDB_ROLE_LEARNER, true);
		warn_even(state, member, true, warning);
		return QDB_OK;
	}
	if (member->role == QDB_ROLE_REPLICA)
		return QDB_UNCHANGED;
	fill_role(command, QDB_ROLE_REPLICA, false);
	warn_even(state, member, false, warning);
	return member->role == QDB_ROLE_VOTER ? check_leaving(state, member, why, hint) : QDB_OK;
}

static QdbResult
plan_removal(const QdbState *state, const QdbMember *member, bool connected, QdbCommand *command,
			 char *why, char *hint, char *warning)
{
	QdbResult	result;

	if (member->role != QDB_ROLE_VOTER)
	{
		command->type = QDB_CMD_MEMBER_REMOVE;
		return QDB_OK;
	}
	result = check_leaving(state, member, why, hint);
	if (result != QDB_OK)
		return result;
	warn_even(state, member, false, warning);
	/* Of two, one cannot close a change without the other. */
	if (connected || count_role(state, QDB_ROLE_VOTER) == 2)
		fill_role(command, QDB_ROLE_REPLICA, false);
	else
		command->type = QDB_CMD_MEMBER_REMOVE;
	return QDB_OK;
}

/* Such a change would stop writes, and no majority would be left to undo it. */
static bool
loses_majority(const QdbState *state, const QdbMember *member, uint32_t missing)
{
	uint32_t	remaining = count_role(state, QDB_ROLE_VOTER) - 1;

	return member->role == QDB_ROLE_VOTER && 2 * missing >= remaining;
}

QdbResult
qdb_plan_wish(const QdbState *state, const QdbMemberWish *wish, QdbCommand *command,
			  char *why, char *hint, char *warning)
{
	const QdbMember *member = qdb_member_by_id(state, wish->member);
	QdbResult	result;

	memset(command, 0, sizeof(*command));
	why[0] = hint[0] = warning[0] = '\0';
	if (member == NULL)
		return wish->remove ? QDB_UNCHANGED :
			refuse(QDB_NO_MEMBER, why, hint, "the node was removed concurrently",
				   "The members are listed in the view quantadb_nodes.");
	command->member = *member;
	command->membership = state->membership;
	memcpy(command->node, member->name, sizeof(command->node));
	result = wish->remove ?
		plan_removal(state, member, wish->connected, command, why, hint, warning) :
		plan_role(state, member, wish->role, command, why, hint, warning);
	if (result == QDB_OK && loses_majority(state, member, wish->unreachable))
		return refuse(QDB_NO_MAJORITY, why, hint, "without this voter, a majority of the remaining voters would not be reachable",
					  "First start or remove the voters that quantadb_nodes shows as not connected.");
	if (result == QDB_OK && !state->settings.async && state->upgrade.phase != QDB_UPGRADE_FROZEN &&
		loses_majority(state, member, wish->unreachable + wish->not_streaming))
		return refuse(QDB_CHANGE_OPEN, why, hint, "without this voter, a majority of the remaining voters would not be streaming",
					  "Wait until quantadb_problems lists no other voter as not_streaming, resynchronizing or member_unreachable. A clone, a rewind or a failover may be in progress.");
	return result;
}

bool
qdb_wish_is_done(const QdbState *state, const QdbMemberWish *wish)
{
	const QdbMember *member = qdb_member_by_id(state, wish->member);

	if (state->change_open)
		return false;
	if (wish->remove || member == NULL)
		return wish->remove && member == NULL;
	if (wish->role == QDB_ROLE_WITNESS)
		return member->witness && member->role == QDB_ROLE_VOTER;
	if (wish->role == QDB_ROLE_ROUTER || member->router)
		return wish->role == QDB_ROLE_ROUTER && member->router;
	return member->role == wish->role;
}
