/*-------------------------------------------------------------------------
 *
 * upgrade.c
 *		Apply the commands of a major upgrade, and restrict all others.
 *
 *-------------------------------------------------------------------------
 */
#include "core/upgrade/upgrade.h"

#include <stdio.h>
#include <string.h>

#include "core/state/state_internal.h"

#define MAX_LACKING_MS		(5 * 60 * 1000)
#define MAX_PREPARING_MS	(24 * 3600 * 1000)

_Static_assert(QDB_MAX_MEMBERS <= 32, "a set of members must fit into QdbUpgrade.ready");

static uint32_t
bit_of(const QdbState *state, uint64_t member)
{
	int			i = qdb_member_index(state, member);

	return i < 0 || state->members[i].witness ? 0 : UINT32_C(1) << i;
}

static uint32_t
data_nodes(const QdbState *state)
{
	uint32_t	all = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
		all |= bit_of(state, state->members[i].id);
	return all;
}

static bool
is_undecided(const QdbUpgrade *upgrade)
{
	return upgrade->phase != QDB_UPGRADE_IDLE && upgrade->phase != QDB_UPGRADE_SWITCHING;
}

bool
qdb_upgrade_has(const QdbState *state, uint32_t set, uint64_t member)
{
	return (set & bit_of(state, member)) != 0;
}

bool
qdb_upgrade_admits(const QdbState *state, uint32_t major)
{
	return state->upgrade.major == 0 || state->upgrade.major == major;
}

bool
qdb_upgrade_pauses(const QdbState *state)
{
	return state->upgrade.phase >= QDB_UPGRADE_DRAINING;
}

bool
qdb_upgrade_began_timeline(const QdbState *state, uint32_t timeline)
{
	const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);

	return grant != NULL && grant->epoch == state->upgrade.decided_epoch;
}

const char *
qdb_upgrade_conflict(const QdbState *state)
{
	if (state->swap.active)
		return "a region swap is in progress";
	return state->operations.restart.active ? "a rolling restart is in progress" : NULL;
}

const char *
qdb_upgrade_obstacle(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);
	uint32_t	voters = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
		voters += state->members[i].role == QDB_ROLE_VOTER && !state->members[i].witness;
	if (grant == NULL || !grant->opened || state->seat_released)
		return "the cluster has no primary";
	if (qdb_upgrade_conflict(state) != NULL)
		return qdb_upgrade_conflict(state);
	if (state->change_open || state->move.target != 0)
		return "a membership change or a switchover is in progress";
	if (!state->settings.auto_failover)
		return "automatic failover is paused";
	if (qdb_is_async(state))
		return "durability is async";
	if (2 * voters <= qdb_count_voters(state))
		return "the voters that have data are not a majority without the witnesses";
	return NULL;
}

/* Members keep their places in the list, because the sets refer to them. */
bool
qdb_upgrade_forbids(const QdbState *state, const QdbCommand *command)
{
	switch (command->type)
	{
		case QDB_CMD_SEAT:
		case QDB_CMD_DONATE:
			return state->upgrade.phase == QDB_UPGRADE_FROZEN;	/* I22 */
		case QDB_CMD_MEMBER_ADD:
		case QDB_CMD_MEMBER_REMOVE:
		case QDB_CMD_MEMBER_REPLACE:
		case QDB_CMD_MEMBER_ROLE:
		case QDB_CMD_SWAP:
			return is_undecided(&state->upgrade);
		case QDB_CMD_MOVE:
			return state->upgrade.phase == QDB_UPGRADE_DRAINING || state->upgrade.phase == QDB_UPGRADE_FROZEN;
		default:
			return false;
	}
}

const char *
qdb_upgrade_overdue(const QdbState *state, int64_t paused_ms)
{
	const QdbUpgrade *upgrade = &state->upgrade;

	if (upgrade->phase == QDB_UPGRADE_PREPARING)
		return qdb_upgrade_conflict(state);
	if (upgrade->phase != QDB_UPGRADE_DRAINING && upgrade->phase != QDB_UPGRADE_FROZEN)
		return NULL;
	if (upgrade->phase == QDB_UPGRADE_DRAINING && (state->epoch != upgrade->epoch || state->seat_released))
		return "the primary changed";
	return paused_ms > upgrade->max_pause_ms ? "the pause exceeded --max-pause" : NULL;
}

