/*-------------------------------------------------------------------------
 *
 * leases.c
 *		Begin and end the time for which a session has a shared backend.
 *
 * While a session holds the link, it is relayed, canceled and moved like any other.  backend/share/lease.c is the
 * other end.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/share/share.h"

#include "base/router/pool.h"

/* ---- the beginning ---- */

void
qdb_write_request(QdbSession *session, const QdbLink *link, uint64 lease, const QdbRun *run)
{
	const QdbShare *share = &session->share;
	QdbLink    *own = &session->link;
	QdbNote		note;
	QdbSwitch  *change = &note.change;

	own->name = link->name;
	own->member = link->member;
	own->epoch = link->epoch;
	own->position = link->position;
	own->lease = lease;
	own->requests_done = 0;
	note.kind = QDB_NOTE_SWITCH;
	*change = qdb_make_switch(session, QDB_SWITCH_SESSION);
	change->application_name = share->application_name;
	change->run = run != NULL ? run->name.number + 1 : 0;
	change->job = run != NULL ? run->submitted : 0;
	change->lacks_statements = qdb_begin_lease_supply(session);
	change->resend = session->state.may_resend;
	change->checks_client = share->checks_client;
	change->has_moved = share->epoch != link->epoch || link->epoch == 0;
	change->committed = session->state.committed;
	change->seen = session->state.seen;
	change->settings = qdb_buffer_bytes(&session->state.settings);
	change->epoch = share->parting.epoch;
	change->last_sequence = share->parting.last_sequence;
	change->sequences = share->parting.sequences;
	qdb_supply_note(own, &note);

	/* What is too long to store is forwarded only when the backend has accepted the session. */
	if (!session->request.closed)
		qdb_buffer_add_message(&own->socket.out, QDB_MSG_FLUSH, NULL, 0);
	qdb_send_client_request(session);
}

void
qdb_take_request_back(QdbSession *session)
{
	qdb_buffer_clear(&session->link.socket.out);
	qdb_end_supply(&session->link);
	session->link.lease = 0;
	session->relay.doubt.link.id = 0;
	session->relay.sent_us = 0;
}

void
qdb_hold_backend(QdbSession *session, QdbBackend *backend)
{
	qdb_give_backend(backend, session);
	qdb_set_wait(session, QDB_WAIT_NONE);
	session->state.former = session->link.name.id;
	session->link.suspect = !qdb_link_is_reusable(&session->link);
	(void) qdb_end_release(session);
}

/*
 * The session is as it was before its request.  The reason may be its own, so it tries no other backend of its group.
 */
static void
return_to_release(QdbSession *session)
{
	session->relay.half_closed = false;
	session->link.stage = QDB_LINK_NONE;
	qdb_close_link(session);
	qdb_take_request_back(session);
	qdb_leave_group(session);
	qdb_list_as_released(session, &session->share.parting);
	session->queue.admitted = true;
	if (session->request.cancelled)
		qdb_cancel_held_request(session);
}

/* Whatever precedes the note LEASE was not caused by this session, and must not reach it. */
void
qdb_check_lease(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbMessage	message;
	QdbNote		note;
	bool		is_note;

	if (!link->awaits_lease)
		return;
	if (!qdb_peek_message(qdb_buffer_bytes(&link->socket.in), &message))
	{
		link->awaits_lease = !link->socket.read_closed;
		return;
	}
	is_note = message.type == QDB_NOTE && qdb_note_decode(message.body.data, message.body.length, &note);
	if (is_note && note.kind == QDB_NOTE_LEASE && note.lease == link->lease)
	{
		link->awaits_lease = false;
		qdb_buffer_drop(&link->socket.in, message.size);
	}
	else if (session->stage == QDB_CLIENT_LOGIN)
	{
		qdb_close_link(session);
		session->search.avoided = 0;
	}
	else if (is_note && note.kind == QDB_NOTE_LEAVE && !note.leave.began && !note.leave.has_receipt)
		return_to_release(session);
	else
		qdb_lose_link(session, QDB_LOSS_DEATH);
}

/* ---- the end ---- */

/* The backend's own timer is for whichever session it had last. */
static void
watch_idle_time(QdbSession *session)
{
	uint32		timeout_ms = session->share.vacancy.idle_timeout_ms;

	session->departure.expires_us = timeout_ms > 0 ? qdb_router_now_us + timeout_ms * INT64CONST(1000) : 0;
}

/* Also called for a session that is still listed as released, because its request was in a run. */
void
qdb_finish_lease(QdbSession *session)
{
	QdbShare   *share = &session->share;

	if (session->departure.released != 0 && !share->has_new_note)
		qdb_post_released_activity(session->departure.released, qdb_router_timestamp(qdb_router_now_us));
	else if (qdb_end_release(session))
		qdb_list_as_released(session, &share->parting);
	share->end = QDB_LEASE_LASTS;
	share->has_new_note = false;
	share->slowness = qdb_update_slowness(share->slowness, share->vacancy.work_us);
	watch_idle_time(session);
}

static bool
can_be_released(const QdbSession *session)
{
	return !session->statements.overflowed && session->share.note.length > 0 && qdb_can_publish_released();
}

static void
keep_backend(QdbSession *session)
{
	qdb_supply_note(&session->link, &(QdbNote) {.kind = QDB_NOTE_SWITCH,.change.kind = QDB_SWITCH_BACK});
	qdb_leave_group(session);
	session->share.end = QDB_LEASE_LASTS;
	watch_idle_time(session);
}

/* Is the link certain to carry nothing more of this session, in either direction? */
static bool
is_quiet(const QdbSession *session)
{
	const QdbLink *link = &session->link;

	return link->socket.in.length == 0 && link->socket.out.length == 0 && !link->socket.read_closed &&
		!link->socket.write_closed && !link->retires && !link->asked && link->supply.stage == QDB_SUPPLY_IDLE &&
		session->client.rest == 0;
}

/* Returns the backend if it is in the pool now. */
static QdbBackend *
give_up_link(QdbSession *session)
{
	if (is_quiet(session) && !session->share.vacancy.retires && qdb_link_is_reusable(&session->link))
		return qdb_keep_for_logins(session) ? NULL : qdb_take_backend(session, session->share.group);
	qdb_quit_backend(&session->link.socket);
	session->link.stage = QDB_LINK_NONE;
	session->relay.dropping = true;
	qdb_close_link(session);
	return NULL;
}

static void
release(QdbSession *session)
{
	QdbShare   *share = &session->share;
	QdbBackend *backend;

	if (share->group == NULL || session->link.lease == 0 || share->vacancy.retires)
		qdb_join_group(session);
	share->epoch = session->link.epoch;
	backend = give_up_link(session);
	qdb_finish_lease(session);
	qdb_file_session(session);
	if (backend != NULL)
		qdb_trim_pool(backend->server, backend);
}

void
qdb_end_lease(QdbSession *session)
{
	QdbShare   *share = &session->share;

	if (share->end != QDB_LEASE_ENDED || session->link.stage != QDB_LINK_UP)
		return;
	if (can_be_released(session))
		release(session);
	else
		keep_backend(session);
}
