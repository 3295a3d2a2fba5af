/*-------------------------------------------------------------------------
 *
 * restart_commands.h
 *		The command for the steps of a rolling restart.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_RESTART_COMMANDS_H
#define QDB_CORE_CONFIG_RESTART_COMMANDS_H

#include "core/state/typed_command.h"

/* The step QDB_RESTART_BEGIN, in which the flag has another meaning. */
#define QDB_RESTART_BEGIN_FIELDS(FIELD) \
	FIELD(number, number) \
	FIELD(step, value) \
	FIELD(epoch, epoch) \
	FIELD(pass, membership) \
	FIELD(pending_only, flag)
QDB_TYPED_COMMAND(QdbCmdRestartBegin, QDB_CMD_RESTART, QDB_RESTART_BEGIN_FIELDS,
				  qdb_pack_restart_begin, qdb_unpack_restart_begin);

/* The other steps.  restart.h says which fields each of them uses. */
#define QDB_RESTART_FIELDS(FIELD) \
	FIELD(number, number) \
	FIELD(step, value) \
	FIELD(epoch, epoch) \
	FIELD(pass, membership) \
	FIELD(member, member.id) \
	FIELD(started_us, since_us) /* of the member's postmaster */ \
	FIELD(replay_lsn, report.end_lsn) \
	FIELD(has_ended, flag) \
	FIELD(error, text)
QDB_TYPED_COMMAND(QdbCmdRestart, QDB_CMD_RESTART, QDB_RESTART_FIELDS, qdb_pack_restart, qdb_unpack_restart);

#endif							/* QDB_CORE_CONFIG_RESTART_COMMANDS_H */
