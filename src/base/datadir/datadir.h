/*-------------------------------------------------------------------------
 *
 * datadir.h
 *		The storage of a data directory, and what a member keeps in it to stay usable.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_DATADIR_H
#define QDB_BASE_DATADIR_DATADIR_H

#include "base/base.h"

/* ---- disk_space.c ---- */

/* Two WAL segments.  With less, a server cannot run for long. */
#define QDB_MIN_FREE_SPACE		(UINT64CONST(32) * 1024 * 1024)

/* Returns the bytes available on the file system of path, or UINT64_MAX if unknown. */
extern uint64 qdb_free_space(const char *path);

/* The smaller of the free space for the data directory and for WAL.  Without inodes, that is 0. */
extern uint64 qdb_least_free_space(void);

/*
 * The spare is a 1 MB file that is removed when the disk is full.  That is
 * enough to write the identity, the promise and the Raft log, without which a
 * member could not even learn which node is the primary.
 */
extern void qdb_keep_spare(uint64 free_bytes);

/* Removes the spare file.  Returns false if it was already gone. */
extern bool qdb_use_spare(void);

/*
 * Called by the postmaster while it has no children.  Waits for disk space
 * instead of exiting, because nothing would restart the server.  Returns false
 * if the disk was not full, or if a shutdown is requested.
 */
extern bool qdb_await_disk_space(void);

/* ---- locked_storage.c ---- */

/* Called in _PG_init, before any data is read.  Exits if a shutdown is requested meanwhile. */
extern void qdb_await_unlocked_storage(void);

/* ---- wal_range.c ---- */

/*
 * Returns the start of the consecutive segments, of any timeline, that end
 * with the segment containing lsn.  Returns a position after lsn if that
 * segment is missing.  Can throw errors.
 */
extern XLogRecPtr qdb_wal_reaches_back_to(XLogRecPtr lsn);

/* ---- locales.c ---- */

/* Called in the postmaster.  Processes forked afterward find the built locales. */
extern void qdb_install_locales(void);

/* Makes a new session wait while a locale is being built. */
extern void qdb_await_locales(void);

/* Would a new session fail to load this locale? */
extern bool qdb_lacks_locale(const char *name);

/* Builds the locale from its source, which can take seconds.  Returns false on failure. */
extern bool qdb_make_locale(const char *name);

/* If any locale was built, also makes the locales installed since then available. */
extern void qdb_refresh_locales(void);

/* ---- last_known_state.c ---- */

/* Called by the coordinator.  Stores the state, without its secrets, if it has changed. */
extern void qdb_store_known(const QdbState *state);

/*
 * After a restart, the replicated state is empty until a majority is
 * reachable.  Until then, this substitutes the stored state, with no primary.
 * The result is for display only.
 */
extern void qdb_show_known(QdbState *state);

#endif							/* QDB_BASE_DATADIR_DATADIR_H */
