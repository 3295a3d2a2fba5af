/*-------------------------------------------------------------------------
 *
 * test_shard_check.c
 *		Unit tests of the checks on a member of a sharded database's group.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/shards/shard_check.h"
#include "core/state/state.h"
#include "fixture.h"

#define CITUS	"citus.version\t-\t14.0.1\n"

static bool
refused(const char *config, const char *version, const char *word)
{
	char		why[256] = "";

	return !qdb_member_fits_shard(config, version, why, sizeof(why)) && strstr(why, word) != NULL;
}

static bool
fits(const char *config, const char *version)
{
	char		why[256];

	return qdb_member_fits_shard(config, version, why, sizeof(why));
}

static void
every_member_needs_the_same_citus(void)
{
	CHECK(refused("", NULL, "not reported"));
	CHECK(refused("wal_level\t-\tlogical\n", NULL, "not loaded Citus"));
	CHECK(refused(CITUS, "14.0.0", "14.0.1 instead of 14.0.0"));
	CHECK(fits(CITUS, "14.0.1") && fits(CITUS, NULL));
}

static void
unsafe_settings_are_named(void)
{
	CHECK(refused(CITUS "wal_level\tR\treplica\n", NULL, "wal_level"));
	CHECK(refused(CITUS "max_prepared_transactions\t-\t0\n", NULL, "max_prepared_transactions"));
	CHECK(refused(CITUS "synchronous_commit\t-\tlocal\n", NULL, "synchronous_commit"));
	CHECK(fits(CITUS "wal_level\t-\tlogical\nmax_prepared_transactions\t-\t10\nsynchronous_commit\t-\tremote_apply\n", NULL));
}

#define TLS(ssl, conninfo)	CITUS "ssl\t-\t" ssl "\ncitus.node_conninfo\t-\t" conninfo "\n"

static void
required_tls_needs_ssl(void)
{
	CHECK(refused(TLS("off", "sslmode=require"), NULL, "ssl = off"));
	CHECK(refused(TLS("off", "sslmode=disable sslmode = 'verify-ca'"), NULL, "ssl = off"));
	CHECK(fits(TLS("on", "sslmode=require"), NULL));
	CHECK(fits(TLS("off", "sslmode=require sslmode=prefer"), NULL));
	CHECK(fits(TLS("off", "sslrootcert=/sslmode=require"), NULL));
	CHECK(fits(TLS("off", "sslmode"), NULL) && fits(TLS("off", ""), NULL));
}

static const Test tests[] = {
	TEST(every_member_needs_the_same_citus),
	TEST(unsafe_settings_are_named),
	TEST(required_tls_needs_ssl),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
