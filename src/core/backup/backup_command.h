/*-------------------------------------------------------------------------
 *
 * backup_command.h
 *		The command that records the result of a backup.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BACKUP_BACKUP_COMMAND_H
#define QDB_CORE_BACKUP_BACKUP_COMMAND_H

#include "core/state/typed_command.h"

#define QDB_BACKUP_FIELDS(FIELD) \
	FIELD(run, number) \
	FIELD(succeeded, flag) \
	FIELD(ended_us, time_us) \
	FIELD(node, node) \
	FIELD(message, text)
QDB_TYPED_COMMAND(QdbCmdBackup, QDB_CMD_BACKUP, QDB_BACKUP_FIELDS, qdb_pack_backup, qdb_unpack_backup);

#endif							/* QDB_CORE_BACKUP_BACKUP_COMMAND_H */
