/*-------------------------------------------------------------------------
 *
 * survey.c
 *		quantadb_recover() for a region: find the node with the most WAL.
 *
 * The node on which the function is called asks the region's other data nodes
 * where their WAL ends.  If another node has more, the call is forwarded to it,
 * and that node makes its own survey.  Nothing is written to disk until a
 * survey has succeeded.  The decisions are made in core/region/succession.c.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "region/steps.h"

#define ASK_US			(200 * 1000)
#define SURVEY_US		(5 * 1000 * 1000)
#define FORWARD_US		(30 * 1000 * 1000)

#define CHECK_HINT		"Check quantadb_status() on the nodes of the region before you try again."

/* Who waits for the outcome. */
typedef struct Caller
{
	int			slot;			/* of a local request */
	uint64		member;			/* or the node that forwarded the call */
	uint64		number;			/* of that node's survey */
} Caller;

static bool in_progress = false;
static Caller caller;
static QdbSuccessionMessage arguments;
static QdbRegionSurvey survey;
static uint64 forwarded_to = 0;
static int64 deadline_us;
static int64 next_ask_us;

static bool
send_to(uint64 member, const QdbSuccessionMessage *message)
{
	const QdbPeer *peer = qdb_mesh_peer(member);

	return peer != NULL && peer->out_up && qdb_send_succession(peer->out, message);
}

static void
tell_caller(const Caller *whom, QdbSuccessionMessage *outcome)
{
	outcome->kind = QDB_SUCCESSION_OUTCOME;
	outcome->number = whom->number;
	if (whom->member != 0)
		(void) send_to(whom->member, outcome);
	else if (outcome->ok)
		qdb_answer_request(whom->slot, 0, outcome->text);
	else
		qdb_refuse_request(whom->slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, outcome->text, outcome->hint);
}

static void
refuse(const Caller *whom, const char *why, const char *hint)
{
	QdbSuccessionMessage outcome = {.ok = false};

	strlcpy(outcome.text, why, sizeof(outcome.text));
	strlcpy(outcome.hint, hint, sizeof(outcome.hint));
	tell_caller(whom, &outcome);
}

static void
end_call(void)
{
	in_progress = false;
	survey.number = 0;
	forwarded_to = 0;
}

static void
fail(const char *why, const char *hint)
{
	refuse(&caller, why, hint);
	end_call();
}

static const char *
name_of(const QdbState *state, uint64 id)
{
	const QdbMember *member = state != NULL ? qdb_member_by_id(state, id) : NULL;

	return member != NULL ? member->name : "?";
}

/*
 * Returns false until recovery is consistent.  The receiver is left running:
 * whatever it still gets from within the region, another node has reported.
 */
static bool
find_position(const QdbState *state, QdbSurvivor *position)
{
	QdbEndOfWal end;
	char		why[QDB_REASON_SIZE];

	memset(position, 0, sizeof(*position));
	position->member = qdb_co.self.member;
	position->priority = qdb_priority;
	position->has_majority = qdb_reaches_majority(state);
	if (position->has_majority)
		return true;
	if (!RecoveryInProgress())
	{
		position->epoch = qdb_shared->seat.epoch;
		position->end_lsn = GetFlushRecPtr(NULL);
		return true;
	}
	if (!qdb_effects.end_of_wal(state, &end, why))
		return false;
	position->epoch = end.epoch;
	position->end_lsn = end.end;
	return true;
}

static void
refuse_region(const Caller *whom, const QdbState *state, const char *region)
{
	if (survey.n == 0)
		refuse(whom, psprintf("region \"%s\" has no data nodes", region),
			   "Specify the quantadb.region of the surviving nodes, as shown in quantadb_nodes.");
	else
		refuse(whom, psprintf("node \"%s\" is not a data node of region \"%s\"", qdb_co.self.name, region),
			   psprintf("Call quantadb_recover() on a node of that region, such as \"%s\".",
						name_of(state, survey.nodes[0].member)));
}

