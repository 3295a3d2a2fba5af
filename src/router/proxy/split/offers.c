/*-------------------------------------------------------------------------
 *
 * offers.c
 *		Choose the server for each request of a session with the route auto, and learn from the outcome.
 *
 * core/router/split.c decides.  All sessions share the lessons, because many applications connect for each page.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/split/split.h"

/* Half of what statements.c stores.  It must not overflow while the primary lacks statements. */
#define STATEMENT_BYTES (4 * 1024 * 1024)

static QdbLessons lessons;

/* A request that has arrived only in part goes to the primary, because its client may be waiting for a response. */
static QdbSurvey
survey_request(const QdbSession *session)
{
	QdbSurvey	survey = {.key = session->login.names_hash};
	QdbBytes	rest = qdb_buffer_bytes(&session->client.in);
	QdbMessage	message;

	while (qdb_peek_message(rest, &message) && message.whole &&
		   qdb_survey_message(&survey, message.type, message.body, qdb_request_text(&session->statements, &message)))
	{
		rest.data += message.size;
		rest.length -= message.size;
	}
	return survey;
}

/* A backend must have nothing left to say when it begins to rest. */
static bool
has_primary(QdbSession *session)
{
	const QdbLink *link = qdb_primary_link(session);

	return link->stage == QDB_LINK_UP && link->epoch == qdb_router_state.state.epoch && !link->asked &&
		link->socket.in.length == 0;
}

/* After a reload, only the primary has the session's settings. */
static bool
is_tied(QdbSession *session)
{
	const QdbStatements *all = &session->statements;

	return session->state.pins != 0 || session->split->has_seed || all->overflowed || all->bytes > STATEMENT_BYTES ||
		session->client.read_closed || qdb_primary_link(session)->stand_in.has_reloaded;
}

void
qdb_choose_link(QdbSession *session)
{
	QdbSplit   *split = session->split;
	QdbSplitFacts facts = {.status = session->state.status,.away = qdb_is_away(session)};
	QdbSurvey	survey;

	if (facts.status != 'I' && !facts.away)
		return;
	facts.has_primary = has_primary(session);
	facts.is_tied = is_tied(session);
	facts.writing_blocks = split->writing_blocks;
	survey = survey_request(session);
	split->key = survey.key;
	split->executes = survey.executes;
	split->looks = survey.looks;
	if (!qdb_offers_request(&survey, &facts, &lessons))
		qdb_use_primary(session);
	else if (facts.status == 'I')
		qdb_use_replica(session);
}

/* The replica may have prepared a statement that the primary is going to refuse. */
void
qdb_note_declined(QdbSession *session)
{
	qdb_count_routed(QDB_ROUTER_DECLINED);
	qdb_learn(&lessons, session->split->key, true);
	session->statements.has_removed = true;
}

/* A statement that is only parsed teaches nothing. */
void
qdb_count_split_request(QdbSession *session, char status)
{
	QdbSplit   *split = session->split;

	if (qdb_is_away(session) && split->executes)
		qdb_learn(&lessons, split->key, false);

	/* Either server may have given up its wait. */
	if (session->request.cancelled || session->request.failed)
		split->shown = split->floor = (QdbCommitEnd) {0};
	if (status != 'I')
		return;
	if (session->state.status != 'I' && session->stage == QDB_CLIENT_SERVED)
		split->writing_blocks = split->has_written ? Min(split->writing_blocks + 1, QDB_WRITING_BLOCKS) : 0;
	if (split->has_written)
		qdb_count_routed(QDB_ROUTER_PRIMARY_WRITES);
	else if (split->has_locked)
		qdb_count_routed(QDB_ROUTER_PRIMARY_LOCKS);
	else if (split->has_selected)
		qdb_count_routed(qdb_is_away(session) ? QDB_ROUTER_REPLICA_READS : QDB_ROUTER_PRIMARY_READS);
	split->has_selected = split->has_written = split->has_locked = false;
}
