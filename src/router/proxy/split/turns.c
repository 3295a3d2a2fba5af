/*-------------------------------------------------------------------------
 *
 * turns.c
 *		Let the two backends of a session with the route auto take turns.
 *
 * session->link is always the link in use, and the other one is the spare.  While the link in use leads to a replica,
 * the session is "away", and is connected like a read-only one.
 *
 * The backend on the primary has all of the session's state.  The one on the replica has a copy of the settings and
 * statements, so it can be closed at any time.  A backend that loses its turn is told to rest.  That stops its idle
 * timeouts, and ends a block on the replica.  It is brought up to date before its next request.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/split/split.h"

static void
close_spare(QdbSplit *split)
{
	QdbLink    *spare = &split->spare;

	if (spare->stage != QDB_LINK_NONE)
		qdb_quit_backend(&spare->socket);
	qdb_end_supply(spare);
	explicit_bzero(spare, sizeof(*spare));
	spare->socket.fd = -1;
}

void
qdb_begin_split(QdbSession *session)
{
	session->split = palloc0(sizeof(QdbSplit));
	session->split->spare.socket.fd = -1;
}

/* The caller closes the link in use.  The session has joined its accounts as one that can write. */
void
qdb_end_split(QdbSession *session)
{
	close_spare(session->split);
	qdb_buffer_clear(&session->split->reading);
	session->read_only = false;
}

/* ---- the change of links ---- */

static void
exchange_links(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbLink    *spare = &session->split->spare;
	QdbLink		next;

	if (link->stage != QDB_LINK_UP)
		qdb_close_link(session);
	else if (!link->rests)
	{
		link->rests = link->stand_in.owes_rest = true;
		qdb_supply_rest_if_due(link);
	}
	next = *spare;
	*spare = *link;
	*link = next;
	qdb_socket_moved(&link->socket);
	qdb_socket_moved(&spare->socket);
	qdb_socket_watch(&spare->socket, true);
	session->read_only = !session->read_only;
	session->relay.doubt.link.id = 0;
	session->search.avoided = session->search.tries = 0;
	session->split->response = (QdbResponse) {0};
	link->suspect = link->stage == QDB_LINK_UP && (qdb_link_is_stale(session) || qdb_link_timed_out(session));
}

void
qdb_use_primary(QdbSession *session)
{
	if (qdb_is_away(session))
		exchange_links(session);
}

void
qdb_close_replica(QdbSession *session)
{
	qdb_use_primary(session);
	close_spare(session->split);
}

static bool
keeps_replica(const QdbLink *link)
{
	int			slot = qdb_member_slot(link->member);

	return slot >= 0 && qdb_router_state.routes[slot].replica && !qdb_has_better_replica(slot);
}

void
qdb_use_replica(QdbSession *session)
{
	QdbSplit   *split = session->split;
	const QdbLink *replica = qdb_is_away(session) ? &session->link : &split->spare;

	if (replica->stage == QDB_LINK_UP && !keeps_replica(replica))
		qdb_close_replica(session);
	else if (replica->stage == QDB_LINK_UP &&
			 qdb_is_paused(&qdb_server_of(replica->member)->standing, qdb_router_now_us))
	{
		qdb_use_primary(session);
		return;
	}
	if (qdb_is_away(session))
		return;
	if (split->spare.stage == QDB_LINK_UP)
		exchange_links(session);
	else if (qdb_router_now_us >= split->avoids_until_us && qdb_pick_replica(session) >= 0)
	{
		/* A move gives the new backend the current state. */
		split->opened_us = qdb_router_now_us;
		split->floor = (QdbCommitEnd) {0};
		split->has_new_settings = session->statements.has_removed = false;
		exchange_links(session);
		qdb_steps->open_link(session);
		if (session->link.stage == QDB_LINK_NONE)
			exchange_links(session);
	}
}

/*
 * Apart from the notes of stand_in.c, a backend that rests sends something only before it exits.  If the one on the
 * primary says why, the session ends with it, as after pg_terminate_backend().  Otherwise the session moves as if it
 * had been idle.
 */
