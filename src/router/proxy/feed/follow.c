/*-------------------------------------------------------------------------
 *
 * follow.c
 *		Get the cluster state from other members while this member's coordinator is not running.
 *
 * The router requests the feed from every other member that has data, and keeps the newest state.
 * Members send only committed states, so a member that lags or is isolated can delay nothing.  The
 * heartbeats on these connections tell the router which members it can reach.
 *
 * The router of a cluster link follows the other cluster in the same way.  While no member that it knows
 * answers, it also tries the addresses that are stored with the link, called seeds.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/feed/feed.h"

#include "base/router/feed.h"
#include "net/tls.h"

#define RETRY_US		INT64CONST(500000)
#define SILENCE_US		INT64CONST(3000000)
#define RESOLVE_US		INT64CONST(1000000)

typedef struct FeedSource
{
	uint64		member;			/* 0 if the entry is free */
	QdbLinkStage stage;
	QdbSocket	socket;
	uint32		attempts;		/* selects the address */
	int64		deadline_us;	/* in stage NONE, time of the next attempt */
	int64		heard_us;		/* 0 if it has sent nothing yet */
	bool		replica;
	int			can_lose;
	const char *failure;		/* why the last attempt failed, or NULL */
} FeedSource;

int64		qdb_epoch_seen_us;

/* The entries after those for members are for seeds, and have no member ID. */
static FeedSource sources[QDB_MAX_MEMBERS + QDB_MAX_LINK_ADDRESSES];
static QdbAddress seeds[QDB_MAX_LINK_ADDRESSES];
static int	nseeds = 0;
static int64 following_since_us = 0;	/* 0 if no feed is wanted */

/* It is not posted, because a coordinator that has stalled can resume posting at any time. */
static QdbFeedPosition followed;

static const char unreachable[] = "No member of the other cluster is reachable on its PostgreSQL port.";

/* Returns NULL if there is no such member. */
static QdbMemberRoute *
route_of(QdbRouterState *view, uint64 id)
{
	const QdbMember *member = qdb_member_by_id(&view->state, id);

	return member != NULL ? &view->routes[member - view->state.members] : NULL;
}

static FeedSource *
find_source(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (sources[i].member == member)
			return &sources[i];
	}
	return NULL;
}

/* Orders the states of one epoch. */
static int
epoch_progress(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);

	return grant == NULL ? 0 : state->seat_released ? 3 : grant->opened ? 2 : 1;
}

/* A coordinator replays old states after a restart, and another member may lag. */
static bool
is_older(const QdbState *fresh, const QdbState *known)
{
	if (fresh->journal_next < known->journal_next || fresh->epoch < known->epoch)
		return true;
	return fresh->journal_next == known->journal_next && fresh->epoch == known->epoch && epoch_progress(fresh) < epoch_progress(known);
}

bool
qdb_adopt_state(const QdbRouterState *fresh)
{
	dlist_iter	iter;

	if (is_older(&fresh->state, &qdb_router_state.state))
		return false;
	dlist_foreach(iter, &qdb_watched_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, filing.watched, iter.cur);

		if (session->link.stage == QDB_LINK_NONE && fresh->state.epoch != session->link.epoch)
			session->link.deadline_us = session->search.tries = 0;
	}
	if (fresh->state.epoch != qdb_router_state.state.epoch)
		qdb_epoch_seen_us = qdb_router_now_us;
	qdb_router_state = *fresh;
	qdb_tick_soon();
	return true;
}

/*
 * sender is 0 for this member's new router and for a seed.  Only then is its opinion of which members
 * are reachable adopted.  Returns true if the view was adopted.
 */
bool
qdb_adopt_view(QdbBytes body, uint64 sender)
{
	static QdbRouterState fresh;
	const QdbMember *self;

	if (!qdb_get_feed_view(body.data, body.length, &fresh) ||
		strcmp(fresh.state.cluster_id, qdb_router_state.state.cluster_id) != 0)
		return false;
	if (sender != 0 && route_of(&fresh, sender) != NULL)
	{
		find_source(sender)->replica = route_of(&fresh, sender)->replica;
		find_source(sender)->can_lose = fresh.can_lose;
	}
	for (uint32 i = 0; i < fresh.state.nmembers; i++)
	{
		const QdbMemberRoute *known = route_of(&qdb_router_state, fresh.state.members[i].id);

		if (known != NULL && sender != 0)
			fresh.routes[i] = *known;
		else if (known != NULL)
			fresh.routes[i].addresses = known->addresses;
	}
	self = qdb_member_by_id(&fresh.state, qdb_router_state.self);
	fresh.self = qdb_router_state.self;
	fresh.incarnation = self != NULL ? self->incarnation : qdb_router_state.incarnation;
	strlcpy(fresh.name, qdb_router_state.name, sizeof(fresh.name));
	fresh.boot = qdb_router_state.boot;
	fresh.key_generation = qdb_router_state.key_generation;
	if (!qdb_adopt_state(&fresh))
		return false;
	if (self == NULL && qdb_cluster_link == NULL)
		qdb_router_stops = true;
	return true;
}

