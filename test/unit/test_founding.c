/*-------------------------------------------------------------------------
 *
 * test_founding.c
 *		Simulate the servers of a list with the decisions of core/bootstrap/founding.c (I17).
 *
 * Each seed gives one schedule of requests, crashes, lost disks and restored
 * data, in some of which a name leads to two servers.  The test also removes each
 * rule in turn, and then expects a violation.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/bootstrap/bootstrap_message.h"
#include "core/state/level.h"
#include "core/rules.h"
#include "fixture.h"

#define MAX_NAMES		5
#define MAX_CLUSTERS	64
#define FAULTY_STEPS	300
#define CALM_STEPS		1500
#define SEEDS			1500
#define MAX_SEEDS		50000

bool		qdb_rule_off[QDB_NCORE_RULES];

typedef struct Server
{
	int			name;
	bool		up;
	QdbDirectory directory;
	int			cluster;		/* 0: not a member */

	/* The bootstrap worker, which sends one request in each step. */
	bool		promising;
	int			asked;
	QdbDirectory answers[MAX_NAMES];
	QdbBootstrapPlan plan;
} Server;

/* The last name leads to one server, which keeps its disk until all are lost. */
static struct
{
	uint64_t	random;
	QdbVoters	voters;
	int			nnames;
	int			nservers;		/* one more if the first name has two */
	Server		servers[MAX_NAMES + 1];
	bool		faults;
	bool		may_lose;
	bool		may_restore;
	bool		permitted;		/* someone has asked for a cluster since all
								 * disks were empty */
	int			nclusters;
	uint32_t	votes[MAX_CLUSTERS + 1];	/* one bit for each name */
	bool		formed[MAX_CLUSTERS + 1];
	int			writable;		/* the cluster that has acknowledged a write */
	const char *violation;
}			world;

static uint32_t
draw(uint32_t n)
{
	world.random = world.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
	return (uint32_t) (world.random >> 33) % n;
}

static void
restart(Server *server)
{
	server->directory.start = 1 + draw(1U << 30);
	server->promising = false;
	server->asked = 0;
}

static void
empty_disk(Server *server)
{
	server->cluster = 0;
	server->directory = (QdbDirectory)
	{
		.kind = QDB_DIRECTORY_BLANK,.list = qdb_voters_digest(&world.voters),
			.address = world.voters.entries[server->name].address,.address_configured = true
	};
	restart(server);
}

static void
become_member(Server *server, int cluster, const QdbRound *round)
{
	server->cluster = cluster;
	server->directory.kind = QDB_DIRECTORY_MEMBER;
	server->directory.promised = *round;
	server->directory.admits = true;
	server->directory.permits = false;
	snprintf(server->directory.cluster_id, QDB_CLUSTER_ID_SIZE, "%d", cluster);
	world.votes[cluster] |= 1U << server->name;
}

static void
send_request(Server *sender)
{
	int			name = sender->asked++;
	Server	   *receiver = &world.servers[name == 0 && world.nservers > world.nnames && draw(2) ? world.nnames : name];

	memset(&sender->answers[name], 0, sizeof(QdbDirectory));
	if (!receiver->up || (world.faults && draw(12) == 0))
		return;
	if (sender->promising && qdb_may_promise(&receiver->directory, &sender->directory, &sender->plan.round))
		receiver->directory.promised = sender->plan.round;
	if (!world.faults || draw(24) != 0)
		sender->answers[name] = receiver->directory;
}

static void
create_cluster(Server *server)
{
	if (!qdb_may_found(&world.voters, &server->directory, server->answers, &server->plan.round) ||
		world.nclusters == MAX_CLUSTERS)
		return;
	if (world.nclusters > 0 && !world.may_lose && world.nservers == world.nnames)
		world.violation = "a second cluster was created";
	if (!world.permitted && server->directory.kind == QDB_DIRECTORY_BLANK)
		world.violation = "an empty cluster replaced a lost one";
	become_member(server, ++world.nclusters, &server->plan.round);
}

