/*-------------------------------------------------------------------------
 *
 * test_commands.c
 *		Compare the table of commands with the server's list of command tags.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/statement/commands.h"
#include "core/state/state.h"

/* The test is not linked with PostgreSQL's replacements for these. */
#undef printf
#undef snprintf

#include "fixture.h"

static const struct
{
	const char *name;
	bool		fires_event_triggers;
}			tags[] = {
#define PG_CMDTAG(tag, name, fires_event_triggers, ...)	[tag] = {name, fires_event_triggers},
#include "tcop/cmdtaglist.h"
};

static void
expect(bool holds, CommandTag tag, const char *problem)
{
	if (!holds)
		printf("# %s %s; see src/base/statement/commands.c\n", tags[tag].name, problem);
	CHECK(holds);
}

static void
every_command_has_a_row(void)
{
	CHECK(qdb_command_traits[CMDTAG_UNKNOWN] == 0);
	for (CommandTag tag = CMDTAG_UNKNOWN + 1; tag < lengthof(tags); tag++)
		expect(qdb_command_traits[tag] != 0, tag, "has no row");
}

static void
definitions_are_writes(void)
{
	const QdbTraits harmless = QDB_NO_WRITES | QDB_NO_SHARD_WRITES | QDB_PLAIN | QDB_NO_STATE;

	for (CommandTag tag = 0; tag < lengthof(tags); tag++)
		expect(!tags[tag].fires_event_triggers || (qdb_command_traits[tag] & harmless) == 0, tag, "changes the catalog");
}

static void
no_row_contradicts_itself(void)
{
	static const QdbTraits implications[][2] = {
		{QDB_ON_REPLICA, QDB_PLAIN | QDB_NO_WRITES | QDB_NO_STATE},
		{QDB_REPLAYABLE, QDB_PLAIN | QDB_NO_WRITES},
		{QDB_PLAIN, QDB_NO_EFFECTS | QDB_KNOWN_STATE},
		{QDB_NO_SHARD_WRITES, QDB_NO_EFFECTS},
		{QDB_NO_STATE, QDB_KNOWN_STATE}
	};

	for (CommandTag tag = 0; tag < lengthof(tags); tag++)
	{
		QdbTraits	traits = qdb_command_traits[tag];

		for (int i = 0; i < lengthof(implications); i++)
			expect((traits & implications[i][0]) == 0 || (traits & implications[i][1]) == implications[i][1], tag,
				   "lacks a trait that another one implies");
		expect((traits & (QDB_WRAPS_QUERY | QDB_RUNS_CODE)) == 0 || (traits & QDB_NO_REPLICA_READS) == 0, tag,
			   "runs queries, and so has to wait for them");
	}
}

static const Test tests[] = {
	TEST(every_command_has_a_row),
	TEST(definitions_are_writes),
	TEST(no_row_contradicts_itself),
};

int
main(void)
{
	return run_tests(tests, (int) lengthof(tests));
}
