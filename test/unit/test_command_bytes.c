/*-------------------------------------------------------------------------
 *
 * test_command_bytes.c
 *		The typed commands keep the bytes that earlier releases apply.
 *
 * Each expected command is written in the fields of QdbCommand, as proposers
 * filled them before the types existed.  Never adapt one to a changed type.
 * Numbers use the highest bit of their field and texts its full length, so a
 * narrower member fails too.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/backup/backup.h"
#include "core/config/cluster_config.h"
#include "core/config/restart.h"
#include "core/link/cluster_link.h"
#include "core/link/link_commands.h"
#include "core/region/state_swap.h"
#include "core/election/membership.h"
#include "core/state/facts.h"
#include "core/state/level.h"
#include "core/state/overlap.h"
#include "core/upgrade/upgrade.h"
#include "fixture.h"

#define U64(n)		(UINT64_MAX - (n))
#define SIGNED64(n)		(INT64_MIN + (n))
#define U32(n)		(UINT32_MAX - (n))
#define HASH(n)		{n, [31] = n}

#define X15			"xxxxxxxxxxxxxxx"
#define NAME		"n.." X15 X15 X15 X15
#define HOST		"h" NAME NAME
#define TEXT		"t" HOST HOST
#define VALUE		"v" TEXT TEXT

/* The designated initializers are those of the expected QdbCommand. */
#define EXPECT(command, ...) \
	do { \
		QdbCommand	expected = {__VA_ARGS__}; \
		CHECK(same_bytes(command, expected)); \
	} while (0)

