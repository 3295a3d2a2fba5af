/*-------------------------------------------------------------------------
 *
 * router_feed.c
 *		Encode and decode the messages of the feed.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router_feed.h"

#include "port/pg_bswap.h"

/* One function describes each message for both directions. */
typedef struct FeedCodec
{
	StringInfo	out;			/* NULL when decoding */
	const uint8 *data;
	size_t		length;
	bool		failed;
} FeedCodec;

#define CODE_NUMBER(codec, field)	((field) = code_number(codec, field))
#define CODE_TEXT(codec, field)		code_text(codec, field, sizeof(field))

static void
code_bytes(FeedCodec *codec, void *bytes, size_t length)
{
	if (codec->out != NULL)
		appendBinaryStringInfo(codec->out, bytes, length);
	else if (length > codec->length)
		codec->failed = true;
	else
	{
		memcpy(bytes, codec->data, length);
		codec->data += length;
		codec->length -= length;
	}
}

static uint64
code_number(FeedCodec *codec, uint64 number)
{
	number = pg_hton64(number);
	code_bytes(codec, &number, sizeof(number));
	return pg_ntoh64(number);
}

/* Returns 0 for a count above the limit. */
static uint64
code_count(FeedCodec *codec, uint64 count, uint64 limit)
{
	count = code_number(codec, count);
	codec->failed |= count > limit;
	return count > limit ? 0 : count;
}

static void
code_text(FeedCodec *codec, char *text, size_t size)
{
	size_t		length = code_count(codec, strnlen(text, size - 1), size - 1);

	code_bytes(codec, text, length);
	text[length] = '\0';
}

static void
code_format(FeedCodec *codec)
{
	if (code_number(codec, QDB_FEED_FORMAT) != QDB_FEED_FORMAT)
		codec->failed = true;
}

static void
code_request(FeedCodec *codec, QdbFeedRequest *request)
{
	code_format(codec);
	CODE_NUMBER(codec, request->member);
	CODE_NUMBER(codec, request->incarnation);
	CODE_TEXT(codec, request->name);
}

static void
code_position(FeedCodec *codec, QdbFeedPosition *position)
{
	code_format(codec);
	CODE_NUMBER(codec, position->epoch);
	CODE_NUMBER(codec, position->position);
}

static void
code_member(FeedCodec *codec, QdbMember *member, QdbMemberRoute *route)
{
	CODE_NUMBER(codec, member->id);
	CODE_NUMBER(codec, member->incarnation);
	CODE_TEXT(codec, member->name);
	CODE_TEXT(codec, member->host);
	CODE_NUMBER(codec, member->sql_port);
	CODE_NUMBER(codec, member->witness);
	code_bytes(codec, member->key_hash, sizeof(member->key_hash));
	code_bytes(codec, member->previous_key_hash, sizeof(member->previous_key_hash));
	CODE_NUMBER(codec, route->reachable);
	CODE_NUMBER(codec, route->timed_out);
	CODE_NUMBER(codec, route->replica);
}

/* Of the grants, only the current one is sent, as the first. */
static void
code_view(FeedCodec *codec, QdbRouterState *view)
{
	QdbState   *state = &view->state;

	code_format(codec);
	CODE_TEXT(codec, state->cluster_id);
	CODE_NUMBER(codec, state->journal_next);
	CODE_NUMBER(codec, state->next_member_id);
	CODE_NUMBER(codec, state->key_rotation);
	CODE_NUMBER(codec, state->epoch);
	CODE_NUMBER(codec, state->epoch_open);
	CODE_NUMBER(codec, state->seat_released);
	state->ngrants = code_count(codec, state->ngrants, 1);
	CODE_NUMBER(codec, state->grants[0].epoch);
	CODE_NUMBER(codec, state->grants[0].holder);
	CODE_NUMBER(codec, state->grants[0].opened);
	state->nmembers = code_count(codec, state->nmembers, QDB_MAX_MEMBERS);
	for (uint32 i = 0; i < state->nmembers; i++)
		code_member(codec, &state->members[i], &view->routes[i]);
}

void
qdb_encode_feed_request(StringInfo out, QdbFeedRequest request)
{
	FeedCodec	codec = {.out = out};

	code_request(&codec, &request);
}

bool
qdb_decode_feed_request(const void *data, size_t length, QdbFeedRequest *request)
{
	FeedCodec	codec = {.data = data,.length = length};

	memset(request, 0, sizeof(*request));
	code_request(&codec, request);
	return !codec.failed;
}

void
qdb_encode_feed_position(StringInfo out, uint64 epoch)
{
	FeedCodec	codec = {.out = out};
	QdbFeedPosition position = {epoch, qdb_posted_position(epoch)};

	code_position(&codec, &position);
}

bool
qdb_decode_feed_position(const void *data, size_t length, QdbFeedPosition *position)
{
	FeedCodec	codec = {.data = data,.length = length};

	memset(position, 0, sizeof(*position));
	code_position(&codec, position);
	return !codec.failed;
}

void
qdb_encode_feed_view(StringInfo out, const QdbRouterState *view)
{
	FeedCodec	codec = {.out = out};
	const QdbGrant *grant = qdb_current_grant(&view->state);
	QdbRouterState *copy = palloc(sizeof(*copy));

	*copy = *view;
	copy->state.ngrants = grant != NULL;
	if (grant != NULL)
		copy->state.grants[0] = *grant;
	code_view(&codec, copy);
	pfree(copy);
}

bool
qdb_decode_feed_view(const void *data, size_t length, QdbRouterState *view)
{
	FeedCodec	codec = {.data = data,.length = length};

	memset(view, 0, sizeof(*view));
	code_view(&codec, view);
	return !codec.failed;
}
