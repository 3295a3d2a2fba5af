/*-------------------------------------------------------------------------
 *
 * loop.c
 *		The router's event loop and timeouts.
 *
 * When its postmaster exits, the router keeps its sessions, and its ports until the next router takes them.  It
 * gets the cluster state from other members (follow.c), or from the router of the restarted server
 * (predecessor.c).  It exits when it has no session and no port.  If the server stays down for
 * quantadb.router_linger, the router closes its ports, and ends each session between two transactions.
 *
 * The router of a cluster link exits with its postmaster, whose backends are its clients.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/loop.h"

#include "postmaster/postmaster.h"
#include "utils/timestamp.h"

#include "base/router/pool.h"
#include "core/upgrade/upgrade.h"
#include "router/proxy/login/login.h"

#define LOGIN_INPUT_BYTES	(64 * 1024)
#define IDLE_MOVES			2	/* concurrent moves of idle sessions */
#define TICK_US				INT64CONST(100000)
#define FAST_TICK_US		INT64CONST(10000)
#define LISTEN_US			INT64CONST(1000000)
#define LOGIN_HOLD_US		INT64CONST(3000000)
#define CLOSING_US			INT64CONST(10000000)
#define ALONE_US			INT64CONST(10000000)	/* without any member, the ports are of no use */

static void (*release_server) (void);
static QdbSocket state_wakeup;
static QdbSocket postmaster;
static int64 primary_seen_us;
static int64 switchover_seen_us = 0;
static bool detached = false;	/* the postmaster has exited */
static int64 detached_us;
static int64 server_seen_us;	/* when this member last had a running server */
static int64 member_seen_us;
static bool overdue = false;	/* quantadb.router_linger has passed since server_seen_us */
static bool retiring = false;	/* and the clients' address has moved */

static void
tick_within(int64 us)
{
	qdb_next_tick_us = Min(qdb_next_tick_us, qdb_router_now_us + us);
}

static void
end_for_shutdown(QdbSession *session)
{
	qdb_refuse_session(session, "57P01", "terminating connection because the router is shutting down", NULL,
					   qdb_cluster_link == NULL ? "Reconnect through the router of another node." : NULL);
}

static void
withdraw_session(QdbSession *session)
{
	if (session->split != NULL)
		qdb_end_split(session);
	qdb_stop_parting(session);
	qdb_withdraw_from_sharing(session);
	qdb_leave_pool_queue(session);
	qdb_leave_line(session);
	qdb_leave_accounts(session);
	if (session->departure.released != 0)
		(void) qdb_withdraw_released(session->departure.released);
	session->departure.released = 0;
	qdb_socket_flush(&session->link.socket);
	qdb_close_link(session);
	if (session->forwarded != NULL)
		qdb_close_forwarded_cancel(session->forwarded);
}

/* Frees all that an ended session no longer needs.  No caller up the stack may still point into its buffers. */
static void
empty_session(QdbSession *session)
{
	qdb_buffer_clear(&session->client.in);
	qdb_buffer_clear(&session->departure.note);
	qdb_buffer_clear(&session->share.note);
	qdb_buffer_clear(&session->parameters);
	qdb_buffer_clear(&session->state.settings);
	qdb_buffer_clear(&session->relay.text);
	qdb_buffer_clear(&session->relay.held_error);
	qdb_drop_carry(session);
	qdb_drop_transcript(session);
	qdb_free_statements(&session->statements);
}

static void
free_session(QdbSession *session)
{
	dlist_delete(&session->node);
	qdb_unfile_session(session);
	empty_session(session);
	qdb_uncharge_session(session);
	if (session->search.last_failure != NULL)
		pfree(session->search.last_failure);
	if (session->forwarded != NULL)
		pfree(session->forwarded);
	if (session->split != NULL)
		pfree(session->split);
	explicit_bzero(session, sizeof(*session));
	pfree(session);
}

static bool
waits_for_server(const QdbSession *session)
{
	if (session->link.stage == QDB_LINK_UP)
		return false;
	return session->stage == QDB_CLIENT_LOGIN ? !session->login.asked || session->role != NULL :
		session->stage == QDB_CLIENT_SERVED && session->request.open && !session->relay.abandoned;
}

static bool
may_try_link(const QdbSession *session)
{
	return session->link.stage == QDB_LINK_NONE && qdb_router_now_us >= session->link.deadline_us &&
		session->queue.server == NULL && session->place.server == NULL;
}

