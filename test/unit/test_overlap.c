/*-------------------------------------------------------------------------
 *
 * test_overlap.c
 *		Which operations exclude each other, and when a record lapses (I24).
 *
 * A simulation proposes operations while earlier commands are still in the log.
 * The test also removes each rule in turn, and then expects a violation.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/level.h"
#include "core/state/overlap.h"
#include "core/config/restart.h"
#include "core/rules.h"
#include "fixture.h"

#define HOUR		(INT64_C(3600) * 1000 * MS)
#define LOG_SIZE	3

bool		qdb_rule_off[QDB_NCORE_RULES];

/* The table of docs/operate/members.md.  The row is in progress, and "y" admits the column. */
static const char *const documented[] = {
	[QDB_OP_RECLONE] = "-------y",
	[QDB_OP_ADOPTION] = "--y---yy",
	[QDB_OP_DISSOLUTION] = "-y----yy",
	[QDB_OP_UPGRADE] = "---y----",
	[QDB_OP_RESTART] = "----y--y",
	[QDB_OP_SWAP] = "-----y-y",
	[QDB_OP_MEMBERS] = "-yy---yy"
};

/* Three voters in one region, three replicas in another, and an unused join token. */
static void
start_cluster(void)
{
	make_cluster(3);
	for (uint64_t id = 4; id <= 6; id++)
	{
		add_member(id);
		APPLY(QDB_OK);
	}
	for (uint32_t i = 0; i < s.nmembers; i++)
	{
		strcpy(s.members[i].region, i < 3 ? "eu" : "us");
		s.members[i].role = i < 3 ? QDB_ROLE_VOTER : QDB_ROLE_REPLICA;
	}
	add_token(9, QDB_ROLE_VOTER);
	c.token.expires_us = NOW + HOUR;
	APPLY(QDB_OK);
	s.level = QDB_LEVEL;
	s.grants[0].opened = true;
}

static void
make_beginning(QdbOperation operation, uint64_t member)
{
	switch (operation)
	{
		case QDB_OP_UPGRADE:
			c = (QdbCommand) {.type = QDB_CMD_UPGRADE_READY,.number = s.upgrade.number + 1,.member.id = member};
			c.grant = (QdbGrant) {.parent_timeline = 15,.timeline = 18,.lease_ms = 1000};
			break;
		case QDB_OP_RESTART:
			c = qdb_begin_restart_command(&s, false);
			break;
		case QDB_OP_SWAP:
			c = (QdbCommand) {.type = QDB_CMD_SWAP,.number = s.swap.number,.value = "us"};
			break;
		case QDB_OP_MEMBERS:
			set_role(member, QDB_ROLE_REPLICA);
			break;
		case QDB_OP_CONFIG:
			c = (QdbCommand) {.type = QDB_CMD_CONFIG,.number = s.operations.config.number + 1,.token.secret_hash = {1}};
			break;
		default:
			c = qdb_record_command(operation, member, s.membership);
	}
	c.time_us = NOW;
}

static QdbResult
admit(bool settled, bool member_works)
{
	QdbAdmissionView view = {.now_us = NOW,.settled = settled,.member_works = member_works};

	return qdb_admit_command(&s, &c, &view);
}

static void
begin(QdbOperation operation)
{
	start_cluster();
	if (operation == QDB_OP_DISSOLUTION)
		s.grants[0].holder = 2;
	make_beginning(operation, 2);
	CHECK(admit(false, true) == QDB_STALE && admit(true, true) == QDB_OK);
	APPLY(QDB_OK);
	CHECK(qdb_operation_is_running(&s, operation, NOW));
}

static void
every_pair_follows_the_table(void)
{
	for (QdbOperation running = 0; running < QDB_OP_CONFIG; running++)
	{
		begin(running);
		for (QdbOperation operation = 0; operation < QDB_OP_NONE; operation++)
		{
			QdbResult	result;

			make_beginning(operation, 3);
			result = admit(true, true);
			CHECK((result == QDB_OK) == (documented[running][operation] == 'y'));
			CHECK(result == QDB_OK || strstr(qdb_result_text(result), qdb_operation_name(running)) != NULL);
		}
	}
}

static void
no_operation_blocks_a_repair(void)
{
	for (QdbOperation running = 0; running < QDB_OP_CONFIG; running++)
	{
		begin(running);
		set_role(3, QDB_ROLE_REPLICA);
		CHECK(admit(false, false) == QDB_OK);
		c.type = QDB_CMD_MEMBER_REMOVE;
		CHECK(admit(false, false) == QDB_OK);
		set_role(4, QDB_ROLE_VOTER);
		CHECK(admit(false, true) == QDB_OK);
		command(QDB_CMD_MEMBER_ADD);
		CHECK(admit(false, true) == QDB_OK);
		command(QDB_CMD_MEMBER_REPLACE);
		CHECK(admit(false, true) == QDB_OK);
		make_beginning(QDB_OP_RECLONE, 3);
		CHECK(qdb_repair_may_proceed(&s, admit(true, false)) == (running != QDB_OP_UPGRADE));
		CHECK(qdb_repair_may_proceed(&s, QDB_OLD_MEMBERS) == (running != QDB_OP_UPGRADE) && !qdb_repair_may_proceed(&s, QDB_STALE));
		CHECK((strstr(qdb_conflict_hint(admit(true, false)), "quantadb_upgrade_abort()") != NULL) == (running == QDB_OP_UPGRADE));
	}

	start_cluster();
	s.operations.restart.member = 3;
	CHECK(qdb_operation_conflict(&s, QDB_OP_RECLONE, 2, NOW) == QDB_RESTARTING && qdb_operation_conflict(&s, QDB_OP_RECLONE, 3, NOW) == QDB_OK);
}

