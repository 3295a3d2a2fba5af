/*-------------------------------------------------------------------------
 *
 * test_level.c
 *		Unit tests of mixed-version clusters: all members apply a command identically.
 *
 * The first test checks this version against 0.1.0.  It applies random commands and
 * compares a checksum of all results and states with the one that src/core of 0.1.0
 * produces (build this file there with -DFIRST=1 to print the checksums).  It fails if the
 * behavior of an existing command changes without a new level (core/state/level.h).  Journal
 * reasons may differ, because no decision depends on them.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wire/frame.h"
#include "core/state/state.h"
#include "fixture.h"

#define LAST_OF_FIRST	QDB_CMD_DONATE
#define CLUSTERS		100		/* clusters per run */
#define COMMANDS		300		/* per cluster */

static uint64_t seed;

static uint64_t
draw(uint64_t n)
{
	seed ^= seed << 13;
	seed ^= seed >> 7;
	seed ^= seed << 17;
	return seed % n;
}

static uint64_t
near_by(uint64_t value)
{
	return draw(8) != 0 ? value : value + draw(3) - 1;
}

static void
draw_setting(void)
{
	static const char *const names[] = {
		"lease_duration", "failover_timeout", "open_timeout", "min_failover_interval", "auto_failover",
		"durability", "max_lag_on_failover", "webhooks", "webhook_secret", "nothing", ""
	};
	static const char *const values[] = {
		"on", "off", "quorum", "async", "1s", "49", "50", "100ms", "499", "500", "60000", "60001", "10min", "601s",
		"1h", "25h", "16MB", "1024TB", "1048576TB", "http://a/b", "https://a/b http://c", "ftp://a", "", "x"
	};

	strcpy(c.node, names[draw(sizeof(names) / sizeof(names[0]))]);
	strcpy(c.value, values[draw(sizeof(values) / sizeof(values[0]))]);
}

static void
begin_cluster(void)
{
	make_cluster(1 + draw(5));
	command(QDB_CMD_SETTING);
	strcpy(c.node, "webhooks");
	strcpy(c.value, "http://a/b");
	APPLY(QDB_OK);
}

/* Favor the command that the cluster is waiting for, or few would be accepted. */
static uint8_t
draw_type(void)
{
	const QdbGrant *grant = qdb_current_grant(&s);
	uint8_t		type = (uint8_t) (2 + draw(LAST_OF_FIRST - 1));

	if (s.epoch_open && draw(4) != 0)
		return s.nreports < 2 || draw(3) == 0 ? QDB_CMD_REPORT : draw(4) == 0 ? QDB_CMD_DONATE : QDB_CMD_SEAT;
	if (draw(2) == 0 && grant != NULL && !grant->opened)
		return QDB_CMD_GATE_OPEN;
	if (draw(2) == 0 && s.change_open)
		return QDB_CMD_MEMBERSHIP_CLOSE;
	return type == QDB_CMD_MEMBER_REMOVE && draw(8) != 0 ? QDB_CMD_TOKEN_ADD : type;
}

