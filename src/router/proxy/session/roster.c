/*-------------------------------------------------------------------------
 *
 * roster.c
 *		Keep the sessions in lists and counters, so that neither a login nor a tick visits all of them.
 *
 * The lists are derived from the state of each session, in one place.  A session that is relaying or released
 * needs no tick.  All sessions are visited only when the primary or the health of a member changes.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#define BIT(class)		(1U << (class))
#define KEY_BUCKETS		8192

/* What decides whether an established link or a place in a queue is still right. */
typedef struct Outlook
{
	uint64		epoch;
	uint64		primary;
	uint64		members[QDB_MAX_MEMBERS];
	bool		timed_out[QDB_MAX_MEMBERS];
	bool		replica[QDB_MAX_MEMBERS];
} Outlook;

static int	compare_alarms(const pairingheap_node *a, const pairingheap_node *b, void *arg);

dlist_head	qdb_watched_sessions = DLIST_STATIC_INIT(qdb_watched_sessions);
dlist_head	qdb_pending_sessions = DLIST_STATIC_INIT(qdb_pending_sessions);
uint32		qdb_class_counts[QDB_NCLASSES];
List	   *qdb_servers = NIL;
uint32		qdb_nsplit_links = 0;
uint32		qdb_nshared_links = 0;

static pairingheap alarms = {.ph_compare = compare_alarms};
static dlist_head keys[KEY_BUCKETS];

static int
compare_alarms(const pairingheap_node *a, const pairingheap_node *b, void *arg)
{
	int64		first = pairingheap_const_container(QdbFiling, alarm, a)->alarm_us;
	int64		second = pairingheap_const_container(QdbFiling, alarm, b)->alarm_us;

	return (first < second) - (first > second);
}

static int
compare_places(const pairingheap_node *a, const pairingheap_node *b, void *arg)
{
	return qdb_compare_claims(&pairingheap_const_container(QdbPlace, node, a)->claim,
							  &pairingheap_const_container(QdbPlace, node, b)->claim);
}

/* Entries are never freed, so sessions can point to them. */
QdbServer *
qdb_server_of(uint64 member)
{
	QdbServer  *server;

	for (int i = 0; i < list_length(qdb_servers); i++)
	{
		if ((server = list_nth(qdb_servers, i))->member == member)
			return server;
	}
	server = palloc0(sizeof(QdbServer));
	server->member = member;
	dlist_init(&server->queue);
	dlist_init(&server->logins);
	dlist_init(&server->login_queue);
	dlist_init(&server->held_logins);
	dlist_init(&server->idle);
	dlist_init(&server->idle_readers);
	server->line.ph_compare = compare_places;
	qdb_servers = lappend(qdb_servers, server);
	return server;
}

void
qdb_shun_server(uint64 member)
{
	qdb_server_of(member)->shunned_until_us = qdb_router_now_us + QDB_SETTLE_US;
}

/* A key begins with a process ID.  The rest is secret, and must not affect the time of a search. */
dlist_head *
qdb_sessions_by_key(const uint8 *key)
{
	return &keys[qdb_read_u32(key) % KEY_BUCKETS];
}

static bool
is_idle(const QdbSession *session)
{
	const QdbLink *link = &session->link;

	return session->state.status == 'I' && !session->request.open && !session->relay.half_closed && !link->asked &&
		session->departure.purpose == QDB_PURPOSE_NONE && session->relay.held_error.length == 0 &&
		session->client.in.length == 0 && session->client.rest == 0 &&
		link->socket.in.length == 0 && link->socket.rest == 0;
}

static uint32
classify_established(const QdbSession *session)
{
	const QdbDeparture *departure = &session->departure;

	if ((session->state.pins & ~QDB_PIN_DISTRIBUTED) != 0 || session->statements.overflowed ||
		qdb_cluster_link != NULL || departure->stays_until_us > qdb_router_now_us)
		return BIT(QDB_CLASS_PINNED);
	if (!is_idle(session))
		return 0;
	if (session->read_only && departure->settled_until_us <= qdb_router_now_us)
		return BIT(QDB_CLASS_IDLE) | BIT(QDB_CLASS_IDLE_READER);
	return BIT(QDB_CLASS_IDLE);
}

