/*-------------------------------------------------------------------------
 *
 * test_succession.c
 *		Simulate the loss of a region with the decisions of core/region/succession.c (I18).
 *
 * Each seed gives one schedule of calls, crashes, forged notices, and messages
 * that are lost, delayed and repeated.  The test also removes each rule in
 * turn, and then expects a violation.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/rules.h"
#include "core/region/succession.h"
#include "fixture.h"

#define LOST_NODES		3		/* in the region "eu"; the others are in "us" */
#define MAX_NODES		8
#define MAX_PACKETS		24
#define FAULTY_STEPS	400
#define SEEDS			500
#define MAX_SEEDS		20000
#define FORMER_ID		"11111111-2222-3333-4444-555555555555"
#define SUCCESSOR_ID	"99999999-2222-3333-4444-555555555555"
#define OTHER_ID		"77777777-2222-3333-4444-555555555555"
#define REMOVED_ID		20
#define ROUTER_ID		21
#define SKIPPED			32

bool		qdb_rule_off[QDB_NCORE_RULES];

typedef enum Membership
{
	IN_FORMER,
	LEAVING,					/* has stored its QdbSuccession */
	IN_SUCCESSOR,
	STOPPED
} Membership;

typedef struct Node
{
	bool		up;
	Membership	membership;
	QdbSurvivor position;
	uint32_t	greatest_timeline;
	QdbSuccession succession;
	QdbRegionSurvey survey;
} Node;

typedef struct Packet
{
	int			from;
	int			to;				/* 0: unused */
	uint32_t	length;
	uint8_t		bytes[256];
} Packet;

/* A node's number is its member ID.  The former cluster's state is s. */
static Node nodes[MAX_NODES + 1];
static int	nnodes;
static Packet packets[MAX_PACKETS];
static QdbState successor;
static int	founder;
static uint64_t surveys;
static uint64_t random_state;
static const char *violation;

static uint32_t
draw(uint32_t n)
{
	random_state = random_state * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t) (random_state >> 33) % n;
}

static void
require(bool condition, const char *otherwise)
{
	if (!condition && violation == NULL)
		violation = otherwise;
}

static QdbMember *
list_member(uint64_t id, const char *region)
{
	QdbMember  *member = &s.members[s.nmembers++];

	*member = (QdbMember) {.id = id,.incarnation = 100 + id,.priority = 100,.raft_port = 7432};
	member->role = id <= LOST_NODES ? QDB_ROLE_VOTER : QDB_ROLE_REPLICA;
	member->key_hash[0] = (uint8_t) id;
	snprintf(member->name, sizeof(member->name), "n%d", (int) id);
	snprintf(member->host, sizeof(member->host), "10.0.0.%d", (int) id);
	strcpy(member->region, region);
	return member;
}

static void
set_up(uint64_t seed, int survivors)
{
	QdbMember  *router;

	random_state = seed * 2654435761u;
	nnodes = LOST_NODES + survivors;
	memset(nodes, 0, sizeof(nodes));
	memset(packets, 0, sizeof(packets));
	founder = 0;
	violation = NULL;
	init_cluster();
	s.level = 3;
	s.nmembers = 0;
	s.next_member_id = ROUTER_ID + 1;
	for (int i = 1; i <= nnodes; i++)
	{
		list_member(i, i <= LOST_NODES ? "eu" : "us");
		nodes[i].up = true;
		nodes[i].greatest_timeline = 1;
		nodes[i].position = (QdbSurvivor) {.member = i,.priority = 1 + draw(2),.epoch = 1 + (draw(8) == 0),.end_lsn = draw(2)};
	}
	router = list_member(ROUTER_ID, "eu");
	router->witness = router->router = true;
}

static void
send_message(int from, int to, const QdbSuccessionMessage *message)
{
	Packet	   *packet = &packets[draw(MAX_PACKETS)];

	packet->from = from;
	packet->to = to;
	packet->length = sizeof(packet->bytes);
	CHECK(qdb_succession_message_encode(message, packet->bytes, &packet->length));
}

