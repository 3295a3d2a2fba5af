/*-------------------------------------------------------------------------
 *
 * replay.h
 *		Decide whether an open transaction may continue on another primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_REPLAY_H
#define QDB_CORE_ROUTER_REPLAY_H

#include "core/router/route.h"

/* Has no primary accepted writes after the epoch "former" and before the epoch "current"? */
extern bool qdb_epochs_adjoin(const QdbState *state, uint64_t former, uint64_t current);

/*
 * A statement passes the gate of the first kind of transaction that it could overtake.  "passed" is the
 * lowest gate that a statement has passed on this primary, or QDB_REPLAY_NONE.
 */
extern bool qdb_overtakes(QdbReplayKind passed, QdbReplayKind transaction);

#endif							/* QDB_CORE_ROUTER_REPLAY_H */
