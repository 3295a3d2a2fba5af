/*-------------------------------------------------------------------------
 *
 * locked_storage.h
 *		Wait at startup while WAL or a tablespace is locked with fscrypt.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_LOCKED_STORAGE_H
#define QDB_BASE_DATADIR_LOCKED_STORAGE_H

/* Called in _PG_init, before any data is read.  Exits if a shutdown is requested meanwhile. */
extern void qdb_await_unlocked_storage(void);

#endif							/* QDB_BASE_DATADIR_LOCKED_STORAGE_H */