static void
begin_call(const Caller *whom, const QdbSuccessionMessage *message)
{
	const QdbState *state = qdb_foreseen_state();
	uint64		number;

	if (in_progress)
		refuse(whom, psprintf("quantadb_recover() is already in progress on node \"%s\"", qdb_co.self.name), CHECK_HINT);
	else if (state == NULL)
		refuse(whom, psprintf("node \"%s\" has not loaded the cluster state yet", qdb_co.self.name), "Try again in a few seconds.");
	else if (!pg_strong_random(&number, sizeof(number)))
		refuse(whom, "could not generate a random number", "Try again in a few seconds.");
	else if (!qdb_begin_region_survey(&survey, state, qdb_co.self.member, message->region, message->force, number | 1))
		refuse_region(whom, state, message->region);
	else
	{
		in_progress = true;
		caller = *whom;
		arguments = *message;
		arguments.number = survey.number;
		deadline_us = qdb_co.now_us + SURVEY_US;
		next_ask_us = 0;
	}
}

void
qdb_start_region_recovery(int slot, const QdbRequest *request)
{
	Caller		local = {.slot = slot};
	QdbSuccessionMessage message = {.kind = QDB_SUCCESSION_FORWARD,.force = request->args.recover.force};

	strlcpy(message.cluster_name, request->args.recover.cluster_name, sizeof(message.cluster_name));
	strlcpy(message.region, request->args.recover.region, sizeof(message.region));
	begin_call(&local, &message);
}

static void
ask_missing(const QdbState *state)
{
	QdbSuccessionMessage message = {.kind = QDB_SUCCESSION_SURVEY,.number = survey.number};
	QdbSurvivor position;

	for (uint32 i = 0; i < survey.n; i++)
	{
		if (survey.nodes[i].answered)
			continue;
		if (survey.nodes[i].member != qdb_co.self.member)
			(void) send_to(survey.nodes[i].member, &message);
		else if (find_position(state, &position))
			qdb_note_survivor(&survey, survey.number, &position);
	}
}

/*
 * A reachable data node outside the region, such as a surviving voter or a node
 * with a mistyped quantadb.region, can have commits that the region lacks.
 */
static bool
refuse_for_outsider(const QdbState *state)
{
	for (uint32 i = 0; i < state->nmembers && !arguments.force; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeer *peer = qdb_mesh_peer(member->id);

		if (member->witness || strcmp(member->region, arguments.region) == 0 ||
			!qdb_peer_connected(peer) || peer->wal_end <= qdb_co.wal_end)
			continue;
		fail(psprintf("node \"%s\" is reachable and has %llu bytes more WAL than region \"%s\", but is %s", member->name,
					  (unsigned long long) (peer->wal_end - qdb_co.wal_end), arguments.region,
					  member->region[0] != '\0' ? psprintf("in region \"%s\"", member->region) : "in no region"),
			 "To keep that WAL, call quantadb_recover() on that node instead, unless its timeline is older. To discard it, pass force => true.");
		return true;
	}
	return false;
}

static void
found(QdbState *state)
{
	QdbSuccession *succession = palloc0(sizeof(QdbSuccession));
	QdbSuccessionMessage outcome = {.ok = false};

	strlcpy(succession->cluster_name, arguments.cluster_name, sizeof(succession->cluster_name));
	strlcpy(succession->region, arguments.region, sizeof(succession->region));
	for (uint32 i = 0; i < survey.n; i++)
	{
		if (survey.nodes[i].answered)
			succession->answered[succession->nanswered++] = survey.nodes[i].member;
		if (survey.nodes[i].member == qdb_co.self.member)
			qdb_co.wal_end = Max(qdb_co.wal_end, survey.nodes[i].end_lsn);
	}
	if (refuse_for_outsider(state))
		return;
	qdb_found_successor(state, succession, &outcome);
	tell_caller(&caller, &outcome);
	end_call();
	if (qdb_co.raft == NULL)
		qdb_restart_recovered();
}

static void
forward(uint64 member, const char *name)
{
	if (caller.member != 0 || !send_to(member, &arguments))
	{
		fail(psprintf("node \"%s\" has the most WAL, but the call could not be forwarded to it", name),
			 psprintf("Call quantadb_recover() on node \"%s\".", name));
		return;
	}
	survey.number = 0;
	forwarded_to = member;
	deadline_us = qdb_co.now_us + FORWARD_US;
}

