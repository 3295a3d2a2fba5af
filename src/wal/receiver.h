/*-------------------------------------------------------------------------
 *
 * receiver.h
 *		The receiver's link: connect and handshake (link.c), used by the
 *		walreceiver's function table (receiver.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_RECEIVER_H
#define QDB_WAL_RECEIVER_H

#include "replication/walreceiver.h"

#include "base/base.h"
#include "core/wal/check.h"
#include "net/channel.h"
#include "wal/messages.h"

#define QDB_WAL_HEADER_BYTES	25	/* 'w', start, end, time */

typedef struct QdbReceiverLink
{
	QdbChannel *channel;
	uint64		epoch;			/* target and promise it was made under */
	uint64		member;
	char		host[QDB_HOST_SIZE];
	uint16		port;
	QdbStreamWelcome welcome;
} QdbReceiverLink;

/*
 * Waits for a target, connects and shakes hands; ends only with a connection,
 * with a refusal that will not pass by itself (false, *err palloc'd), or by an
 * interrupt.  True: receiver_epoch is set.
 */
extern bool qdb_link_connect(QdbReceiverLink *link, char **err);

/* Waits for the channel's socket, the latch or the time, whichever is first. */
extern void qdb_link_wait(QdbChannel *channel, int timeout_ms);

/* Tells the coordinator how the last attempt to stream from this member has ended. */
extern void qdb_note_refusal(uint64 member, QdbRefusalCode code);

/* ---- receiver.c ---- */
/* For the worker of ahead.h.  Sets *newest to the sender's timeline.  Raises errors. */
extern WalReceiverConn *qdb_connect_ahead(TimeLineID *newest);

/* Requests the WAL that follows "verified".  Returns where the stream starts. */
extern XLogRecPtr qdb_start_stream(TimeLineID timeline, XLogRecPtr segment_start, QdbWalMark verified);

/* ---- stay.c ---- */
/* From now on, a shutdown waits for the primary to close the stream. */
extern void qdb_arm_stay(void);

/* The stream has ended.  Exits if a shutdown was waiting for that. */
extern void qdb_end_stay(void);

/* Returns true once, when a shutdown has begun to wait. */
extern bool qdb_must_announce_leaving(void);

/* ---- incoming.c ---- */
/* "start" is the end of the verified WAL, or the beginning of a segment before it. */
extern void qdb_begin_incoming(TimeLineID timeline, XLogRecPtr start, QdbWalMark verified);

/* Returns how many bytes may be written.  If not all, qdb_incoming() has an error, and the stream must end. */
extern uint32 qdb_check_incoming(XLogRecPtr start, const uint8 *bytes, uint32 length);
extern const QdbWalCheck *qdb_incoming(void);

/* The sender's WAL is damaged.  This node counts as unhealthy until it has received the next record. */
extern void qdb_block_incoming(uint64 epoch);

/* Before connecting again, gives the sender time for the repair. */
extern void qdb_pause_if_blocked(void);

/* Raises the floor. */
extern void qdb_incoming_flushed(XLogRecPtr flush);

/* allocate.c */
extern void qdb_allocate_segment(TimeLineID timeline, XLogRecPtr position);

#endif							/* QDB_WAL_RECEIVER_H */
