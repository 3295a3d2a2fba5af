/*-------------------------------------------------------------------------
 *
 * feed.c
 *		Send the cluster state to a router whose own server has exited, or to that of a cluster link.
 *
 * This runs in place of the startup packet's processing, so it needs no connection slot and works on
 * a standby that accepts no sessions.  It takes no locks.  authentication_timeout ends the process, and
 * the router then connects again.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include <poll.h>

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/ps_status.h"

#include "base/router/feed.h"
#include "core/link/cluster_link.h"

#define POLL_MS				10
#define MAX_REQUEST_BYTES	4096

static void
send_message(char type, StringInfo body)
{
	if (pq_putmessage(type, body->data, body->len) != 0 || pq_flush() != 0)
		proc_exit(0);
	resetStringInfo(body);
}

static void
check_router(const QdbState *state, const QdbPeerCert *certificate, const QdbFeedRequest *request)
{
	const char *why;

	if (qdb_caller_token != 0)
		why = qdb_link_token_by_id(&state->links, qdb_caller_token) == NULL ? "its link token has been revoked" : NULL;
	else if (qdb_member_by_id(state, request->member) == NULL)
		why = "its node is not a member of the cluster";
	else
		why = qdb_judge_certificate(state, certificate, state->cluster_id, request->member, request->incarnation, request->name);
	if (why == NULL)
		return;
	if (qdb_caller_token == 0 || qdb_knows_link_tokens())
		qdb_reject_link(why);
	proc_exit(0);
}

void
qdb_receive_feed_request(QdbFeedRequest *request)
{
	StringInfoData body;

	initStringInfo(&body);
	pq_startmsgread();
	if (pq_getbyte() == EOF || pq_getmessage(&body, MAX_REQUEST_BYTES) != 0 ||
		!qdb_feed_request_decode((uint8 *) body.data, body.len, request))
		proc_exit(0);
}

void
qdb_serve_feed(const QdbPeerCert *certificate)
{
	struct pollfd hangup = {.fd = MyProcPort->sock,.events = POLLIN};
	QdbFeedRequest request;
	QdbRouterState *view;
	StringInfoData body;
	uint32		sent = 1;		/* no consistent state has an odd version */
	uint64		epoch = 0;
	int64		beat_us = 0;

	qdb_receive_feed_request(&request);
	init_ps_display("quantadb state feed");
	initStringInfo(&body);
	view = palloc(sizeof(*view));

	/*
	 * Without a coordinator the state is stale.  Also, a shutdown or crash
	 * restart may be waiting for this process without having signaled it.
	 */
	while (qdb_coordinator_is_alive())
	{
		uint32		version = qdb_router_state_version();

		if (version != sent && qdb_copy_router_state(view))
		{
			check_router(&view->state, certificate, &request);
			qdb_put_feed_view(&body, view);
			send_message(QDB_FEED_VIEW, &body);
			sent = version;
			epoch = view->state.epoch;
		}
		if (epoch != 0 && qdb_now_us() >= beat_us)
		{
			qdb_put_feed_position(&body, epoch);
			send_message(QDB_FEED_POSITION, &body);
			beat_us = qdb_now_us() + QDB_FEED_BEAT_US;
		}
		if (poll(&hangup, 1, POLL_MS) > 0)
			break;
	}
	proc_exit(0);
}
