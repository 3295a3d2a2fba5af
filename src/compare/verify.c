/*-------------------------------------------------------------------------
 *
 * verify.c
 *		quantadb_verify(): visit everything that the members must have in common.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/statuses.h"

#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "storage/ipc.h"

#include "api/sql.h"
#include "core/election/steps.h"

#define MAX_TIMEOUT_MS	(24 * 3600 * 1000)

PG_FUNCTION_INFO_V1(qdb_sql_verify);

typedef struct PageQueue
{
	int			n;
	QdbCompareItem pages[QDB_COMPARE_BATCH];
} PageQueue;

/* Shared relations and the roots of a list (catalog.c) are out of order, so a run cannot resume within them. */
static void
advance_cursor(QdbRun *run, const QdbCompareItem *last)
{
	if (!OidIsValid(last->database) || last->oid == RelationRelationId || last->oid == ClassOidIndexId ||
		(run->active & ~QDB_THE_PRIMARY) == 0)
		return;
	run->cursor = (QdbCompareCursor) {last->database, last->oid, last->block + 1};
	qdb_save_cursor(run->cursor);
	run->has_stopped = run->cut_us == 0 && qdb_now_us() >= run->pause_us;
}

static void
flush_queue(QdbRun *run, PageQueue *queue)
{
	if (queue->n > 0 && run->active != 0)
	{
		qdb_compare_pages(run, queue->pages, queue->n);
		if (run->is_background)
			advance_cursor(run, &queue->pages[queue->n - 1]);
	}
	queue->n = 0;
	run->has_stopped |= run->cut_us != 0 && qdb_now_us() >= run->cut_us;

	/* In the background, the primary's pages are not worth reading alone. */
	if (run->has_stopped || (run->is_background && run->active == QDB_THE_PRIMARY))
		run->active = 0;
}

static void
add_page(QdbRun *run, PageQueue *queue, QdbCompareItem item, uint32 block)
{
	item.block = block;
	queue->pages[queue->n++] = item;
	if (queue->n == QDB_COMPARE_BATCH)
		flush_queue(run, queue);
}

/* The longest copy of a file counts.  The first block is always read, which shows whether the file exists. */
static void
compare_relations(QdbRun *run, const QdbCompareMessage *list)
{
	QdbCompareMessage *request = qdb_new_request(run, QDB_COMPARE_SIZES, 0);
	uint32		lengths[QDB_COMPARE_BATCH] = {0};
	QdbCompareCursor from = run->cursor;
	PageQueue	queue = {0};

	memcpy(request->items, list->items, sizeof(list->items));
	request->nitems = list->nitems;
	qdb_ask(run, run->all);
	qdb_foreach_in_set(m, run->active)
	{
		for (uint32 i = 0; i < list->nitems; i++)
			lengths[i] = Max(lengths[i], run->members[m].answer.items[i].block);
	}
	for (uint32 i = 0; i < list->nitems; i++)
	{
		bool		resumes = list->items[i].database == from.database && list->items[i].oid == from.relation;

		if (list->items[i].format == QDB_FORMAT_FOREIGN)
		{
			flush_queue(run, &queue);
			qdb_report_not_compared(run, &list->items[i], "the table's access method is not supported");
			continue;
		}
		for (uint32 block = resumes ? from.block : 0; block < Max(lengths[i], 1) && run->active != 0; block++)
			add_page(run, &queue, list->items[i], block);
	}
	flush_queue(run, &queue);
}

static void
compare_listed(QdbRun *run, QdbCompareTask task, Oid after)
{
	QdbCompareMessage list = {.argument = after};

	do
	{
		const QdbCompareMessage *answer;

		qdb_new_request(run, task, list.argument);
		answer = qdb_ask_catalog(run);
		if (answer == NULL)
		{
			if (!qdb_database_is_gone(run))
				qdb_report_not_compared(run, NULL, run->catalog_failure);
			return;
		}
		list = *answer;
		compare_relations(run, &list);
	} while (list.argument != 0 && run->active != 0);
}

