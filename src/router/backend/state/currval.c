/*-------------------------------------------------------------------------
 *
 * currval.c
 *		Keep a function from taking a lost value of currval() or lastval() for one that never existed.
 *
 * The values change with every insert, so the router gets them only when the session gives up its backend (values.c).
 * Otherwise they are lost with that backend.
 * PostgreSQL then reports that they are not yet defined.  A client sees that error, but an exception handler
 * would act on it, and store something else than it would have without the move.
 *
 * So the router does store which sequences have values, which rarely changes.  If the error is about one of those
 * and could be caught, the session ends instead.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/state.h"

#include "utils/memutils.h"

#include "server/handlers.h"
#include "server/session/state.h"

/* A longer list of sequences is replaced by one entry that stands for all of them. */
#define MAX_SEQUENCES	64
#define ANY_SEQUENCE	InvalidOid

static List *lost = NIL;
static List *named = NIL;		/* those that have values, as far as the router is told */

static void check_error(void *arg);
static ErrorContextCallback watcher = {.callback = check_error};

static bool
is_about_lost_value(const ErrorData *error)
{
	ListCell   *cell;

	if (error->funcname == NULL || strcmp(error->funcname, "currval_oid") != 0)
		return error->funcname != NULL && strcmp(error->funcname, "lastval") == 0;
	foreach(cell, lost)
	{
		if (lfirst_oid(cell) == ANY_SEQUENCE || qdb_may_have_missed_value(lfirst_oid(cell)))
			return true;
	}
	return false;
}

/* PostgreSQL calls this for every message, before it looks for a handler. */
static void
check_error(void *arg)
{
	MemoryContext context;
	bool		is_lost;

	if (lost == NIL || geterrcode() != ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE || !qdb_error_may_be_caught())
		return;
	context = MemoryContextSwitchTo(CurTransactionContext);
	is_lost = is_about_lost_value(CopyErrorData());
	MemoryContextSwitchTo(context);
	if (!is_lost)
		return;
	qdb_forbid_replay("The transaction has used a value of currval() or lastval() that was lost.");
	ereport(FATAL, (errcode(ERRCODE_CONNECTION_FAILURE),
					errmsg("the current values of sequences were lost when the session moved to another server"),
					errdetail("An exception handler could have taken the value for one that was never defined."),
					errhint("Reconnect, and call currval() or lastval() in the same transaction as nextval().")));
}

/* Called between requests, because PostgreSQL forgets all callbacks after an error. */
void
qdb_watch_lost_values(void)
{
	if (lost != NIL && error_context_stack == NULL)
		error_context_stack = &watcher;
}

static List *
add_sequence(List *sequences, Oid sequence)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	sequences = list_append_unique_oid(sequences, list_length(sequences) < MAX_SEQUENCES ? sequence : ANY_SEQUENCE);
	MemoryContextSwitchTo(context);
	return sequences;
}

void
qdb_lose_all_values(void)
{
	lost = add_sequence(lost, ANY_SEQUENCE);
}

/* Called after DISCARD SEQUENCES, and before the settings are replaced. */
void
qdb_forget_sequence_names(void)
{
	list_free(lost);
	list_free(named);
	lost = named = NIL;
}

bool
qdb_has_new_sequences(void)
{
	return list_length(named) <= MAX_SEQUENCES && list_difference_oid(qdb_list_drawn_sequences(), named) != NIL;
}

/* A shared backend may not have been given the values of all sequences that are named; see values.c. */
void
qdb_pack_sequence_names(StringInfo packed)
{
	ListCell   *cell;

	foreach(cell, list_difference_oid(qdb_list_drawn_sequences(), named))
	{
		named = add_sequence(named, lfirst_oid(cell));
	}
	foreach(cell, named)
	{
		appendStringInfo(packed, "%c%u\n", QDB_EXTRA_DRAWN, lfirst_oid(cell));
	}
	foreach(cell, lost)
	{
		appendStringInfo(packed, "%c%u\n", QDB_EXTRA_LOST, lfirst_oid(cell));
	}
}

void
qdb_restore_sequence_name(Oid sequence, bool is_lost)
{
	if (is_lost)
		lost = add_sequence(lost, sequence);
	else
		named = add_sequence(named, sequence);
}

/* Called after a move.  A session that was released has got all its values back. */
void
qdb_find_lost_values(void)
{
	ListCell   *cell;

	if (qdb_has_sequence_values())
		return;
	foreach(cell, named)
	{
		lost = add_sequence(lost, lfirst_oid(cell));
	}
	list_free(named);
	named = NIL;
}