static void
draw_command(void)
{
	const QdbGrant *grant = qdb_current_grant(&s);
	uint64_t	id = 1 + draw(s.nmembers + 1);

	command(draw_type());
	c.time_us = 1000000 + (int64_t) draw(1000000);
	c.since_us = draw(3) == 0 ? c.time_us - 1000 : 0;
	c.epoch = near_by(c.type == QDB_CMD_OPEN_EPOCH ? s.epoch + 1 : s.epoch);
	c.membership = near_by(s.membership);
	c.flag = draw(2) != 0;
	c.number = draw(s.journal_next + 1);
	c.member.id = c.type == QDB_CMD_MEMBER_ADD ? near_by(s.next_member_id) : id;
	c.member.incarnation = draw(4) == 0 ? 0 : 100 + c.member.id;
	c.member.role = (uint8_t) draw(3);
	c.member.priority = (int32_t) draw(3) * 50;
	snprintf(c.member.name, sizeof(c.member.name), "n%d", (int) near_by(c.member.id));
	c.member.key_hash[0] = (uint8_t) draw(3);
	c.member.previous_key_hash[0] = (uint8_t) draw(3);
	strcpy(c.api_token.creator, "admin");
	c.token.id = c.api_token.id = 1 + draw(3);
	c.token.secret_hash[0] = c.api_token.secret_hash[0] = 1;
	c.token.role = (uint8_t) draw(3);
	c.token.expires_us = c.api_token.expires_us = 3000000;
	c.api_token.role = (uint8_t) (1 + draw(2));
	if (c.type == QDB_CMD_REPORT)
	{
		/* The order in which arguments are evaluated differs between platforms. */
		uint64_t	lsn = 0x5000 + draw(4);

		report(id, near_by(s.grants[s.ngrants - 1].epoch), lsn);
	}
	else if (c.type == QDB_CMD_SEAT)
		seat(id);
	else if (grant != NULL)
		c.grant = *grant;
	if (c.type == QDB_CMD_DONATE)
		c.grant.holder = 1 + draw(s.nmembers + 1);
	if (c.type == QDB_CMD_SETTING)
		draw_setting();
	else
		strcpy(c.value, "http://a/b");
}

static uint32_t
sum_state(uint32_t sum)
{
	static uint8_t bytes[QDB_STATE_MAX_BYTES];
	static QdbState copy;
	size_t		n = sizeof(bytes);

	memcpy(&copy, &s, sizeof(s));
	for (int i = 0; i < QDB_MAX_JOURNAL; i++)
		memset(copy.journal[i].reason, 0, QDB_REASON_SIZE);
	CHECK(qdb_state_encode(&copy, bytes, &n));
	return qdb_crc32c(sum, bytes, n);
}

static void
old_commands_do_what_the_first_version_did(void)
{
	static const uint32_t first[] = {0x08135D89, 0x34424226, 0x7E5D343E, 0x79F96F87};

	for (int run = 0; run < 4; run++)
	{
		uint32_t	sum = 0;
		int			accepted[LAST_OF_FIRST + 1] = {0};

		seed = 88172645463325252 + (uint64_t) run;
		for (int i = 0; i < CLUSTERS * COMMANDS; i++)
		{
			uint8_t		result;

			if (i % COMMANDS == 0)
				begin_cluster();
			draw_command();
			result = (uint8_t) qdb_state_apply(&s, &c);
			accepted[c.type] += result == QDB_OK;
			sum = qdb_crc32c(sum, &result, 1);
			if (i % 16 == 0)
				sum = sum_state(sum);
		}
		for (int type = 2; type <= LAST_OF_FIRST; type++)
			CHECK(accepted[type] > 0);
		CHECK(sum_state(sum) == first[run]);
#ifdef FIRST
		printf("# run %d: 0x%08X\n", run, sum_state(sum));
#endif
	}
}

#ifndef FIRST
#include "core/state/level.h"
#include "core/wire/peer.h"

static void
raise_level(uint64_t level)
{
	command(QDB_CMD_LEVEL);
	c.number = level;
	c.member.id = s.next_member_id;
}

static void
what_is_new_waits_for_the_level(void)
{
	static uint8_t bytes[QDB_STATE_MAX_BYTES];
	static QdbState decoded;
	size_t		n = sizeof(bytes);

	make_cluster(3);
	for (int type = LAST_OF_FIRST + 1; type < QDB_CMD_END; type++)
	{
		command((uint8_t) type);
		CHECK(type == QDB_CMD_LEVEL || qdb_command_level(&c) > QDB_LEVEL_FIRST);
		if (type != QDB_CMD_LEVEL)
			APPLY(QDB_OLD_MEMBERS);
	}
	raise_level(QDB_LEVEL + 1);
	APPLY(QDB_OLD_MEMBERS);
	raise_level(QDB_LEVEL);
	c.member.id--;				/* a member joined after the check */
	APPLY(QDB_STALE);
	raise_level(QDB_LEVEL);
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(s.level == QDB_LEVEL);
	CHECK(qdb_state_encode(&s, bytes, &n) && qdb_state_decode(bytes, n, &decoded));
	CHECK(decoded.level == QDB_LEVEL && memcmp(&s, &decoded, sizeof(s)) == 0);
}

