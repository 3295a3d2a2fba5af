/*-------------------------------------------------------------------------
 *
 * hold.h
 *		Pause replay while WAL that it could read next is removed.
 *
 * Process: coordinator, in recovery.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_HOLD_H
#define QDB_HOLD_H

#include "base/base.h"

/*
 * Pause replay for the currently promised epoch.  Returns false if the startup
 * process has not paused yet; call again later.  After a true result, the
 * replay position does not change until qdb_release_replay() or a crash
 * restart.
 */
extern bool qdb_hold_replay(void);
extern void qdb_release_replay(void);

/* True if our pause is in effect or pending.  It must not be lifted then. */
extern bool qdb_holds_replay(void);

#endif							/* QDB_HOLD_H */
