/*
 * main.c
 *		The SQL functions, and the choice of cases.
 */
#include "walgen.h"

#include <malloc.h>
#include <unistd.h>

#include "common/pg_prng.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/backend_status.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

PG_MODULE_MAGIC;

#define SMALL_SEGMENT	(16 * XLOG_BLCKSZ)

Wal		   *wal;
bool		verbose;

static Wal *older;
static const char *removed = "";
static int	server_segment_size;
static List *failed_stacks;		/* in this session */
static StringInfoData output;

static const struct
{
	const char *name;
	Check		check;
}			checks[] = {
	{"report", check_report}, {"report_without_floor", check_report_without_floor}, {"start", check_start},
	{"trim", check_trim}, {"promotion", check_promotion}, {"rewind", check_rewind}
};

bool
is_removed(const char *rule)
{
	return strcmp(removed, rule) == 0;
}

/* The first arguments are the directory, the layout and the seed.  The WAL crosses position 1/0. */
static void
enter_layout(FunctionCallInfo fcinfo, int segment_size)
{
	XLogRecPtr	base = (UINT64CONST(1) << 32) - 2 * segment_size;

	ExitOnAnyError = true;
	if (chdir(text_to_cstring(PG_GETARG_TEXT_PP(0))) != 0)
		elog(ERROR, "could not enter the scratch directory: %m");
	server_segment_size = wal_segment_size;
	wal_segment_size = segment_size;
	older = generate_wal(PG_GETARG_INT32(1), PG_GETARG_INT32(2), base - MAX_SEGMENTS * SEGMENT);
	wal = generate_wal(PG_GETARG_INT32(1), PG_GETARG_INT32(2), base);
	plan_directory(older);
	damage = (Damage) {NO_DAMAGE};
	initStringInfo(&output);
}

static Datum
leave_layout(void)
{
	for (int i = 0; i < MAX_TIMELINES; i++)
	{
		free(wal->timelines[i].bytes);
		free(older->timelines[i].bytes);
	}
	free(wal->extra.bytes);
	free(older->extra.bytes);
	wal_segment_size = server_segment_size;
	if (chdir(DataDir) != 0)
		elog(ERROR, "could not return to the data directory: %m");
	return CStringGetTextDatum(output.data);
}

/* Adds a line: operation|kind of damage|result|violation|case. */
static void
run_case(int check, int layout, int number)
{
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "case", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	bool		done;

	/* The postmaster logs this if the case crashes. */
	pgstat_report_activity(STATE_RUNNING, psprintf("case %d,%s,%d", layout, checks[check].name, number));
	reset_node();
	done = checks[check].check();
	if (!done && damage.file == NULL && damage.kind != SOURCE_BIT && !(damage.kind == FAILED_CALL && node->wants_clone))
		violation("intact WAL was refused: %s", node->why);
	appendStringInfo(&output, "%s|%s%s|%s|%s|", checks[check].name, damage_names[damage.kind],
					 damage.file != NULL && damage.file->start == 0 ? " (history)" : "",
					 done ? "done" : "refused", node->violation);
	if (node->violation[0] != '\0')
		appendStringInfo(&output, "case %d,%s,%d: %s; %s", layout, checks[check].name, number, describe_damage(),
						 wal->description);
	appendStringInfoChar(&output, '\n');
	MemoryContextSwitchTo(old);
	MemoryContextDelete(context);
}

static bool
is_new_stack(const Damage *item)
{
	MemoryContext old;

	if (item->kind != FAILED_CALL || is_removed("floor") || list_member_int(failed_stacks, node->stacks[item->at]))
		return false;
	old = MemoryContextSwitchTo(TopMemoryContext);
	failed_stacks = lappend_int(failed_stacks, node->stacks[item->at]);
	MemoryContextSwitchTo(old);
	return true;
}

static int
class_of(const Damage *item)
{
	return 2 * item->kind + (item->file != NULL && item->file->start == 0);
}

static void
run_check(int check, int layout, pg_prng_state *prng, double quota, int only)
{
	int			counts[2 * DAMAGE_KINDS] = {0};
	List	   *damages;
	ListCell   *cell;

	damage = (Damage) {NO_DAMAGE};
	verbose = only == 0;
	run_case(check, layout, 0);
	if (quota == 0)
		return;
	verbose = only > 0;
	damages = list_damages(checks[check].check == check_rewind, Min(node->ncalls, MAX_CALLS));
	foreach(cell, damages)
		counts[class_of(lfirst(cell))]++;
	foreach(cell, damages)
	{
		int			number = foreach_current_index(cell) + 1;

		CHECK_FOR_INTERRUPTS();
		damage = *(Damage *) lfirst(cell);
		if (only >= 0 ? number == only :
			pg_prng_double(prng) * counts[class_of(&damage)] < quota || is_new_stack(&damage))
			run_case(check, layout, number);
	}
}

/*
 * walgen_run(directory, layout, seed, operation, quota, removed rule, case)
 *
 * Runs one operation, or all for ''.  Each gets about "quota" damages of each kind, and a failure at each call stack
 * that has not had one.  A case other than -1 runs alone, and writes to the server log.
 */
PG_FUNCTION_INFO_V1(walgen_run);
Datum
walgen_run(PG_FUNCTION_ARGS)
{
	const char *operation = text_to_cstring(PG_GETARG_TEXT_PP(3));
	pg_prng_state prng;

	/* Otherwise most of the time goes into page faults. */
	mallopt(M_MMAP_THRESHOLD, 16 * 1024 * 1024);
	mallopt(M_TRIM_THRESHOLD, 256 * 1024 * 1024);
	removed = text_to_cstring(PG_GETARG_TEXT_PP(5));
	if (is_removed("errors"))
		failed_stacks = NIL;
	enter_layout(fcinfo, SMALL_SEGMENT);
	pg_prng_seed(&prng, (uint64) PG_GETARG_INT32(1) << 32 | PG_GETARG_INT32(2));
	for (int i = 0; i < lengthof(checks); i++)
	{
		if ((checks[i].check == check_promotion && wal->future != FORK_AT_END) ||
			(checks[i].check == check_rewind && wal->common.lsn == wal->end.lsn))
			continue;
		if (operation[0] == '\0' || strcmp(operation, checks[i].name) == 0)
			run_check(i, PG_GETARG_INT32(1), &prng, PG_GETARG_FLOAT8(4), PG_GETARG_INT32(6));
	}
	return leave_layout();
}

/*
 * walgen_write(directory, layout, seed)
 *
 * Writes a layout with the smallest segments that pg_waldump accepts.  Returns a line for each of the node's
 * timelines, with its number, its end and the positions of its records.
 */
PG_FUNCTION_INFO_V1(walgen_write);
Datum
walgen_write(PG_FUNCTION_ARGS)
{
	enter_layout(fcinfo, WalSegMinSize);
	write_directory();
	for (const Timeline *t = &wal->timelines[wal->end.timeline]; t->id != 0; t = &wal->timelines[t->parent])
	{
		appendStringInfo(&output, "%u %X/%08X", t->id, LSN_FORMAT_ARGS(t->local_end));
		for (int i = 0; i < t->nrecords && t->ends[i] <= t->local_end; i++)
			if (t->starts[i] >= t->begin)
				appendStringInfo(&output, " %X/%08X", LSN_FORMAT_ARGS(t->starts[i]));
		appendStringInfoChar(&output, '\n');
	}
	return leave_layout();
}