bool
qdb_upgrade_lacks_node(const QdbState *state)
{
	for (uint32_t i = 0; state->upgrade.phase == QDB_UPGRADE_PREPARING && i < state->nmembers; i++)
	{
		if (!state->members[i].witness && qdb_is_lost(state, state->members[i].id))
			return true;
	}
	return false;
}

/* The attempt forbids the replacement of a member, and its programs may have been killed. */
const char *
qdb_upgrade_abandoned(const QdbState *state, int64_t preparing_ms, int64_t lacking_ms)
{
	if (qdb_upgrade_lacks_node(state) && lacking_ms > MAX_LACKING_MS)
		return "a data node was unreachable for five minutes";
	return state->upgrade.phase == QDB_UPGRADE_PREPARING && preparing_ms > MAX_PREPARING_MS ? "the rehearsals did not end within a day" : NULL;
}

QdbResult
qdb_apply_upgrade_ready(QdbState *state, const QdbCommand *command)
{
	QdbCmdUpgradeReady args = qdb_unpack_upgrade_ready(command);
	QdbUpgrade *upgrade = &state->upgrade;
	uint32_t	bit = bit_of(state, args.member);
	uint32_t	from = args.old_major;
	uint32_t	to = args.new_major;
	char		text[QDB_REASON_SIZE];

	if (bit == 0)
		return QDB_NO_MEMBER;
	if (from == 0 || to <= from || !qdb_upgrade_admits(state, from) || args.max_pause_ms == 0)
		return QDB_BAD_VALUE;
	if (upgrade->phase == QDB_UPGRADE_IDLE && args.attempt == upgrade->number + 1)
	{
		*upgrade = (QdbUpgrade)
		{
			.number = args.attempt,.phase = QDB_UPGRADE_PREPARING,.major = from,.target = to,.max_pause_ms = UINT32_MAX,
				.decided_epoch = upgrade->decided_epoch,.decided_lsn = upgrade->decided_lsn
		};
	}
	else if (upgrade->phase != QDB_UPGRADE_PREPARING || args.attempt != upgrade->number)
		return QDB_STALE;
	else if (to != upgrade->target)
		return QDB_BAD_VALUE;
	else if ((upgrade->ready & bit) != 0)
		return QDB_UNCHANGED;
	upgrade->ready |= bit;
	if (args.max_pause_ms < upgrade->max_pause_ms)
		upgrade->max_pause_ms = args.max_pause_ms;
	snprintf(text, sizeof(text), "the node has rehearsed the upgrade from PostgreSQL %u to %u", from, to);
	qdb_add_journal(state, command, "upgrade_ready", qdb_name_of(state, args.member), text);
	return QDB_OK;
}

QdbResult
qdb_apply_upgrade_start(QdbState *state, const QdbCommand *command)
{
	QdbCmdUpgradeStart args = qdb_unpack_upgrade_start(command);
	QdbUpgrade *upgrade = &state->upgrade;

	if (args.attempt != upgrade->number || upgrade->phase != QDB_UPGRADE_PREPARING ||
		upgrade->ready != data_nodes(state))
		return QDB_STALE;
	if (qdb_upgrade_obstacle(state) != NULL)
		return QDB_CHANGE_OPEN;
	if (qdb_current_grant(state)->holder != args.primary)
		return QDB_STALE;
	upgrade->phase = QDB_UPGRADE_DRAINING;
	upgrade->source = args.primary;
	upgrade->epoch = state->epoch;
	qdb_add_journal(state, command, "upgrade_start", qdb_name_of(state, upgrade->source), "all nodes are ready, pausing writes");
	return QDB_OK;
}

