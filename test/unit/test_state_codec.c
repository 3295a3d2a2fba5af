/*-------------------------------------------------------------------------
 *
 * test_state_codec.c
 *		Unit tests of the encoding of states and commands.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "fixture.h"

static void
codec_round_trips(void)
{
	size_t		n;
	QdbCommand	d;

	qdb_state_init(&s);
	round_trip_state();
	make_cluster(5);
	for (int i = 0; i < 100; i++)	/* the journal and the grants wrap */
	{
		open_epoch();
		for (uint64_t id = 1; id <= 3; id++)
		{
			report(id, s.epoch - 1, 0x5000 + i);
			APPLY(QDB_OK);
		}
		round_trip_state();
		seat(1);
		APPLY(QDB_OK);
	}
	CHECK(s.ngrants == QDB_MAX_GRANTS && s.njournal == QDB_MAX_JOURNAL);
	set_role(2, QDB_ROLE_REPLICA);
	APPLY(QDB_CHANGE_OPEN);		/* I13: not before writes are accepted */
	command(QDB_CMD_GATE_OPEN);
	c.grant = *qdb_current_grant(&s);
	APPLY(QDB_OK);
	set_role(2, QDB_ROLE_REPLICA);
	APPLY(QDB_OK);
	n = round_trip_state();
	bytes[4]++;
	CHECK(!qdb_state_decode(bytes, n, &decoded));	/* another format */

	seat(1);
	strcpy(c.text, "why");
	n = QDB_COMMAND_MAX_BYTES;
	CHECK(qdb_command_encode(&c, bytes, &n) && n % 8 == 0);
	CHECK(qdb_command_decode(bytes, n, &d));
	CHECK(d.type == c.type && d.grant.fork == c.grant.fork && strcmp(d.text, "why") == 0);
	CHECK(!qdb_command_decode(bytes, n - 1, &d) && !qdb_command_decode(bytes, 0, &d));
	n = 16;
	CHECK(!qdb_command_encode(&c, bytes, &n));
	memset(c.text, 'x', sizeof(c.text));
	n = sizeof(bytes);
	CHECK(!qdb_command_encode(&c, bytes, &n));	/* not terminated */
}

static void
largest_values_fit_their_caps(void)
{
	size_t		n = QDB_STATE_MAX_BYTES;

	init_cluster();
	command(QDB_CMD_NOTE);
	memset(c.member.name, 'x', QDB_NAME_SIZE - 1);
	memset(c.member.host, 'x', QDB_HOST_SIZE - 1);
	memset(c.node, 'x', QDB_NAME_SIZE - 1);
	memset(c.value, 'x', QDB_VALUE_SIZE - 1);
	memset(c.text, 'x', QDB_REASON_SIZE - 1);
	for (int i = 0; i < QDB_MAX_JOURNAL; i++)
		APPLY(QDB_OK);
	s.nmembers = s.nreports = QDB_MAX_MEMBERS;
	s.next_member_id = s.epoch = s.greatest_timeline = 100;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		s.members[i] = c.member;
		s.members[i].name[0] = (char) ('A' + i);
		s.members[i].id = s.reports[i].member = i + 1;
	}
	s.ngrants = QDB_MAX_GRANTS;
	for (int i = 0; i < QDB_MAX_GRANTS; i++)
		s.grants[i].epoch = s.grants[i].timeline = 100 - QDB_MAX_GRANTS + 1 + i;
	CHECK(qdb_state_encode(&s, bytes, &n) && n < 64 * 1024);
	CHECK(qdb_state_decode(bytes, n, &decoded));
	n = QDB_COMMAND_MAX_BYTES;
	CHECK(qdb_command_encode(&c, bytes, &n) && n < 1536);
}

/* What decodes must encode to the same bytes; nothing may crash. */
static void
random_bytes_are_refused_or_canonical(void)
{
	static uint8_t command_bytes[QDB_COMMAND_MAX_BYTES], state_bytes[8192], x[8192];
	size_t		nc = sizeof(command_bytes), ns = sizeof(state_bytes), m;
	QdbCommand	d;
	int			accepted = 0;

	make_cluster(2);
	open_epoch();
	CHECK(qdb_state_encode(&s, state_bytes, &ns));
	report(1, 1, 0x5000);
	CHECK(qdb_command_encode(&c, command_bytes, &nc));
	for (int i = 0; i < 100000 && !failed; i++)
	{
		bool		state = i % 8 == 0;
		size_t		n = state ? ns : nc;

		memcpy(x, state ? state_bytes : command_bytes, n);
		for (uint32_t k = next_random() % 4 + 1; k > 0; k--)
			x[next_random() % n] = (uint8_t) (next_random() % 3 == 0 ? 1 : next_random());
		if (next_random() % 8 == 0)
			n = next_random() % (n + 1);
		if (next_random() % 16 == 0)
			for (size_t k = 0; k < n; k++)
				x[k] = (uint8_t) next_random();
		m = sizeof(again);
		if (state && qdb_state_decode(x, n, &decoded))
			CHECK(++accepted && qdb_state_encode(&decoded, again, &m) && m == n && memcmp(x, again, n) == 0);
		else if (!state && qdb_command_decode(x, n, &d))
		{
			CHECK(++accepted && qdb_command_encode(&d, again, &m) && m == n && memcmp(x, again, n) == 0);
			memcpy(&decoded, &s, sizeof(s));
			if (qdb_state_apply(&decoded, &d) != QDB_OK)
				CHECK(memcmp(&decoded, &s, sizeof(s)) == 0);
			else
			{
				m = sizeof(again);
				CHECK(qdb_state_encode(&decoded, again, &m) && qdb_state_decode(again, m, &decoded));
			}
		}
	}
	CHECK(accepted > 1000);
}

static const Test tests[] = {
	TEST(codec_round_trips),
	TEST(largest_values_fit_their_caps),
	TEST(random_bytes_are_refused_or_canonical),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
