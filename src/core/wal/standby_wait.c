/*-------------------------------------------------------------------------
 *
 * standby_wait.c
 *		When commits wait for a standby that has no vote.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/standby_wait.h"

#include "core/rules.h"

/*
 * A new voter completes an adoption, or shows that a dissolution was given
 * up.  It counts from the moment that its change opens (I13), so there is no
 * gap between the wait and the quorum.
 */
QdbStandbyWaitStep
qdb_standby_wait_step(const QdbState *state, uint32_t *fewest_voters)
{
	uint32_t	voters = qdb_count_voters(state);

	if (state->settings.async || voters > *fewest_voters)
		return QDB_STANDBY_WAIT_END;
	*fewest_voters = voters;
	return voters == 1 ? QDB_STANDBY_WAIT_HOLD : QDB_STANDBY_WAIT_IDLE;
}

bool
qdb_is_data_learner(const QdbMember *member)
{
	return member != NULL && member->role == QDB_ROLE_LEARNER && !member->witness;
}

bool
qdb_depends_on_learner(const QdbState *state)
{
	uint32_t	voters = 0;
	uint32_t	learners = 0;

	for (const QdbMember *member = state->members; member < state->members + state->nmembers; member++)
	{
		voters += member->role == QDB_ROLE_VOTER && !member->witness;
		learners += qdb_is_data_learner(member);
	}
	return voters == 1 && learners > 0;
}

/*
 * The wait is not for a particular learner, so it outlasts a replacement.  It also outlasts the change that gives the
 * learner a vote, which can still be withdrawn (I36).
 */
bool
qdb_learner_wait_step(const QdbState *state, bool waits, bool caught_up)
{
	if (!qdb_depends_on_learner(state))
		return waits && state->change_open;
	return caught_up || QDB_KEEPS(QDB_RULE_LEARNER_WAIT, waits);
}

uint64_t
qdb_learner_lsn(const QdbState *state, const QdbAck *acks, size_t n)
{
	uint64_t	lsn = 0;

	for (size_t i = 0; i < n; i++)
	{
		if (acks[i].lsn > lsn && qdb_is_data_learner(qdb_member_by_id(state, acks[i].member)))
			lsn = acks[i].lsn;
	}
	return lsn;
}

uint64_t
qdb_only_learner(const QdbState *state)
{
	uint64_t	found = 0;

	for (const QdbMember *member = state->members; member < state->members + state->nmembers; member++)
	{
		if (!qdb_is_data_learner(member))
			continue;
		if (found != 0)
			return 0;
		found = member->id;
	}
	return found;
}
