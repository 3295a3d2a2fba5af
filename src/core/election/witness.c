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
 * For the same reason, a witness keeps the WAL that a voter lacks, whatever its retention limit is.
 * To bound that, its acknowledgments release commits only up to half of the limit beyond that voter
 * (I39).  The other half is for the transactions that are running then (core/wal/lead.c).  They still
 * count toward the quorum LSN, so that a primary can open, and the voter can be removed.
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

bool
qdb_has_voting_witness(const QdbState *state)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].witness && state->members[i].role == QDB_ROLE_VOTER)
			return true;
	}
	return false;
}

/* What a member has beyond the switch point of a later epoch may be of no use. */
void
qdb_note_stored(QdbStoredWal *stored, const QdbGrant *grant, bool follows, uint64_t wal_end)
{
	if (follows && wal_end != 0)
		*stored = (QdbStoredWal) {grant->epoch, wal_end};
	else if (grant != NULL && stored->epoch != grant->epoch && stored->end > grant->fork)
		stored->end = grant->fork;
}

/*
 * Commits do not depend on the witness while the voters that are within its limit are a majority.  It could then
 * never remove WAL.  The voter's last record can begin in the segment before its end.
 */
uint64_t
qdb_witness_keeps_from(const QdbState *state, const QdbAck *voters, size_t n, uint64_t from, uint32_t segment_size)
{
	uint64_t	within[QDB_MAX_MEMBERS] = {0};
	size_t		nwithin = 0;
	uint64_t	least = from;

	for (size_t i = 0; i < n; i++)
	{
		uint64_t	needs = voters[i].lsn > segment_size ? voters[i].lsn - segment_size : 0;

		if (voters[i].lsn >= from)
			within[nwithin++] = voters[i].member;
		if (needs < least)
			least = needs;
	}
	return state->settings.async || qdb_is_majority(state, within, nwithin) ? from : least;
}

/* A voter whose position is unknown may need all that the witness has, except what it had copied earlier. */
QdbAck
qdb_witness_limit(const QdbAck *voters, size_t n, uint64_t copied, uint64_t kept_from, uint64_t retention,
				  uint32_t segment_size)
{
	uint64_t	assumed = copied > kept_from ? copied : kept_from;
	QdbAck		limit = {0, UINT64_MAX};

	for (size_t i = 0; i < n; i++)
	{
		uint64_t	end = voters[i].lsn != 0 ? voters[i].lsn : assumed;
		uint64_t	upto = qdb_is_before_kept_wal(end, kept_from, segment_size) ? end : end + retention / 2;

		if (upto < limit.lsn)
			limit = (QdbAck) {voters[i].member, upto};
	}
	return limit;
}

uint64_t
qdb_quorum_within_limit(const QdbState *state, const QdbAck *acks, size_t n, uint64_t limit)
{
	QdbAck		limited[QDB_MAX_MEMBERS];
	size_t		used = 0;

	for (size_t i = 0; i < n && used < QDB_MAX_MEMBERS; i++)
	{
		const QdbMember *member = qdb_member_by_id(state, acks[i].member);

		limited[used] = acks[i];
		if (member != NULL && member->witness && acks[i].lsn > limit)
			limited[used].lsn = limit;
		used++;
	}
	return qdb_quorum_lsn(state, limited, used);
}
