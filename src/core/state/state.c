/*-------------------------------------------------------------------------
 *
 * state.c
 *		The replicated state: how it begins, and who applies which command.
 *
 * Every command first checks all it needs and only then changes anything, so
 * that a refused one leaves no trace.  That makes it safe to propose a command
 * twice, or to propose it from an old view of the state: what does not fit any
 * more is refused by every member alike.
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/state_internal.h"

#include <string.h>

#include "core/state/level.h"
#include "core/upgrade/upgrade.h"

void
qdb_state_init(QdbState *state)
{
	memset(state, 0, sizeof(*state));
	state->level = QDB_LEVEL_FIRST;
	state->next_member_id = 1;
	state->journal_next = 1;
	qdb_default_settings(&state->settings);
}

QdbResult
qdb_state_apply(QdbState *state, const QdbCommand *command)
{
	if (command->type != QDB_CMD_INIT && state->cluster_id[0] == '\0')
		return QDB_NOT_INITIALIZED;
	if (qdb_command_level(command) > state->level)
		return QDB_OLD_MEMBERS;
	if (qdb_upgrade_forbids(state, command))
		return QDB_UPGRADING;

	switch (command->type)
	{
#define COMMAND(name, apply, level)	case QDB_CMD_##name: return apply(state, command);
#include "core/state/commands.h"
#undef COMMAND
		default:
			return QDB_MALFORMED;
	}
}
