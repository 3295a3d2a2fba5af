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

static const Test tests[] = {
	TEST(only_common_settings_can_differ),
	TEST(malformed_lines_end_the_text),
	TEST(lists_ignore_case_and_know_prefixes),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
