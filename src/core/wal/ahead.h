/*-------------------------------------------------------------------------
 *
 * ahead.h
 *		Decide when a voter receives WAL ahead of its replay (I33).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WAL_AHEAD_H
#define QDB_CORE_WAL_AHEAD_H

#include "core/wal/mark.h"

typedef struct QdbReceiverGap
{
	int64_t		length_us;		/* for which replay has had no walreceiver */
	bool		backlog;		/* it has local WAL to read before it requests one */
	bool		no_primary;		/* no node accepts writes */
	bool		keeps_requesting;	/* replay is between two records, and has requested one in the last 2 s */
	bool		has_tried;		/* a worker was started for the current source */
} QdbReceiverGap;

/* Is it no longer worth waiting for replay to request a walreceiver? */
extern bool qdb_ahead_is_due(const QdbReceiverGap *gap);

/*
 * Replay has requested a stream from "wanted", although this node has received WAL up to "received".  Should it read
 * the files again before anything else happens?  has_source says that a receiver can still add to them.
 */
extern bool qdb_replay_reads_first(QdbWalMark wanted, QdbWalMark received, bool has_source);

#endif							/* QDB_CORE_WAL_AHEAD_H */
