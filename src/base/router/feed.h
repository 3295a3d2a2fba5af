/*-------------------------------------------------------------------------
 *
 * feed.h
 *		Convert between a router's state and the messages of the feed (core/router/feed.h).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROUTER_FEED_H
#define QDB_BASE_ROUTER_FEED_H

#include "base/router/shmem.h"

#include "lib/stringinfo.h"

#include "core/router/feed.h"

#define QDB_FEED_BEAT_US	INT64CONST(100000)

/* These append the body of a message. */
extern void qdb_put_feed_request(StringInfo out, const QdbFeedRequest *request);
extern void qdb_put_feed_position(StringInfo out, uint64 epoch);
extern void qdb_put_feed_view(StringInfo out, const QdbRouterState *state);

/* Returns false if the body is malformed or has another format. */
extern bool qdb_get_feed_view(const uint8 *body, uint32 length, QdbRouterState *state);

#endif							/* QDB_BASE_ROUTER_FEED_H */