static void
call(int i)
{
	Node	   *node = &nodes[i];

	if (node->membership == IN_FORMER && node->survey.number == 0 &&
		qdb_begin_region_survey(&node->survey, &s, i, "us", false, ++surveys))
		qdb_note_survivor(&node->survey, node->survey.number, &node->position);
}

static void
leave_former(int i)
{
	nodes[i].membership = LEAVING;
	nodes[i].survey.number = 0;
	qdb_list_former_members(&nodes[i].succession, &s, qdb_member_by_id(&s, i));
}

static void
found(int i)
{
	QdbSuccession *succession = &nodes[i].succession;
	QdbRecovery recovery = {.member = i,.skip_timelines = SKIPPED,.cluster_id = SUCCESSOR_ID,.cluster_name = "shop"};

	require(founder == 0, "two successors");
	for (int j = LOST_NODES + 1; j <= nnodes; j++)
	{
		const QdbSurvivor *own = &nodes[i].position;
		const QdbSurvivor *other = &nodes[j].position;

		require(own->epoch > other->epoch || (own->epoch == other->epoch && own->end_lsn >= other->end_lsn),
				"a survivor has more WAL than the founder");
		succession->answered[succession->nanswered++] = j;
	}
	founder = i;
	strcpy(succession->region, "us");
	succession->notice = (QdbNotice) {.former_id = FORMER_ID,.cluster_id = SUCCESSOR_ID,.last_skipped = 1 + SKIPPED};
	leave_former(i);
	successor = s;
	CHECK(qdb_state_recover_region(&successor, &recovery, succession) == QDB_OK);
}

static void
advance_survey(int i, bool timed_out)
{
	static QdbSuccessionMessage message;
	QdbRegionSurvey *survey = &nodes[i].survey;
	uint64_t	about;
	QdbSurveyResult result = qdb_judge_survey(survey, timed_out, &about);

	message.kind = QDB_SUCCESSION_SURVEY;
	message.number = survey->number;
	if (result == QDB_SURVEY_WAIT)
	{
		for (uint32_t j = 0; j < survey->n && survey->number != 0; j++)
			if (!survey->nodes[j].answered)
				send_message(i, (int) survey->nodes[j].member, &message);
		return;
	}
	survey->number = 0;
	if (result == QDB_SURVEY_FOUND)
		found(i);
	if (result != QDB_SURVEY_FORWARD)
		return;
	message.kind = QDB_SUCCESSION_FORWARD;
	strcpy(message.cluster_name, "shop");
	send_message(i, (int) about, &message);
}

static QdbNoticeVerdict
take_notice(int i, const QdbNotice *notice, const QdbNoticeSender *sender)
{
	static QdbSuccessionMessage relayed;
	QdbNoticeVerdict verdict;

	s.greatest_timeline = nodes[i].greatest_timeline;
	verdict = qdb_judge_notice(&s, 100 + i, notice, sender);
	s.greatest_timeline = 1;
	if (verdict != QDB_NOTICE_STOP && verdict != QDB_NOTICE_FOLLOW)
		return verdict;
	require(founder != 0 && strcmp(notice->cluster_id, SUCCESSOR_ID) == 0, "a forged notice was taken");
	if (verdict == QDB_NOTICE_FOLLOW)
	{
		require(nodes[i].greatest_timeline <= successor.greatest_timeline, "two timelines have one number");
		nodes[i].succession.notice = *notice;
		leave_former(i);
		return verdict;
	}
	nodes[i].membership = STOPPED;
	nodes[i].survey.number = 0;
	relayed.kind = QDB_SUCCESSION_NOTICE;
	relayed.notice = *notice;
	for (int j = 1; j <= nnodes; j++)
		send_message(i, j, &relayed);
	return verdict;
}