static void
decide(Server *server)
{
	int			cluster = 0;

	qdb_plan_bootstrap(&world.voters, &server->directory, server->answers, &server->plan);
	if (server->plan.step == QDB_BOOTSTRAP_FOUND)
	{
		server->plan.round.founder = 1 + draw(1U << 30);
		server->promising = true;
	}
	else if (server->plan.step == QDB_BOOTSTRAP_JOIN)
	{
		if (server->directory.kind == QDB_DIRECTORY_DATA)
			world.violation = "data was overwritten";
		CHECK(sscanf(server->answers[server->plan.through].cluster_id, "%d", &cluster) == 1);
		become_member(server, cluster, &server->plan.round);
	}
	else if (server->plan.why[0] == '\0')
		world.violation = "a server waits without a reason";
}

static void
step_worker(Server *server)
{
	bool		promising = server->promising;

	if (server->asked < world.nnames)
	{
		send_request(server);
		return;
	}
	server->asked = 0;
	server->promising = false;
	if (promising)
		create_cluster(server);
	else
		decide(server);
}

static void
try_write(Server *server)
{
	static QdbState state;
	int			missing;

	state.nmembers = 0;
	for (int name = 0; name < world.nnames; name++)
	{
		QdbMember  *member = &state.members[state.nmembers];

		strcpy(member->host, world.voters.entries[name].address.host);
		member->http_port = QDB_DEFAULT_HTTP_PORT;
		member->role = QDB_ROLE_VOTER;
		state.nmembers += (world.votes[server->cluster] >> name) & 1;
	}
	state.formed = world.formed[server->cluster];
	if (qdb_is_forming(&server->directory.promised, &state))
	{
		world.formed[server->cluster] = qdb_may_end_forming(&world.voters, &state, &missing);
		return;
	}
	server->directory.promised.number = 0;
	if (world.writable != 0 && world.writable != server->cluster)
		world.violation = "two clusters acknowledged writes";
	world.writable = server->cluster;
}

static void
inject_fault(Server *server)
{
	uint32_t	fault = draw(3);

	if (fault == 0 && world.may_lose && server->name != world.nnames - 1)
		empty_disk(server);
	else if (fault == 1 && world.may_restore && server->directory.kind == QDB_DIRECTORY_BLANK)
		server->directory.kind = QDB_DIRECTORY_DATA;
	else
		server->up = false;
	restart(server);
}

static void
set_up(uint64_t seed)
{
	static const char *const lists[] = {"a, b, c", "a, b, c", "a, b, c", "b, a", "e, d, c, b, a", "a"};
	char		why[QDB_REASON_SIZE];

	memset(&world, 0, sizeof(world));
	world.random = seed * UINT64_C(0x9e3779b97f4a7c15);
	CHECK(qdb_read_voters(lists[draw(6)], QDB_DEFAULT_HTTP_PORT, &world.voters, why));
	world.nnames = (int) world.voters.n;
	world.nservers = world.nnames + (world.nnames > 1 && draw(2));
	world.may_lose = draw(2);
	world.may_restore = draw(2);
	for (int i = 0; i < world.nservers; i++)
	{
		world.servers[i].name = i % world.nnames;
		world.servers[i].up = true;
		empty_disk(&world.servers[i]);
	}
	world.servers[world.nnames - 1].directory.permits = world.permitted = true;
}

static void
lose_all_disks(void)
{
	for (int i = 0; i < world.nservers; i++)
		empty_disk(&world.servers[i]);
	world.permitted = false;
	world.writable = 0;
	world.may_lose = true;
}

/* A server takes several steps at a time, so that the others see it as fast or as slow. */
static void
run_steps(int n, bool faults)
{
	world.faults = faults;
	while (n > 0 && world.violation == NULL && (faults || world.writable == 0))
	{
		Server	   *server = &world.servers[draw((uint32_t) world.nservers)];

		for (uint32_t burst = 1 + draw(8); burst > 0; burst--, n--)
		{
			if (!server->up)
				server->up = !faults || draw(4) == 0;
			else if (faults && draw(25) == 0)
				inject_fault(server);
			else if (server->cluster != 0)
				try_write(server);
			else
				step_worker(server);
		}
	}
}

/* Returns NULL, or the violation. */
static const char *
simulate(uint64_t seed)
{
	int			writable;

	set_up(seed);
	run_steps(FAULTY_STEPS, true);
	if (world.violation != NULL || world.may_lose || world.may_restore || world.nservers > world.nnames)
		return world.violation;
	run_steps(CALM_STEPS, false);
	if (world.violation != NULL || world.writable == 0)
		return world.violation != NULL ? world.violation : "no cluster formed after the faults ended";
	writable = world.writable;
	lose_all_disks();
	run_steps(FAULTY_STEPS, false);
	world.writable = writable;
	return world.violation;
}

