/* disk_space.h - room on the disk, and a little that is kept for when there is none */
#ifndef QDB_BASE_DISK_SPACE_H
#define QDB_BASE_DISK_SPACE_H

#include "base/base.h"

/* Two segments of WAL: with less a server cannot go on for long. */
#define QDB_MIN_FREE_SPACE		(UINT64CONST(32) * 1024 * 1024)

/* Free bytes for this server where the path lies; UINT64_MAX: unknown. */
extern uint64 qdb_free_space(const char *path);

/* Where there is less of it: at the data, or at the WAL. */
extern uint64 qdb_least_free_space(void);

/*
 * The spare is a file of 1 MB that goes when the disk is full: identity, promise and Raft log are
 * small, and without them a member could not even learn who is primary.
 */
extern void qdb_keep_spare(uint64 free_bytes);

/* False: it was used already. */
extern bool qdb_use_spare(void);

/*
 * For the postmaster while it has no child: a disk without room is waited for, since nobody would
 * start the server again.  False: there is room, so that was not it, or the server shall end.
 */
extern bool qdb_await_disk_space(void);

#endif							/* QDB_BASE_DISK_SPACE_H */
