/*-------------------------------------------------------------------------
 *
 * test_state_tokens.c
 *		Unit tests of the tokens in the replicated state.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "fixture.h"

static void
join_consumes_its_token(void)
{
	init_cluster();
	add_member(2);
	c.token.secret_hash[0] = 9;
	APPLY(QDB_BAD_TOKEN);
	c.token.secret_hash[0] = 2;
	c.time_us = 5000;
	APPLY(QDB_BAD_TOKEN);		/* expired */
	c.time_us = 1000;
	c.member.id = 3;
	APPLY(QDB_STALE);
	c.member.id = 2;
	strcpy(c.member.name, "n1");
	APPLY(QDB_DUPLICATE_NAME);
	strcpy(c.member.name, "n2");
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.member.id = 3;
	strcpy(c.member.name, "n3");
	APPLY(QDB_BAD_TOKEN);		/* used */
	CHECK(s.nmembers == 2 && s.membership == 1);
}

static void
api_tokens_come_and_go(void)
{
	uint8_t		hash[QDB_SECRET_HASH_SIZE] = {7};

	init_cluster();
	command(QDB_CMD_API_TOKEN_ADD);
	c.api_token.id = 5;
	memcpy(c.api_token.secret_hash, hash, sizeof(hash));
	c.api_token.expires_us = 5000;
	strcpy(c.api_token.creator, "alice");
	APPLY(QDB_BAD_VALUE);		/* no role */
	c.api_token.role = QDB_API_ADMIN;
	APPLY(QDB_OK);
	APPLY(QDB_UNCHANGED);
	c.api_token.secret_hash[0] = 8;
	APPLY(QDB_BAD_TOKEN);		/* an id cannot be reused */
	CHECK(qdb_find_api_token(&s, 5, hash, 4999) != NULL);
	CHECK(qdb_find_api_token(&s, 5, hash, 5000) == NULL);
	CHECK(qdb_find_api_token(&s, 6, hash, 0) == NULL);
	hash[31] = 1;
	CHECK(qdb_find_api_token(&s, 5, hash, 0) == NULL);
	memset(hash, 0, sizeof(hash));
	CHECK(qdb_find_api_token(&s, 0, hash, -1) == NULL); /* empty slots never match */
	command(QDB_CMD_API_TOKEN_REVOKE);
	c.api_token.id = 5;
	APPLY(QDB_OK);
	hash[0] = 7;
	CHECK(qdb_find_api_token(&s, 5, hash, 0) == NULL);
	APPLY(QDB_BAD_TOKEN);
	command(QDB_CMD_API_TOKEN_ADD);
	c.api_token.role = QDB_API_MONITOR;
	c.api_token.expires_us = 5000;
	strcpy(c.api_token.creator, "bob");
	for (uint64_t id = 1; id <= QDB_MAX_API_TOKENS; id++)
	{
		c.api_token.id = id;
		APPLY(QDB_OK);
	}
	c.api_token.id = 1000;
	APPLY(QDB_TOO_MANY);
	c.time_us = 5000;			/* the others have expired */
	c.api_token.expires_us = 6000;
	APPLY(QDB_OK);
}

static void
a_revoked_token_admits_nobody(void)
{
	QdbToken	token;

	init_cluster();
	add_member(2);
	token = c.token;
	command(QDB_CMD_TOKEN_REVOKE);
	s.level = 1;
	APPLY(QDB_OLD_MEMBERS);
	s.level = 2;
	c.token.id = 0;
	APPLY(QDB_BAD_TOKEN);		/* empty slots never match */
	c.token = token;
	CHECK(qdb_find_token(&s, &token, 1000) != NULL);
	APPLY(QDB_OK);
	CHECK(qdb_find_token(&s, &token, 1000) == NULL);
	APPLY(QDB_BAD_TOKEN);
}

static const Test tests[] = {
	TEST(join_consumes_its_token),
	TEST(a_revoked_token_admits_nobody),
	TEST(api_tokens_come_and_go),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
