/*-------------------------------------------------------------------------
 *
 * blame.c
 *		Collect the evidence that a request has killed its server.
 *
 * A statement that exhausts the memory of a container kills all of its processes, and would kill the next
 * primary too.  That takes time, so we measure how long the request ran.  core/router/request.c decides.
 *
 * A server with thousands of backends takes seconds to die.  A request that was merely sent to it meanwhile must
 * not look long, so the time ends at the first sign of that death.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/link/link.h"

/* Links that close within this time of each other have the same cause. */
#define WAVE_US		INT64CONST(1000000)

bool
qdb_has_run_long(const QdbSession *session, int64 until_us)
{
	return qdb_router_resend_limit_ms >= 0 &&
		until_us - session->relay.started_us >= qdb_router_resend_limit_ms * INT64CONST(1000);
}

/* The coordinator's posts are of no use if they are about another cluster, or if it hangs. */
static int64
time_of_death(const QdbServer *server)
{
	int			slot = qdb_member_slot(server->member);
	int64		death_us = qdb_router_now_us - server->last_eof_us <= WAVE_US ?
		server->first_eof_us : qdb_router_now_us;
	int64		due_us = 0;

	if (slot >= 0 && qdb_cluster_link == NULL && !qdb_is_stalled())
		due_us = qdb_member_due_us(slot);
	return due_us != 0 ? Min(death_us, due_us) : death_us;
}

/*
 * A process frees its memory before it closes its sockets, so the backend that caused a kill is the last to do so,
 * possibly after the election.  Only the end of its link shows that it was killed.  We wait for that while its
 * member is disconnected, until the member times out.  The node of a router that has outlived its server never
 * does, so the wait also has a limit from since_us, when the election began.
 */
bool
qdb_awaits_evidence(const QdbSession *session, int64 since_us)
{
	int			slot = qdb_member_slot(session->link.member);
	int64		limit_us = Max(WAVE_US, qdb_router_state.state.settings.failover_ms * INT64CONST(1000));

	if (slot < 0 || qdb_router_state.routes[slot].reachable || qdb_link_timed_out(session) ||
		qdb_router_now_us - since_us > limit_us)
		return false;
	return session->transcript.has_long_request ||
		(session->request.open && qdb_has_run_long(session, qdb_router_now_us));
}

/* Called when an established link has ended. */
void
qdb_blame_request(QdbSession *session, QdbLoss loss)
{
	QdbServer  *server = qdb_server_of(session->link.member);

	if (loss == QDB_LOSS_EOF)
	{
		if (qdb_router_now_us - server->last_eof_us > WAVE_US)
			server->first_eof_us = qdb_router_now_us;
		server->last_eof_us = qdb_router_now_us;
	}
	if (session->relay.doubt.link.id == 0)
		return;
	session->request.server_failures += loss >= QDB_LOSS_DEATH;
	session->request.ran_long = loss >= QDB_LOSS_DEATH && qdb_has_run_long(session, time_of_death(server));
	session->request.killed = false;
}
