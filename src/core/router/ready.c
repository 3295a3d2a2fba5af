/*-------------------------------------------------------------------------
 *
 * ready.c
 *		Decide how many links a router keeps ready for a change of primary, and to which members.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/ready.h"

static int32_t
priority_of(const QdbState *state, const bool *replicas, uint32_t slot)
{
	const QdbMember *member = &state->members[slot];

	return replicas[slot] && member->role == QDB_ROLE_VOTER && !member->witness ? member->priority : 0;
}

/* Current standbys usually have the same WAL, and then the priority decides. */
bool
qdb_is_likely_successor(const QdbState *state, const bool *replicas, uint32_t slot)
{
	int32_t		priority = priority_of(state, replicas, slot);

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (priority_of(state, replicas, i) > priority)
			return false;
	}
	return priority > 0;
}

uint32_t
qdb_ready_links_wanted(uint32_t sessions, uint32_t limit)
{
	uint32_t	wanted = sessions > QDB_FEW_SESSIONS ? sessions - QDB_FEW_SESSIONS : 0;

	return wanted < limit ? wanted : limit;
}

/* A small surplus stays, so that a varying number of sessions does not cause constant forks. */
int
qdb_ready_links_trend(uint32_t present, uint32_t wanted)
{
	return present < wanted ? 1 : present - wanted > wanted / 8 ? -1 : 0;
}
