/*-------------------------------------------------------------------------
 *
 * quorum.h
 *		Wait for a quorum outside of a commit.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_QUORUM_H
#define QDB_BASE_QUORUM_H

#include "access/xlogdefs.h"

/*
 * Flushes the WAL up to "lsn", and waits until a quorum has it in that epoch, regardless of
 * synchronous_commit.  Unlike the wait of a commit, this one raises an error if it is canceled.
 */
extern void qdb_flush_to_quorum(uint64 epoch, XLogRecPtr lsn);

#endif							/* QDB_BASE_QUORUM_H */
