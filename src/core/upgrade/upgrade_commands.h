/*-------------------------------------------------------------------------
 *
 * upgrade_commands.h
 *		The commands of a major upgrade.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_UPGRADE_UPGRADE_COMMANDS_H
#define QDB_CORE_UPGRADE_UPGRADE_COMMANDS_H

#include "core/state/typed_command.h"

#define QDB_UPGRADE_READY_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(member, member.id) \
	FIELD(old_major, grant.parent_timeline) \
	FIELD(new_major, grant.timeline) \
	FIELD(max_pause_ms, grant.lease_ms)
QDB_TYPED_COMMAND(QdbCmdUpgradeReady, QDB_CMD_UPGRADE_READY, QDB_UPGRADE_READY_FIELDS,
				  qdb_pack_upgrade_ready, qdb_unpack_upgrade_ready);

#define QDB_UPGRADE_START_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(primary, member.id)
QDB_TYPED_COMMAND(QdbCmdUpgradeStart, QDB_CMD_UPGRADE_START, QDB_UPGRADE_START_FIELDS,
				  qdb_pack_upgrade_start, qdb_unpack_upgrade_start);

/* The command also has the fields of RELEASE. */
#define QDB_UPGRADE_FREEZE_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(end_lsn, report.end_lsn) /* of the primary's WAL */
QDB_TYPED_COMMAND(QdbCmdUpgradeFreeze, QDB_CMD_UPGRADE_FREEZE, QDB_UPGRADE_FREEZE_FIELDS,
				  qdb_pack_upgrade_freeze, qdb_unpack_upgrade_freeze);

#define QDB_UPGRADE_STAGED_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(member, member.id) \
	FIELD(checksum, grant.lease_ms) /* of the package */
QDB_TYPED_COMMAND(QdbCmdUpgradeStaged, QDB_CMD_UPGRADE_STAGED, QDB_UPGRADE_STAGED_FIELDS,
				  qdb_pack_upgrade_staged, qdb_unpack_upgrade_staged);

#define QDB_UPGRADE_ABORT_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(member, member.id) /* or 0 */ \
	FIELD(reason, text)
QDB_TYPED_COMMAND(QdbCmdUpgradeAbort, QDB_CMD_UPGRADE_ABORT, QDB_UPGRADE_ABORT_FIELDS,
				  qdb_pack_upgrade_abort, qdb_unpack_upgrade_abort);

#endif							/* QDB_CORE_UPGRADE_UPGRADE_COMMANDS_H */
