/*-------------------------------------------------------------------------
 *
 * test_quorum.c
 *		Unit tests of the quorum LSN and the lease.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/election/quorum.h"
#include "fixture.h"

static void
quorum_lsn_is_what_a_majority_has(void)
{
	QdbAck		acks[] = {{1, 300}, {2, 200}, {3, 100}, {4, 50}, {9, 999}};

	make_cluster(1);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 300);
	make_cluster(2);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 200);
	CHECK(qdb_quorum_lsn(&s, acks, 1) == 0);
	make_cluster(3);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 200);
	CHECK(qdb_quorum_lsn(&s, acks, 2) == 200);
	add_member(4);
	APPLY(QDB_OK);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 200);	/* a learner does not count */
	set_role(4, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 100);	/* 3 of 4 */
	make_cluster(2);
	add_member(3);
	APPLY(QDB_OK);
	set_role(3, QDB_ROLE_VOTER);
	APPLY(QDB_OK);
	acks[1].lsn = 50;
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 50);	/* the previous membership has less */
	close_change();
	APPLY(QDB_OK);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 100);
	qdb_state_init(&s);
	CHECK(qdb_quorum_lsn(&s, acks, 5) == 0);
}

static void
lease_lasts_as_long_as_a_majority_says(void)
{
	QdbLeaseGrant grants[] = {{1, 900}, {2, 500}, {3, 700}};
	uint64_t	live[] = {1, 2, 3};

	make_cluster(3);
	CHECK(qdb_lease_until(&s, grants, 3) == 700);
	CHECK(qdb_lease_until(&s, grants, 2) == 500);
	CHECK(qdb_lease_until(&s, grants, 1) == 0);
	CHECK(qdb_can_lose(&s, live, 3) == 1 && qdb_can_lose(&s, live, 2) == 0 && qdb_can_lose(&s, live, 1) == 0);
}

static const Test tests[] = {
	TEST(quorum_lsn_is_what_a_majority_has),
	TEST(lease_lasts_as_long_as_a_majority_says),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