static void
servers_of_the_first_version_join_until_then(void)
{
	CHECK(!qdb_joins_from_first(qdb_joining_incarnation(0)) && qdb_joining_incarnation(0) != 0);
	CHECK(!qdb_joins_from_first(qdb_joining_incarnation(UINT64_MAX)));
	CHECK(qdb_joining_level(qdb_joining_incarnation(0)) == QDB_LEVEL);
	CHECK(qdb_joining_level(qdb_joining_incarnation(UINT64_MAX)) == QDB_LEVEL);
	CHECK(qdb_joining_level(0x123456789ABCDE) == QDB_OLDEST_LEVEL);
	make_cluster(3);
	add_member(4);
	c.member.incarnation = 105;
	APPLY(QDB_OK);
	raise_level(QDB_LEVEL);
	APPLY(QDB_OK);
	add_member(5);
	c.member.incarnation = 105;
	APPLY(QDB_OLD_MEMBERS);
	c.member.incarnation = qdb_joining_incarnation(105);
	APPLY(QDB_OK);
}

static void
a_refusal_names_the_release_to_install(void)
{
	make_cluster(3);
	for (s.level = QDB_LEVEL_FIRST; s.level <= QDB_LEVEL; s.level++)
	{
		const char *install = s.level <= QDB_OLDEST_LEVEL ? "install 0.5.0 on all" : "install QuantaDB 0.6.0 there";

		CHECK(qdb_why_too_old(&s, 0) == NULL && qdb_why_too_old(&s, QDB_LEVEL) == NULL);
		CHECK(qdb_why_too_old(&s, QDB_LEVEL + 1) == NULL);
		CHECK((qdb_why_too_old(&s, QDB_OLDEST_LEVEL) == NULL) == (s.level <= QDB_OLDEST_LEVEL));
		for (uint32_t level = QDB_LEVEL_FIRST; level < QDB_OLDEST_LEVEL; level++)
			CHECK(strstr(qdb_why_too_old(&s, level), install) != NULL);
	}
}

/* 0.5.0 sends the short form until it has heard from its peer. */
static void
heartbeats_are_extended_compatibly(void)
{
	static QdbHeartbeat beat;
	static QdbHeartbeat got;
	uint8_t		buf[QDB_PEER_MAX_BYTES];
	uint32_t	length = sizeof(buf);
	uint32_t	first;

	beat.flags = QDB_BEAT_LEVELS;
	beat.ncaught_up = 1;
	CHECK(qdb_heartbeat_encode(&beat, buf, &length));
	CHECK(qdb_heartbeat_decode(buf, length, &got) && got.level == 0);
	first = length;
	length = sizeof(buf);
	beat.level = QDB_LEVEL;
	CHECK(qdb_heartbeat_encode(&beat, buf, &length) && length > first);
	CHECK(qdb_heartbeat_decode(buf, length, &got) && got.level == QDB_LEVEL);
	CHECK(qdb_heartbeat_decode(buf, length + 9, &got) && got.level == QDB_LEVEL);	/* a later version's */
	CHECK(!qdb_heartbeat_decode(buf, length - 1, &got));
}
#endif

int
main(void)
{
	static const Test tests[] = {
		TEST(old_commands_do_what_the_first_version_did),
#ifndef FIRST
		TEST(what_is_new_waits_for_the_level),
		TEST(servers_of_the_first_version_join_until_then),
		TEST(a_refusal_names_the_release_to_install),
		TEST(heartbeats_are_extended_compatibly),
#endif
	};

	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
