/*-------------------------------------------------------------------------
 *
 * ahead.c
 *		Decide when a voter receives WAL ahead of its replay (I33).
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/ahead.h"

#include "core/rules.h"

/* The change back to the walreceiver costs a connection, so a short gap is waited out. */
#define FAILOVER_US		20000
#define BACKLOG_US		250000
#define STUCK_US		1000000

/* Under load, replay is always a little behind when its walreceiver starts. */
#define AGAIN_BYTES		(4 * 1024 * 1024)

bool
qdb_ahead_is_due(const QdbReceiverGap *gap)
{
	int64_t		patience_us = !gap->backlog ? STUCK_US : gap->no_primary ? FAILOVER_US : BACKLOG_US;

	/*
	 * At a damaged record, replay ends each walreceiver at once, and the repair depends on that (postgres.md 107).
	 * A slow read early in a stream looks the same, so a failover gets one attempt.
	 */
	if (gap->keeps_requesting && (gap->has_tried || !gap->no_primary))
		return false;
	return QDB_KEEPS(QDB_RULE_RECEIVE_AHEAD, gap->length_us >= patience_us);
}

bool
qdb_replay_reads_first(QdbWalMark wanted, QdbWalMark received, bool has_source)
{
	if (received.lsn <= wanted.lsn)
		return false;
	return !has_source || received.timeline > wanted.timeline || received.lsn - wanted.lsn > AGAIN_BYTES;
}
