/*-------------------------------------------------------------------------
 *
 * progress.c
 *		Report from a replica what a request or a block has locked.
 *
 * A transaction that lasts gets a stand-in on the primary.  The timer for that runs here, because only this backend
 * knows what a running query has locked.  After the first note about a block, the router follows it by itself.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlogrecovery.h"
#include "mb/pg_wchar.h"
#include "server/interrupts.h"
#include "tcop/tcopprot.h"
#include "utils/backend_status.h"
#include "utils/timeout.h"

#include "base/router/pool.h"

#define FIRST_MS		50
#define AGAIN_MS		100
#define MAX_LOCKS		10000
#define MAX_QUERY_BYTES	(64 * 1024)

/* A plan lists the tables that its query names before their partitions. */
#define MAX_NAMED		128

static TimeoutId timeout;
static volatile sig_atomic_t is_due = false;
static bool has_reported = false;	/* this transaction */
static int	nreported = -1;		/* locks, in this request */
static Oid	named[MAX_NAMED];	/* by the queries of this request */
static int	nnamed = 0;

/* No catalog can be read here, and the server's own locks on catalogs are about to be released. */
static void
send_progress(void)
{
	QdbNote		note = {.kind = QDB_NOTE_PROGRESS};
	QdbReaderProgress *progress = &note.progress;
	List	   *locked = debug_query_string != NULL ? qdb_list_locked_relations() : NIL;
	Oid		   *relations = palloc(list_length(locked) * sizeof(Oid));
	int			count = 0;
	ListCell   *cell;

	memset(progress, 0, sizeof(*progress));
	foreach(cell, locked)
	{
		if (count < MAX_LOCKS && lfirst_oid(cell) >= FirstNormalObjectId &&
			qdb_holds_lock(lfirst_oid(cell), AccessShareLock, false))
			relations[count++] = lfirst_oid(cell);
	}
	if (debug_query_string != NULL ? count == nreported : has_reported)
		return;
	if (debug_query_string != NULL)
	{
		int			limit = Min(pgstat_track_activity_query_size, MAX_QUERY_BYTES);

		progress->query.data = (const uint8 *) debug_query_string;
		progress->query.length = pg_mbcliplen(debug_query_string, strlen(debug_query_string), limit);
		nreported = count;
	}
	progress->relations = (QdbBytes) {(const uint8 *) relations, count * sizeof(Oid)};
	progress->position.lsn = GetCurrentReplayRecPtr(&progress->position.timeline);
	qdb_put_note_aside(&note, true);
	has_reported = true;
}

static void
on_interrupt(void)
{
	if (!is_due)
		return;
	is_due = false;
	if (!IsTransactionState())
		return;
	if (!qdb_in_router_work)
		send_progress();
	if (debug_query_string != NULL || !has_reported)
		enable_timeout_after(timeout, AGAIN_MS);
}

static void
on_timeout(void)
{
	is_due = true;
	qdb_interrupt_self();
}

static void
start_timer(void)
{
	if (!get_timeout_active(timeout))
		enable_timeout_after(timeout, FIRST_MS);
}

/* A block can also end between requests, when it moves to the primary. */
static void
on_transaction(XactEvent event, void *arg)
{
	has_reported = false;
}

void
qdb_watch_progress(void)
{
	qdb_router_follows = qdb_router_follows && qdb_handle_interrupts(on_interrupt);
	if (!qdb_router_follows)
		return;
	timeout = RegisterTimeout(USER_TIMEOUT, on_timeout);
	RegisterXactCallback(on_transaction, NULL);
}

static void
note_relation(Oid relation)
{
	for (int i = 0; i < nnamed; i++)
	{
		if (named[i] == relation)
			return;
	}
	if (nnamed < MAX_NAMED)
		named[nnamed++] = relation;
}

/* Called before the executor starts, at any depth. */
void
qdb_note_progress(const PlannedStmt *plan)
{
	ListCell   *cell;

	if (!qdb_router_follows)
		return;
	start_timer();
	foreach(cell, plan->rtable)
	{
		const RangeTblEntry *entry = lfirst(cell);

		if (entry->relid >= FirstNormalObjectId)
			note_relation(entry->relid);
	}
}

/* Called at the end of each request.  Outside a block, returns the OIDs that its queries have named. */
QdbBytes
qdb_finish_progress(char status)
{
	QdbBytes	relations = {(const uint8 *) named, status == 'I' ? nnamed * sizeof(Oid) : 0};

	if (!qdb_router_follows)
		return relations;
	nnamed = 0;
	nreported = -1;
	if (status == 'T' && !has_reported)
		start_timer();
	else if (get_timeout_active(timeout))
		disable_timeout(timeout, false);
	return relations;
}