static uint32
classify_served(const QdbSession *session)
{
	const QdbDeparture *departure = &session->departure;
	uint32		classes = BIT(QDB_CLASS_SERVED);

	if (departure->released != 0)
		classes |= BIT(QDB_CLASS_RELEASED);
	if (departure->purpose != QDB_PURPOSE_NONE)
		classes |= BIT(QDB_CLASS_WATCHED) |
			BIT(departure->purpose == QDB_PURPOSE_RELEASE ? QDB_CLASS_PARTING : QDB_CLASS_REBALANCING);
	if (session->link.stage == QDB_LINK_UP)
		return classes | classify_established(session) | (session->link.suspect ? BIT(QDB_CLASS_WATCHED) : 0);
	if (session->link.stage != QDB_LINK_NONE)
		return classes | BIT(QDB_CLASS_WATCHED) | (departure->released == 0 ? BIT(QDB_CLASS_MOVING) : 0);
	if (departure->released == 0)
		return classes | BIT(QDB_CLASS_WATCHED) | (session->read_only ? 0 : BIT(QDB_CLASS_DISPLACED));
	return classes | (session->search.held_us != 0 ? BIT(QDB_CLASS_WATCHED) : 0);
}

/* The rest of a login can wait for the client. */
static uint32
classify_start(const QdbSession *session)
{
	const QdbLink *link = &session->link;

	if (link->stage == QDB_LINK_NONE || link->stage == QDB_LINK_UP || link->probes ||
		qdb_router_now_us > link->starts_until_us)
		return 0;
	if (link->stage == QDB_LINK_CONNECTING)
		return BIT(QDB_CLASS_STARTING) | BIT(QDB_CLASS_CONNECTING);
	return link->stage == QDB_LINK_LOGIN && session->stage == QDB_CLIENT_LOGIN ? 0 : BIT(QDB_CLASS_STARTING);
}

static QdbClass
choose_queue(const QdbSession *session)
{
	if (session->stage == QDB_CLIENT_SERVED)
		return QDB_CLASS_QUEUED;
	return session->link.stage == QDB_LINK_NONE ? QDB_CLASS_LOGIN_QUEUED : QDB_CLASS_LOGIN_HELD;
}

/* A session that is away still has its place in the pool of the primary, and takes none on the replica. */
static uint32
classify_away(const QdbSession *session)
{
	uint32		classes = BIT(QDB_CLASS_SERVED);

	if (session->link.stage != QDB_LINK_UP || session->link.suspect)
		classes |= BIT(QDB_CLASS_WATCHED);
	if (session->split->spare.stage != QDB_LINK_UP)
		return classes | BIT(QDB_CLASS_DISPLACED);
	if (is_idle(session) && session->departure.stays_until_us <= qdb_router_now_us)
		classes |= BIT(QDB_CLASS_IDLE);
	return classes | BIT(QDB_CLASS_LINKED);
}

static uint32
classify(const QdbSession *session)
{
	uint32		classes = BIT(QDB_CLASS_WATCHED);

	if (session->stage > QDB_CLIENT_SERVED)
		return classes;
	if (qdb_is_away(session))
		return classify_away(session);
	classes = session->stage == QDB_CLIENT_SERVED ? classify_served(session) : classes | BIT(QDB_CLASS_PENDING);
	if (session->queue.server != NULL)
		classes = (classes & ~BIT(QDB_CLASS_WATCHED)) | BIT(choose_queue(session));
	else if (session->search.held_us != 0)
		classes |= BIT(QDB_CLASS_WAITING);
	if (session->link.stage != QDB_LINK_NONE)
		classes |= BIT(QDB_CLASS_LINKED) | classify_start(session);
	if (session->stage == QDB_CLIENT_LOGIN && session->link.stage != QDB_LINK_NONE &&
		session->link.stage != QDB_LINK_UP)
		classes |= BIT(QDB_CLASS_LOGIN);
	if (session->stage == QDB_CLIENT_LOGIN && (classes & BIT(QDB_CLASS_CONNECTING)) != 0)
		classes |= BIT(QDB_CLASS_LOGIN_CONNECTING);
	if (session->read_only && (session->link.stage != QDB_LINK_NONE || session->queue.server != NULL))
		classes |= BIT(QDB_CLASS_READER);
	return classes;
}