/* The primary had reached the position before we received it, and so before any later request. */
void
qdb_adopt_position(QdbBytes body)
{
	QdbFeedPosition note;

	if (qdb_feed_position_decode(body.data, body.length, &note) && note.epoch == qdb_router_state.state.epoch &&
		(note.epoch != followed.epoch || note.position > followed.position))
		followed = note;
}

uint64
qdb_known_position(uint64 epoch)
{
	uint64		posted = qdb_posted_position(epoch);

	return followed.epoch == epoch ? Max(posted, followed.position) : posted;
}

/* A member ends a working feed after authentication_timeout, so reconnect to it at once. */
static void
disconnect(FeedSource *source)
{
	bool		worked = source->stage == QDB_LINK_UP;

	if (source->stage != QDB_LINK_NONE)
		qdb_socket_close(&source->socket);
	if (!worked && source->failure == NULL)
		source->failure = unreachable;
	source->attempts += !worked;
	source->stage = QDB_LINK_NONE;
	source->deadline_us = qdb_router_now_us + (worked ? 0 : RETRY_US);
}

static void
connect_source(FeedSource *source, uint16 port, const QdbAddresses *addresses)
{
	struct sockaddr_storage address = addresses->list[source->attempts % addresses->n];

	qdb_set_port(&address, port);
	source->socket.fd = -1;
	source->stage = QDB_LINK_CONNECTING;
	source->deadline_us = qdb_router_now_us + SILENCE_US;
	if (qdb_socket_connect_backend(&source->socket, &address, NULL))
		qdb_socket_watch(&source->socket, true);
	else
		disconnect(source);
}

static bool
start_handshake(FeedSource *source)
{
	QdbSocket  *socket = &source->socket;
	const char *why;

	if (socket->in.length != 1 || socket->in.data[0] != QDB_NOTE)
	{
		source->failure = "The address is not the PostgreSQL port of a cluster member, or that server accepts no connections.";
		return false;
	}
	qdb_buffer_clear(&socket->in);
	if (qdb_cluster_link != NULL)
		qdb_offer_link_token(socket);
	else
		qdb_socket_start_tls(socket, qdb_tls_connect(&why));
	source->stage = QDB_LINK_HANDSHAKE;
	return true;
}

bool
qdb_leads_to_member(const QdbSocket *socket, uint64 id)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbMember *member = qdb_member_by_id(state, id);
	QdbPeerCert peer;
	bool		trusted = qdb_tls_read_peer(socket->ssl, &peer) && member != NULL &&
	qdb_judge_certificate(state, &peer, state->cluster_id, member->id, member->incarnation, member->name) == NULL;

	X509_free(peer.cert);
	return trusted;
}

void
qdb_add_feed_request(QdbBuffer *out, char type)
{
	QdbFeedRequest request = {qdb_router_state.self, qdb_router_state.incarnation};
	StringInfoData body;

	strlcpy(request.name, qdb_router_state.name, sizeof(request.name));
	initStringInfo(&body);
	qdb_put_feed_request(&body, &request);
	qdb_buffer_add_message(out, type, body.data, body.len);
	pfree(body.data);
}

/* Returns false if the handshake has failed. */
static bool
continue_handshake(FeedSource *source)
{
	const char *why = NULL;

	if (qdb_cluster_link != NULL ? !qdb_continue_token_handshake(&source->socket, NULL, &why) :
		!qdb_socket_handshake(&source->socket))
	{
		if (why != NULL)
			source->failure = why;
		return why == NULL;
	}
	if (qdb_cluster_link == NULL && !qdb_leads_to_member(&source->socket, source->member))
		return false;
	qdb_add_feed_request(&source->socket.out, QDB_FEED_REQUEST);
	source->stage = QDB_LINK_LOGIN;
	return true;
}

/* Returns false if the connection has failed. */
static bool
drive(FeedSource *source, bool *adopted)
{
	QdbSocket  *socket = &source->socket;
	QdbMessage	message;

	if (source->stage != QDB_LINK_HANDSHAKE)
		qdb_socket_read(socket);
	if (source->stage == QDB_LINK_CONNECTING && socket->in.length > 0 && !start_handshake(source))
		return false;
	if (source->stage == QDB_LINK_HANDSHAKE && !continue_handshake(source))
		return false;
	while (source->stage >= QDB_LINK_LOGIN && qdb_peek_message(qdb_buffer_bytes(&socket->in), &message))
	{
		if (!message.whole)
			return false;
		if (message.type == QDB_FEED_VIEW)
			*adopted |= qdb_adopt_view(message.body, source->member);
		else if (message.type == QDB_FEED_POSITION)
			qdb_adopt_position(message.body);
		qdb_buffer_drop(&socket->in, message.size);
		source->stage = QDB_LINK_UP;
		source->failure = NULL;
		source->heard_us = qdb_router_now_us;
		source->deadline_us = qdb_router_now_us + SILENCE_US;
	}
	qdb_socket_flush(socket);
	qdb_socket_watch(socket, true);
	return !socket->read_closed && !socket->write_closed;
}

