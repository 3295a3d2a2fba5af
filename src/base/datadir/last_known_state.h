/*-------------------------------------------------------------------------
 *
 * last_known_state.h
 *		The last known cluster state, shown while no current one is available.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_LAST_KNOWN_STATE_H
#define QDB_BASE_DATADIR_LAST_KNOWN_STATE_H

#include "core/state/state.h"

/* Called by the coordinator.  Stores the state, without its secrets, if it has changed. */
extern void qdb_store_known(const QdbState *state);

/*
 * After a restart, the replicated state is empty until a majority is
 * reachable.  Until then, this substitutes the stored state, with no primary.
 * The result is for display only.
 */
extern void qdb_show_known(QdbState *state);

#endif							/* QDB_BASE_DATADIR_LAST_KNOWN_STATE_H */
