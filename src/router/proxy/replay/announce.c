/*-------------------------------------------------------------------------
 *
 * announce.c
 *		Tell a new primary how many open transactions this router is going to replay, and which requests
 *		the change of primary has interrupted.
 *
 * The primary delays other sessions for them (backend/replay/window.c and queue.c).  It has to know before it
 * accepts writes, so these sessions connect as soon as it is elected, even if they are idle.  Every link repeats the
 * numbers before its HELLO, and so no session of this router can arrive ahead of them.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/replay/replay.h"

#include "utils/timestamp.h"

/* After this time, only the links of the counted sessions repeat the numbers. */
#define REPEAT_US	INT64CONST(1000000)

static QdbAnnouncement census;
static int64 census_us;
static TimestampTz census_time; /* comparable with that of other routers */

/*
 * With the route auto, a transaction on a replica has lost its stand-in, and so its locks.  A block is replayed like
 * any other, and a running request starts again.
 */
static bool
recall_from_replica(QdbSession *session)
{
	QdbTranscript *transcript = &session->transcript;

	if (session->split != NULL && transcript->nrequests > 0 && transcript->kind == QDB_REPLAY_NONE)
		transcript->kind = QDB_REPLAY_READS;
	if (!qdb_is_away(session) || (transcript->nrequests == 0 && !session->request.open))
		return false;
	qdb_close_link(session);
	return true;
}

/* Called at each tick, after the sessions of a previous primary have lost their links. */
void
qdb_count_open_transactions(void)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbGrant *grant = state->seat_released ? NULL : qdb_current_grant(state);
	dlist_iter	iter;

	if (grant == NULL || grant->epoch == census.epoch)
		return;
	if (!pg_strong_random(&census.router, sizeof(census.router)))
		elog(ERROR, "could not generate a random number");
	census.epoch = grant->epoch;
	census.nreads = census.nwrites = census.ninterrupted = 0;
	census_us = qdb_router_now_us;
	census_time = GetCurrentTimestamp() - (qdb_now_us() - census_us);
	dlist_foreach(iter, &qdb_sessions)
	{
		QdbSession *session = dlist_container(QdbSession, node, iter.cur);
		bool		is_recalled = recall_from_replica(session);
		bool		moves = session->stage == QDB_CLIENT_SERVED && session->link.stage < QDB_LINK_EARLY;

		session->transcript.counted = moves ? session->transcript.kind : QDB_REPLAY_NONE;
		census.nreads += session->transcript.counted == QDB_REPLAY_READS;
		census.nwrites += session->transcript.counted == QDB_REPLAY_WRITES;
		session->transcript.request_counted = moves && session->relay.interrupted && !session->read_only;
		census.ninterrupted += session->transcript.request_counted;
		if (session->transcript.counted != QDB_REPLAY_NONE || session->transcript.request_counted || is_recalled)
			qdb_steps->advance(session);
	}
}

bool
qdb_has_counted_for(uint64 epoch)
{
	return census.epoch == epoch;
}

/* Called when a link has been authenticated.  A session is awaited only on the first link that gets so far. */
void
qdb_announce_transactions(QdbSession *session)
{
	QdbLink    *link = &session->link;
	QdbNote		note = {.kind = QDB_NOTE_ANNOUNCE,.announcement = census};
	QdbBuffer  *out = &link->socket.out;
	uint32		start = out->length;

	link->queued = false;
	if (link->epoch != census.epoch || census.nreads + census.nwrites + census.ninterrupted == 0)
		return;
	note.announcement.own = session->transcript.counted;
	if (session->transcript.request_counted)
		note.announcement.own_sent = census_time -
			(session->relay.interrupted ? census_us - session->relay.sent_us : 0);
	link->queued = session->transcript.request_counted;
	session->transcript.counted = QDB_REPLAY_NONE;
	session->transcript.request_counted = false;
	if (note.announcement.own == QDB_REPLAY_NONE && !link->queued && qdb_router_now_us > census_us + REPEAT_US)
		return;
	qdb_buffer_add_note(out, &note);
	out->data[start] = QDB_EARLY_NOTE;
}