static void
no_schedule_violates_the_invariant(void)
{
	int			formed = 0;

	for (uint64_t seed = 1; seed <= SEEDS; seed++)
	{
		const char *violation = simulate(seed);

		if (violation != NULL)
			printf("# seed %d: %s\n", (int) seed, violation);
		CHECK(violation == NULL);
		formed += world.writable != 0;
	}
	CHECK(formed > SEEDS / 4);
}

static void
each_removed_rule_is_detected(void)
{
	static const QdbRule rules[] = {QDB_RULE_EVERY_PROMISE, QDB_RULE_MEMBER_VETO, QDB_RULE_DATA_VETO,
	QDB_RULE_PERMISSION, QDB_RULE_LAST_ROUND, QDB_RULE_FORMING, QDB_RULE_EVERY_VOTER};

	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
	{
		const char *violation = NULL;
		int			seed = 0;

		qdb_rule_off[rules[i]] = true;
		while (violation == NULL && seed < MAX_SEEDS)
			violation = simulate((uint64_t) ++seed);
		qdb_rule_off[rules[i]] = false;
		printf("# without rule %d, seed %d: %s\n", (int) rules[i], seed, violation != NULL ? violation : "no violation");
		CHECK(violation != NULL);
	}
}

static void
the_end_of_forming_is_replicated(void)
{
	static QdbState copy;
	static uint8_t buf[QDB_STATE_MAX_BYTES];
	size_t		length = sizeof(buf);
	QdbRound	round = {1, 2};

	make_cluster(3);
	c = (QdbCommand)
	{
		.type = QDB_CMD_FORMED,.membership = s.membership - 1
	};
	APPLY(QDB_OLD_MEMBERS);
	s.level = QDB_LEVEL;
	APPLY(QDB_STALE);
	c.membership = s.membership;
	s.change_open = true;
	APPLY(QDB_CHANGE_OPEN);
	s.change_open = false;
	CHECK(qdb_is_forming(&round, &s));
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(qdb_state_encode(&s, buf, &length) && qdb_state_decode(buf, length, &copy));
	CHECK(!qdb_is_forming(&round, &copy));
}

static void
lists_are_read_as_typed(void)
{
	static const char *const invalid[] = {"a, A", "a:0", "a/witness", "a, b/witness", "a b", "1,2,3,4,5,6,7,8,9,a"};
	QdbVoters	one;
	QdbVoters	other;
	char		why[QDB_REASON_SIZE];

	CHECK(qdb_read_voters(" DB1 ,\n[::1]:9000,, db3:8432/Witness ,", 8432, &one, why) && one.n == 3);
	CHECK(strcmp(one.entries[0].address.host, "db1") == 0 && one.entries[2].witness && !one.entries[0].witness);
	CHECK(qdb_find_listed(&one, "::1", 9000) == 1 && qdb_find_listed(&one, "::1", 8432) < 0);
	CHECK(qdb_read_voters("db3/witness,db1,[::1]:9000", 8432, &other, why));
	CHECK(qdb_voters_digest(&one) == qdb_voters_digest(&other));
	CHECK(qdb_read_voters("db3,db1,[::1]:9000", 8432, &other, why));
	CHECK(qdb_voters_digest(&one) != qdb_voters_digest(&other));
	CHECK(qdb_read_voters(" ", 8432, &one, why) && qdb_voters_digest(&one) == 0);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		CHECK(!qdb_read_voters(invalid[i], 8432, &one, why));
}

/* A damaged message is refused, or is exactly what the encoder writes for the result. */
static void
damaged_messages_are_decoded_strictly(void)
{
	QdbBootstrapRequest request = {.action = QDB_ASK_PROMISE,.cluster_name = "shop",.round = {3, 4}};
	QdbBootstrapRequest decoded;
	uint8_t		message[QDB_BOOTSTRAP_MESSAGE_MAX];
	uint8_t		again[QDB_BOOTSTRAP_MESSAGE_MAX];

	set_up(1);
	request.sender = world.servers[0].directory;
	for (int i = 0; i < 20000; i++)
	{
		uint32_t	length = sizeof(message);
		uint32_t	again_length = sizeof(again);

		CHECK(qdb_encode_bootstrap_request(&request, message, &length));
		CHECK(!qdb_decode_bootstrap_request(message, draw(length), &decoded));
		for (int changes = i % 4; changes > 0; changes--)
			message[draw(length)] = (uint8_t) draw(256);
		if (qdb_decode_bootstrap_request(message, length, &decoded))
			CHECK(qdb_encode_bootstrap_request(&decoded, again, &again_length) && again_length == length &&
				  memcmp(message, again, length) == 0);
		else
			CHECK(i % 4 != 0);
	}
}

