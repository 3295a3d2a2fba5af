/*-------------------------------------------------------------------------
 *
 * survey.c
 *		Ask the data members whether they are idle, and seal them.
 *
 * Process: coordinator of a router member.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "sleep/sleep.h"

#define SURVEY_US		INT64CONST(1000000)
#define SEALING_US		INT64CONST(10000)

typedef struct Answer
{
	uint64		member;
	uint64		boot;			/* a restart lifts the seal */
	bool		may_be_sealed;
	QdbSleepMessage report;
} Answer;

/* Indexed like the slots of the mesh. */
static Answer answers[QDB_MAX_MEMBERS];

static Answer *
answer_of(const QdbPeer *peer)
{
	Answer	   *answer = &answers[peer - qdb_mesh_slot(0)];

	/* An earlier process of this member may have left a seal behind. */
	if (answer->member != peer->member || answer->boot != peer->boot)
		*answer = (Answer) {.member = peer->member,.boot = peer->boot,.may_be_sealed = true};
	return answer;
}

void
qdb_take_sleep_report(const QdbPeer *peer, const QdbSleepMessage *report)
{
	answer_of(peer)->report = *report;
}

static void
ask(const QdbPeer *peer, const QdbSleepMessage *question, bool wanted)
{
	Answer	   *answer = answer_of(peer);
	uint8		buf[QDB_PEER_MAX_BYTES];
	uint32		length = sizeof(buf);

	if (question->seal)
		answer->may_be_sealed = true;
	else if (answer->report.is_report && answer->report.round == question->round)
		answer->may_be_sealed = false;
	if ((wanted || answer->may_be_sealed) && qdb_sleep_message_encode(question, buf, &length))
		(void) qdb_mesh_send(peer->member, QDB_FRAME_SLEEP, buf, length);
}

void
qdb_survey_tick(const QdbSleeper *sleeper, bool wanted)
{
	static QdbSleepMessage question;
	static bool was_wanted = false;
	int64		pause_us = Min(SURVEY_US, Max(qdb_sleep_after_ms * INT64CONST(250), SEALING_US));

	/* A stop only renews the seals.  In a new round, the databases would be checked again. */
	int64		round = sleeper->phase == QDB_STOPPING ? question.round : sleeper->since_us;

	if (sleeper->phase == QDB_SEALING)
		pause_us = SEALING_US;
	else if (!wanted)
		pause_us = SURVEY_US;
	if (question.round == round && wanted == was_wanted && qdb_co.now_us - question.asked_us < pause_us)
		return;
	was_wanted = wanted;
	question.seal = sleeper->phase == QDB_SEALING || sleeper->phase == QDB_STOPPING;
	question.round = round;
	question.asked_us = qdb_co.now_us;
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(qdb_co.state->members[i].id);

		if (!qdb_co.state->members[i].witness && qdb_peer_connected(peer))
			ask(peer, &question, wanted);
	}
}

/* A member that is down may have been stopped on purpose, and the wake command would start it. */
static QdbIdleness
judge_member(const QdbSleeper *sleeper, const QdbMember *member, const char **why)
{
	const QdbPeer *peer = qdb_mesh_peer(member->id);

	if (!qdb_peer_connected(peer) || peer->gone || peer->level == 0)
		*why = "it is unreachable";
	else if (member->witness)
		return QDB_IDLE;
	else
		return qdb_judge_sleep_report(sleeper, &answer_of(peer)->report, qdb_sleep_after_ms * INT64CONST(1000),
									  qdb_now_us(), why);
	return QDB_NOT_IDLE;
}

QdbIdleness
qdb_members_idleness(const QdbSleeper *sleeper, const char **why)
{
	QdbIdleness strongest = QDB_IDLE;

	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];
		const char *objection = NULL;
		QdbIdleness idleness = member->router ? QDB_IDLE : judge_member(sleeper, member, &objection);

		if (idleness <= strongest)
			continue;
		strongest = idleness;
		*why = psprintf("node %s: %s", member->name, objection);
	}
	return strongest;
}

void
qdb_view_members(QdbSleepView *view)
{
	view->members_gone = true;
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		if (!qdb_co.state->members[i].witness && qdb_peer_connected(qdb_mesh_peer(qdb_co.state->members[i].id)))
			view->members_gone = false;
	}

	/* The mesh knows the members also after a restart, when there is no Raft leader and so no state. */
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);
		const QdbMember *member = qdb_member_by_id(qdb_co.state, peer->member);

		if (peer->member == 0 || peer->member == qdb_co.self.member || (member != NULL && member->router))
			continue;
		view->members |= 1U << i;
		if (qdb_peer_connected(peer) && !peer->gone)
			view->present |= 1U << i;
	}
}
