/*-------------------------------------------------------------------------
 *
 * test_cluster_link.c
 *		Unit tests of links between clusters.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/link/cluster_link.h"
#include "core/router/route.h"
#include "fixture.h"

#define OTHER_ID	"99999999-2222-3333-4444-555555555555"

static void
start(void)
{
	make_cluster(3);
	s.level = 3;
}

static void
define(const char *name, uint16_t port, uint64_t token, const char *cluster)
{
	QdbClusterLink link = {.port = port,.token_id = token,.token_secret = {7},.addresses = "db1:5432"};

	strcpy(link.name, name);
	strcpy(link.cluster_id, cluster);
	qdb_link_command(&link, &c);
}

static void
issue(uint64_t id, uint8_t seal)
{
	command(QDB_CMD_LINK_TOKEN_ADD);
	c.api_token.id = id;
	c.api_token.secret_hash[0] = 1;
	c.token.secret_hash[0] = seal;
	strcpy(c.api_token.creator, "postgres");
}

static void
link_keeps_its_port_and_cluster(void)
{
	make_cluster(3);
	define("a", 9501, 1, OTHER_ID);
	APPLY(QDB_OLD_MEMBERS);
	s.level = 3;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	define("a", 9502, 1, OTHER_ID);
	APPLY(QDB_BAD_VALUE);
	define("b", 9501, 1, OTHER_ID);
	APPLY(QDB_BAD_VALUE);
	define("a", 9501, 1, s.cluster_id);
	APPLY(QDB_BAD_VALUE);
	define("a", 9501, 2, OTHER_ID);
	APPLY(QDB_OK);
	CHECK(qdb_link_by_name(&s, "a")->token_id == 2);
	CHECK(qdb_free_link_port(&s) == 9502);
	c.type = QDB_CMD_LINK_DROP;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(qdb_link_by_name(&s, "a") == NULL && qdb_free_link_port(&s) == 9501);
	define("a", 0, 1, OTHER_ID);
	APPLY(QDB_OK);
	define("b", 0, 1, OTHER_ID);
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	CHECK(qdb_link_by_name(&s, "a")->port == 9501 && qdb_link_by_name(&s, "b")->port == 9502);
}

static void
addresses_of_an_older_definition_are_ignored(void)
{
	uint64_t	first;

	start();
	define("a", 9501, 1, OTHER_ID);
	APPLY(QDB_OK);
	first = qdb_link_by_name(&s, "a")->revision;
	define("a", 9501, 2, OTHER_ID);
	APPLY(QDB_OK);
	c.type = QDB_CMD_LINK_ADDRESSES;
	c.number = first;
	strcpy(c.value, "db2:5432, [::1]:5433");
	APPLY(QDB_STALE);
	c.number = qdb_link_by_name(&s, "a")->revision;
	APPLY(QDB_OK);
	strcpy(c.value, "db2:port");
	APPLY(QDB_BAD_VALUE);
	CHECK(strcmp(qdb_link_by_name(&s, "a")->addresses, "db2:5432, [::1]:5433") == 0);
}

static void
seal_key_outlives_tokens(void)
{
	start();
	issue(1, 0);
	APPLY(QDB_BAD_VALUE);
	issue(1, 5);
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.type = QDB_CMD_LINK_TOKEN_REVOKE;
	APPLY(QDB_OK);
	APPLY(QDB_BAD_TOKEN);
	issue(2, 6);
	APPLY(QDB_OK);
	CHECK(s.links.seal_key[0] == 5 && qdb_link_token_by_id(&s.links, 1) == NULL && qdb_link_token_by_id(&s.links, 0) == NULL);
}

static void
full_state_survives_a_snapshot_but_no_recovery(void)
{
	static uint8_t bytes[QDB_STATE_MAX_BYTES];
	static QdbState decoded;
	static const QdbClusterLinks none;
	QdbRecovery recovery = {.member = 1,.cluster_id = "new",.cluster_name = "test"};
	size_t		length = sizeof(bytes);

	start();
	for (int i = 0; i <= QDB_MAX_LINKS; i++)
	{
		char		name[QDB_NAME_SIZE];

		snprintf(name, sizeof(name), "w%d", i);
		define(name, qdb_free_link_port(&s), 1, OTHER_ID);
		while (qdb_add_link_address(c.value, "a-long-name-of-a-server.example.com", 5432))
			continue;
		APPLY(i < QDB_MAX_LINKS ? QDB_OK : QDB_TOO_MANY);
	}
	for (int i = 0; i <= QDB_MAX_LINK_TOKENS; i++)
	{
		issue(i + 1, 5);
		APPLY(i < QDB_MAX_LINK_TOKENS ? QDB_OK : QDB_TOO_MANY);
	}
	CHECK(qdb_state_encode(&s, bytes, &length) && qdb_state_decode(bytes, length, &decoded));
	CHECK(memcmp(&decoded.links, &s.links, sizeof(s.links)) == 0);
	CHECK(qdb_state_recover(&s, &recovery) == QDB_OK);
	CHECK(memcmp(&none, &s.links, sizeof(none)) == 0);
}

static void
tokens_and_addresses_are_parsed(void)
{
	QdbClusterLink link = {.token_id = 0xabc,.token_secret = {1, 2},.cluster_id = OTHER_ID};
	QdbAddress	addresses[QDB_MAX_LINK_ADDRESSES];
	QdbLinkTokenText token;
	char		text[QDB_TOKEN_TEXT_SIZE];
	char		why[QDB_REASON_SIZE];

	qdb_format_link_token(&link, text);
	CHECK(qdb_read_link_token(text, &token, why) && token.id == 0xabc && token.secret[1] == 2 && strcmp(token.cluster_id, OTHER_ID) == 0);
	for (size_t length = strlen(text); length-- > 0;)
	{
		text[length] = '\0';
		CHECK(!qdb_read_link_token(text, &token, why));
	}
	CHECK(qdb_read_link_addresses(" db1 , [::1]:6000", addresses, why) == 2 && addresses[0].port == 5432 && addresses[1].port == 6000);
	CHECK(qdb_read_link_addresses("db1,", addresses, why) == 0);
}

static void
only_the_primary_reports_an_epoch(void)
{
	start();
	CHECK(qdb_caller_epoch(&s, 1, 1) == 1);
	CHECK(qdb_caller_epoch(&s, 1, 2) == 0 && qdb_caller_epoch(&s, 2, 1) == 0);
	command(QDB_CMD_OPEN_EPOCH);
	c.epoch = 2;
	APPLY(QDB_OK);
	CHECK(qdb_caller_epoch(&s, 1, 1) == 0);
}

static void
greeting_names_the_caller(void)
{
	QdbNote		note = {.kind = QDB_NOTE_HELLO,.hello = {.caller = {OTHER_ID, 9}}};
	QdbNote		decoded;
	uint8_t		bytes[1024];
	uint32_t	length = sizeof(bytes);

	CHECK(qdb_note_encode(&note, bytes, &length) && qdb_note_decode(bytes, length, &decoded));
	CHECK(strcmp(decoded.hello.caller.cluster_id, OTHER_ID) == 0 && decoded.hello.caller.epoch == 9);
	CHECK(!qdb_note_decode(bytes, length - 1, &decoded));
}

static const Test tests[] = {
	TEST(link_keeps_its_port_and_cluster),
	TEST(addresses_of_an_older_definition_are_ignored),
	TEST(seal_key_outlives_tokens),
	TEST(full_state_survives_a_snapshot_but_no_recovery),
	TEST(tokens_and_addresses_are_parsed),
	TEST(only_the_primary_reports_an_epoch),
	TEST(greeting_names_the_caller),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
