/*-------------------------------------------------------------------------
 *
 * test_config.c
 *		Unit tests of the comparison of configurations.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/config/differences.h"
#include "core/config/exposure.h"
#include "core/state/state.h"
#include "fixture.h"

static void
only_common_settings_can_differ(void)
{
	const char *ours = "work\t-\t1\nwork_mem\t-\t4\nx.y\t-\t1\nport\t-\t1\n#restart\t-\ta\n#\t-\thost a\n";
	const char *theirs = "work_mem\t-\t5\nwork\t-\t1\nport\tR\t1\n#restart\t-\tb\n#\t-\thost b\n";
	char		names[64];

	CHECK(qdb_config_differences(ours, theirs, names, sizeof(names)) == 2 && strcmp(names, "work_mem, port") == 0);
	CHECK(qdb_config_differences(ours, theirs, names, 28) == 2 && strcmp(names, "work_mem and 1 more") == 0);
	CHECK(qdb_config_differences(ours, "", names, sizeof(names)) == 0 && names[0] == '\0');
}

static void
malformed_lines_end_the_text(void)
{
	const char *const texts[] = {"", "a", "a\t", "a\t-", "a\t-\t", "a\t-\tb", "a\n", "a\t--\tb\n"};
	QdbConfigItem item;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
	{
		const char *cursor = texts[i];

		CHECK(!qdb_config_next(&cursor, &item));
	}
}

static void
lists_ignore_case_and_know_prefixes(void)
{
	CHECK(qdb_config_lists("a, timezone", "TimeZone"));
	CHECK(qdb_config_lists(" log_*,", "log_statement"));
	CHECK(!qdb_config_lists("log_*, port", "portal"));
	CHECK(!qdb_config_lists("portal", "port"));
	CHECK(!qdb_config_lists("", "port"));
}

static void
only_trust_that_the_primary_lacks_counts(void)
{
	const char *local = "#\t-\tlocal all all trust\n#\t-\thost all all all md5\n";
	const char *loopback = "#\t-\thost all all ::1/128 trust\n";
	const char *shared = "#shared_rules\t-\ton\n#\t-\tlocal all all peer\n";
	QdbConfigItem rule;

	CHECK(!qdb_config_find_extra_trust(local, "#\t-\tlocal all all trust\n", &rule));
	CHECK(qdb_config_find_extra_trust(local, shared, &rule) && strcmp(rule.value, "local all all trust") == 0);
	CHECK(qdb_config_find_extra_trust(loopback, local, &rule));
	CHECK(!qdb_config_find_extra_trust(loopback, shared, &rule));
	CHECK(qdb_config_find_extra_trust("#\t-\thost all all all trust\n", shared, &rule));
	CHECK(!qdb_config_find_extra_trust("pg_hba.conf\t-\tA\n#\t-\tlocal all all trust\n", "pg_hba.conf\t-\tA\n", &rule));
	CHECK(qdb_config_find_extra_trust("pg_hba.conf\t-\tA\n#\t-\tlocal all all trust\n", "pg_hba.conf\t-\tB\n", &rule));
}

static bool
is_exposed(bool exists, bool encrypted, uint64_t device, bool data_encrypted, uint64_t data_device)
{
	QdbStorage	location = {exists, encrypted, device};
	QdbStorage	data = {true, data_encrypted, data_device};

	return qdb_why_exposed(&location, &data, 1) != NULL;
}

/* Device 1 has the root file system. */
static void
a_tablespace_is_protected_like_the_data_directory(void)
{
	CHECK(!is_exposed(false, false, 1, false, 1));
	CHECK(is_exposed(false, false, 1, false, 2));
	CHECK(!is_exposed(true, false, 1, false, 2));
	CHECK(!is_exposed(false, false, 3, false, 2));
	CHECK(is_exposed(true, false, 1, true, 2));
	CHECK(is_exposed(true, false, 2, true, 2));
	CHECK(is_exposed(false, false, 3, true, 2));
	CHECK(!is_exposed(true, false, 3, true, 2));
	CHECK(!is_exposed(false, true, 1, true, 2));
}

static const Test tests[] = {
	TEST(only_trust_that_the_primary_lacks_counts),
	TEST(a_tablespace_is_protected_like_the_data_directory),
	TEST(only_common_settings_can_differ),
	TEST(malformed_lines_end_the_text),
	TEST(lists_ignore_case_and_know_prefixes),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