bool
qdb_follow_event(QdbSocket *socket)
{
	bool		adopted = false;

	for (int i = 0; i < lengthof(sources); i++)
	{
		if (socket == &sources[i].socket && sources[i].stage != QDB_LINK_NONE && !drive(&sources[i], &adopted))
			disconnect(&sources[i]);
	}
	return adopted;
}

/* Until its first message, a member keeps the status that was last published, so that its sessions continue. */
static void
follow_member(const QdbMember *member, QdbMemberRoute *route)
{
	FeedSource *source = find_source(member->id);

	if (source == NULL)
	{
		source = find_source(0);
		*source = (FeedSource)
		{
			.member = member->id
		};
	}
	if (qdb_router_now_us >= source->deadline_us && source->stage != QDB_LINK_NONE)
		disconnect(source);
	if (qdb_router_now_us >= source->deadline_us && route->addresses.n > 0)
		connect_source(source, member->sql_port, &route->addresses);
	if (source->heard_us == 0)
		return;
	route->timed_out = qdb_router_now_us - source->heard_us > SILENCE_US;
	route->reachable = !route->timed_out;
	route->replica = source->stage == QDB_LINK_UP && source->replica;
}

void
qdb_set_feed_seeds(const char *addresses)
{
	char		why[QDB_REASON_SIZE];

	nseeds = qdb_read_link_addresses(addresses, seeds, why);
}

static bool
has_member_feed(void)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (sources[i].member != 0 && sources[i].stage == QDB_LINK_UP)
			return true;
	}
	return false;
}

static void
follow_seeds(bool follow)
{
	for (int i = 0; i < QDB_MAX_LINK_ADDRESSES; i++)
	{
		FeedSource *source = &sources[QDB_MAX_MEMBERS + i];
		bool		wanted = follow && i < nseeds;
		QdbAddresses found;
		QdbLookup	lookup;
		const char *why;

		if (source->stage != QDB_LINK_NONE && (!wanted || qdb_router_now_us >= source->deadline_us))
			disconnect(source);
		if (!wanted)
			memset(source, 0, sizeof(*source));
		if (!wanted || qdb_router_now_us < source->deadline_us)
			continue;
		if ((lookup = qdb_find_host(seeds[i].host, 0, &found, &why)) == QDB_LOOKUP_KNOWN)
			connect_source(source, seeds[i].port, &found);
		else if (lookup == QDB_LOOKUP_FAILED)
			source->failure = "The host name of the other cluster could not be resolved.";
	}
}

bool
qdb_feeds_are_starting(void)
{
	return qdb_router_now_us - following_since_us < SILENCE_US && qdb_feed_failure() != qdb_token_refused &&
		(qdb_feed_failure() != NULL || qdb_router_now_us - following_since_us < RETRY_US);
}

/* A member that has just started may not know the token yet, so any feed that works takes precedence. */
const char *
qdb_feed_failure(void)
{
	const char *failure = unreachable;

	for (int i = 0; i < lengthof(sources); i++)
	{
		if (i < QDB_MAX_MEMBERS && sources[i].member == 0)
			continue;
		if (sources[i].stage == QDB_LINK_UP || (sources[i].failure == NULL && sources[i].heard_us != 0 &&
												qdb_router_now_us - sources[i].heard_us < SILENCE_US))
			return NULL;
		if (sources[i].failure != NULL && sources[i].failure != unreachable && failure != qdb_token_refused)
			failure = sources[i].failure;
	}
	return failure;
}

/* The feed is briefly interrupted after each authentication_timeout. */
int
qdb_feed_can_lose(uint64 member)
{
	const FeedSource *source = find_source(member);

	return source != NULL && source->failure == NULL && source->heard_us != 0 &&
		qdb_router_now_us - source->heard_us < SILENCE_US ? source->can_lose : -1;
}

static void
forget_source(FeedSource *source)
{
	if (source->member != 0)
		disconnect(source);
	source->member = 0;
}

void
qdb_close_feeds(void)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		forget_source(&sources[i]);
}

/* Called at each tick.  Keeps the members' addresses current, and if follow is set, their feeds open. */
void
qdb_follow_members(bool follow)
{
	static int64 next_resolve_us = 0;
	const QdbState *state = &qdb_router_state.state;
	bool		resolve = qdb_router_now_us >= next_resolve_us;

	if (resolve)
		next_resolve_us = qdb_router_now_us + RESOLVE_US;
	if (!follow || following_since_us == 0)
		following_since_us = follow ? qdb_router_now_us : 0;
	follow_seeds(follow && !has_member_feed());
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (!follow || qdb_member_by_id(state, sources[i].member) == NULL)
			forget_source(&sources[i]);
	}
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		QdbMemberRoute *route = &qdb_router_state.routes[i];
		QdbAddresses found;
		const char *why;

		if ((resolve || route->addresses.n == 0) && qdb_find_host(member->host, 0, &found, &why) == QDB_LOOKUP_KNOWN)
			route->addresses = found;
		if (follow && member->id == qdb_router_state.self)
			route->reachable = route->replica = false;
		else if (follow && !member->witness && member->sql_port != 0)
			follow_member(member, route);
	}
}
