/*-------------------------------------------------------------------------
 *
 * screen.c
 *		Check joins and new votes against what this node sees of the members.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/bootstrap.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "core/election/replace.h"

#define SLOT_WANTED_US		(1000 * 1000)

int64		qdb_slot_wanted_us = 0;

/*
 * Silence counts only while this node is the Raft leader.  Before that, it may
 * have been the isolated one, and a member that is being cloned talks only to
 * the leader.
 */
void
qdb_build_membership_view(QdbLeaderView *view)
{
	qdb_build_view(view);
	for (size_t i = 0; i < view->npeers; i++)
	{
		QdbPeerView *seen = &view->peers[i];
		const QdbPeer *peer = qdb_mesh_peer(seen->member);

		seen->raft_voter = qdb_raft_votes(qdb_co.raft, seen->member);
		if (seen->member == view->self)
		{
			seen->voters_digest = qdb_voters_digest(qdb_listed_voters());
			seen->lacks_ca_key = qdb_co.lacks_ca_key;
		}
		else if (peer != NULL)
		{
			seen->voters_digest = peer->voters_digest;
			seen->lacks_ca_key = peer->lacks_ca_key;
			if (qdb_co.was_leader)
				seen->silent_us = view->now_us - Max(Max(peer->heard_us, peer->known_us), view->leader_since_us);
		}
	}
}

bool
qdb_majority_is_reachable(void)
{
	QdbLeaderView view;

	qdb_build_view(&view);
	return qdb_has_majority_without(qdb_co.state, &view, 0);
}

QdbResult
qdb_screen_join(const QdbCommand *command)
{
	QdbLeaderView view;

	if (command->type == QDB_CMD_MEMBER_REPLACE)
	{
		qdb_build_membership_view(&view);
		return qdb_judge_replacement(qdb_co.state, &view, command);
	}
	if (command->type == QDB_CMD_MEMBER_ADD && qdb_co.state->nmembers == QDB_MAX_MEMBERS &&
		qdb_find_token(qdb_co.state, &command->token, command->time_us) != NULL)
	{
		qdb_slot_wanted_us = qdb_co.now_us + SLOT_WANTED_US;
		return QDB_TOO_MANY;
	}
	return QDB_OK;
}

bool
qdb_vote_is_denied(const QdbMember *learner)
{
	QdbLeaderView view;

	qdb_foreach_part(part, denies_vote)
	{
		if (part->denies_vote(learner))
			return true;
	}
	qdb_build_membership_view(&view);
	return !qdb_keeps_ca_key(qdb_co.state, &view, learner);
}
