/*-------------------------------------------------------------------------
 *
 * witness.c
 *		When a witness may begin anew, and whom it can help.
 *
 * It can help another voter only with WAL that goes on where that one's ends.  Who begins anew,
 * since it joins or since the primary has removed what it lacks, has none from before.  Were
 * it to acknowledge while another voter lacks that, a commit would be told that is on the
 * primary's disk alone (I5).  So the witness waits for that voter, or, if commits wait for
 * the witness, also copies the older WAL that the primary has kept for the voter.
 *
 *-------------------------------------------------------------------------
 */
#include "core/witness.h"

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
 * Where a member follows nobody, or another primary, its position may be on a dead branch.  A
 * learner that does not stream yet gets all there is before it votes.
 */
uint64_t
qdb_lacks_begin(const QdbState *state, const QdbFollower *followers, size_t n,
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
qdb_is_beyond_help(uint64_t wal_end, uint64_t kept_from, uint32_t segment_size)
{
	return wal_end != 0 && wal_end / segment_size < kept_from / segment_size;
}
