/*-------------------------------------------------------------------------
 *
 * router_feed.h
 *		The feed, which carries the cluster state to a router whose own server has exited.
 *
 * The receiver may run an older library than the sender.  So a view contains only what routing needs,
 * in an encoding that does not depend on the cluster level.  A later version may append fields to a
 * message or add message types, and the receiver ignores both.  Any other change needs a new format.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROUTER_FEED_H
#define QDB_BASE_ROUTER_FEED_H

#include "base/router_shmem.h"

#include "lib/stringinfo.h"

#define QDB_FEED_FORMAT		1

/* Message types.  Messages are framed as in PostgreSQL's protocol. */
#define QDB_FEED_REQUEST	'F' /* sent to a member in place of HELLO */
#define QDB_FEED_VIEW		'V'
#define QDB_FEED_POSITION	'P' /* also the heartbeat */
#define QDB_FEED_CANCEL		'C' /* a cancel key, for an earlier router */
#define QDB_FEED_LOG		'L' /* a log message of an earlier router */

#define QDB_FEED_BEAT_US	INT64CONST(100000)

typedef struct QdbFeedRequest
{
	uint64		member;
	uint64		incarnation;
	char		name[QDB_NAME_SIZE];
} QdbFeedRequest;

typedef struct QdbFeedPosition
{
	uint64		epoch;
	uint64		position;		/* as for qdb_post_position; 0 if unknown */
} QdbFeedPosition;

/* The decoders return false if the message is malformed or has another format. */
extern void qdb_encode_feed_request(StringInfo out, QdbFeedRequest request);
extern bool qdb_decode_feed_request(const void *data, size_t length, QdbFeedRequest *request);
extern void qdb_encode_feed_position(StringInfo out, uint64 epoch);
extern bool qdb_decode_feed_position(const void *data, size_t length, QdbFeedPosition *position);
extern void qdb_encode_feed_view(StringInfo out, const QdbRouterState *view);
extern bool qdb_decode_feed_view(const void *data, size_t length, QdbRouterState *view);

#endif							/* QDB_BASE_ROUTER_FEED_H */
