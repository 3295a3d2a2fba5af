/*-------------------------------------------------------------------------
 *
 * stand_in.c
 *		Keep the backend on the primary informed of what its session holds on a replica.
 *
 * That backend hears nothing of a short transaction, unless a command or a drain has recalled the session.  Each
 * STAND_IN note has the whole state.  core/router/stand_in.c decides, and backend/split/recall.c is the other end.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/split/split.h"

/* The primary shows a block as idle since the last note, and administrators end blocks that are idle for long. */
#define REFRESH_US		INT64CONST(1000000)

static bool
is_resting(const QdbLink *link)
{
	return link->stage == QDB_LINK_UP && link->rests && link->stand_in.is_supported && !link->asked;
}

static bool
is_running(const QdbSession *session)
{
	return qdb_is_away(session) && session->request.open;
}

static bool
is_unrepeatable(const QdbSession *session)
{
	return session->state.status == 'T' && session->transcript.nrequests == 0;
}

static bool
is_note(const QdbMessage *message, QdbNoteKind kind, QdbNote *note)
{
	return message->type == QDB_NOTE && message->body.length > 0 && message->body.data[0] == kind &&
		qdb_note_decode(message->body.data, message->body.length, note);
}

/* That of the last response which the client has received. */
static QdbReading
last_reading(const QdbSession *session)
{
	const QdbBuffer *stored = &session->split->reading;
	QdbNote		note;

	return stored->length > 0 && qdb_note_decode(stored->data, stored->length, &note) ? note.reading : (QdbReading) {0};
}

static void
send_stand_in(QdbSession *session, QdbStandIn stand_in)
{
	QdbLink    *link = qdb_primary_link(session);
	QdbStandInState *state = &link->stand_in;
	QdbNote		note = {.kind = QDB_NOTE_STAND_IN,.stand_in = stand_in};

	state->has_block = stand_in.status == 'T';
	state->has_request = stand_in.is_running;
	state->is_alone = stand_in.is_alone;
	state->is_unrepeatable = note.stand_in.is_unrepeatable = is_unrepeatable(session);
	state->is_outdated = false;
	state->sent_us = qdb_router_now_us;
	qdb_supply_note(link, &note);
	qdb_socket_flush(&link->socket);
}

/* Describes what the client knows.  "progress" may be NULL. */
static void
report(QdbSession *session, QdbStandInPurpose purpose, const QdbReaderProgress *progress)
{
	QdbStandIn	stand_in = {.purpose = purpose,.status = session->state.status,.is_alone = !qdb_is_away(session)};

	if (progress != NULL)
		stand_in.progress = *progress;
	stand_in.is_running = is_running(session) &&
		(stand_in.progress.query.length > 0 || qdb_primary_link(session)->stand_in.has_request);
	if (stand_in.is_running)
		stand_in.running_us = qdb_router_now_us - session->relay.started_us;
	if (stand_in.status == 'T')
		stand_in.reading = last_reading(session);
	send_stand_in(session, stand_in);
}

/* A response that waits for its check is ahead of what the client knows. */
void
qdb_update_stand_in(QdbSession *session)
{
	QdbLink    *link = qdb_primary_link(session);
	QdbStandInState *state = &link->stand_in;

	state->is_outdated |= state->has_block && !state->is_unrepeatable && is_unrepeatable(session);
	if (!link->rests)
		state->has_block = state->has_request = state->is_alone = state->is_outdated = state->has_reloaded = false;
	else if (is_resting(link) && !(qdb_is_away(session) && session->split->response.is_held) &&
			 qdb_stand_in_lags(state, session->state.status, qdb_is_away(session), is_running(session)))
		report(session, QDB_STAND_IN_FOLLOW, NULL);
}

/* A TURN note does not say whether the block can be replayed, and a short block has had no other. */
void
qdb_complete_stand_in(QdbSession *session)
{
	const QdbStandInState *state = &session->link.stand_in;

	if (is_resting(&session->link) && is_unrepeatable(session) && !(state->has_block && state->is_unrepeatable))
		report(session, QDB_STAND_IN_FOLLOW, NULL);
}

/* ---- from the replica ---- */

/* "message" is the next one to be judged.  The note is no part of a response, so it is removed from the input. */
bool
qdb_take_progress_note(QdbSession *session, const QdbMessage *message)
{
	QdbBuffer  *in = &session->link.socket.in;
	QdbNote		note;

	if (!is_note(message, QDB_NOTE_PROGRESS, &note))
		return false;
	if (is_resting(&session->split->spare))
		report(session, QDB_STAND_IN_FOLLOW, &note.progress);
	memmove(in->data + message->size, in->data, session->split->response.length);
	qdb_buffer_drop(in, message->size);
	return true;
}

/* Returns the status at the end of an accepted response. */
static char
read_response(const QdbSession *session, QdbReading *reading)
{
	QdbBytes	rest = {session->link.socket.in.data, session->split->response.length};
	QdbMessage	message;
	QdbNote		note;

	for (; qdb_peek_message(rest, &message); rest.data += message.size, rest.length -= message.size)
	{
		if (is_note(&message, QDB_NOTE_READING, &note))
			*reading = note.reading;
		else if (message.type == QDB_MSG_READY_FOR_QUERY && message.body.length == 1)
			return (char) message.body.data[0];
	}
	return 'E';
}