static void
seek_server(QdbSession *session)
{
	bool		waits = waits_for_server(session);
	QdbNeed		need;

	if (qdb_rely_on_group(session, waits))
		return;
	if (!waits)
	{
		session->search.held_us = 0;
		qdb_leave_pool_queue(session);
	}
	else if (session->search.held_us == 0)
		session->search.held_us = qdb_router_now_us;
	if ((need = qdb_need_of(session)) != session->place.claim.need)
		qdb_leave_line(session);
	if (need == QDB_NEED_NONE)
		return;
	if (may_try_link(session))
		qdb_open_link(session);
	(void) qdb_rely_on_group(session, waits_for_server(session));
	tick_within(FAST_TICK_US);
}

/*
 * A half-closed session ends when its backend does, or when a write to the client fails.  A released session
 * gets a backend for its last request, because one that it had kept would have executed that request.
 */
static bool
has_hung_up(const QdbSession *session)
{
	if (session->stage == QDB_CLIENT_CANCELING)
		return false;
	if (session->client.write_closed)
		return true;
	return session->client.read_closed && !session->relay.half_closed && !qdb_withholds_eof(session) &&
		!(session->departure.released != 0 && waits_for_server(session));
}

/* Makes as much progress on a session as is possible without blocking. */
static void
advance_session(QdbSession *session)
{
	QdbSocket  *client = &session->client;
	QdbSocket  *server = &session->link.socket;
	bool		was_logging_in = session->stage == QDB_CLIENT_LOGIN;

	qdb_check_lease(session);
	if (session->link.stage != QDB_LINK_NONE && session->link.stage != QDB_LINK_UP)
		qdb_drive_link(session);
	if (session->replicates && session->link.stage == QDB_LINK_UP)
		qdb_relay_replication(session);
	qdb_drive_rebalance(session);
	if (session->split != NULL)
		qdb_drive_split(session);
	qdb_relay_answers(session);
	qdb_end_lease(session);
	qdb_drive_parting(session);
	if (retiring && qdb_is_between_transactions(session))
		end_for_shutdown(session);
	if (qdb_may_take_request(session))
		qdb_relay_requests(session);
	qdb_note_demand(session, was_logging_in);
	qdb_expire_carry(session);
	seek_server(session);
	if (session->stage == QDB_CLIENT_CANCELING)
		qdb_drive_forwarded_cancel(session);
	qdb_socket_flush(server);
	qdb_socket_flush(client);
	if (has_hung_up(session))
		qdb_end_session(session);
	if (session->stage == QDB_CLIENT_CLOSING && client->out.length == 0)
		qdb_drop_client(session);
	if (session->stage >= QDB_CLIENT_CLOSING)
		empty_session(session);
	qdb_charge_session(session);
	qdb_count_holder(session);

	/*
	 * Apply backpressure: stop reading from a socket whose data cannot be
	 * forwarded.
	 */
	qdb_socket_watch(server, client->out.length < QDB_BACKLOG_BYTES || session->link.stage != QDB_LINK_UP);
	qdb_socket_watch(client, session->stage != QDB_CLIENT_CLOSING && server->out.length < QDB_BACKLOG_BYTES &&
					 client->in.length < (session->stage == QDB_CLIENT_SERVED ? QDB_WHOLE_BYTES : LOGIN_INPUT_BYTES));
	qdb_file_session(session);
}

static void
serve(QdbSocket *socket, uint32 events)
{
	QdbSession *session = socket->owner;

	if (socket->fd < 0)
		return;
	if (socket == &session->client && session->stage <= QDB_CLIENT_HANDSHAKE)
		qdb_process_startup(session);
	else if ((socket->events & EPOLLIN) != 0 && (events != EPOLLOUT || socket->wants_write) &&
			 (socket != &session->link.socket || session->link.stage != QDB_LINK_HANDSHAKE))
		qdb_socket_read(socket);
	advance_session(session);
}

/* Called when the postmaster has exited. */
static void
detach(void)
{
	ereport(LOG, (errmsg("[router] server has exited, the router keeps serving its clients")));
	qdb_use_queue(false);
	qdb_socket_watch(&state_wakeup, false);
	qdb_socket_watch(&postmaster, false);
	qdb_offer_router_ports();
	qdb_end_stall();
	qdb_become_predecessor();
	release_server();
	detached = true;
	detached_us = server_seen_us = member_seen_us = qdb_router_now_us;
	qdb_tick_soon();
}