static void
a_seed_joins_only_its_own_cluster(void)
{
	QdbVoters	voters;
	QdbBootstrapPlan plan;
	QdbDirectory member = {.kind = QDB_DIRECTORY_MEMBER,.start = 1,.cluster_id = "own",.admits = true};
	QdbDirectory self = {.kind = QDB_DIRECTORY_DATA,.start = 2,.cluster_id = "own"};
	const char *const others[] = {"", "other", "parent"};

	strcpy(member.parent_id, "parent");
	CHECK(qdb_read_voters("db1", 8432, &voters, plan.why));
	qdb_plan_bootstrap(&voters, &self, &member, &plan);
	CHECK(plan.step == QDB_BOOTSTRAP_JOIN);
	for (int i = 0; i < 3; i++)
	{
		snprintf(self.cluster_id, sizeof(self.cluster_id), "%s", others[i]);
		qdb_plan_bootstrap(&voters, &self, &member, &plan);
		CHECK(plan.step == QDB_BOOTSTRAP_WAIT);
	}
}

/* A witness cannot be recovered, and the server that is told to empty its directory may have the only data. */
static void
a_lone_witness_is_named_as_the_obstacle(void)
{
	QdbVoters	voters;
	QdbBootstrapPlan plan;
	QdbDirectory answers[] = {
		{.start = 1},
		{.kind = QDB_DIRECTORY_BLANK,.start = 2},
		{.kind = QDB_DIRECTORY_MEMBER,.start = 3,.cluster_id = "old"}
	};

	CHECK(qdb_read_voters("db1, db2, db3/witness", 8432, &voters, plan.why));
	for (answers[0].kind = QDB_DIRECTORY_BLANK; answers[0].kind <= QDB_DIRECTORY_COPY; answers[0].kind++)
	{
		answers[1].kind = QDB_DIRECTORY_BLANK;
		qdb_plan_bootstrap(&voters, &answers[0], answers, &plan);
		CHECK(plan.step == QDB_BOOTSTRAP_WAIT && strstr(plan.why, "only the witness db3:8432") != NULL);

		/* The silent server may be a member, which needs the witness's WAL. */
		answers[1].kind = QDB_DIRECTORY_UNKNOWN;
		qdb_plan_bootstrap(&voters, &answers[0], answers, &plan);
		CHECK(plan.step == QDB_BOOTSTRAP_WAIT && strstr(plan.why, "waiting for db2:8432 to answer") != NULL);
	}
}

static void
only_a_data_node_gives_the_permission(void)
{
	QdbVoters	voters;
	QdbBootstrapPlan plan;
	QdbDirectory answers[3];

	CHECK(qdb_read_voters("db1, db2, db3/witness", 8432, &voters, plan.why));
	for (int holder = 0; holder < 3; holder++)
	{
		for (int i = 0; i < 3; i++)
		{
			answers[i] = (QdbDirectory)
			{
				.kind = QDB_DIRECTORY_BLANK,.start = 1 + i,.address = voters.entries[i].address,.permits = i == holder
			};
		}
		qdb_plan_bootstrap(&voters, &answers[0], answers, &plan);
		CHECK(plan.all_blank && plan.step == (holder < 2 ? QDB_BOOTSTRAP_FOUND : QDB_BOOTSTRAP_WAIT));
		qdb_plan_bootstrap(&voters, &answers[1], answers, &plan);
		CHECK(!plan.all_blank && strstr(plan.why, holder < 2 ? "waiting for db1" : "quantadb-create-cluster)") != NULL);
	}
}

static const Test tests[] = {
	TEST(only_a_data_node_gives_the_permission),
	TEST(a_lone_witness_is_named_as_the_obstacle),
	TEST(a_seed_joins_only_its_own_cluster),
	TEST(no_schedule_violates_the_invariant),
	TEST(each_removed_rule_is_detected),
	TEST(the_end_of_forming_is_replicated),
	TEST(lists_are_read_as_typed),
	TEST(damaged_messages_are_decoded_strictly),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