/* A primary of release 0.5.0 holds no stand-in, so its commands would overtake the block. */
static bool
begins_hidden_block(const QdbSession *session)
{
	const QdbLink *primary = &session->split->spare;
	QdbReading	reading;

	return primary->stage == QDB_LINK_UP && !primary->stand_in.is_supported && session->state.status == 'I' &&
		read_response(session, &reading) == 'T';
}

/* Returns false if the response can be relayed at once. */
static bool
begin_check(QdbSession *session)
{
	QdbStandInState *state = &session->split->spare.stand_in;
	QdbStandIn	check = {.purpose = QDB_STAND_IN_CHECK};
	QdbReading	old = last_reading(session);
	QdbReadingChange change;

	check.status = read_response(session, &check.reading);
	change = qdb_compare_readings(session->state.status, &old, (char) check.status, &check.reading);
	if (!qdb_needs_check(state, change))
	{
		state->is_outdated |= state->has_block &&
			(change.changes_block || qdb_router_now_us > state->sent_us + REFRESH_US);
		return false;
	}
	send_stand_in(session, check);
	state->unanswered++;

	/* If the replica is lost before the answer, the stand-in must go back to what the client knows. */
	state->is_outdated = true;
	return true;
}

/*
 * Called for a response that the replica has vouched for, until the result is not PENDING.  Without a primary there is
 * nothing to ask.  A block whose backend there is gone has to be replayed anyway, so only a new one is kept from that.
 */
QdbResponseVerdict
qdb_check_response(QdbSession *session)
{
	QdbResponse *response = &session->split->response;
	QdbLink    *primary = &session->split->spare;
	QdbStandInState *state = &primary->stand_in;
	int			slot;

	if (begins_hidden_block(session))
		return QDB_RESPONSE_DECLINED;
	if (!response->is_held &&
		(!is_resting(primary) || (state->checks == QDB_CHECKS_NONE && !state->has_block) || !begin_check(session)))
		return QDB_RESPONSE_ACCEPTED;
	response->is_held = true;
	if (primary->stage != QDB_LINK_UP)
		return session->state.status == 'I' ? QDB_RESPONSE_DECLINED : QDB_RESPONSE_ACCEPTED;
	if (state->unanswered == 0)
	{
		state->is_outdated = !state->has_passed;
		return state->has_passed ? QDB_RESPONSE_ACCEPTED : QDB_RESPONSE_DECLINED;
	}
	slot = qdb_member_slot(primary->member);
	return slot < 0 || qdb_router_state.routes[slot].timed_out ? QDB_RESPONSE_ACCEPTED : QDB_RESPONSE_PENDING;
}

/* ---- from the primary ---- */

/* A check counts as an answer, and so does the end of a request on the primary. */
static void
answer_recall(QdbSession *session)
{
	QdbLink    *link = qdb_primary_link(session);

	if (link->stand_in.unanswered > 0)
		return;
	if (is_resting(link))
		report(session, QDB_STAND_IN_ANSWER, NULL);
	else if (!link->rests && !link->asked && !session->request.open && session->state.status == 'I')
		qdb_ask_backend(session);
}

void
qdb_take_recall_note(QdbSession *session, const QdbRecall *recall)
{
	QdbLink    *link = qdb_primary_link(session);
	QdbStandInState *state = &link->stand_in;

	state->is_supported = true;
	state->checks = recall->checks;
	state->rest_can_wait = recall->rest_can_wait;
	qdb_supply_rest_if_due(link);
	switch ((QdbRecallEvent) recall->event)
	{
		case QDB_RECALL_RULE:
			break;
		case QDB_RECALL_ASK:
			answer_recall(session);
			break;
		case QDB_RECALL_PASSED:
		case QDB_RECALL_REFUSED:
			state->unanswered -= state->unanswered > 0;
			state->has_passed = recall->event == QDB_RECALL_PASSED;
			if (recall->position.timeline != 0)
			{
				qdb_raise_read_floor(&qdb_router_floor, link->epoch, recall->position);
				qdb_share_read_floor();
			}
			break;
		case QDB_RECALL_CANCELED:
			/* The request goes to the primary, which has kept the cancel request for it. */
			if (is_running(session) && state->has_request)
				qdb_close_link(session);
			break;
		case QDB_RECALL_RELOADED:
			state->has_reloaded = true;
			break;
	}
}

/*
 * Returns true if it has taken a note from the resting backend.  The answer to a later recall must include a response
 * that has passed its check, so the caller relays that first.
 */
bool
qdb_hear_stand_in(QdbSession *session)
{
	QdbLink    *spare = &session->split->spare;
	QdbMessage	message;
	QdbNote		note;

	if (!qdb_is_away(session) || spare->stage != QDB_LINK_UP ||
		!qdb_peek_message(qdb_buffer_bytes(&spare->socket.in), &message) || !is_note(&message, QDB_NOTE_RECALL, &note))
		return false;
	qdb_buffer_drop(&spare->socket.in, message.size);
	qdb_take_recall_note(session, &note.recall);
	return true;
}

/* A reader can send its note just before it learns that the block has moved. */
void
qdb_drop_late_progress(QdbSession *session)
{
	QdbBuffer  *in = &session->split->spare.socket.in;
	QdbMessage	message;
	QdbNote		note;

	while (!qdb_is_away(session) && qdb_peek_message(qdb_buffer_bytes(in), &message) &&
		   is_note(&message, QDB_NOTE_PROGRESS, &note))
		qdb_buffer_drop(in, message.size);
}
