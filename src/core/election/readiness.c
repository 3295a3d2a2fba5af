/*-------------------------------------------------------------------------
 *
 * readiness.c
 *		Would a planned switchover be short, and would the old primary return quickly?
 *
 * Writes resume when the target has replayed everything and a majority has its first record.  The old
 * primary restarts without a shutdown checkpoint, so it replays all WAL since its last checkpoint.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/readiness.h"

#include <stdio.h>

#define NEAR_BYTES			(4 * 1024 * 1024)
#define REPLAY_BYTES		(64 * 1024 * 1024)
#define SHORT_US			2000000
#define CHECKPOINT_BYTES	(1024 * 1024)

/* The Raft leader gives a switchover ten seconds, which must also suffice for the sessions and the last WAL. */
#define CHECKPOINT_US		3000000

/* A pause is short if the cluster would not even notice a failure in that time. */
static int64_t
short_us(const QdbState *state)
{
	int64_t		detection_us = qdb_detection_us(state);

	return detection_us > SHORT_US ? detection_us : SHORT_US;
}

static uint64_t
primary_end(const QdbSuccessors *view)
{
	const QdbRehearsalNode *primary = qdb_node_in(view, view->primary);

	return primary != NULL ? primary->wal_end : 0;
}

bool
qdb_target_is_near(uint64_t flush, uint64_t applied, uint64_t end, char *why)
{
	if (flush == 0)
		snprintf(why, QDB_REASON_SIZE, "the target node is not streaming from the primary");
	else if (flush + NEAR_BYTES < end)
		snprintf(why, QDB_REASON_SIZE, "the target node is %llu bytes behind and did not catch up in time",
				 (unsigned long long) (end - flush));
	else if (applied + REPLAY_BYTES < end)
		snprintf(why, QDB_REASON_SIZE, "replay on the target node is %llu bytes behind and did not catch up in time",
				 (unsigned long long) (end - applied));
	else
		return true;
	return false;
}

/* Why this voter would not confirm a new primary at once; NULL if it would. */
static const char *
why_not_prompt(const QdbSuccessors *view, const QdbRehearsalNode *node)
{
	if (!node->connected)
		return "is not connected";
	if (!node->streaming)
		return "is not streaming";
	if (node->wal_end + REPLAY_BYTES < primary_end(view))
		return "lacks too much WAL";
	return NULL;
}

/* If there is no majority, why names one of the voters that are missing. */
static bool
has_prompt_majority(const QdbSuccessors *view, uint64_t target, bool with_primary, char *why)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	snprintf(why, QDB_REASON_SIZE, "no majority of voters could confirm the new primary promptly");
	for (size_t i = 0; i < view->n; i++)
	{
		const QdbRehearsalNode *node = &view->nodes[i];
		const QdbMember *member = qdb_member_by_id(view->state, node->member);
		bool		is_primary = node->member == view->primary;
		const char *obstacle = is_primary || node->member == target ? NULL : why_not_prompt(view, node);

		if (obstacle == NULL && (with_primary || !is_primary))
			ids[n++] = node->member;
		else if (obstacle != NULL && member != NULL && member->role == QDB_ROLE_VOTER)
			snprintf(why, QDB_REASON_SIZE, "no majority of voters could confirm the new primary promptly: %s %s",
					 member->name, obstacle);
	}
	return qdb_is_majority(view->state, ids, n);
}

bool
qdb_switchover_is_short(const QdbSuccessors *view, uint64_t target, char *why)
{
	const QdbRehearsalNode *node = qdb_node_in(view, target);
	uint64_t	end = primary_end(view);
	int64_t		replay_us = node != NULL ? qdb_replay_time_us(&node->pace, end) : -1;

	if (replay_us <= short_us(view->state))
		return has_prompt_majority(view, target, true, why);
	snprintf(why, QDB_REASON_SIZE,
			 "replay on the target node is %llu bytes behind, which would stop writes for about %lld s",
			 (unsigned long long) (end - node->pace.replayed), (long long) ((replay_us + 999999) / 1000000));
	return false;
}

/*
 * A replay that has only just begun to hang still has a good estimate, so it must prove itself.  WAL that the target
 * has not received is the concern of a later step.
 */
static bool
target_has_responded(const QdbSuccessors *view, const QdbPreparation *preparation)
{
	const QdbRehearsalNode *node = qdb_node_in(view, preparation->target);

	return node == NULL || !qdb_pace_is_known(&node->pace) || node->pace.held ||
		node->pace.replayed >= preparation->mark || node->pace.replayed >= node->wal_end;
}

QdbReadiness
qdb_judge_readiness(const QdbSuccessors *view, const QdbPreparation *preparation, char *why)
{
	uint64_t	end = primary_end(view);
	uint64_t	distance = end > preparation->redo ? end - preparation->redo : 0;
	bool		must_finish;

	if (!qdb_switchover_is_short(view, preparation->target, why))
		return QDB_NOT_READY;
	if (!preparation->late && !target_has_responded(view, preparation))
	{
		snprintf(why, QDB_REASON_SIZE, "replay on the target node has not reached the time of the request");
		return QDB_NOT_READY;
	}
	if (distance <= CHECKPOINT_BYTES || (preparation->asked_at != 0 && preparation->redo >= preparation->asked_at))
		return QDB_READY;

	/* If every checkpoint takes long, the time just after one is the best there is. */
	must_finish = distance > REPLAY_BYTES && !preparation->retried &&
		!has_prompt_majority(view, preparation->target, false, why);
	snprintf(why, QDB_REASON_SIZE,
			 "the next majority needs the old primary, which would replay %llu bytes; "
			 "try again when its checkpoint has finished", (unsigned long long) distance);
	if (preparation->asked_at == 0)
		return QDB_NEEDS_CHECKPOINT;
	if (must_finish || (!preparation->late && preparation->asked_ago_us < CHECKPOINT_US))
		return QDB_AWAITS_CHECKPOINT;
	return QDB_READY;
}