static void
conclude(QdbState *state, QdbSurveyResult result, uint64 member)
{
	const char *name = name_of(state, member);

	switch (result)
	{
		case QDB_SURVEY_WAIT:
			break;
		case QDB_SURVEY_FOUND:
			found(state);
			break;
		case QDB_SURVEY_FORWARD:
			forward(member, name);
			break;
		case QDB_SURVEY_MAJORITY:
			fail(psprintf("a majority of voters is reachable from node \"%s\", so the cluster does not need to be recovered", name),
				 "To move the primary to the region without losing commits, use quantadb_promote_region().");
			break;
		case QDB_SURVEY_MISSING:
			fail(psprintf("node \"%s\" has not reported its WAL position; it may have more WAL, or may have created the new cluster already", name),
				 "Start that node, and check quantadb_status() there. If the node is lost, pass force => true.");
			break;
		case QDB_SURVEY_PRIORITY_ZERO:
			fail(psprintf("node \"%s\" has the most WAL, but cannot become primary because quantadb.priority is 0", name),
				 "Set quantadb.priority above 0 on that node and reload, or pass force => true to use a node with less WAL.");
			break;
	}
}

static void
survey_tick(void)
{
	QdbState   *state;
	QdbSurveyResult result;
	uint64		member;

	if (forwarded_to != 0)
	{
		if (qdb_co.now_us < deadline_us)
			return;
		qdb_refuse_request(caller.slot, ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN,
						   psprintf("the call was forwarded to node \"%s\", which did not answer; the outcome is unknown",
									name_of(qdb_foreseen_state(), forwarded_to)), CHECK_HINT);
		end_call();
		return;
	}
	if (qdb_co.now_us < next_ask_us)
		return;
	next_ask_us = qdb_co.now_us + ASK_US;
	state = qdb_foreseen_state();
	if (state == NULL)
	{
		fail("could not read the cluster state from the Raft log", "See the server log for details.");
		return;
	}
	ask_missing(state);
	result = qdb_judge_survey(&survey, qdb_co.now_us > deadline_us, &member);
	conclude(state, result, member);
}

void
qdb_succession_tick(void)
{
	qdb_notice_tick();
	if (qdb_co.raft != NULL && qdb_shared->member)
		qdb_offer_tick();
	if (qdb_co.raft != NULL && in_progress)
		survey_tick();
}

static void
answer_survey(const QdbPeer *peer, uint64 number)
{
	const QdbState *state = qdb_foreseen_state();
	QdbSuccessionMessage answer = {.kind = QDB_SUCCESSION_POSITION,.number = number};
	bool		was_candidate = survey.number != 0;

	if (state == NULL || !qdb_yield_to_survey(&survey, peer->member))
		return;
	if (was_candidate && survey.number == 0)
		fail(psprintf("quantadb_recover() is already in progress on node \"%s\"", name_of(state, peer->member)), CHECK_HINT);
	if (find_position(state, &answer.survivor))
		(void) send_to(peer->member, &answer);
}

static bool
is_data_node(uint64 id)
{
	const QdbState *state = qdb_foreseen_state();
	const QdbMember *member = state != NULL ? qdb_member_by_id(state, id) : NULL;

	return member != NULL && !member->witness;
}

void
qdb_receive_succession(QdbPeer *peer, const QdbFrame *frame)
{
	QdbSuccessionMessage message;
	Caller		remote = {.member = peer->member};

	if (!qdb_shared->member || qdb_has_taken_notice() ||
		!qdb_succession_message_decode(frame->payload, frame->length, &message))
		return;
	switch (message.kind)
	{
		case QDB_SUCCESSION_SURVEY:
			answer_survey(peer, message.number);
			break;
		case QDB_SUCCESSION_POSITION:
			message.survivor.member = peer->member;
			qdb_note_survivor(&survey, message.number, &message.survivor);
			break;
		case QDB_SUCCESSION_FORWARD:
			remote.number = message.number;
			if (is_data_node(peer->member))
				begin_call(&remote, &message);
			break;
		case QDB_SUCCESSION_OUTCOME:
			if (peer->member != forwarded_to || message.number != arguments.number)
				break;
			tell_caller(&caller, &message);
			end_call();
			break;
		case QDB_SUCCESSION_NOTICE:
			qdb_take_relayed_notice(peer, &message);
			break;
		default:
			break;
	}
}