/* A successor that wants the ports claims them before it can be reached, or at its next attempt to listen. */
static void
give_up_useless_ports(void)
{
	if (qdb_has_successor() || qdb_feed_failure() == NULL)
		member_seen_us = qdb_router_now_us;
	if (retiring || (qdb_router_now_us - member_seen_us > ALONE_US && dlist_is_empty(&qdb_sessions)))
		qdb_close_router_ports(true);
	else if (qdb_has_successor() && qdb_router_now_us - detached_us > 2 * LISTEN_US)
		qdb_close_router_ports(false);
	if (qdb_has_router_ports())
		tick_within(TICK_US);
	else
		qdb_close_predecessors();
}

/* An open transaction gets quantadb.router_timeout in addition to quantadb.router_linger. */
static void
linger(void)
{
	int64		overdue_us;
	bool		was_retiring = retiring;
	dlist_iter	iter;

	if (qdb_follow_successor())
		server_seen_us = qdb_router_now_us;
	overdue_us = qdb_router_now_us - server_seen_us - qdb_router_linger_ms * INT64CONST(1000);
	overdue = overdue_us > 0;
	retiring = overdue && !(qdb_has_router_ports() && qdb_is_leaving_address());
	give_up_useless_ports();
	if (overdue_us > qdb_router_timeout_ms * INT64CONST(1000))
		qdb_router_stops = true;
	if (!retiring || was_retiring)
		return;
	dlist_foreach(iter, &qdb_sessions)
	{
		advance_session(dlist_container(QdbSession, node, iter.cur));
	}
}

/* A login that waits for its turn, or has just had it, has a server that is merely busy. */
static int64
lacks_server_since(const QdbSession *session)
{
	bool		has_server = session->place.server != NULL ||
		(session->link.stage == QDB_LINK_CONNECTING && qdb_router_now_us <= session->link.deadline_us);
	int64		since_us = has_server ? qdb_router_now_us : session->search.held_us;

	return Max(switchover_seen_us, session->read_only ? since_us : Min(primary_seen_us, since_us));
}

/*
 * An isolated node rejects new clients early, so that they try the next host in their list.  The clients of
 * a cluster link have no other host, so they wait unless the token is refused.
 */
static bool
has_waited_enough(const QdbSession *session)
{
	if (session->search.held_us == 0)
		return false;
	if (qdb_cluster_link != NULL && session->stage == QDB_CLIENT_LOGIN && qdb_feed_failure() == qdb_token_refused)
		return true;
	if (qdb_cluster_link == NULL && session->stage == QDB_CLIENT_LOGIN && session->link.stage <= QDB_LINK_CONNECTING &&
		!qdb_links_are_held() && qdb_router_now_us - lacks_server_since(session) > LOGIN_HOLD_US)
		return true;
	return qdb_router_now_us - session->search.held_us > qdb_router_timeout_ms * INT64CONST(1000);
}

/*
 * A backend of the previous primary gets a short time to report how far it got.  An isolated node does
 * not learn of a new primary, so it relies on a timeout.  A session with an advisory lock gives up
 * sooner, because another session may acquire that lock on the new primary.
 */
static bool
has_lost_server(const QdbSession *session)
{
	if (qdb_awaits_evidence(session, qdb_epoch_seen_us) && (session->state.pins & QDB_PIN_LOCK) == 0)
		return false;
	if (qdb_link_is_stale(session))
		return !session->request.open || !qdb_router_state.state.epoch_open ||
			qdb_router_now_us - qdb_epoch_seen_us > TICK_US;
	return qdb_link_timed_out(session) && ((session->state.pins & QDB_PIN_LOCK) != 0 ||
										   qdb_router_now_us - primary_seen_us > qdb_router_timeout_ms * INT64CONST(1000));
}

/*
 * The timeouts rest during a major upgrade.  An upgrade that has been decided
 * cannot be aborted, so clients wait for at most twice its longest pause.
 */
static bool
waits_for_upgrade(void)
{
	static int64 since_us = 0;

	if (!qdb_upgrade_pauses(&qdb_router_state.state))
		since_us = 0;
	else if (since_us == 0)
		since_us = qdb_router_now_us;
	return since_us != 0 && qdb_router_now_us - since_us < qdb_router_state.state.upgrade.max_pause_ms * INT64CONST(2000);
}

