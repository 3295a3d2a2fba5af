/*-------------------------------------------------------------------------
 *
 * transcript.c
 *		Store the requests of an open transaction, so that the session's next backend can replay it.
 *
 * The backend decides whether a transaction can be replayed: it sends a TRANSCRIPT note at the end of
 * each request for as long as that is so.  We store each note with its request.
 * The next backend compares the responses; see backend/replay/transcript.c.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/replay/replay.h"

#define SESSION_BYTES	(1024 * 1024)

/* The open transaction, if any, can no longer be replayed. */
void
qdb_drop_transcript(QdbSession *session)
{
	QdbTranscript *transcript = &session->transcript;

	qdb_buffer_clear(&transcript->requests);
	qdb_buffer_clear(&transcript->note);
	transcript->nrequests = 0;
	transcript->kind = QDB_REPLAY_NONE;
	transcript->replaying = transcript->has_long_request = false;
	qdb_forget_statement_mark(&session->statements);
}

void
qdb_take_transcript_note(QdbSession *session, const QdbTranscriptNote *note, QdbBytes body)
{
	session->transcript.kind = note->kind;
	session->transcript.error_unlocks = note->error_unlocks;
	qdb_buffer_clear(&session->transcript.note);
	qdb_buffer_add_message(&session->transcript.note, QDB_NOTE, body.data, body.length);
}

/* Called at ReadyForQuery, while the session still has the status from before the request. */
void
qdb_extend_transcript(QdbSession *session)
{
	QdbTranscript *transcript = &session->transcript;
	QdbBuffer  *requests = &transcript->requests;
	bool		is_complete = (session->state.status == 'I' || transcript->nrequests > 0) &&
	!session->request.too_long && !session->statements.overflowed && !session->relay.half_closed;

	if (transcript->note.length == 0 && transcript->nrequests == 0)
		return;
	if (transcript->note.length == 0 || !is_complete ||
		requests->length + transcript->note.length + session->relay.text.length > SESSION_BYTES)
	{
		qdb_drop_transcript(session);
		return;
	}
	if (transcript->nrequests++ == 0)
		qdb_mark_statements(&session->statements);
	transcript->has_long_request |= qdb_has_run_long(session, qdb_router_now_us);
	qdb_buffer_add(requests, transcript->note.data, transcript->note.length);
	qdb_buffer_add(requests, session->relay.text.data, session->relay.text.length);
	qdb_buffer_clear(&transcript->note);
	if (!qdb_transcript_fits(session))
		qdb_drop_transcript(session);
}

/*
 * A replay during which the server failed is not repeated, because it may have caused the failure.  A backend that
 * was killed may have been killed for the memory of a request that had just completed, or that a cursor still held.
 */
void
qdb_interrupt_transcript(QdbSession *session, QdbLoss loss)
{
	if ((session->transcript.replaying && loss >= QDB_LOSS_DEATH) ||
		(session->transcript.has_long_request && loss == QDB_LOSS_EOF))
		qdb_drop_transcript(session);
	qdb_buffer_clear(&session->transcript.note);
	session->transcript.replaying = false;
}

void
qdb_send_transcript(QdbSession *session)
{
	QdbTranscript *transcript = &session->transcript;

	transcript->replaying = transcript->nrequests > 0;
	qdb_send_supplied_transcript(session);
}

/* After a failed replay the backend exits, and has not read the request that was sent after it. */
void
qdb_finish_replay(QdbSession *session, bool succeeded)
{
	qdb_count_routed(succeeded ? QDB_ROUTER_REPLAYED : QDB_ROUTER_REPLAY_FAILED);
	session->transcript.replaying = false;
	if (succeeded)
		return;
	qdb_drop_transcript(session);
	qdb_steps->lose_link(session, QDB_LOSS_EARLY);
}
