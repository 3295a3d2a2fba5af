/*
 * merge_rule_switch.c
 *		Removes the merge rule that QDB_RULE_OFF names, in the test build build/merge_rules/quantadb.so.
 *
 * Only src/core/multimaster/row_version.c is compiled with switches there.  t/multimaster/311 reads the names
 * from this file.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/rules.h"

bool		qdb_rule_off[QDB_NROW_VERSION_RULES];

static const char *const names[] = {
	[QDB_MERGE_CLOCK_ABOVE] = "clock_above",
	[QDB_MERGE_GREATEST_WINS] = "greatest_wins",
	[QDB_MERGE_REGION_BREAKS_TIE] = "region_breaks_tie",
	[QDB_MERGE_KEEP_DELETED] = "keep_deleted",
	[QDB_MERGE_VECTOR] = "vector",
	[QDB_MERGE_REGION_TOTALS] = "region_totals",
};

_Static_assert(sizeof(names) / sizeof(names[0]) == QDB_NMERGE_RULES, "each merge rule needs a name");

__attribute__((constructor))
static void
remove_rule(void)
{
	const char *name = getenv("QDB_RULE_OFF");

	for (int rule = 0; name != NULL && rule < QDB_NMERGE_RULES; rule++)
		if (strcmp(name, names[rule]) == 0)
		{
			qdb_rule_off[rule] = true;
			fprintf(stderr, "merge rule \"%s\" is removed\n", name);
		}
}
