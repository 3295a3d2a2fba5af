/*-------------------------------------------------------------------------
 *
 * replace.c
 *		Decide whether a joining server may replace the member of its name.
 *
 * The address of the joining server does not shorten the wait.  The server
 * only claims that address, and may have a copy of the configuration of a
 * member that is restarting elsewhere.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/replace.h"

#include <stdio.h>

#include "core/election/membership.h"
#include "core/rules.h"
#include "core/state/state_internal.h"
#include "core/state/input.h"

bool
qdb_same_address(const QdbMember *a, const QdbMember *b)
{
	return qdb_same_word(a->host, b->host) && a->raft_port == b->raft_port &&
		a->replication_port == b->replication_port && a->http_port == b->http_port;
}

bool
qdb_keeps_ca_key(const QdbState *state, const QdbLeaderView *view, const QdbMember *changing)
{
	uint32_t	voters = 0;
	uint32_t	holders = 0;
	bool		available = false;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeerView *peer = qdb_peer_in(view, member->id);
		bool		has_key = peer != NULL && peer->connected && !peer->lacks_ca_key;
		bool		votes = (member->role == QDB_ROLE_VOTER) != (member->id == changing->id);

		available = available || has_key;
		voters += votes;
		holders += votes && has_key;
	}
	return !QDB_KEEPS(QDB_RULE_CA_KEY, available && 2 * holders < voters);
}

bool
qdb_has_majority_without(const QdbState *state, const QdbLeaderView *view, uint64_t member)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
		if (state->members[i].id != member && qdb_is_connected_in(view, state->members[i].id))
			ids[n++] = state->members[i].id;
	return qdb_is_majority(state, ids, n);
}

QdbResult
qdb_judge_replacement(const QdbState *state, const QdbLeaderView *view, const QdbCommand *command)
{
	const QdbMember *old = qdb_member_by_id(state, qdb_replaced_member(command));
	const QdbPeerView *peer = qdb_peer_in(view, qdb_replaced_member(command));
	const QdbToken *token = qdb_find_token(state, &command->token, command->time_us);

	if (old == NULL || peer == NULL)
		return QDB_STALE;
	if (token == NULL)
		return QDB_BAD_TOKEN;
	if (peer->silent_us < QDB_ABSENT_US)
		return QDB_DUPLICATE_NAME;
	if (!qdb_has_majority_without(state, view, old->id))
		return QDB_NO_MAJORITY;
	return qdb_check_replaceable(state, old, token->role);
}

bool
qdb_replacement_may_follow(QdbResult result)
{
	return result == QDB_DUPLICATE_NAME || result == QDB_HOLDS_SEAT || result == QDB_CHANGE_OPEN ||
		result == QDB_STALE;
}

static const char *
obstacle(QdbResult result)
{
	switch (result)
	{
		case QDB_DUPLICATE_NAME:
			return "it has not yet been unreachable for 10 s; if its data is lost, try again shortly";
		case QDB_NO_MAJORITY:
			return "a majority of voters is not reachable; start them, or if their data is lost, "
				"run quantadb_recover() on the surviving node with the most WAL";
		case QDB_HOLDS_SEAT:
			return "it is still the primary; wait for the failover, or if the cluster is paused, "
				"call quantadb_resume()";
		case QDB_CHANGE_OPEN:
			return "a membership change or a failover is in progress; try again when it has finished";
		case QDB_NOT_VOTER:
			return "it is a voter, and the token is not for a voter or a witness; "
				"use such a token, or first take the member's vote away";
		case QDB_OLD_MEMBERS:
			return "another member has not reported a supported version of quantadb; "
				"start or upgrade it, or use quantadb_remove() and join again";
		default:
			return qdb_result_text(result);
	}
}

void
qdb_explain_replacement(const QdbState *state, const QdbMember *old, QdbResult result, char *why)
{
	const QdbMember *earlier = qdb_awaited_voter(state);

	if (result == QDB_CHANGE_OPEN && old->role == QDB_ROLE_VOTER && earlier != NULL)
		snprintf(why, QDB_REASON_SIZE, "cannot replace member \"%s\": node \"%s\" must first catch up and become a voter",
				 old->name, earlier->name);
	else
		snprintf(why, QDB_REASON_SIZE, "cannot replace member \"%s\": %s", old->name, obstacle(result));
}
