/*-------------------------------------------------------------------------
 *
 * witness.c
 *		When a witness may restart its WAL at a later position, and which voters it can help.
 *
 * A witness can only help a voter whose WAL ends within the WAL that the witness keeps.  A witness
 * that restarts its WAL, because it joins or because the primary has removed what it lacks, has
 * none from before that point.  If it acknowledged while another voter lacked that WAL, a commit
 * could be on the primary's disk alone (I5).  So the witness waits for that voter or, if commits
 * wait for the witness, also copies the older WAL that the primary has kept for the voter.
 *
 * If the voter is further behind than quantadb.wal_retention_limit, the witness acknowledges
 * anyway, and the cluster depends on the primary's disk until the voter has caught up.  The voter
 * cannot be elected in that state.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/witness.h"

#include "core/rules.h"

static const QdbFollower *
find_follower(const QdbFollower *followers, size_t n, uint64_t member)
{
	for (size_t i = 0; i < n; i++)
		if (followers[i].member == member)
			return &followers[i];
	return NULL;
}

/*
 * The position of a member that does not stream from this primary may be on an abandoned timeline.
 * A learner that does not stream yet receives all WAL before it votes.
 */
uint64_t
qdb_find_member_behind(const QdbState *state, const QdbFollower *followers, size_t n,
					   uint64_t holder, uint64_t epoch, uint64_t begin)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *m = &state->members[i];
		const QdbFollower *follower = find_follower(followers, n, m->id);
		bool		streams = follower != NULL && follower->streams && follower->promised == epoch;

		if (m->witness || m->role == QDB_ROLE_REPLICA || m->id == holder)
			continue;
		if (QDB_KEEPS(QDB_RULE_WITNESS_BEGIN, streams ? follower->wal_end < begin : m->role == QDB_ROLE_VOTER))
			return m->id;
	}
	return 0;
}

/* WAL is removed in whole segments. */
bool
qdb_is_before_kept_wal(uint64_t wal_end, uint64_t kept_from, uint32_t segment_size)
{
	return wal_end != 0 && wal_end / segment_size < kept_from / segment_size;
}
