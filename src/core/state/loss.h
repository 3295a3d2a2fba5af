/*-------------------------------------------------------------------------
 *
 * loss.h
 *		Where the cluster's history may lack commits that it had acknowledged.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STATE_LOSS_H
#define QDB_CORE_STATE_LOSS_H

#include "core/state/state.h"

/* From this cluster version on, the state has forced_epoch. */
#define QDB_LEVEL_LOSSES		3

/*
 * The switch point of the last recovery, or of the last forced promotion that discarded WAL.  Returns 0 if there
 * was none, or if it is older than all grants.
 */
extern uint64_t qdb_last_loss(const QdbState *state);

#endif							/* QDB_CORE_STATE_LOSS_H */
