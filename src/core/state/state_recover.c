/*-------------------------------------------------------------------------
 *
 * state_recover.c
 *		A new cluster from what one survivor knows of the old one.
 *
 * The members and all that was open between them go; the grants stay, because they say which
 * epoch owns the survivor's WAL, and with them the settings and the journal.  The new
 * state begins with an open epoch, in which the survivor is the only voter: from
 * there all goes its usual way.
 *
 * Members of the old cluster that were thought lost may have gone on together.  They are
 * kept out by the cluster id; so that not even their files can be mistaken for the new
 * cluster's, it leaves some timeline numbers out (I1).
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/state_internal.h"

#include <stdio.h>
#include <string.h>

#include "core/region/succession.h"
#include "core/state/loss.h"

/* The survivor may lack the newest text.  As primary, it publishes the one that it has. */
static void
recover_operations(QdbOperations *operations)
{
	memset(operations->config.digest, 0, sizeof(operations->config.digest));
	memset(&operations->restart, 0, sizeof(operations->restart));
	memset(operations->records, 0, sizeof(operations->records));
}

static QdbResult
recover_alone(QdbState *state, const QdbRecovery *recovery, const char *reason)
{
	int			i = qdb_member_index(state, recovery->member);
	QdbCommand	command;

	if (state->cluster_id[0] == '\0')
		return QDB_NOT_INITIALIZED;
	if (i < 0)
		return QDB_NO_MEMBER;
	if (state->members[i].priority <= 0 || state->members[i].witness)
		return QDB_PRIORITY_ZERO;
	if (!qdb_is_filled_text(recovery->cluster_id, QDB_CLUSTER_ID_SIZE) ||
		!qdb_is_filled_text(recovery->cluster_name, QDB_NAME_SIZE) ||
		state->greatest_timeline > UINT32_MAX - recovery->skip_timelines - 1)
		return QDB_BAD_VALUE;

	qdb_copy_text(state->cluster_id, sizeof(state->cluster_id), recovery->cluster_id, QDB_CLUSTER_ID_SIZE);
	qdb_copy_text(state->cluster_name, sizeof(state->cluster_name), recovery->cluster_name, QDB_NAME_SIZE);
	state->members[0] = state->members[i];
	memset(&state->members[1], 0, sizeof(state->members) - sizeof(state->members[0]));
	state->members[0].role = QDB_ROLE_VOTER;
	state->members[0].alone = false;
	state->members[0].drained_us = 0;
	memcpy(state->members[0].key_hash, recovery->key_hash, QDB_KEY_HASH_SIZE);
	memset(state->members[0].previous_key_hash, 0, QDB_KEY_HASH_SIZE);
	state->nmembers = 1;

	state->membership++;
	state->change_open = false;
	state->settings.async_before = false;
	memset(state->previous_roles, 0, sizeof(state->previous_roles));
	state->has_removed = false;
	memset(&state->removed, 0, sizeof(state->removed));
	memset(state->lost, 0, sizeof(state->lost));
	memset(state->tokens, 0, sizeof(state->tokens));
	memset(&state->backups, 0, sizeof(state->backups));
	recover_operations(&state->operations);

	/* A restored copy must not act on the clusters that its original uses. */
	memset(&state->links, 0, sizeof(state->links));
	if (state->upgrade.phase != QDB_UPGRADE_SWITCHING)
		state->upgrade.phase = QDB_UPGRADE_IDLE;

	state->epoch = (state->epoch > recovery->promised ? state->epoch : recovery->promised) + 1;
	state->epoch_open = true;
	state->forced_epoch = state->epoch;
	if (state->level < QDB_LEVEL_LOSSES)
		state->level = QDB_LEVEL_LOSSES;
	state->epoch_time_us = recovery->time_us;
	state->seat_released = false;
	state->nreports = 0;
	memset(state->reports, 0, sizeof(state->reports));
	memset(&state->donation, 0, sizeof(state->donation));
	qdb_clear_move(state);
	qdb_settle_in_region(state, state->members[0].region);
	state->greatest_timeline += recovery->skip_timelines;
	state->settings.auto_failover = true;	/* paused, it would wait for the
											 * old holder */

	memset(&command, 0, sizeof(command));
	command.time_us = recovery->time_us;
	qdb_add_journal(state, &command, "recover", state->members[0].name, reason);
	return QDB_OK;
}

QdbResult
qdb_state_recover(QdbState *state, const QdbRecovery *recovery)
{
	return recover_alone(state, recovery,
						 "created a new cluster from this node alone, abandoning the other members of the old cluster");
}

/*
 * The region's other members keep their IDs and keys.  They are learners until
 * they have caught up (I11).  Those that answered the survey then vote even if
 * that makes the number of voters even.
 */
QdbResult
qdb_state_recover_region(QdbState *state, const QdbRecovery *recovery, const QdbSuccession *succession)
{
	QdbMember	others[QDB_MAX_MEMBERS];
	uint32_t	n = 0;
	char		reason[QDB_REASON_SIZE];
	QdbResult	result;

	if (succession->region[0] == '\0')
		return QDB_BAD_VALUE;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].id != recovery->member && strcmp(state->members[i].region, succession->region) == 0)
			others[n++] = state->members[i];
	}
	snprintf(reason, sizeof(reason), "created a new cluster from the nodes of region \"%s\", superseding cluster %s",
			 succession->region, state->cluster_id);
	result = recover_alone(state, recovery, reason);
	for (uint32_t i = 0; i < n && result == QDB_OK; i++)
	{
		QdbMember  *member = &state->members[state->nmembers++];

		*member = others[i];
		member->swap_part = QDB_SWAP_NO_PART;
		member->role = member->router ? QDB_ROLE_REPLICA : QDB_ROLE_LEARNER;
		member->alone = false;
		for (uint32_t j = 0; j < succession->nanswered; j++)
			member->alone |= succession->answered[j] == member->id;
	}
	return result;
}
