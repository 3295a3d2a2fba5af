/*-------------------------------------------------------------------------
 *
 * state_swap.h
 *		What the replicated state alone says about a region swap.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REGION_STATE_SWAP_H
#define QDB_CORE_REGION_STATE_SWAP_H

#include "core/bootstrap/voter_list.h"
#include "core/state/typed_command.h"

/* Begins or reverses a swap. */
#define QDB_SWAP_FIELDS(FIELD) \
	FIELD(region, value) \
	FIELD(swap_number, number) /* QdbSwap.number before this command */
QDB_TYPED_COMMAND(QdbCmdSwap, QDB_CMD_SWAP, QDB_SWAP_FIELDS, qdb_pack_swap, qdb_unpack_swap);

/*
 * Plan a swap from the state alone: parts[i] becomes the QdbSwapPart of member i.  Returns
 * QDB_UNCHANGED if the primary is in the region.  why and hint have QDB_REASON_SIZE bytes.
 */
extern QdbResult qdb_plan_swap(const QdbState *state, const char *region, uint8_t *parts, char *why, char *hint);

/* Does this member belong to the side that the swap leads to? */
extern bool qdb_is_at_swap_goal(const QdbState *state, const QdbMember *member);

/* Did a swap or a recovery move the cluster to a region of which the list names no data node? */
extern bool qdb_swap_suspends_list(const QdbState *state, const QdbVoters *list);

#endif							/* QDB_CORE_REGION_STATE_SWAP_H */
