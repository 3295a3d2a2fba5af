/*-------------------------------------------------------------------------
 *
 * level.c
 *		The cluster level that each command needs, and the command that raises
 *		the level.
 *
 */
#include "core/state/level.h"

#include <stdio.h>

#include "core/state/state_internal.h"

/* In the incarnation of a joining server. */
#define LEVEL_BITS	UINT64_C(0x00003F)
#define MARK_BITS	UINT64_C(0xFFFFC0)
#define LEVEL_MARK	UINT64_C(0x51DB40)

uint32_t
qdb_command_level(const QdbCommand *command)
{
	static const uint8_t levels[] = {
		0,
#define COMMAND(name, apply, level)	level,
#include "core/state/commands.h"
#undef COMMAND
	};
	const QdbSettingInfo *setting = command->type == QDB_CMD_SETTING ? qdb_find_cluster_setting(command->node) : NULL;

	if (setting != NULL)
		return setting->level;
	if (command->type == QDB_CMD_TOKEN_ADD && command->token.role == QDB_ROLE_WITNESS)
		return 2;
	if (command->type == QDB_CMD_TOKEN_ADD && command->token.role == QDB_ROLE_ROUTER)
		return 3;
	/* An unknown command is rejected by all versions alike. */
	return command->type < QDB_CMD_END ? levels[command->type] : QDB_LEVEL_FIRST;
}

/*
 * The leader has checked the level of every member it knew.  If next_member_id
 * has changed, a member has joined since then whose level was not checked.
 */
QdbResult
qdb_apply_level(QdbState *state, const QdbCommand *command)
{
	QdbCmdLevel args = qdb_unpack_level(command);
	char		text[QDB_REASON_SIZE];

	if (args.level <= state->level)
		return QDB_UNCHANGED;
	if (args.level > QDB_LEVEL)
		return QDB_OLD_MEMBERS;
	if (args.next_member_id != state->next_member_id)
		return QDB_STALE;
	state->level = (uint32_t) args.level;
	snprintf(text, sizeof(text), "cluster version raised to %u; nodes with an older quantadb version can no longer take part",
			 state->level);
	qdb_add_journal(state, command, "level", "", text);
	return QDB_OK;
}

const char *
qdb_why_too_old(const QdbState *state, uint32_t level)
{
	if (level == 0 || (level >= state->level && level >= QDB_OLDEST_LEVEL))
		return NULL;
	if (state->level > QDB_OLDEST_LEVEL)
		return "the node runs an older release than the cluster version requires; "
			"install QuantaDB " QDB_LEVEL_RELEASE " there";
	return "the node runs a release before QuantaDB " QDB_OLDEST_RELEASE "; "
		"install " QDB_OLDEST_RELEASE " on all members before any later release";
}

uint64_t
qdb_joining_incarnation(uint64_t random)
{
	return (random & INT64_MAX & ~(MARK_BITS | LEVEL_BITS)) | LEVEL_MARK | QDB_LEVEL << 1;
}

uint32_t
qdb_joining_level(uint64_t incarnation)
{
	return (incarnation & MARK_BITS) == LEVEL_MARK ? (incarnation & LEVEL_BITS) >> 1 : QDB_OLDEST_LEVEL;
}

bool
qdb_joins_from_first(uint64_t incarnation)
{
	return incarnation % 2 != 0;
}