/* The primary cannot take this back, so it steps down even if the attempt has been aborted. */
QdbResult
qdb_apply_upgrade_freeze(QdbState *state, const QdbCommand *command)
{
	QdbCmdUpgradeFreeze args = qdb_unpack_upgrade_freeze(command);
	QdbUpgrade *upgrade = &state->upgrade;
	QdbCommand	release = *command;
	QdbResult	result;

	release.type = QDB_CMD_RELEASE;
	result = qdb_apply_holder_step(state, &release);
	if (result == QDB_OK && args.attempt == upgrade->number && upgrade->phase == QDB_UPGRADE_DRAINING &&
		state->epoch == upgrade->epoch)
	{
		upgrade->phase = QDB_UPGRADE_FROZEN;
		upgrade->end_timeline = qdb_current_grant(state)->timeline;
		upgrade->end_lsn = args.end_lsn;
	}
	return result;
}

/* No recovery crosses an upgrade, so a backup is due at once. */
static void
forget_backups(QdbBackups *backups)
{
	backups->success_us = backups->failure_us = 0;
	memset(backups->node, 0, sizeof(backups->node));
}

/*
 * The staged data counts as written in the open epoch, on a timeline without a
 * parent, like that of a new cluster.  Earlier grants are forgotten, so old WAL
 * belongs to no epoch and cannot win an election.
 */
static void
decide(QdbState *state, const QdbCommand *command)
{
	QdbUpgrade *upgrade = &state->upgrade;
	QdbGrant	grant = state->grants[state->ngrants - 1];
	char		text[QDB_REASON_SIZE];

	grant.epoch = state->epoch;
	grant.timeline = ++state->greatest_timeline;
	grant.parent_timeline = 0;
	grant.fork = upgrade->end_lsn;
	memset(state->grants, 0, sizeof(state->grants));
	state->grants[0] = grant;
	state->ngrants = 1;
	state->epoch++;
	state->epoch_time_us = command->time_us;
	state->nreports = 0;
	memset(state->reports, 0, sizeof(state->reports));

	snprintf(text, sizeof(text), "the cluster was upgraded from PostgreSQL %u to %u, which starts on timeline %u",
			 upgrade->major, upgrade->target, grant.timeline);
	upgrade->phase = QDB_UPGRADE_SWITCHING;
	upgrade->major = upgrade->target;
	upgrade->decided_epoch = grant.epoch;
	upgrade->decided_lsn = upgrade->end_lsn;
	forget_backups(&state->backups);
	qdb_add_journal(state, command, "upgraded", "", text);
}

QdbResult
qdb_apply_upgrade_staged(QdbState *state, const QdbCommand *command)
{
	QdbCmdUpgradeStaged args = qdb_unpack_upgrade_staged(command);
	QdbUpgrade *upgrade = &state->upgrade;
	uint32_t	bit = bit_of(state, args.member);
	bool		first = upgrade->staged == 0;

	if (bit == 0)
		return QDB_NO_MEMBER;
	if (args.attempt != upgrade->number || upgrade->phase != QDB_UPGRADE_FROZEN || !state->epoch_open)
		return QDB_STALE;
	if (state->greatest_timeline == UINT32_MAX ||
		(first ? args.member != upgrade->source : args.checksum != upgrade->checksum))
		return QDB_BAD_VALUE;
	if ((upgrade->staged & bit) != 0)
		return QDB_UNCHANGED;
	upgrade->staged |= bit;
	upgrade->checksum = args.checksum;
	qdb_add_journal(state, command, "upgrade_staged", qdb_name_of(state, args.member), "the node has the new catalogs");
	if (upgrade->staged == data_nodes(state))	/* I22 */
		decide(state, command);
	return QDB_OK;
}

QdbResult
qdb_apply_upgrade_abort(QdbState *state, const QdbCommand *command)
{
	QdbCmdUpgradeAbort args = qdb_unpack_upgrade_abort(command);
	QdbUpgrade *upgrade = &state->upgrade;

	if (args.attempt != upgrade->number || upgrade->major == upgrade->target)
		return QDB_STALE;		/* I22 */
	if (upgrade->phase == QDB_UPGRADE_IDLE)
		return QDB_UNCHANGED;
	upgrade->phase = QDB_UPGRADE_IDLE;
	qdb_copy_text(upgrade->reason, sizeof(upgrade->reason), args.reason, sizeof(args.reason));
	qdb_add_journal(state, command, "upgrade_aborted", qdb_name_of(state, args.member), "the upgrade was aborted");
	return QDB_OK;
}
