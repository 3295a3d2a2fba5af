/*-------------------------------------------------------------------------
 *
 * test_typed.c
 *		Unit tests of the parsing of user input.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/input.h"
#include "fixture.h"

static char why[QDB_REASON_SIZE];

/* The parsed address, or "" if it is rejected. */
static const char *
address(const char *text)
{
	static char shown[QDB_ADDRESS_SIZE];
	QdbAddress	a;

	why[0] = '\0';
	if (!qdb_read_address(text, QDB_DEFAULT_HTTP_PORT, &a, why))
	{
		CHECK(why[0] != '\0');
		return "";
	}
	qdb_write_address(a.host, a.port, shown);
	return shown;
}

static void
surrounding_white_space_is_ignored(void)
{
	char		word[4];

	CHECK(qdb_read_word(" \t n1\r\n", word, sizeof(word)) && strcmp(word, "n1") == 0);
	CHECK(qdb_read_word("\xef\xbb\xbf" "n1\xc2\xa0", word, sizeof(word)) && strcmp(word, "n1") == 0);
	CHECK(qdb_read_word("a b", word, sizeof(word)) && strcmp(word, "a b") == 0);
	CHECK(qdb_read_word("   ", word, sizeof(word)) && word[0] == '\0');
	CHECK(qdb_read_word(" abc ", word, sizeof(word)) && !qdb_read_word("abcd", word, sizeof(word)));
}

static void
addresses_are_read_as_people_write_them(void)
{
	static const char *const same[][2] = {
		{"10.0.0.1:8433", "10.0.0.1:8433"},
		{" db1.example.com:8433\n", "db1.example.com:8433"},
		{"db1", "db1:8432"},
		{"https://10.0.0.1:8433/", "10.0.0.1:8433"},
		{"HTTPS://db1/cluster/status?x=1", "db1:8432"},
		{"http://[::1]:8433/#top", "[::1]:8433"},
		{"db1:8433/", "db1:8433"},
		{"[::1]:8433", "[::1]:8433"},
		{"[::1]", "[::1]:8432"},
		{"::1", "[::1]:8432"},
		{"::1:8433", "[::1]:8433"},
		{"::", "[::]:8432"},
		{"2001:db8::10", "[2001:db8::10]:8432"},
		{"2001:db8::1:10", "[2001:db8::1:10]:8432"},
		{"2001:db8::10:8433", "[2001:db8::10]:8433"},
		{"1:2:3:4:5:6:7:8000", "[1:2:3:4:5:6:7:8000]:8432"},
		{"1:2:3:4:5:6:7:8:8433", "[1:2:3:4:5:6:7:8]:8433"},
		{"::ffff:10.0.0.1", "[::ffff:10.0.0.1]:8432"},
		{"fe80::1%eth0", "[fe80::1%eth0]:8432"},
		{"1::", "[1::]:8432"},
	};

	for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++)
	{
		const char *got = address(same[i][0]);

		if (strcmp(got, same[i][1]) != 0)
			printf("# \"%s\" is read as \"%s\": %s\n", same[i][0], got, why);
		CHECK(strcmp(got, same[i][1]) == 0);
	}
}

static void
invalid_addresses_are_rejected(void)
{
	static const char *const bad[] = {
		"", "  ", ":", ":8432", "db1:", "db1:0", "db1:65536", "db1:84x2", "db1:-1", "db1:123456", "db 1:8432", "db1 :8432",
		"10.0.0.1/24", "db1:8432,db2:8432", "db1;db2", "user@db1:8432", "[::1", "[::1]:", "[::1]8432", "[db1]:8432", "::1]", "[]",
		":::", "1::2::3", ":1::2", "1:2:3", "1:2:3:4:5:6:7:8:9:10", "12345::1", "::g", "fe80::1%", "::1.2.x", "ftp://db1", "https://",
		"a'b", "\"db1\"",
	};
	char		longest[QDB_HOST_SIZE + 200];

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
	{
		const char *got = address(bad[i]);

		if (*got != '\0')
			printf("# \"%s\" is read as \"%s\"\n", bad[i], got);
		CHECK(*got == '\0');
	}
	memset(longest, 'a', sizeof(longest));
	for (size_t n = QDB_HOST_SIZE - 1; n < sizeof(longest); n++)
	{
		longest[n] = '\0';
		CHECK((*address(longest) != '\0') == (n < QDB_HOST_SIZE));
		longest[n] = 'a';
	}
}

static void
a_host_has_no_port(void)
{
	char		host[QDB_HOST_SIZE];

	CHECK(qdb_read_host(" db1 ", host, why) && strcmp(host, "db1") == 0);
	CHECK(!qdb_read_host("[::1]", host, why) && strstr(why, "Write \"::1\"") != NULL);
	CHECK(qdb_read_host("::1", host, why) && strcmp(host, "::1") == 0);
	CHECK(!qdb_read_host("10.0.0.1:8432", host, why) && strstr(why, "must not include a port") != NULL);
	CHECK(!qdb_read_host("[::1]:8432", host, why) && strstr(why, "must not include a port") != NULL);
	CHECK(!qdb_read_host("db1, db2", host, why) && strstr(why, "neither") != NULL);
	CHECK(!qdb_read_host("", host, why) && !qdb_read_host("db1/", host, why) && !qdb_read_host("[db1]", host, why));
}

static void
a_token_is_found_in_what_was_pasted(void)
{
	QdbTokenText t = {.join = true,.id = 0xabc};
	QdbTokenText u;
	char		text[QDB_TOKEN_TEXT_SIZE];
	char		pasted[QDB_TOKEN_TEXT_SIZE + 20];
	size_t		length;

	memset(t.secret, 0x5a, sizeof(t.secret));
	qdb_token_format(&t, text);
	length = strlen(text);
	CHECK(length == qdb_token_length(true));
	sprintf(pasted, " %.80s\r\n%s \n", text, text + 80);
	CHECK(qdb_read_token(pasted, true, &u, why) && u.id == t.id && memcmp(u.secret, t.secret, sizeof(u.secret)) == 0);
	CHECK(!qdb_read_token(text, false, &u, why) && strstr(why, "for joining") != NULL && u.id == 0);
	sprintf(pasted, "%.*s", (int) length - 1, text);
	CHECK(!qdb_read_token(pasted, true, &u, why) && strstr(why, "too short") != NULL);
	sprintf(pasted, "%sffffffffff", text);
	CHECK(!qdb_read_token(pasted, true, &u, why) && strstr(why, "too long") != NULL);
	sprintf(pasted, "%.*sX", (int) length - 1, text);
	CHECK(!qdb_read_token(pasted, true, &u, why) && strstr(why, "character") != NULL);
	CHECK(!qdb_read_token("rubbish", true, &u, why) && strstr(why, "begin") != NULL);
	CHECK(!qdb_read_token(" ", true, &u, why) && strstr(why, "empty") != NULL);
	t.join = false;
	qdb_token_format(&t, text);
	CHECK(strlen(text) == qdb_token_length(false));
	sprintf(pasted, "%s\r", text);
	CHECK(qdb_read_token(pasted, false, &u, why) && u.id == t.id);
	CHECK(!qdb_read_token(text, true, &u, why) && strstr(why, "for HTTP") != NULL);
}

static const Test tests[] = {
	TEST(surrounding_white_space_is_ignored),
	TEST(addresses_are_read_as_people_write_them),
	TEST(invalid_addresses_are_rejected),
	TEST(a_host_has_no_port),
	TEST(a_token_is_found_in_what_was_pasted),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