static void
deliver(Packet *packet, bool keep)
{
	static QdbSuccessionMessage message;
	int			from = packet->from;
	int			to = packet->to;
	Node	   *node = &nodes[to];
	QdbNoticeSender relay = {.relay = from};

	if (!keep)
		packet->to = 0;
	if (to == 0 || !node->up || node->membership != IN_FORMER)
		return;
	CHECK(qdb_succession_message_decode(packet->bytes, packet->length, &message));
	if (message.kind == QDB_SUCCESSION_SURVEY && qdb_yield_to_survey(&node->survey, from))
	{
		message.kind = QDB_SUCCESSION_POSITION;
		message.survivor = node->position;
		send_message(to, from, &message);
	}
	else if (message.kind == QDB_SUCCESSION_POSITION)
	{
		message.survivor.member = from;
		qdb_note_survivor(&node->survey, message.number, &message.survivor);
	}
	else if (message.kind == QDB_SUCCESSION_FORWARD)
		call(to);
	else if (message.kind == QDB_SUCCESSION_NOTICE)
		take_notice(to, &message.notice, &relay);
}

/* The offer is over when its answer arrives. */
static void
offer(int i, uint32_t place, bool answered)
{
	QdbSuccession *succession = &nodes[i].succession;
	QdbFormerMember *target = &succession->pending[place];
	QdbNoticeSender sender = {.key_hash = qdb_member_by_id(&s, i)->key_hash};
	Node	   *node;

	if (target->id == ROUTER_ID)
		return;
	node = &nodes[target->id];
	if (qdb_choose_offer(&successor, target, node->membership == IN_SUCCESSOR) != QDB_OFFER_NONE)
	{
		if (!node->up || node->membership != IN_FORMER)
			return;
		qdb_list_successor_members(&succession->notice, &successor, 0);
		require(take_notice((int) target->id, &succession->notice, &sender) <= QDB_NOTICE_FOLLOW, "a notice was refused");
		if (!answered)
			return;
	}
	*target = succession->pending[--succession->npending];
}

/* Everything about the notice is right, except one thing. */
static void
forge(int to)
{
	static QdbNotice notice;
	uint8_t		key_hash[QDB_KEY_HASH_SIZE] = {LOST_NODES + 1};
	QdbNoticeSender sender = {.key_hash = key_hash};

	notice = (QdbNotice) {.former_id = FORMER_ID,.cluster_id = OTHER_ID,.issuer = LOST_NODES + 1,.last_skipped = 100};
	switch (draw(5))
	{
		case 0:					/* two clusters with the same external CA */
			strcpy(notice.former_id, SUCCESSOR_ID);
			sender.named = true;
			break;
		case 1:					/* its external certificate is still valid */
			notice.issuer = REMOVED_ID;
			sender.named = true;
			break;
		case 2:
			key_hash[0] = REMOVED_ID;
			break;
		case 3:
			notice.issuer = key_hash[0] = ROUTER_ID;
			break;
		default:
			sender.relay = draw(2) ? REMOVED_ID : ROUTER_ID;
	}
	notice.incarnation = 100 + notice.issuer;
	if (nodes[to].membership == IN_FORMER)
		take_notice(to, &notice, &sender);
}

static void
take_step(int i, bool faults)
{
	Node	   *node = &nodes[i];

	if (node->membership == LEAVING)
		node->membership = IN_SUCCESSOR;
	else if (node->membership == IN_FORMER)
		advance_survey(i, faults && draw(20) == 0);
	else if (node->membership == IN_SUCCESSOR && node->succession.npending > 0)
		offer(i, draw(node->succession.npending), !faults || draw(2));
}

static void
take_faulty_step(void)
{
	int			i = 1 + (int) draw(nnodes);
	uint32_t	what = draw(100);

	if (what < 55)
		deliver(&packets[draw(MAX_PACKETS)], draw(3) == 0);
	else if (!nodes[i].up)
		nodes[i].up = draw(2);
	else if (what < 86)
		take_step(i, true);
	else if (what < 96)
		call(i);
	else if (what < 98)
	{
		nodes[i].up = false;
		nodes[i].survey.number = 0;
	}
	else if (what < 99)
		forge(i);
	else if (founder != 0 && nodes[i].membership == IN_FORMER)
		nodes[i].greatest_timeline += draw(2 * SKIPPED);	/* the former cluster fails over */
}

