/*-------------------------------------------------------------------------
 *
 * overlap.c
 *		Admit an operation unless another excludes it, and keep the records.
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/overlap.h"

#include <string.h>

#include "core/config/cluster_config.h"
#include "core/config/restart.h"
#include "core/region/state_swap.h"
#include "core/rules.h"
#include "core/state/state_internal.h"
#include "core/upgrade/upgrade.h"

#define MANUAL_STEPS_US	(QDB_MANUAL_STEPS_SECONDS * INT64_C(1000000))

_Static_assert(QDB_NRECORDS == QDB_OP_UPGRADE, "the recorded operations come first");

static const struct
{
	const char *name;
	QdbResult	refusal;		/* of the operations that it excludes */
}			operations[] = {

	[QDB_OP_RECLONE] = {"reclone", QDB_RECLONING},
	[QDB_OP_ADOPTION] = {"adoption", QDB_ADOPTING},
	[QDB_OP_DISSOLUTION] = {"dissolution", QDB_DISSOLVING},
	[QDB_OP_UPGRADE] = {"upgrade", QDB_UPGRADING},
	[QDB_OP_RESTART] = {"restart", QDB_RESTARTING},
	[QDB_OP_SWAP] = {"swap", QDB_SWAPPING},
	[QDB_OP_MEMBERS] = {"membership", QDB_CHANGE_OPEN},
	[QDB_OP_CONFIG] = {"configuration", QDB_OK}
};

/* Every other pair of different operations excludes each other. */
static const QdbOperation overlaps[][2] = {
	/* A reload stops no member.  Only a new major version could reject it. */
	{QDB_OP_CONFIG, QDB_OP_RECLONE},
	{QDB_OP_CONFIG, QDB_OP_ADOPTION},
	{QDB_OP_CONFIG, QDB_OP_DISSOLUTION},
	{QDB_OP_CONFIG, QDB_OP_RESTART},
	{QDB_OP_CONFIG, QDB_OP_SWAP},
	{QDB_OP_CONFIG, QDB_OP_MEMBERS},

	/* These consist of membership changes, and one undoes the other. */
	{QDB_OP_MEMBERS, QDB_OP_ADOPTION},
	{QDB_OP_MEMBERS, QDB_OP_DISSOLUTION},
	{QDB_OP_ADOPTION, QDB_OP_DISSOLUTION}
};

const char *
qdb_operation_name(QdbOperation operation)
{
	return operations[operation].name;
}

bool
qdb_is_operation_conflict(QdbResult result)
{
	return result >= QDB_UPGRADING && result <= QDB_DISSOLVING;
}

const char *
qdb_conflict_hint(QdbResult result)
{
	return result == QDB_UPGRADING ? "Wait until the upgrade has ended, or abort it with quantadb_upgrade_abort()." :
		"The view quantadb_operations shows the operations in progress. Try again when they have ended.";
}

/* ---- what is running ---- */

const QdbMember *
qdb_operation_member(const QdbState *state, QdbOperation operation)
{
	if (operation < QDB_NRECORDS)
		return qdb_member_by_id(state, state->operations.records[operation].member);
	return operation == QDB_OP_RESTART ? qdb_restarting_member(state) : NULL;
}

static bool
has_live_member(const QdbState *state, QdbOperation operation)
{
	const QdbMember *member = qdb_operation_member(state, operation);

	return member != NULL && !qdb_is_lost(state, member->id);
}

/* quantadb_adopt() creates a token for each standby before it makes the record. */
static bool
awaits_standbys(const QdbState *state, int64_t now_us)
{
	for (const QdbToken *token = state->tokens; token < state->tokens + QDB_MAX_TOKENS; token++)
	{
		if (token->id != 0 && token->expires_us > now_us &&
			token->expires_us <= state->operations.records[QDB_OP_ADOPTION].since_us + MANUAL_STEPS_US)
			return true;
	}
	return false;
}

/* Another primary knows nothing of the dissolution, and a new member shows that it was given up. */
static bool
is_dissolving(const QdbState *state, int64_t now_us)
{
	const QdbOperationRecord *record = &state->operations.records[QDB_OP_DISSOLUTION];
	const QdbGrant *grant = qdb_current_grant(state);

	return (grant == NULL || grant->holder == record->member) && record->next_member_id == state->next_member_id &&
		now_us < record->since_us + MANUAL_STEPS_US;
}

bool
qdb_operation_is_running(const QdbState *state, QdbOperation operation, int64_t now_us)
{
	switch (operation)
	{
		case QDB_OP_RECLONE:
			return has_live_member(state, operation);
		case QDB_OP_ADOPTION:
			return has_live_member(state, operation) && awaits_standbys(state, now_us);
		case QDB_OP_DISSOLUTION:
			return has_live_member(state, operation) && is_dissolving(state, now_us);
		case QDB_OP_UPGRADE:
			return state->upgrade.phase != QDB_UPGRADE_IDLE;
		case QDB_OP_RESTART:
			/* The member that has the turn may still stop after a cancellation. */
			return state->operations.restart.active || has_live_member(state, operation);
		case QDB_OP_SWAP:
			return state->swap.active;
		case QDB_OP_MEMBERS:
			return state->change_open;
		default:
			return false;
	}
}

/* ---- admission ---- */

