/*-------------------------------------------------------------------------
 *
 * disk_space.h
 *		Free disk space, and a small reserve for when the disk is full.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_DISK_SPACE_H
#define QDB_BASE_DATADIR_DISK_SPACE_H

#include "base/base.h"

/* Two WAL segments.  With less, a server cannot run for long. */
#define QDB_MIN_FREE_SPACE		(UINT64CONST(32) * 1024 * 1024)

/* Returns the bytes available on the file system of path, or UINT64_MAX if unknown. */
extern uint64 qdb_free_space(const char *path);

/* The smaller of the free space for the data directory and for WAL. */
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

#endif							/* QDB_BASE_DATADIR_DISK_SPACE_H */
