/*-------------------------------------------------------------------------
 *
 * test_token_text.c
 *		Unit tests of the text form of tokens.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/token_text.h"
#include "fixture.h"

static void
token_text_is_exact(void)
{
	QdbTokenText t = {.join = true,.id = 0xabc};
	QdbTokenText u;
	char		text[QDB_TOKEN_TEXT_SIZE];
	char		broken[QDB_TOKEN_TEXT_SIZE + 1];

	for (int i = 0; i < 2; i++)
	{
		t.join = i == 0;
		memset(t.secret, 0x5a, sizeof(t.secret));
		memset(t.ca_hash, t.join ? 0xa5 : 0, sizeof(t.ca_hash));
		qdb_token_format(&t, text);
		CHECK(strlen(text) < sizeof(text));
		CHECK(qdb_token_parse(text, &u) && u.join == t.join && u.id == t.id);
		CHECK(memcmp(u.secret, t.secret, sizeof(u.secret)) == 0);
		CHECK(memcmp(u.ca_hash, t.ca_hash, sizeof(u.ca_hash)) == 0);
		for (size_t n = 0; n < strlen(text); n++)
		{
			memcpy(broken, text, n);
			broken[n] = '\0';
			CHECK(!qdb_token_parse(broken, &u));
			strcpy(broken, text);
			broken[n] = 'X';
			CHECK(!qdb_token_parse(broken, &u));
		}
		sprintf(broken, "%sa", text);
		CHECK(!qdb_token_parse(broken, &u));
	}
	t.id = 0;
	qdb_token_format(&t, text);
	CHECK(!qdb_token_parse(text, &u));
}

static const Test tests[] = {
	TEST(token_text_is_exact),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
