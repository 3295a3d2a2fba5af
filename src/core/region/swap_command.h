/*-------------------------------------------------------------------------
 *
 * swap_command.h
 *		The command that begins or reverses a region swap.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REGION_SWAP_COMMAND_H
#define QDB_CORE_REGION_SWAP_COMMAND_H

#include "core/state/typed_command.h"

#define QDB_SWAP_FIELDS(FIELD) \
	FIELD(region, value) \
	FIELD(swap_number, number) /* QdbSwap.number before this command */
QDB_TYPED_COMMAND(QdbCmdSwap, QDB_CMD_SWAP, QDB_SWAP_FIELDS, qdb_pack_swap, qdb_unpack_swap);

#endif							/* QDB_CORE_REGION_SWAP_COMMAND_H */
