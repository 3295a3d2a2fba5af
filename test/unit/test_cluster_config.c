/*-------------------------------------------------------------------------
 *
 * test_cluster_config.c
 *		Unit tests of the cluster's configuration: its text, its version and pg_hba.conf.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/config/cluster_config.h"
#include "core/config/hba_text.h"
#include "core/config/trial_output.h"
#include "fixture.h"

static char first[QDB_CONFIG_MAX_BYTES];
static char second[QDB_CONFIG_MAX_BYTES];

static void
edits_replace_one_name(void)
{
	static char large[QDB_CONFIG_MAX_BYTES];
	QdbConfigEntry entry;

	make_cluster(3);
	CHECK(qdb_edit_config(&s, "", "a", "x\ty", first));
	s.operations.config.number = 1;
	CHECK(qdb_edit_config(&s, first, QDB_HBA_ENTRY, "one\n\nthree\n", second));
	CHECK(strcmp(strchr(second, '\n'), "\na\t1\tx\ty\n#\t2\tone\n#\t2\t\n#\t2\tthree\n") == 0);
	CHECK(qdb_find_entry(first, "a", &entry) && strcmp(entry.value, "x\ty") == 0 && qdb_has_entry(second, &entry));
	CHECK(qdb_edit_config(&s, second, "a", "x\ty", first) && !qdb_has_entry(first, &entry));
	CHECK(qdb_edit_config(&s, first, QDB_HBA_ENTRY, NULL, second) && strcmp(strchr(second, '\n'), "\na\t2\tx\ty\n") == 0);
	CHECK(!qdb_find_entry("a\t1\tcut off", "a", &entry));
	memset(large, 'x', QDB_ENTRY_VALUE_SIZE);
	CHECK(!qdb_edit_config(&s, "", "a", large, first));
	memset(large, '\n', sizeof(large) - 1);
	CHECK(!qdb_edit_config(&s, "", QDB_HBA_ENTRY, large, first));
}

static void
names_fit_a_file(void)
{
	static const char *const bad[] = {"", "#", "@", "1a", "a.", ".a", "a.b.c", "a.1", "a b", "a=b", "A"};

	CHECK(qdb_is_parameter_name("work_mem") && qdb_is_parameter_name("a1.b_2"));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		CHECK(!qdb_is_parameter_name(bad[i]));
}

static void
one_of_two_changes_wins(void)
{
	static uint8_t bytes[QDB_STATE_MAX_BYTES];
	static QdbState decoded;
	size_t		n = sizeof(bytes);
	QdbConfigVersion version = {.number = 1,.digest = {1}};
	QdbRecovery recovery = {.member = 1,.cluster_id = "new",.cluster_name = "test"};

	make_cluster(3);
	qdb_make_config_command(&version, &c);
	APPLY(QDB_OLD_MEMBERS);
	s.level = 3;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.token.secret_hash[0] = 2;
	APPLY(QDB_STALE);
	c.number = 3;
	APPLY(QDB_STALE);
	c.token.secret_hash[0] = 0;
	APPLY(QDB_BAD_VALUE);
	CHECK(qdb_state_encode(&s, bytes, &n) && qdb_state_decode(bytes, n, &decoded));
	CHECK(qdb_same_config(&decoded.operations.config, &version));
	CHECK(qdb_state_recover(&s, &recovery) == QDB_OK);
	CHECK(s.operations.config.number == 1 && !qdb_config_is_known(&s.operations.config));
}

static void
messages_are_checked(void)
{
	QdbConfigMessage sent = {.kind = QDB_CONFIG_TEXT,.version = {7, {9}},.text = (const uint8_t *) "abc",.length = 3};
	QdbConfigMessage got;
	uint8_t		buf[64];
	uint32_t	n = sizeof(buf);

	CHECK(qdb_config_message_encode(&sent, buf, &n) && qdb_config_message_decode(buf, n, &got));
	CHECK(qdb_same_config(&got.version, &sent.version) && got.length == 3 && memcmp(got.text, "abc", 3) == 0);
	for (uint32_t i = 0; i < n - 3; i++)
		CHECK(!qdb_config_message_decode(buf, i, &got));
	buf[0]++;
	CHECK(!qdb_config_message_decode(buf, n, &got));
}

static bool
splits(const char *text, const char *own, const char *shared)
{
	return qdb_split_hba(text, first, second) == 0 && strcmp(first, own) == 0 && strcmp(second, shared) == 0;
}

static void
local_rules_stay(void)
{
	CHECK(splits("", "", ""));
	CHECK(splits("# a\nhost 1\n local 2\n" QDB_HBA_MARKER "# b\nlocal 3\nhostssl 4", "# a\n local 2\nlocal 3\n", "host 1\n# b\nhostssl 4\n"));
	CHECK(splits("host 1 \\\r\nlocal 2\n# a \\\nhost 3\n", "# a \\\nhost 3\n", "host 1 \\\r\nlocal 2\n"));
	CHECK(splits("local 1 \\\n", "local 1 \n", ""));
	CHECK(qdb_split_hba("host \\\n1\n\ninclude x\n", first, second) == 4);
}

static void
byte_order_mark_is_skipped(void)
{
	CHECK(strcmp(qdb_skip_byte_order_mark("\xEF\xBB\xBFhost"), "host") == 0);
	CHECK(strcmp(qdb_skip_byte_order_mark("\xEF\xBB"), "\xEF\xBB") == 0);
}

static bool
explains(const char *output, const char *why)
{
	return qdb_find_trial_error(output, first, sizeof(first)) && strcmp(first, why) == 0;
}

static void
first_error_explains_a_trial(void)
{
	CHECK(explains("WARNING:  a\n\tb\nHINT:  c\nLOG:  d\nFATAL:  e\n", "d"));
	CHECK(explains("FATAL:  a\nDETAIL:  b\nHINT:  c\n", "a (b)"));
	CHECK(explains("\npostgres: a", "postgres: a"));
	CHECK(!qdb_find_trial_error("", first, sizeof(first)) && !qdb_find_trial_error("WARNING:  a\n", first, sizeof(first)));
}

static void
old_mistakes_block_no_change(void)
{
	CHECK(qdb_blames_proposal("a", NULL, false) && qdb_blames_proposal("a", NULL, true));
	CHECK(!qdb_blames_proposal("a", "a", false));
	CHECK(qdb_blames_proposal("a", "b", false) && !qdb_blames_proposal("a", "b", true));
}

static const Test tests[] = {
	TEST(edits_replace_one_name),
	TEST(names_fit_a_file),
	TEST(one_of_two_changes_wins),
	TEST(messages_are_checked),
	TEST(local_rules_stay),
	TEST(byte_order_mark_is_skipped),
	TEST(first_error_explains_a_trial),
	TEST(old_mistakes_block_no_change),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