/* Returns NULL if the class has no list. */
static dlist_node *
find_list(QdbSession *session, QdbClass class, dlist_head **list)
{
	QdbFiling  *filing = &session->filing;

	switch (class)
	{
		case QDB_CLASS_WATCHED:
			*list = &qdb_watched_sessions;
			return &filing->watched;
		case QDB_CLASS_PENDING:
			*list = &qdb_pending_sessions;
			return &filing->pending;
		case QDB_CLASS_SERVED:
			*list = qdb_sessions_by_key(session->cancel_key);
			return &filing->served;
		case QDB_CLASS_LOGIN:
			*list = &filing->server->logins;
			return &filing->login;
		case QDB_CLASS_LOGIN_QUEUED:
			*list = &filing->server->login_queue;
			return &filing->queue;
		case QDB_CLASS_LOGIN_HELD:
			*list = &filing->server->held_logins;
			return &filing->queue;
		case QDB_CLASS_QUEUED:
			*list = &filing->server->queue;
			return &filing->queue;
		case QDB_CLASS_IDLE:
			*list = &filing->server->idle;
			return &filing->idle;
		case QDB_CLASS_IDLE_READER:
			*list = &filing->server->idle_readers;
			return &filing->idle_reader;
		default:
			return NULL;
	}
}

static void
set_classes(QdbSession *session, uint32 classes)
{
	QdbFiling  *filing = &session->filing;

	for (QdbClass class = 0; filing->classes != classes; class++)
	{
		int			change = (classes & BIT(class)) != 0 ? 1 : -1;
		dlist_head *list;
		dlist_node *node;

		if (((filing->classes ^ classes) & BIT(class)) == 0)
			continue;
		filing->classes ^= BIT(class);
		qdb_class_counts[class] += change;
		if (class >= QDB_CLASS_LINKED)
			filing->server->counts[class] += change;
		if (class >= QDB_CLASS_LOGIN && class <= QDB_CLASS_LOGIN_QUEUED)
			filing->server->logins_changed = true;
		if (class == QDB_CLASS_IDLE)
			filing->idle_us = qdb_router_now_us;
		if ((node = find_list(session, class, &list)) == NULL)
			continue;
		if (change < 0)
			dlist_delete(node);
		else if (class == QDB_CLASS_QUEUED && session->queue.admitted)
			dlist_push_head(list, node);
		else
			dlist_push_tail(list, node);
	}
}

static void
set_alarm(QdbFiling *filing, int64 alarm_us)
{
	if (alarm_us == filing->alarm_us)
		return;
	if (filing->alarm_us != 0)
		pairingheap_remove(&alarms, &filing->alarm);
	if ((filing->alarm_us = alarm_us) != 0)
		pairingheap_add(&alarms, &filing->alarm);
}

/* Returns the next time at which the session changes without an event, or 0. */
static int64
next_alarm(const QdbSession *session)
{
	const QdbDeparture *departure = &session->departure;
	const int64 times[] = {departure->stays_until_us, departure->settled_until_us, departure->expires_us};
	int64		next = 0;

	for (int i = 0; session->stage == QDB_CLIENT_SERVED && i < lengthof(times); i++)
	{
		if (times[i] > qdb_router_now_us && (next == 0 || times[i] < next))
			next = times[i];
	}
	return next;
}

static QdbServer *
find_server(QdbServer *last, uint64 member)
{
	return last != NULL && last->member == member ? last : qdb_server_of(member);
}

static void
file_replica_link(QdbFiling *filing, const QdbLink *link)
{
	if (filing->replica != NULL)
		filing->replica->nsplit--;
	qdb_nsplit_links -= filing->replica != NULL;
	filing->replica = link->stage != QDB_LINK_NONE ? find_server(filing->replica, link->member) : NULL;
	if (filing->replica != NULL)
		filing->replica->nsplit++;
	qdb_nsplit_links += filing->replica != NULL;
}