/* Checks pack with args, and then unpack, whose result must pack to the same bytes. */
#define EXPECT_TYPE(name, args, ...) \
	do { \
		QdbCommand	packed = qdb_pack_##name(&args); \
		EXPECT(packed, __VA_ARGS__); \
		memset(&args, 0, sizeof(args)); \
		args = qdb_unpack_##name(&packed); \
		EXPECT(qdb_pack_##name(&args), __VA_ARGS__); \
	} while (0)

static bool
same_bytes(QdbCommand a, QdbCommand b)
{
	uint8_t		bytes[2][QDB_COMMAND_MAX_BYTES];
	size_t		length[2] = {QDB_COMMAND_MAX_BYTES, QDB_COMMAND_MAX_BYTES};

	return qdb_command_encode(&a, bytes[0], &length[0]) && qdb_command_encode(&b, bytes[1], &length[1]) &&
		length[0] == length[1] && memcmp(bytes[0], bytes[1], length[0]) == 0;
}

static void
cluster_commands_keep_their_bytes(void)
{
	QdbCmdLevel level = {.level = U64(1),.next_member_id = U64(2)};
	QdbCmdMemberRegion region = {.member = {.id = U64(1),.incarnation = U64(2),.name = NAME},.region = VALUE};
	QdbCmdOperation operation = {
		.operation = U64(1),.member = U64(2),.membership = U64(3),.forget = true,.since_us = SIGNED64(4)
	};

	EXPECT_TYPE(level, level,.type = 24,.number = U64(1),.member.id = U64(2));
	EXPECT_TYPE(member_region, region,.type = 28,.member.id = U64(1),.member.incarnation = U64(2),
				.member.name = NAME,.value = VALUE);
	EXPECT_TYPE(operation, operation,.type = 46,.number = U64(1),.member.id = U64(2),.membership = U64(3),
				.flag = true,.since_us = SIGNED64(4));

	qdb_state_init(&s);
	s.operations.records[QDB_OP_DISSOLUTION].since_us = 9;
	EXPECT(qdb_record_command(QDB_OP_DISSOLUTION, 7, 8),.type = 46,.number = 2,.member.id = 7,.membership = 8);
	EXPECT(qdb_forget_command(&s, QDB_OP_DISSOLUTION),.type = 46,.number = 2,.flag = true,.since_us = 9);

	command(QDB_CMD_NONE);
	qdb_set_replaced_member(&c, U64(1));
	EXPECT(c,.type = 26,.time_us = 1000,.number = U64(1));
	CHECK(qdb_replaced_member(&c) == U64(1));
	qdb_set_replaced_member(&c, 0);
	EXPECT(c,.type = 8,.time_us = 1000);
	c.number = 5;
	CHECK(qdb_replaced_member(&c) == 0);
}

static void
backups_and_swaps_keep_their_bytes(void)
{
	QdbCmdBackup backup = {.run = U64(1),.succeeded = true,.ended_us = SIGNED64(2),.node = NAME,.message = TEXT};
	QdbCmdSwap	swap = {.region = VALUE,.swap_number = U64(1)};

	EXPECT_TYPE(backup, backup,.type = 27,.number = U64(1),.flag = true,.time_us = SIGNED64(2),
				.node = NAME,.text = TEXT);
	EXPECT_TYPE(swap, swap,.type = 29,.value = VALUE,.number = U64(1));
}

static void
link_commands_keep_their_bytes(void)
{
	QdbCmdLinkTokenAdd token = {.id = U64(1),.secret_hash = HASH(2),.creator = NAME,.seal_key = HASH(3)};
	QdbCmdLinkTokenRevoke revoke = {.id = U64(1)};
	QdbCmdLinkAdd add = {
		.name = NAME,.port = 65000,.cluster_id = HOST,.token_id = U64(1),.token_secret = HASH(2),.addresses = VALUE
	};
	QdbCmdLinkAddresses addresses = {.name = NAME,.revision = U64(1),.addresses = VALUE};
	QdbCmdLinkDrop drop = {.name = NAME};
	QdbCmdCallerEpoch caller = {.cluster_id = VALUE,.epoch = U64(1)};
	QdbCmdCallerForget forget = {.cluster_id = VALUE};
	QdbClusterLink link = {
		.port = 9501,.name = NAME,.cluster_id = "id",.revision = 4,.token_id = 5,.token_secret = {6,[15] = 7},
		.addresses = VALUE
	};

	EXPECT_TYPE(link_token_add, token,.type = 32,.api_token.id = U64(1),.api_token.secret_hash = HASH(2),
				.api_token.creator = NAME,.token.secret_hash = HASH(3));
	EXPECT_TYPE(link_token_revoke, revoke,.type = 33,.api_token.id = U64(1));
	EXPECT_TYPE(link_add, add,.type = 34,.node = NAME,.member.sql_port = 65000,.member.host = HOST,
				.token.id = U64(1),.token.secret_hash = HASH(2),.value = VALUE);
	EXPECT_TYPE(link_addresses, addresses,.type = 35,.node = NAME,.number = U64(1),.value = VALUE);
	EXPECT_TYPE(link_drop, drop,.type = 36,.node = NAME);
	EXPECT_TYPE(caller_epoch, caller,.type = 37,.value = VALUE,.number = U64(1));
	EXPECT_TYPE(caller_forget, forget,.type = 38,.value = VALUE);

	qdb_link_command(&link, &c);
	EXPECT(c,.type = 34,.node = NAME,.member.sql_port = 9501,.member.host = "id",.token.id = 5,
		   .token.secret_hash[0] = 6,.token.secret_hash[15] = 7,.value = VALUE);
}

static QdbCommand
restart_step(const char *step)
{
	QdbCmdRestart args = qdb_restart_step_args(&s, step);

	return qdb_pack_restart(&args);
}

static void
configuration_commands_keep_their_bytes(void)
{
	QdbConfigVersion version = {.number = U64(1),.digest = HASH(2)};
	QdbCmdRestartBegin begin = {.number = U64(1),.step = VALUE,.epoch = U64(2),.pass = U64(3),.pending_only = true};
	QdbCmdRestart step = {
		.number = U64(1),.step = VALUE,.epoch = U64(2),.pass = U64(3),.member = U64(4),.started_us = SIGNED64(5),
		.replay_lsn = U64(6),.has_ended = true,.error = TEXT
	};

	qdb_make_config_command(&version, &c);
	EXPECT(c,.type = 39,.number = U64(1),.token.secret_hash = HASH(2));
	EXPECT_TYPE(restart_begin, begin,.type = 40,.number = U64(1),.value = VALUE,.epoch = U64(2),
				.membership = U64(3),.flag = true);
	EXPECT_TYPE(restart, step,.type = 40,.number = U64(1),.value = VALUE,.epoch = U64(2),.membership = U64(3),
				.member.id = U64(4),.since_us = SIGNED64(5),.report.end_lsn = U64(6),.flag = true,.text = TEXT);

	qdb_state_init(&s);
	s.epoch = 9;
	s.operations.restart.number = 5;
	s.operations.restart.passes = 2;
	EXPECT(qdb_begin_restart_command(&s, true),.type = 40,.value = "begin",.number = 6,.epoch = 9,.membership = 2,
		   .flag = true);
	EXPECT(restart_step(QDB_RESTART_PASS),.type = 40,.value = "pass",.number = 5,.epoch = 9,.membership = 3);
	EXPECT(restart_step(QDB_RESTART_END),.type = 40,.value = "end",.number = 5,.epoch = 9,.membership = 2);
	EXPECT(restart_step(QDB_RESTART_YIELD),.type = 40,.value = "yield",.number = 5,.epoch = 9,.membership = 2,
		   .flag = true);
}

static void
upgrade_commands_keep_their_bytes(void)
{
	QdbCmdUpgradeReady ready = {
		.attempt = U64(1),.member = U64(2),.old_major = U32(3),.new_major = U32(4),.max_pause_ms = U32(5)
	};
	QdbCmdUpgradeStart start = {.attempt = U64(1),.primary = U64(2)};
	QdbCmdUpgradeFreeze freeze = {.attempt = U64(1),.end_lsn = U64(2),.carried = U32(3)};
	QdbCmdUpgradeStaged staged = {.attempt = U64(1),.member = U64(2),.checksum = U32(3)};
	QdbCmdUpgradeAbort aborted = {.attempt = U64(1),.member = U64(2),.reason = TEXT};

	EXPECT_TYPE(upgrade_ready, ready,.type = 41,.number = U64(1),.member.id = U64(2),
				.grant.parent_timeline = U32(3),.grant.timeline = U32(4),.grant.lease_ms = U32(5));
	EXPECT_TYPE(upgrade_start, start,.type = 42,.number = U64(1),.member.id = U64(2));
	EXPECT_TYPE(upgrade_freeze, freeze,.type = 43,.number = U64(1),.report.end_lsn = U64(2),
				.report.last_timeline = U32(3));
	EXPECT_TYPE(upgrade_staged, staged,.type = 44,.number = U64(1),.member.id = U64(2),.grant.lease_ms = U32(3));
	EXPECT_TYPE(upgrade_abort, aborted,.type = 45,.number = U64(1),.member.id = U64(2),.text = TEXT);
}

static void
facts_keep_their_bytes(void)
{
	QdbCmdRelease release = {.carried = U32(1),.step_downs = U64(2),.trouble = U64(3)};
	QdbCmdHandover handover = {.epoch = U64(1),.target = U64(2),.by_drain = true,.reason = TEXT};

	EXPECT_TYPE(release, release,.type = 7,.report.last_timeline = U32(1),.report.member = U64(2),
				.report.boot = U64(3));
	EXPECT_TYPE(handover, handover,.type = 22,.epoch = U64(1),.member.id = U64(2),.grant.opened = true,.text = TEXT);
}

static const Test tests[] = {
	TEST(facts_keep_their_bytes),
	TEST(cluster_commands_keep_their_bytes),
	TEST(backups_and_swaps_keep_their_bytes),
	TEST(link_commands_keep_their_bytes),
	TEST(configuration_commands_keep_their_bytes),
	TEST(upgrade_commands_keep_their_bytes),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
