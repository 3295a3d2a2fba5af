/*-------------------------------------------------------------------------
 *
 * feed.c
 *		Convert between a router's state and the messages of the feed.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router/feed.h"

void
qdb_put_feed_request(StringInfo out, const QdbFeedRequest *request)
{
	uint8		body[QDB_FEED_MAX_BYTES];
	uint32		length = sizeof(body);

	if (!qdb_feed_request_encode(request, body, &length))
		elog(ERROR, "could not encode the request for the feed");
	appendBinaryStringInfo(out, (char *) body, length);
}

void
qdb_put_feed_position(StringInfo out, uint64 epoch)
{
	QdbFeedPosition position = {epoch, qdb_posted_position(epoch)};
	uint8		body[QDB_FEED_MAX_BYTES];
	uint32		length = sizeof(body);

	if (!qdb_feed_position_encode(&position, body, &length))
		elog(ERROR, "could not encode the WAL position for the feed");
	appendBinaryStringInfo(out, (char *) body, length);
}

void
qdb_put_feed_view(StringInfo out, const QdbRouterState *state)
{
	QdbFeedView *view = palloc(sizeof(*view));
	uint8		body[QDB_FEED_MAX_BYTES];
	uint32		length = sizeof(body);

	view->state = state->state;
	view->can_lose = state->can_lose;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		view->routes[i].reachable = state->routes[i].reachable;
		view->routes[i].timed_out = state->routes[i].timed_out;
		view->routes[i].replica = state->routes[i].replica;
	}
	if (!qdb_feed_view_encode(view, body, &length))
		elog(ERROR, "could not encode the cluster state for the feed");
	appendBinaryStringInfo(out, (char *) body, length);
	pfree(view);
}

bool
qdb_get_feed_view(const uint8 *body, uint32 length, QdbRouterState *state)
{
	QdbFeedView *view = palloc(sizeof(*view));
	bool		valid = qdb_feed_view_decode(body, length, view);

	memset(state, 0, sizeof(*state));
	state->state = view->state;
	state->can_lose = view->can_lose;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		state->routes[i].reachable = view->routes[i].reachable;
		state->routes[i].timed_out = view->routes[i].timed_out;
		state->routes[i].replica = view->routes[i].replica;
	}
	pfree(view);
	return valid;
}