/* No other router has a primary during a switchover, so logins wait for its end as statements do. */
static void
watch_switchover(bool has_primary)
{
	static int64 until_us = 0;
	const QdbState *state = &qdb_router_state.state;

	if (has_primary && state->move.target != 0)
		until_us = qdb_router_now_us + qdb_router_timeout_ms * INT64CONST(1000);
	else if (has_primary && !state->seat_released)
		until_us = 0;
	if (qdb_router_now_us < until_us)
		switchover_seen_us = qdb_router_now_us;
}

static void
check_session(QdbSession *session)
{
	int64		age = qdb_router_now_us - session->stage_us;

	if (session->stage == QDB_CLIENT_CLOSING ? age > CLOSING_US :
		session->stage < QDB_CLIENT_SERVED && age > AuthenticationTimeout * USECS_PER_SEC)
		qdb_drop_client(session);
	else if (has_waited_enough(session))
	{
		qdb_give_up_waiting(session);
		session->search.held_us = 0;
	}
	else if (session->link.stage == QDB_LINK_UP && has_lost_server(session))
		qdb_lose_link(session, QDB_LOSS_DEATH);
	else if (session->link.stage == QDB_LINK_UP)
		session->link.suspect = qdb_link_is_stale(session) || qdb_link_timed_out(session);
	advance_session(session);
}

/*
 * Idle sessions move a few at a time, after those with a waiting client.  They are not left without a
 * backend, because only a backend can agree to a release (parting.c).
 */
static void
move_idle_sessions(int limit)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &qdb_watched_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, filing.watched, iter.cur);

		if (session->stage != QDB_CLIENT_SERVED || !may_try_link(session))
			continue;
		tick_within(FAST_TICK_US);
		if (limit-- <= 0)
			return;
		qdb_open_link(session);
		advance_session(session);
	}
}

static void
review_sessions(void)
{
	dlist_iter	iter;

	qdb_ring_alarms();
	qdb_review_backends(false);
	if (!qdb_outlook_has_changed())
		return;
	qdb_stop_all_runs();
	qdb_review_backends(false);
	for (int i = 0; i < list_length(qdb_servers); i++)
		qdb_requeue_sessions(list_nth(qdb_servers, i));
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		session->link.suspect = true;
		qdb_leave_line(session);
		qdb_file_session(session);
	}
}

/* On an isolated node, no backend answers whether it can be released, so a full pool stays full. */
static void
refuse_queued_logins(void)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &qdb_pending_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, filing.pending, iter.cur);

		if (session->queue.server == NULL || session->read_only)
			continue;
		qdb_give_up_waiting(session);
		advance_session(session);
	}
}

/*
 * Handles timeouts and changes of the cluster state.  Sessions are freed only here, when no pending
 * event refers to them.
 */
static void
tick(void)
{
	static int64 next_listen_us = 0;
	const QdbGrant *grant = qdb_current_grant(&qdb_router_state.state);
	const QdbMember *holder = grant != NULL && grant->opened ? qdb_member_by_id(&qdb_router_state.state, grant->holder) : NULL;
	bool		reachable = holder != NULL && qdb_router_state.routes[holder - qdb_router_state.state.members].reachable;
	bool		upgrading = waits_for_upgrade();
	bool		inheriting = qdb_inherit_router_ports(reachable || qdb_links_are_held());
	dlist_mutable_iter iter;

	qdb_next_tick_us = qdb_router_now_us +
		(dlist_is_empty(&qdb_sessions) && qdb_nshared_links == 0 ? LISTEN_US : TICK_US);
	qdb_post_router_beat(qdb_router_now_us);
	if (reachable || qdb_links_are_held())
		primary_seen_us = qdb_router_now_us;
	watch_switchover(reachable);
	if (detached)
		linger();
	if (qdb_router_now_us >= next_listen_us)
	{
		next_listen_us = qdb_router_now_us + LISTEN_US;
		qdb_open_router_ports();
		if (qdb_cluster_link == NULL && !detached)
			qdb_serve_predecessors(false);
	}
	if (!detached && qdb_cluster_link == NULL)
		qdb_stall_tick();
	review_sessions();
	qdb_end_terminated_sessions();
	if (upgrading)
		qdb_restart_queue_timeouts();
	else if (qdb_router_now_us - Max(primary_seen_us, switchover_seen_us) > LOGIN_HOLD_US)
		refuse_queued_logins();
	dlist_foreach_modify(iter, &qdb_watched_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, filing.watched, iter.cur);

		if (upgrading && session->search.held_us != 0)
			session->search.held_us = qdb_router_now_us;
		if (session->stage != QDB_CLIENT_CLOSED)
			check_session(session);
		if (session->stage == QDB_CLIENT_CLOSED)
			free_session(session);
	}
	if (qdb_cluster_link == NULL &&
		qdb_dismissal_tick(!detached && !qdb_is_stalled(), detached ? qdb_has_router_ports() : !inheriting, overdue))
		tick_within(FAST_TICK_US);
	else if (qdb_dismissal.issued_us != 0)
		tick_within(TICK_US);
	if (detached && dlist_is_empty(&qdb_sessions) && !qdb_has_router_ports())
		qdb_router_stops = true;
	if (qdb_cluster_link != NULL && qdb_cluster_link_tick(qdb_class_counts[QDB_CLASS_SERVED], qdb_link_port_failure()))
		tick_within(TICK_US);
	qdb_count_open_transactions();
	if (reachable)
		move_idle_sessions(IDLE_MOVES - (int) (qdb_class_counts[QDB_CLASS_MOVING] + qdb_count_lined_sessions()));
	if (qdb_cluster_link == NULL &&
		qdb_ready_links_tick(reachable && !qdb_router_state.state.seat_released ? holder->id : 0, !detached))
		tick_within(FAST_TICK_US);
	qdb_publish_counts();
}

