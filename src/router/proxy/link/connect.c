/*-------------------------------------------------------------------------
 *
 * connect.c
 *		Connect a link to a server's PostgreSQL port, and close it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/link/link.h"

#define PROBES			5		/* a crash restart also kills the processes
								 * that would answer a probe */
#define RETRY_US		INT64CONST(20000)
#define MAX_RETRY_US	INT64CONST(500000)

/* For each member, the index of the address to try. */
static uint32 address_index[QDB_MAX_MEMBERS];
static struct sockaddr_storage first_address[QDB_MAX_MEMBERS];

void
qdb_set_last_failure(QdbSession *session, const char *why)
{
	char	   *copy = pstrdup(why);

	if (session->search.last_failure != NULL)
		pfree(session->search.last_failure);
	session->search.last_failure = copy;
}

/* Called when the link of a login is closed.  Another server would have to authenticate the client again. */
static void
reset_login(QdbSession *session)
{
	QdbLogin   *login = &session->login;

	qdb_leave_pool_queue(session);
	qdb_leave_accounts(session);
	qdb_buffer_clear(&login->withheld);
	login->authenticated = login->has_limits = session->queue.admitted = false;
	login->prompted_us = 0;
}

void
qdb_close_link(QdbSession *session)
{
	QdbLink    *link = &session->link;
	int			slot = qdb_member_slot(link->member);

	if (session->stage == QDB_CLIENT_LOGIN)
		reset_login(session);
	if (link->stage != QDB_LINK_NONE && slot >= 0)
		session->search.avoided |= 1U << slot;
	if (link->stage == QDB_LINK_UP)
		qdb_buffer_clear(&session->share.note);
	session->share.end = QDB_LEASE_LASTS;
	qdb_socket_close(&link->socket);
	link->stage = QDB_LINK_NONE;
	link->probes = 0;
	link->asked = link->rests = link->shares = link->retires = link->awaits_lease = false;
	link->lease = 0;
	link->stand_in = (QdbStandInState) {0};
	qdb_end_supply(link);
	link->deadline_us = qdb_router_now_us + Min(RETRY_US * session->search.tries, MAX_RETRY_US);
}

/* Once a server has started authenticating the client, the login cannot continue on another server. */
void
qdb_fail_link(QdbSession *session, const char *why)
{
	int			slot = qdb_member_slot(session->link.member);
	bool		outdated_pass = session->link.stage == QDB_LINK_HANDSHAKE && session->link.uses_pass;

	if (session->link.stage == QDB_LINK_CONNECTING && slot >= 0 && !session->link.probes)
		address_index[slot] = session->link.address_index + 1;
	qdb_distrust_pass(&session->link);
	session->search.tries += !session->link.probes && !outdated_pass;
	if (qdb_is_away(session) && !outdated_pass)
		qdb_server_of(session->link.member)->standing.closed_until_us = qdb_router_now_us + QDB_SETTLE_US;
	else if (session->read_only && !outdated_pass)
		qdb_shun_server(session->link.member);
	qdb_set_last_failure(session, why);
	qdb_close_link(session);
	if (outdated_pass && slot >= 0)
		session->search.avoided &= ~(1U << slot);
	if (session->stage == QDB_CLIENT_LOGIN && session->login.asked)
		qdb_refuse_session(session, "57P03", "lost connection to the server during authentication", session->search.last_failure, "Try connecting again.");
}

bool
qdb_address_link(QdbLink *link, int slot)
{
	const QdbAddresses *addresses = &qdb_router_state.routes[slot].addresses;
	uint16		port = qdb_router_state.state.members[slot].sql_port;

	if (addresses->n == 0 || port == 0)
		return false;
	if (memcmp(&first_address[slot], &addresses->list[0], sizeof(first_address[slot])) != 0)
		address_index[slot] = 0;
	first_address[slot] = addresses->list[0];
	link->address_index = address_index[slot];
	link->address = addresses->list[link->address_index % addresses->n];
	qdb_set_port(&link->address, port);
	return true;
}

/* Called when a probe is refused.  The machine is running, so the server was killed. */
void
qdb_blame_for_kill(QdbSession *session)
{
	session->request.killed = qdb_router_resend_limit_ms >= 0;
}

void
qdb_start_connect(QdbSession *session)
{
	QdbLink    *link = &session->link;

	link->stage = QDB_LINK_CONNECTING;
	link->deadline_us = link->starts_until_us = qdb_router_now_us + QDB_CONNECT_US;
	if (qdb_socket_connect_backend(&link->socket, &link->address, session))
		return;
	if (link->probes && errno == ECONNREFUSED)
		qdb_blame_for_kill(session);
	qdb_fail_link(session, strerror(errno));
}

/*
 * The connection closes without a message both if the backend crashes and if the whole server is
 * killed.  The postmaster still answers only after a backend crash, and then the statement may have
 * caused it.
 */
void
qdb_probe_server(QdbSession *session)
{
	session->link.probes = PROBES;
	qdb_start_connect(session);
}

bool
qdb_link_timed_out(const QdbSession *session)
{
	int			slot = qdb_member_slot(session->link.member);

	return slot < 0 || qdb_router_state.routes[slot].timed_out;
}

bool
qdb_link_is_stale(const QdbSession *session)
{
	const QdbLink *link = &session->link;

	if (link->stage == QDB_LINK_NONE || link->probes)
		return false;
	return session->read_only ? qdb_link_timed_out(session) : link->epoch != qdb_router_state.state.epoch;
}