/* The commands of an operation decide about a repetition themselves, but a record has room for one member. */
static bool
may_overlap(const QdbState *state, QdbOperation running, QdbOperation operation, uint64_t member)
{
	if (running == operation)
		return operation >= QDB_NRECORDS || state->operations.records[operation].member == member;

	/* A member that cannot stream keeps the turn of a canceled restart until it is repaired. */
	if (running == QDB_OP_RESTART && operation == QDB_OP_RECLONE)
		return !state->operations.restart.active && state->operations.restart.member == member;
	for (size_t i = 0; i < sizeof(overlaps) / sizeof(overlaps[0]); i++)
	{
		if ((overlaps[i][0] == running && overlaps[i][1] == operation) || (overlaps[i][0] == operation && overlaps[i][1] == running))
			return true;
	}
	return false;
}

QdbResult
qdb_operation_conflict(const QdbState *state, QdbOperation operation, uint64_t member, int64_t now_us)
{
	for (QdbOperation running = 0; running < QDB_OP_NONE; running++)
	{
		if (QDB_KEEPS(QDB_RULE_EXCLUSION, qdb_operation_is_running(state, running, now_us) && !may_overlap(state, running, operation, member)))
			return operations[running].refusal;
	}
	return QDB_OK;
}

/*
 * Only the loss of a working voter can cost the quorum.  So no operation keeps a
 * member from joining, or a failed one from being removed or replaced.
 */
static bool
takes_working_vote(const QdbState *state, const QdbCommand *command, const QdbAdmissionView *view)
{
	const QdbMember *member = qdb_member_by_id(state, command->member.id);

	if ((command->type == QDB_CMD_MEMBER_ROLE && command->member.role == QDB_ROLE_VOTER) || (member != NULL && !view->member_works))
		return false;
	return !view->settled || (member != NULL && member->role == QDB_ROLE_VOTER);
}

/* The later steps of an operation, and its reversal or cancellation, need no admission. */
static QdbOperation
operation_begun_by(const QdbState *state, const QdbCommand *command, const QdbAdmissionView *view)
{
	QdbCmdOperation record;

	switch (command->type)
	{
		case QDB_CMD_OPERATION:
			record = qdb_unpack_operation(command);
			return !record.forget && record.operation < QDB_NRECORDS ? (QdbOperation) record.operation : QDB_OP_NONE;
		case QDB_CMD_UPGRADE_READY:
			return qdb_unpack_upgrade_ready(command).attempt > state->upgrade.number ? QDB_OP_UPGRADE : QDB_OP_NONE;
		case QDB_CMD_RESTART:
			return qdb_begins_new_restart(state, command) ? QDB_OP_RESTART : QDB_OP_NONE;
		case QDB_CMD_SWAP:
			return state->swap.active && qdb_unpack_swap(command).swap_number <= state->swap.number ?
				QDB_OP_NONE : QDB_OP_SWAP;
		case QDB_CMD_MEMBER_ROLE:
		case QDB_CMD_MEMBER_REMOVE:
			return command->number == 0 && takes_working_vote(state, command, view) ? QDB_OP_MEMBERS : QDB_OP_NONE;
		case QDB_CMD_CONFIG:
			return qdb_config_of_command(command).number > state->operations.config.number ?
				QDB_OP_CONFIG : QDB_OP_NONE;
		default:
			return QDB_OP_NONE;
	}
}

QdbResult
qdb_admit_command(const QdbState *state, const QdbCommand *command, const QdbAdmissionView *view)
{
	QdbOperation operation = operation_begun_by(state, command, view);

	if (operation == QDB_OP_NONE)
		return QDB_OK;
	if (QDB_KEEPS(QDB_RULE_SETTLED, !view->settled))
		return QDB_STALE;
	return qdb_operation_conflict(state, operation, command->member.id, view->now_us);
}

/* An upgrade has rehearsed with the member's present data. */
bool
qdb_repair_may_proceed(const QdbState *state, QdbResult result)
{
	if (state->upgrade.phase != QDB_UPGRADE_IDLE || result == QDB_UPGRADING)
		return false;
	return qdb_is_operation_conflict(result) || result == QDB_CHANGE_OPEN || result == QDB_OLD_MEMBERS;
}

/* ---- records ---- */

QdbCommand
qdb_record_command(QdbOperation operation, uint64_t member, uint64_t membership)
{
	QdbCmdOperation args = {.operation = operation,.member = member,.membership = membership};

	return qdb_pack_operation(&args);
}

QdbCommand
qdb_forget_command(const QdbState *state, QdbOperation operation)
{
	QdbCmdOperation args = {.operation = operation,.forget = true};

	args.since_us = state->operations.records[operation].since_us;
	return qdb_pack_operation(&args);
}

static QdbResult
forget_record(QdbState *state, const QdbCommand *command, QdbOperationRecord *record)
{
	if (record->member == 0)
		return QDB_UNCHANGED;
	if (record->since_us != qdb_unpack_operation(command).since_us)
		return QDB_STALE;
	if (command->text[0] != '\0')
		qdb_add_journal(state, command, "operation", qdb_name_of(state, record->member), "");
	memset(record, 0, sizeof(*record));
	return QDB_OK;
}

/* A reclone was found safe for the voters of one membership only. */
QdbResult
qdb_apply_operation(QdbState *state, const QdbCommand *command)
{
	QdbCmdOperation args = qdb_unpack_operation(command);
	QdbOperationRecord *record;

	if (args.operation >= QDB_NRECORDS)
		return QDB_BAD_VALUE;
	record = &state->operations.records[args.operation];
	if (args.forget)
		return forget_record(state, command, record);
	if (qdb_member_by_id(state, args.member) == NULL)
		return QDB_NO_MEMBER;
	if (args.operation == QDB_OP_RECLONE && args.membership != state->membership)
		return QDB_STALE;
	record->member = args.member;
	record->since_us = command->time_us;
	record->next_member_id = state->next_member_id;
	return QDB_OK;
}