static void
dispatch(QdbSocket *socket, uint32 events)
{
	if (socket == NULL || qdb_ready_link_event(socket) || qdb_share_event(socket))
		return;
	if (socket->owner != NULL)
		serve(socket, events);
	else if (socket == &state_wakeup && !detached)
		(void) qdb_refresh_state();
	else if (socket == &postmaster && qdb_cluster_link != NULL)
		qdb_router_stops = true;
	else if (socket == &postmaster)
		detach();
	else
	{
		qdb_router_port_event(socket);
		if (qdb_follow_event(socket) && qdb_is_stalled())
			qdb_serve_predecessors(true);
		qdb_succession_event(socket);
	}
}

static const QdbRouterSteps steps = {
	.advance = advance_session,
	.open_link = qdb_open_link,
	.lose_link = qdb_lose_link,
	.give_up_queue = qdb_give_up_queue,
	.close_replica = qdb_close_replica,
	.close_shared_backends = qdb_close_shared_backends,
	.withdraw = withdraw_session,
	.cancel_by_key = qdb_cancel_by_key,
	.obey_hold = qdb_obey_hold,
	.merge_hold = qdb_merge_hold,
};

void
qdb_run_router(void (*release) (void))
{
	struct epoll_event events[128];
	dlist_iter	iter;

	qdb_steps = &steps;
	release_server = release;
	state_wakeup.fd = qdb_router_shmem_fd();
	postmaster.fd = postmaster_alive_fds[POSTMASTER_FD_WATCH];
	qdb_socket_watch(&state_wakeup, qdb_cluster_link == NULL);
	qdb_socket_watch(&postmaster, true);
	primary_seen_us = qdb_router_now_us = qdb_now_us();
	if (qdb_cluster_link == NULL)
	{
		qdb_use_queue(true);
		qdb_open_router_ports();
		(void) qdb_refresh_state();
	}
	while (!qdb_router_stops)
	{
		int			n;

		if (qdb_cluster_link != NULL)
			qdb_refresh_cluster_link();
		else
			qdb_hold_tick();
		qdb_enforce_budget();
		if (qdb_router_now_us >= qdb_next_tick_us)
			tick();
		if (qdb_router_stops)
			break;
		qdb_dispatch_requests();
		if (qdb_drive_pools())
			tick_within(FAST_TICK_US);
		qdb_serve_lines();

		/* The members' feed has no regions. */
		if (detached ? qdb_knows_marks() : !qdb_is_stalled() && qdb_cluster_link == NULL)
			qdb_rebalance_sessions();
		n = qdb_await_events(events, lengthof(events), Max(qdb_next_tick_us - qdb_router_now_us, 0) / 1000 + 1);
		qdb_router_now_us = qdb_now_us();
		qdb_hear_other_routers();
		for (int i = 0; i < n; i++)
		{
			dispatch(qdb_watched_socket(events[i].data.fd), events[i].events);
			qdb_enforce_budget();
		}
	}
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);

		end_for_shutdown(session);
		qdb_socket_flush(&session->client);
	}
}
