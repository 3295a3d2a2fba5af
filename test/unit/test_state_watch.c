/*-------------------------------------------------------------------------
 *
 * test_state_watch.c
 *		Unit tests of the tracking of outages, unreachable members and webhooks.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "fixture.h"

static QdbResult
set_webhooks(const char *value)
{
	command(QDB_CMD_SETTING);
	strcpy(c.node, "webhooks");
	strcpy(c.value, value);
	return qdb_state_apply(&s, &c);
}

static QdbResult
webhook_told(const char *url, uint64_t number)
{
	command(QDB_CMD_WEBHOOK_TOLD);
	strcpy(c.value, url);
	c.number = number;
	return qdb_state_apply(&s, &c);
}

static void
webhooks_keep_their_position(void)
{
	uint64_t	first;

	init_cluster();
	first = s.journal_next;
	CHECK(set_webhooks("ftp://a/") == QDB_BAD_VALUE && set_webhooks("https://") == QDB_BAD_VALUE);
	CHECK(set_webhooks("https://a/ https://a/") == QDB_BAD_VALUE);
	CHECK(set_webhooks("http://a http://b http://c http://d http://e") == QDB_BAD_VALUE);
	CHECK(s.journal_next == first);
	CHECK(set_webhooks(" https://a/x,  http://b ") == QDB_OK);
	CHECK(strcmp(s.settings.webhooks, "https://a/x http://b") == 0);
	CHECK(s.webhook_told[0] == first - 1 && s.webhook_told[1] == first - 1);
	CHECK(strstr(s.journal[first - 1].reason, "a/x") == NULL);	/* may be a secret */
	CHECK(webhook_told("http://b", first) == QDB_OK && webhook_told("http://b", first) == QDB_UNCHANGED);
	CHECK(webhook_told("http://b", first + 1) == QDB_BAD_VALUE);	/* has not happened */
	CHECK(webhook_told("http://x", first) == QDB_STALE);
	CHECK(set_webhooks("http://b") == QDB_OK && s.webhook_told[0] == first && s.webhook_told[1] == 0);
	CHECK(set_webhooks("") == QDB_OK && s.settings.webhooks[0] == '\0');
	command(QDB_CMD_SETTING);
	strcpy(c.node, "webhook_secret");
	memset(c.value, 'k', QDB_WEBHOOK_SECRET_SIZE);
	APPLY(QDB_BAD_VALUE);
	c.value[QDB_WEBHOOK_SECRET_SIZE - 1] = '\0';
	APPLY(QDB_OK);
	CHECK(strchr(s.journal[s.journal_next - 2].reason, 'k') == strstr(s.journal[s.journal_next - 2].reason, "k_"));
}

static void
loss_and_return_are_recorded_once(void)
{
	make_cluster(3);
	command(QDB_CMD_MEMBER_LOST);
	c.member.id = 9;
	APPLY(QDB_NO_MEMBER);
	c.member.id = 3;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.type = QDB_CMD_MEMBER_BACK;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.type = QDB_CMD_MEMBER_LOST;
	APPLY(QDB_OK);
	CHECK(strcmp(s.journal[s.journal_next - 2].event, "node_lost") == 0);
	command(QDB_CMD_MEMBER_REMOVE);
	c.member.id = 3;
	c.membership = s.membership;
	APPLY(QDB_OK);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		CHECK(s.lost[i] == 0);
}

/* From the first sign of failure, through a failed election, until writes are accepted. */
static void
outage_is_counted_from_the_first_sign(void)
{
	make_cluster(3);
	s.last_outage_us = 0;
	command(QDB_CMD_OPEN_EPOCH);
	c.epoch = 2;
	c.time_us = 1500000;
	c.since_us = 1000000;
	APPLY(QDB_OK);
	c.epoch = 3;
	c.time_us = 2500000;
	c.since_us = 0;
	APPLY(QDB_OK);
	CHECK(s.outage_since_us == 1000000);
	report(2, 1, 0x5000);
	APPLY(QDB_OK);
	report(3, 1, 0x4000);
	APPLY(QDB_OK);
	seat(2);
	APPLY(QDB_OK);
	command(QDB_CMD_GATE_OPEN);
	c.grant = *qdb_current_grant(&s);
	c.time_us = 3000000;
	APPLY(QDB_OK);
	CHECK(s.last_outage_us == 2000000 && s.outage_since_us == 0 && s.last_open_us == 3000000);
	CHECK(strstr(s.journal[s.journal_next - 2].reason, "2000 ms") != NULL);
	command(QDB_CMD_RELEASE);
	c.grant = *qdb_current_grant(&s);
	c.time_us = 9000000;
	c.since_us = 8900000;
	APPLY(QDB_OK);
	CHECK(s.outage_since_us == 8900000 && s.last_outage_us == 2000000);
}

static const Test tests[] = {
	TEST(webhooks_keep_their_position),
	TEST(loss_and_return_are_recorded_once),
	TEST(outage_is_counted_from_the_first_sign),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
