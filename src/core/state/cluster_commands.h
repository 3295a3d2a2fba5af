/*-------------------------------------------------------------------------
 *
 * cluster_commands.h
 *		The commands for the cluster version, members and records of operations.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STATE_CLUSTER_COMMANDS_H
#define QDB_CORE_STATE_CLUSTER_COMMANDS_H

#include "core/state/typed_command.h"

#define QDB_LEVEL_FIELDS(FIELD) \
	FIELD(level, number) \
	FIELD(next_member_id, member.id) /* when the leader checked the members */
QDB_TYPED_COMMAND(QdbCmdLevel, QDB_CMD_LEVEL, QDB_LEVEL_FIELDS, qdb_pack_level, qdb_unpack_level);

#define QDB_MEMBER_REGION_FIELDS(FIELD) \
	FIELD(member, member) /* only id and incarnation are read */ \
	FIELD(region, value) /* or empty */
QDB_TYPED_COMMAND(QdbCmdMemberRegion, QDB_CMD_MEMBER_REGION, QDB_MEMBER_REGION_FIELDS,
				  qdb_pack_member_region, qdb_unpack_member_region);

/* Makes or clears a record.  If a cleared record gets a text, that goes into the journal. */
#define QDB_OPERATION_FIELDS(FIELD) \
	FIELD(operation, number) /* QdbOperation */ \
	FIELD(member, member.id) \
	FIELD(membership, membership) \
	FIELD(forget, flag) \
	FIELD(since_us, since_us) /* of the record to clear */
QDB_TYPED_COMMAND(QdbCmdOperation, QDB_CMD_OPERATION, QDB_OPERATION_FIELDS, qdb_pack_operation, qdb_unpack_operation);

/* Makes a joiner's command a MEMBER_REPLACE of this member, or a MEMBER_ADD if the ID is 0. */
static inline void
qdb_set_replaced_member(QdbCommand *command, uint64_t id)
{
	command->type = id != 0 ? QDB_CMD_MEMBER_REPLACE : QDB_CMD_MEMBER_ADD;
	command->number = id;
}

/* Returns 0 for any command but MEMBER_REPLACE. */
static inline uint64_t
qdb_replaced_member(const QdbCommand *command)
{
	return command->type == QDB_CMD_MEMBER_REPLACE ? command->number : 0;
}

#endif							/* QDB_CORE_STATE_CLUSTER_COMMANDS_H */
