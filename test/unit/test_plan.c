/*-------------------------------------------------------------------------
 *
 * test_plan.c
 *		Unit tests of the plan that a rewind or clone stages.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wal/plan.h"
#include "core/state/state.h"
#include "fixture.h"

static void
plan_touches_only_what_it_may(void)
{
	static const char *const bad[] = {
		"", ".", "..", "/etc/passwd", "base/../postgresql.conf", "base//1", "base/", "./base",
		"quantadb", "quantadb/promise", "quantadb/stage", "quantadb/stage/journal",
		"quantadb/stage/progress", "quantadb/stage/../promise", "postgresql.conf",
		"postgresql.auto.conf", "pg_hba.conf", "postmaster.pid"
	};
	static const char *const good[] = {
		"base/1/1259", "global/pg_control", "pg_wal", "pg_tblspc/16384/PG_15_202209061/1/2",
		"quantadb/stage/new/base", "quantadb2", "base/.hidden"
	};
	QdbStep		step = {.kind = QDB_STEP_REMOVE};

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		CHECK(!qdb_plan_path_ok(bad[i]));
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		CHECK(qdb_plan_path_ok(good[i]));

	strcpy(step.path, "global/pg_control");
	CHECK(qdb_step_problem(&step) != NULL);
	step.kind = QDB_STEP_PUT;
	CHECK(qdb_step_problem(&step) != NULL);
	strcpy(step.other, "base/1/1259");
	CHECK(qdb_step_problem(&step) != NULL);
	strcpy(step.other, "quantadb/stage/control");
	CHECK(qdb_step_problem(&step) == NULL);
	step.kind = QDB_STEP_SYMLINK;
	CHECK(qdb_step_problem(&step) != NULL);
	strcpy(step.path, "pg_tblspc/16384");
	strcpy(step.other, "/mnt/fast");
	CHECK(qdb_step_problem(&step) == NULL);
	step.kind = QDB_STEP_RENAME;
	strcpy(step.path, "quantadb/stage/old/global");
	strcpy(step.other, "global");
	CHECK(qdb_step_problem(&step) != NULL);
	strcpy(step.other, "base");
	CHECK(qdb_step_problem(&step) == NULL);
}

static void
plan_is_read_as_written_or_refused(void)
{
	QdbStep		step = {.kind = QDB_STEP_BLOCKS,.number = 77};
	QdbStep		read;
	uint8_t		buf[QDB_PLAN_STEP_MAX];
	uint8_t		head[QDB_PLAN_HEADER_SIZE];
	QdbWriter	w = {.buf = buf,.size = sizeof(buf)};
	QdbReader	r;
	QdbPlanHeader header = {.nsteps = 3,.length = 99,.inode = 12345,.crc = 0xABCD};
	QdbPlanHeader same = {0};

	strcpy(step.path, "base/5/1234");
	strcpy(step.other, "quantadb/stage/blocks/7");
	qdb_step_encode(&step, &w);
	CHECK(!w.failed);
	for (size_t length = 0; length <= w.used; length++)
	{
		r = (QdbReader)
		{
			.buf = buf,.size = length
		};
		memset(&read, 0, sizeof(read));
		qdb_step_decode(&r, &read);
		CHECK(r.failed == (length < w.used));
	}
	CHECK(memcmp(&read, &step, sizeof(step)) == 0);

	qdb_plan_header_encode(&header, head);
	CHECK(qdb_plan_header_decode(head, &same) && same.nsteps == header.nsteps &&
		  same.length == header.length && same.inode == header.inode && same.crc == header.crc);
	for (size_t i = 0; i < sizeof(head); i++)
	{
		head[i] ^= 1;
		CHECK(!qdb_plan_header_decode(head, &same));
		head[i] ^= 1;
	}
}

static const Test tests[] = {
	TEST(plan_touches_only_what_it_may),
	TEST(plan_is_read_as_written_or_refused),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