/* Returns NULL, or the violation. */
static const char *
run_schedule(uint64_t seed)
{
	set_up(seed, 1 + seed % (MAX_NODES - LOST_NODES));
	for (int step = 0; step < FAULTY_STEPS; step++)
		take_faulty_step();

	/* The faults end, and the operator calls the function once more. */
	memset(packets, 0, sizeof(packets));
	for (int i = 1; i <= nnodes; i++)
	{
		nodes[i].up = true;
		nodes[i].survey.number = 0;
	}
	call(LOST_NODES + 1 + (int) draw(nnodes - LOST_NODES));
	for (int step = 0; step < 100; step++)
	{
		for (int i = 1; i <= nnodes; i++)
			take_step(i, false);
		for (int i = 0; i < MAX_PACKETS; i++)
			deliver(&packets[i], false);
	}
	for (int i = 1; i <= nnodes; i++)
	{
		bool		follows = i > LOST_NODES && nodes[i].greatest_timeline <= 1 + SKIPPED;

		require(nodes[i].membership == (follows ? IN_SUCCESSOR : STOPPED), "liveness");
	}
	return violation;
}

static void
no_schedule_violates_the_invariant(void)
{
	for (uint64_t seed = 1; seed <= SEEDS && !failed; seed++)
	{
		if (run_schedule(seed) != NULL)
			printf("# seed %llu: %s\n", (unsigned long long) seed, violation);
		CHECK(violation == NULL);
	}
}

static void
each_removed_rule_is_detected(void)
{
	for (int rule = QDB_RULE_EVERY_SURVIVOR; rule <= QDB_RULE_NOTICE_TIMELINES; rule++)
	{
		uint64_t	seed = 1;

		qdb_rule_off[rule] = true;
		while (seed <= MAX_SEEDS && (run_schedule(seed) == NULL || strcmp(violation, "liveness") == 0))
			seed++;
		qdb_rule_off[rule] = false;
		printf("# without rule %d: %s in schedule %llu\n", rule, seed <= MAX_SEEDS ? violation : "nothing",
			   (unsigned long long) seed);
		CHECK(seed <= MAX_SEEDS);
	}
}

static void
answer(QdbRegionSurvey *survey, uint64_t member, int32_t priority, uint64_t end_lsn)
{
	QdbSurvivor position = {.member = member,.priority = priority,.epoch = 1,.end_lsn = end_lsn};

	qdb_note_survivor(survey, survey->number, &position);
}

static void
force_overrides_missing_nodes_and_priorities(void)
{
	QdbRegionSurvey survey;
	uint64_t	about;

	set_up(1, 3);
	CHECK(!qdb_begin_region_survey(&survey, &s, 1, "us", false, 1));
	CHECK(!qdb_begin_region_survey(&survey, &s, ROUTER_ID, "eu", false, 1));
	CHECK(qdb_begin_region_survey(&survey, &s, 4, "us", false, 1));
	answer(&survey, 4, 100, 10);
	answer(&survey, 5, 0, 20);
	CHECK(qdb_judge_survey(&survey, false, &about) == QDB_SURVEY_WAIT);
	CHECK(qdb_judge_survey(&survey, true, &about) == QDB_SURVEY_MISSING && about == 6);
	survey.force = true;
	CHECK(qdb_judge_survey(&survey, false, &about) == QDB_SURVEY_WAIT);
	CHECK(qdb_judge_survey(&survey, true, &about) == QDB_SURVEY_FOUND && about == 4);
	survey.force = false;
	answer(&survey, 6, 100, 15);
	CHECK(qdb_judge_survey(&survey, false, &about) == QDB_SURVEY_PRIORITY_ZERO && about == 5);
	answer(&survey, 6, 100, 20);
	CHECK(qdb_judge_survey(&survey, false, &about) == QDB_SURVEY_FORWARD && about == 6);
	survey.force = survey.nodes[1].has_majority = true;
	CHECK(qdb_judge_survey(&survey, true, &about) == QDB_SURVEY_MAJORITY && about == 5);
}

