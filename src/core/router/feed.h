/*-------------------------------------------------------------------------
 *
 * feed.h
 *		The messages of the feed, which carries the cluster state to a router whose own server has
 *		exited, and to the routers of cluster links.
 *
 * The receiver may run an older library than the sender.  So a view contains only what routing needs,
 * in an encoding that does not depend on the cluster level.  A later version may append fields to a
 * message or add message types, and the receiver ignores both.  Any other change needs a new format.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_FEED_H
#define QDB_CORE_ROUTER_FEED_H

#include "core/router/split.h"
#include "core/state/state.h"

#define QDB_FEED_FORMAT		1
#define QDB_FEED_MAX_BYTES	(16 * 1024) /* of a body that this version writes */

/* Message types.  Messages are framed as in PostgreSQL's protocol. */
#define QDB_FEED_REQUEST	'F' /* sent to a member in place of HELLO */
#define QDB_FEED_VIEW		'V'
#define QDB_FEED_POSITION	'P' /* also the heartbeat */
#define QDB_FEED_CANCEL		'C' /* a cancel key, for an earlier router */
#define QDB_FEED_LOG		'L' /* a log message of an earlier router */
#define QDB_FEED_HOLD		'H' /* to and from an earlier router */
#define QDB_FEED_FLOOR		'R' /* likewise; a QdbReadFloor */

typedef struct QdbFeedRequest
{
	uint64_t	member;
	uint64_t	incarnation;
	char		name[QDB_NAME_SIZE];
} QdbFeedRequest;

typedef struct QdbFeedPosition
{
	uint64_t	epoch;
	uint64_t	position;		/* as for qdb_post_position; 0 if unknown */
} QdbFeedPosition;

/* The fields of QdbRouterHold.  The successor sets the first two, and the earlier router answers with the others. */
typedef struct QdbFeedHold
{
	bool		watching;
	uint64_t	wanted;
	uint64_t	granted;
	uint64_t	active_us;
	uint64_t	login_us;
	uint8_t		obstacle;
	char		client[64];
} QdbFeedHold;

/* The sender's opinion of state.members[i]; see QdbMemberRoute. */
typedef struct QdbFeedRoute
{
	bool		reachable;
	bool		timed_out;
	bool		replica;
} QdbFeedRoute;

/* After decoding, the state has only the current grant, and the fields that are not sent are zero. */
typedef struct QdbFeedView
{
	QdbState	state;
	QdbFeedRoute routes[QDB_MAX_MEMBERS];
	uint8_t		can_lose;
} QdbFeedView;

/* As qdb_encode and qdb_decode.  The decoders also return false for a message of another format. */
extern bool qdb_feed_request_encode(const QdbFeedRequest *request, uint8_t *buf, uint32_t *len);
extern bool qdb_feed_request_decode(const uint8_t *buf, uint32_t len, QdbFeedRequest *request);
extern bool qdb_feed_position_encode(const QdbFeedPosition *position, uint8_t *buf, uint32_t *len);
extern bool qdb_feed_position_decode(const uint8_t *buf, uint32_t len, QdbFeedPosition *position);
extern bool qdb_feed_hold_encode(const QdbFeedHold *hold, uint8_t *buf, uint32_t *len);
extern bool qdb_feed_hold_decode(const uint8_t *buf, uint32_t len, QdbFeedHold *hold);
extern bool qdb_feed_floor_encode(const QdbReadFloor *floor, uint8_t *buf, uint32_t *len);
extern bool qdb_feed_floor_decode(const uint8_t *buf, uint32_t len, QdbReadFloor *floor);
extern bool qdb_feed_view_encode(const QdbFeedView *view, uint8_t *buf, uint32_t *len);
extern bool qdb_feed_view_decode(const uint8_t *buf, uint32_t len, QdbFeedView *view);

#endif							/* QDB_CORE_ROUTER_FEED_H */