static void
a_record_lapses_with_its_member(void)
{
	for (QdbOperation operation = 0; operation < QDB_NRECORDS; operation++)
	{
		begin(operation);
		CHECK(admit(true, true) == QDB_OK);
		CHECK(qdb_state_decode(bytes, round_trip_state(), &decoded));
		CHECK(qdb_operation_member(&decoded, operation)->id == 2 && qdb_operation_is_running(&decoded, operation, NOW));
		CHECK(qdb_operation_is_running(&s, operation, NOW + HOUR) == (operation == QDB_OP_RECLONE));
		s.lost[0] = 2;
		CHECK(!qdb_operation_is_running(&s, operation, NOW));
		s.lost[0] = 0;
		s.members[1].id = 99;
		CHECK(!qdb_operation_is_running(&s, operation, NOW));
	}
}

static void
manual_operations_end_with_their_steps(void)
{
	begin(QDB_OP_ADOPTION);
	add_token(10, QDB_ROLE_VOTER);
	c.token.expires_us = NOW + HOUR + 1;
	APPLY(QDB_OK);
	command(QDB_CMD_TOKEN_REVOKE);
	c.token.id = 9;
	APPLY(QDB_OK);
	CHECK(!qdb_operation_is_running(&s, QDB_OP_ADOPTION, NOW));

	begin(QDB_OP_DISSOLUTION);
	add_member(7);
	c.member.incarnation = qdb_joining_incarnation(7);
	APPLY(QDB_OK);
	CHECK(!qdb_operation_is_running(&s, QDB_OP_DISSOLUTION, NOW));

	begin(QDB_OP_DISSOLUTION);
	s.grants[0].holder = 1;
	CHECK(!qdb_operation_is_running(&s, QDB_OP_DISSOLUTION, NOW));
	open_epoch();
	CHECK(qdb_operation_is_running(&s, QDB_OP_DISSOLUTION, NOW));
}

static void
late_commands_leave_a_record_alone(void)
{
	QdbCommand	late;

	begin(QDB_OP_RECLONE);
	late = qdb_forget_command(&s, QDB_OP_RECLONE);
	c.time_us++;
	APPLY(QDB_OK);
	CHECK(qdb_state_apply(&s, &late) == QDB_STALE);
	c = qdb_forget_command(&s, QDB_OP_RECLONE);
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c = qdb_record_command(QDB_OP_RECLONE, 2, s.membership - 1);
	APPLY(QDB_STALE);
	c = qdb_record_command(QDB_OP_SWAP, 2, s.membership);
	APPLY(QDB_BAD_VALUE);
	s.level = 3;
	APPLY(QDB_OLD_MEMBERS);
}

static bool
has_forbidden_pair(void)
{
	for (QdbOperation a = 0; a < QDB_OP_CONFIG; a++)
	{
		for (QdbOperation b = 0; b < a; b++)
		{
			if (qdb_operation_is_running(&s, a, NOW) && qdb_operation_is_running(&s, b, NOW) && documented[a][b] != 'y')
				return true;
		}
	}
	return false;
}

static bool
finds_violation(void)
{
	for (int schedule = 0; schedule < 300; schedule++)
	{
		QdbCommand	log[LOG_SIZE];
		int			appended = 0;
		int			applied = 0;

		start_cluster();
		for (int step = 0; step < 20; step++)
		{
			QdbOperation operation = next_random() % QDB_OP_NONE;

			make_beginning(operation, operation == QDB_OP_DISSOLUTION ? 1 : 2 + next_random() % 2);
			if (next_random() % 2 == 0 && applied < appended)
				(void) qdb_state_apply(&s, &log[applied++]);
			else if (appended < LOG_SIZE && admit(applied == appended, true) == QDB_OK)
				log[appended++] = c;
			if (has_forbidden_pair())
				return true;
		}
	}
	return false;
}

static void
only_the_removal_of_a_rule_lets_operations_overlap(void)
{
	CHECK(!finds_violation());
	for (int rule = QDB_RULE_EXCLUSION; rule <= QDB_RULE_SETTLED; rule++)
	{
		qdb_rule_off[rule] = true;
		CHECK(finds_violation());
		qdb_rule_off[rule] = false;
	}
}

static const Test tests[] = {
	TEST(every_pair_follows_the_table),
	TEST(no_operation_blocks_a_repair),
	TEST(a_record_lapses_with_its_member),
	TEST(manual_operations_end_with_their_steps),
	TEST(late_commands_leave_a_record_alone),
	TEST(only_the_removal_of_a_rule_lets_operations_overlap),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