void
qdb_file_session(QdbSession *session)
{
	QdbFiling  *filing = &session->filing;
	uint32		classes = classify(session);
	QdbServer  *server = session->queue.server;
	bool		away = qdb_is_away(session);

	if (session->split != NULL)
		file_replica_link(filing, away ? &session->link : &session->split->spare);
	if ((classes & BIT(QDB_CLASS_LINKED)) != 0)
		server = find_server(filing->server, away ? session->split->spare.member : session->link.member);
	if (server != filing->server)
	{
		set_classes(session, filing->classes & (BIT(QDB_CLASS_LINKED) - 1));
		filing->server = server;
	}

	/* The queues share a list node, so leave before joining. */
	set_classes(session, filing->classes & classes);
	set_classes(session, classes);

	/* An alarm that is due stays until qdb_ring_alarms has acted on it. */
	if (filing->alarm_us == 0 || filing->alarm_us > qdb_router_now_us)
		set_alarm(filing, next_alarm(session));
}

void
qdb_unfile_session(QdbSession *session)
{
	set_classes(session, 0);
	set_alarm(&session->filing, 0);
}

void
qdb_join_pool_queue(QdbSession *session, QdbServer *server)
{
	session->queue.server = server;
	session->queue.since_us = qdb_router_now_us;
	qdb_file_session(session);
}

void
qdb_leave_pool_queue(QdbSession *session)
{
	if (session->queue.server == NULL)
		return;
	pg_atomic_fetch_add_u64(qdb_router_count(QDB_ROUTER_QUEUE_US), qdb_router_now_us - session->queue.since_us);
	session->queue.server = NULL;
	qdb_file_session(session);
}

void
qdb_ring_alarms(void)
{
	while (!pairingheap_is_empty(&alarms))
	{
		QdbSession *session = pairingheap_container(QdbSession, filing.alarm, pairingheap_first(&alarms));

		if (session->filing.alarm_us > qdb_router_now_us)
			break;
		set_alarm(&session->filing, 0);
		qdb_steps->advance(session);
	}
}

bool
qdb_outlook_has_changed(void)
{
	static Outlook known;
	const QdbState *state = &qdb_router_state.state;
	const QdbGrant *grant = state->seat_released ? NULL : qdb_current_grant(state);
	Outlook		now = {state->epoch, grant != NULL ? grant->holder : 0};

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		now.members[i] = state->members[i].id;
		now.timed_out[i] = qdb_router_state.routes[i].timed_out;
		now.replica[i] = qdb_router_state.routes[i].replica;
	}
	if (memcmp(&now, &known, sizeof(now)) == 0)
		return false;
	known = now;
	return true;
}

uint32
qdb_count_queued_sessions(void)
{
	return qdb_class_counts[QDB_CLASS_QUEUED] + qdb_class_counts[QDB_CLASS_LOGIN_QUEUED] +
		qdb_class_counts[QDB_CLASS_LOGIN_HELD];
}

/* Fills in what this router has now. */
void
qdb_count_sessions(QdbFeedReport *report)
{
	const QdbState *state = &qdb_router_state.state;

	report->counts[QDB_ROUTER_CLIENTS] = qdb_class_counts[QDB_CLASS_SERVED];
	report->counts[QDB_ROUTER_WAITING] = qdb_class_counts[QDB_CLASS_WAITING];
	report->counts[QDB_ROUTER_RELEASED] = qdb_class_counts[QDB_CLASS_RELEASED];
	report->counts[QDB_ROUTER_PINNED] = qdb_class_counts[QDB_CLASS_PINNED];
	report->counts[QDB_ROUTER_QUEUED] = qdb_count_queued_sessions();
	for (uint32 i = 0; qdb_cluster_link == NULL && i < state->nmembers; i++)
	{
		const QdbServer *server = qdb_server_of(state->members[i].id);

		report->servers[i].member = server->member;
		report->servers[i].sessions = server->counts[QDB_CLASS_LINKED] + server->nsplit + server->nshared;
		report->nservers++;
	}
}