static void
the_region_is_kept_without_votes(void)
{
	QdbRecovery recovery = {.member = 5,.skip_timelines = SKIPPED,.cluster_id = SUCCESSOR_ID,.cluster_name = "shop"};
	QdbSuccession succession = {.region = "us",.nanswered = 2,.answered = {4, 5}};

	set_up(1, 3);
	strcpy(s.members[nnodes].region, "us");
	CHECK(qdb_state_recover_region(&s, &recovery, &succession) == QDB_OK);
	CHECK(s.nmembers == 4 && qdb_count_voters(&s) == 1 && qdb_member_by_id(&s, 5)->role == QDB_ROLE_VOTER);
	CHECK(qdb_member_by_id(&s, 4)->role == QDB_ROLE_LEARNER && qdb_member_by_id(&s, 4)->alone);
	CHECK(qdb_member_by_id(&s, 6)->role == QDB_ROLE_LEARNER && !qdb_member_by_id(&s, 6)->alone);
	CHECK(qdb_member_by_id(&s, ROUTER_ID)->role == QDB_ROLE_REPLICA);
	round_trip_state();
}

static void
offers_end_only_when_the_node_is_gone(void)
{
	QdbFormerMember node = {.id = 30,.incarnation = 130,.name = "n1",.host = "10.0.0.30",.raft_port = 7432};

	set_up(1, 1);
	CHECK(qdb_choose_offer(&s, &node, false) == QDB_OFFER_STOP);
	command(QDB_CMD_NOTE);
	strcpy(c.value, QDB_SUPERSEDED_EVENT);
	strcpy(c.node, "n1");
	APPLY(QDB_OK);
	CHECK(qdb_choose_offer(&s, &node, false) == QDB_OFFER_NONE);

	/* The cluster that the next recovery supersedes can have a member of the same name. */
	strcpy(c.value, "recover");
	APPLY(QDB_OK);
	CHECK(qdb_choose_offer(&s, &node, false) == QDB_OFFER_STOP);
	strcpy(node.host, "10.0.0.1");
	CHECK(qdb_choose_offer(&s, &node, false) == QDB_OFFER_NONE);
}

static void
damaged_messages_and_files_are_refused(void)
{
	static QdbSuccessionMessage message;
	static QdbSuccession succession;
	uint32_t	length;
	uint32_t	again_length;

	CHECK(run_schedule(3) == NULL);
	for (int i = 0; i < 6000; i++)
	{
		message = (QdbSuccessionMessage) {.kind = 1 + i % 6,.cluster_name = "shop",.notice = nodes[founder].succession.notice};
		length = again_length = QDB_SUCCESSION_MAX_BYTES;
		CHECK(qdb_succession_message_encode(&message, bytes, &length));
		CHECK(!qdb_succession_message_decode(bytes, draw(length), &message));
		bytes[draw(length)] = (uint8_t) draw(256);
		if (qdb_succession_message_decode(bytes, length, &message))
			CHECK(qdb_succession_message_encode(&message, again, &again_length) && again_length == length &&
				  memcmp(bytes, again, length) == 0);
	}

	/* The largest file fits. */
	succession = nodes[founder].succession;
	succession.npending = succession.nanswered = succession.notice.nmembers = QDB_MAX_MEMBERS;
	memset(succession.notice.cert, 'x', QDB_PEM_MAX - 1);
	memset(succession.notice.ca, 'x', QDB_PEM_MAX - 1);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		memset(succession.pending[i].name, 'x', QDB_NAME_SIZE - 1);
		memset(succession.pending[i].host, 'x', QDB_HOST_SIZE - 1);
	}
	length = QDB_SUCCESSION_MAX_BYTES;
	CHECK(qdb_succession_encode(&succession, bytes, &length) && qdb_succession_decode(bytes, length, &succession));
	bytes[length / 2] ^= 1;
	CHECK(!qdb_succession_decode(bytes, length, &succession) && !qdb_succession_decode(bytes, 3, &succession));
}

static const Test tests[] = {
	TEST(no_schedule_violates_the_invariant),
	TEST(each_removed_rule_is_detected),
	TEST(force_overrides_missing_nodes_and_priorities),
	TEST(the_region_is_kept_without_votes),
	TEST(offers_end_only_when_the_node_is_gone),
	TEST(damaged_messages_and_files_are_refused),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