/* Sets run->database to the next one.  Returns false if there is none. */
static bool
visit_next_database(QdbRun *run)
{
	const QdbCompareMessage *answer;

	run->database_name[0] = '\0';
	if (run->active == 0)
		return false;
	qdb_new_request(run, QDB_COMPARE_NEXT_DATABASE, run->database);
	answer = qdb_ask_catalog(run);
	if (answer == NULL)
		qdb_report_not_compared(run, NULL, run->catalog_failure);
	if (answer == NULL || answer->argument == 0)
		return false;
	run->database = answer->argument;
	strlcpy(run->database_name, answer->text, sizeof(run->database_name));
	return true;
}

/* Any database lists the shared relations. */
static void
compare_shared_relations(QdbRun *run)
{
	run->database = MyDatabaseId;
	if (!OidIsValid(run->database) && !visit_next_database(run))
		return;
	run->database_name[0] = '\0';
	compare_listed(run, QDB_COMPARE_SHARED_RELATIONS, InvalidOid);
}

void
qdb_compare_databases(QdbRun *run)
{
	QdbCompareCursor from = run->cursor;

	if (!OidIsValid(from.database))
		compare_shared_relations(run);
	run->database = OidIsValid(from.database) ? from.database - 1 : InvalidOid;
	while (visit_next_database(run))
		compare_listed(run, QDB_COMPARE_RELATIONS, run->database == from.database ? from.relation - 1 : InvalidOid);
}

/* Only for the transactions that began before the run, so that the last page stops changing.  IDs wrap around. */
void
qdb_compare_commit_status(QdbRun *run)
{
	uint32		first = run->request.oldest_xid - run->request.oldest_xid % QDB_XACTS_PER_PAGE;
	uint32		count = run->request.next_xid - first;
	PageQueue	queue = {0};

	for (uint64 done = 0; done < count && run->active != 0; done += QDB_XACTS_PER_PAGE)
		add_page(run, &queue, (QdbCompareItem) {.format = QDB_FORMAT_XACT},
				 (uint32) (first + done) / QDB_XACTS_PER_PAGE);
	flush_queue(run, &queue);
	qdb_compare_multixacts(run);
}

void
qdb_begin_run(QdbRun *run)
{
	qdb_new_request(run, QDB_COMPARE_POSITION, 0);
	qdb_ask(run, QDB_THE_PRIMARY);
	run->request.oldest_xid = run->members[0].answer.oldest_xid;
	run->request.next_xid = run->members[0].answer.next_xid;
	qdb_new_request(run, QDB_COMPARE_GET_MARK, 0);
	qdb_ask(run, run->all);
	qdb_foreach_in_set(i, run->active)
	{
		run->members[i].mark = run->members[i].answer.argument;
		run->marked |= run->members[i].mark != 0 ? QDB_ONLY(i) : 0;
	}
	run->marked_before = run->marked;
}

void
qdb_end_run(QdbRun *run)
{
	if (run->cut_us == 0)
		return;
	qdb_new_request(run, QDB_COMPARE_POSITION, QDB_RUN_HAS_ENDED);
	qdb_ask_anyway(run, QDB_THE_PRIMARY);
}

/* If the primary differs, its catalog may have hidden relations from the run. */
static void
clear_marks(QdbRun *run)
{
	QdbMemberSet doubtful = run->blamed | run->undecided | run->incomplete;

	if (doubtful & QDB_THE_PRIMARY)
		return;
	qdb_foreach_in_set(i, run->active & ~doubtful)
	{
		qdb_new_request(run, QDB_COMPARE_CLEAR_MARK, run->members[i].mark);
		run->marked &= ~qdb_ask(run, QDB_ONLY(i));
	}
}

/* Any other member can be the source of the clone, so all must be sound.  Returns why nothing was done, or "". */
static const char *
repair(QdbRun *run)
{
	if (run->undecided != 0)
		return "the comparison cannot tell which member is right";
	if (run->blamed == 0)
		return "";
	if ((run->blamed & (run->blamed - 1)) != 0)
		return "more than one member differs";
	if (run->active != run->all || run->incomplete != 0 || (run->marked & ~run->blamed) != 0)
		return "the other members are not all known to be sound";
	qdb_new_request(run, QDB_COMPARE_RECLONE, 0);
	run->recloning = qdb_ask(run, run->blamed);
	return run->recloning != 0 ? "" : "the member did not confirm the request";
}

