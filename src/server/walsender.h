/*-------------------------------------------------------------------------
 *
 * walsender.h
 *		Allocate walsender entries, and get woken up when WAL is flushed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_WALSENDER_H
#define QDB_SERVER_WALSENDER_H

#include "server/server.h"

/*
 * Allocate an entry, which is freed at process exit.  Returns -1 if none is
 * free.
 */
extern int	qdb_walsnd_claim(void);
extern void qdb_walsnd_free(int slot);	/* no-op for -1 */

/* Called at the login of a walsender.  Ends the process unless an entry remains for it. */
extern void qdb_require_walsnd_entry(void);

/* Enable or disable wakeups of this process on WAL flushes. */
extern void qdb_want_flushes(bool wanted);

/*
 * Call immediately before waiting, so that any later flush wakes this process.
 * Returns false if wakeups are disabled.
 */
extern bool qdb_listen_for_flushes(void);

#endif							/* QDB_SERVER_WALSENDER_H */
