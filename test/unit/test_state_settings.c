/*-------------------------------------------------------------------------
 *
 * test_state_settings.c
 *		Unit tests of the cluster's settings.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "fixture.h"

static void
settings_are_checked(void)
{
	static const struct
	{
		const char *name, *value;
		QdbResult	result;
	}			cases[] = {
		{"lease_duration", "2s", QDB_OK}, {"lease_duration", "2000", QDB_UNCHANGED},
		{"lease_duration", "0", QDB_BAD_VALUE}, {"lease_duration", "99999999999999999999", QDB_BAD_VALUE},
		{"failover_timeout", "700ms", QDB_OK}, {"failover_timeout", "-1", QDB_BAD_VALUE},
		{"open_timeout", "1 min", QDB_OK}, {"open_timeout", "1 week", QDB_BAD_VALUE},
		{"min_failover_interval", "1h", QDB_OK}, {"auto_failover", "off", QDB_OK},
		{"auto_failover", "maybe", QDB_BAD_VALUE}, {"nothing", "1", QDB_BAD_VALUE}, {"", "1", QDB_BAD_VALUE},
		{"webhooks", "https://a, http://b", QDB_OK}, {"webhooks", "ftp://a", QDB_BAD_VALUE},
		{"webhooks", "http://a http://a", QDB_BAD_VALUE}, {"webhook_secret", "s", QDB_OK},
	};

	char		why[QDB_REASON_SIZE];

	init_cluster();
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		command(QDB_CMD_SETTING);
		strcpy(c.node, cases[i].name);
		strcpy(c.value, cases[i].value);
		APPLY(cases[i].result);
		why[0] = '\0';
		CHECK(qdb_check_setting(c.node, c.value, why, sizeof(why)) == (cases[i].result != QDB_BAD_VALUE));
		CHECK((strstr(why, cases[i].name) != NULL && why[0] != '\0') == (cases[i].result == QDB_BAD_VALUE));
	}
	CHECK(s.settings.lease_ms == 2000 && s.settings.failover_ms == 700 && s.settings.open_ms == 60000);
	CHECK(s.settings.min_failover_ms == 3600000 && !s.settings.auto_failover);
}

static const Test tests[] = {
	TEST(settings_are_checked),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