/* What is older than the cluster counts as written by its first primary.  The state forgets the oldest grants. */
static void
find_reigns(QdbRun *run, const QdbState *state, const QdbGrant *current)
{
	if (state->grants[0].parent_timeline != 0)
		run->reigns[run->nreigns++] = (QdbReign) {QDB_UNKNOWN_MEMBER,.upto = state->grants[0].fork};
	for (uint32 g = 0; g < state->ngrants; g++)
	{
		const QdbGrant *grant = &state->grants[g];
		QdbReign	reign = {.from = grant->parent_timeline == 0 ? InvalidXLogRecPtr : grant->fork};

		while (reign.member < run->nmembers && run->members[reign.member].member->id != grant->holder)
			reign.member++;
		if (reign.member < run->nmembers && qdb_history_limit(state, current, grant->timeline, &reign.upto))
			run->reigns[run->nreigns++] = reign;
	}
}

QdbRun *
qdb_make_run(int timeout_ms, int64 max_rate)
{
	QdbRun	   *run = palloc0(sizeof(QdbRun));
	const QdbState *state = qdb_copy_state();
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *primary = grant != NULL ? qdb_member_by_id(state, grant->holder) : NULL;

	if (primary == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot compare the members while the cluster has no primary")));
	run->members[run->nmembers++].member = primary;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		if (&state->members[i] != primary && !state->members[i].witness)
			run->members[run->nmembers++].member = &state->members[i];
	}
	find_reigns(run, state, grant);
	run->all = run->active = (QdbMemberSet) ((UINT64CONST(1) << run->nmembers) - 1);
	run->timeout_ms = run->request.replay_wait_ms = timeout_ms;
	run->max_rate = max_rate;
	run->timeline = grant->timeline;
	run->request.epoch = grant->epoch;
	if (!pg_strong_random(&run->request.seed, sizeof(run->request.seed)))
		elog(ERROR, "could not generate a random seed for page digests");
	run->request.id = run->request.seed;
	run->request.seed |= QDB_SEED_CHECKS_HINTS;
	qdb_begin_report(run);
	return run;
}

static char *
perform_run(QdbRun *run, bool repairs)
{
	const char *refused;

	qdb_begin_run(run);
	qdb_compare_commit_status(run);
	qdb_compare_databases(run);
	clear_marks(run);
	refused = repairs ? repair(run) : "";
	qdb_end_run(run);
	return qdb_finish_report(run, refused);
}

Datum
qdb_sql_verify(PG_FUNCTION_ARGS)
{
	qdb_require_admin("compare the members");
	char	   *volatile report = NULL;
	int64		timeout_ms;
	QdbRun	   *run;

	qdb_refuse_in_block("quantadb_verify()");
	qdb_require_arguments(fcinfo, 3);
	qdb_require_member();
	timeout_ms = qdb_interval_us(PG_GETARG_INTERVAL_P(2)) / 1000;
	if (PG_GETARG_INT32(1) < 0)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("max_rate must not be negative")));
	if (timeout_ms < 1 || timeout_ms > MAX_TIMEOUT_MS)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("timeout must be between 1 ms and 1 day")));
	run = qdb_make_run((int) timeout_ms, PG_GETARG_INT32(1) * INT64CONST(1000000));
	qdb_stop_holding_rows(fcinfo);
	qdb_begin_asking(run);
	PG_ENSURE_ERROR_CLEANUP(qdb_end_asking, 0);
	{
		report = perform_run(run, PG_GETARG_BOOL(0));
	}
	PG_END_ENSURE_ERROR_CLEANUP(qdb_end_asking, 0);
	qdb_end_asking(0, 0);
	return qdb_text_datum(report);
}