void
qdb_watch_spare(QdbSession *session)
{
	QdbLink    *spare = &session->split->spare;
	QdbMessage	message;
	bool		has_message;
	bool		is_useless;

	if (spare->stage != QDB_LINK_UP)
		return;
	has_message = qdb_peek_message(qdb_buffer_bytes(&spare->socket.in), &message);
	if (qdb_is_away(session) && has_message && message.type == QDB_MSG_ERROR &&
		strcmp(qdb_error_field(message.body, 'V'), "FATAL") == 0)
	{
		qdb_buffer_add_message(&session->client.out, QDB_MSG_ERROR, message.body.data, message.body.length);
		qdb_end_session(session);
		return;
	}
	is_useless = qdb_is_away(session) ? spare->epoch != qdb_router_state.state.epoch :
		session->link.stage != QDB_LINK_UP;
	if (has_message || spare->socket.read_closed || is_useless)
		close_spare(session->split);
	else
	{
		qdb_socket_flush(&spare->socket);
		qdb_socket_watch(&spare->socket, true);
	}
}

/* ---- what a backend has missed ---- */

static void
update_replica(QdbSession *session, QdbTurn *turn)
{
	QdbSplit   *split = session->split;

	turn->floor = split->floor = qdb_router_floor.position;
	if (turn->kind != QDB_TURN_RESUME)
		return;
	turn->drops_statements = session->statements.has_removed;
	if (split->has_new_settings)
		turn->settings = qdb_buffer_bytes(&session->state.settings);
	split->has_new_settings = session->statements.has_removed = false;
}

static void
update_primary(QdbSession *session, QdbTurn *turn)
{
	const QdbBuffer *reading = &session->split->reading;
	QdbNote		note;

	turn->floor = session->split->shown = qdb_router_floor.shown;
	if (turn->kind != QDB_TURN_RESUME)
		return;
	turn->status = session->state.status;
	if (turn->status == 'I')
		return;
	qdb_complete_stand_in(session);
	if (reading->length > 0 && qdb_note_decode(reading->data, reading->length, &note))
		turn->reading = note.reading;
	qdb_count_routed(QDB_ROUTER_HANDOVERS);
}

/* Replay may be waiting for the very block that a request ends. */
static bool
knows_floor(const QdbSession *session)
{
	if (qdb_is_away(session))
		return !session->split->looks || qdb_has_reached(session->split->floor, qdb_router_floor.position);
	return qdb_has_reached(session->split->shown, qdb_router_floor.shown);
}

void
qdb_give_turn(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbTurn		turn;

	if (!link->rests && knows_floor(session))
		return;
	turn = (QdbTurn) {.kind = link->rests ? QDB_TURN_RESUME : QDB_TURN_WAIT};
	if (qdb_is_away(session))
		update_replica(session, &turn);
	else
		update_primary(session, &turn);
	turn.lacks_statements = link->rests && qdb_resume_supply(session, turn.drops_statements);
	qdb_supply_note(link, &(QdbNote) {.kind = QDB_NOTE_TURN,.turn = turn});
	link->rests = false;
}

void
qdb_take_position_note(const QdbSession *session, QdbCommitEnd position)
{
	if (session->read_only)
		return;
	qdb_raise_read_floor(&qdb_router_floor, session->link.epoch, position);
	qdb_share_read_floor();
}

/* The next primary checks that it has all that the session may have read without confirmation. */
void
qdb_take_reading_note(QdbSession *session, const QdbReading *reading, QdbBytes body)
{
	if (!qdb_is_away(session))
		return;
	qdb_buffer_clear(&session->split->reading);
	qdb_buffer_add(&session->split->reading, body.data, body.length);
	qdb_note_shown(&qdb_router_floor, reading);
	qdb_share_read_floor();
	if (!reading->confirmed)
		session->state.seen = reading->position;
}

/* What the session has read on an earlier timeline was checked when it reached the current primary. */
QdbCommitEnd
qdb_position_for_replica(const QdbSession *session)
{
	QdbCommitEnd floor = qdb_router_floor.position;

	return qdb_has_reached(session->state.seen, floor) ? session->state.seen : floor;
}
