/*-------------------------------------------------------------------------
 *
 * writer.c
 *		Make a writer wait while its WAL is beyond the allowed position.
 *
 * A writer waits before a statement, before its commit, and within a statement when the coordinator
 * interrupts it.  All of these precede the commit record, so the wait can be canceled, and does not depend
 * on synchronous_commit.  A writer waits only for its own WAL, so writers continue in the order of that.
 *
 * The wait can hold heavyweight locks.  It cannot deadlock with replay, because the coordinator releases all
 * writers if replay stops, and because the limit lapses if the coordinator does not renew it.  Voters
 * receive WAL whatever their replay does.
 *
 *-------------------------------------------------------------------------
 */
#include "backlog/backlog.h"

#include "access/parallel.h"
#include "access/xlog.h"
#include "datatype/timestamp.h"
#include "executor/instrument.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "tcop/tcopprot.h"
#include "utils/wait_event.h"

#include "core/backlog/throttle.h"
#include "core/wal/lead.h"
#include "server/hooks.h"
#include "server/interrupts.h"
#include "server/wait_event.h"

#define NAP_US			(10 * 1000)
#define LAPSE_US		(2 * 1000 * 1000)

static ExecutorStart_hook_type next_start;
static ProcessUtility_hook_type next_utility;

/* The later steps of a commit block the signals that cancel a wait. */
static bool committing = false;

/* WAL that is not slowed can be far ahead of the allowed position, so a wait for one position is limited. */
static XLogRecPtr awaited = InvalidXLogRecPtr;
static int64 awaited_us = 0;

/* What this process had written when its last transaction ended. */
static uint64 earlier_bytes = 0;

static bool
outruns_replay(void)
{
	XLogRecPtr	allowed = pg_atomic_read_u64(&qdb_shared_backlog->allowed);

	return allowed != InvalidXLogRecPtr && XactLastRecEnd > allowed && qdb_is_writer(MyProc) && !IsParallelWorker() &&
		(XactLastRecEnd != awaited || awaited_us < QDB_THROTTLE_PATIENCE_S * USECS_PER_SEC);
}

/* Much WAL can also come from a concurrent index build, a parallel worker, or a scan that sets hint bits. */
static bool
outruns_voters(void)
{
	if (XactLastRecEnd <= pg_atomic_read_u64(&qdb_shared_backlog->lead_allowed))
		return false;
	return qdb_is_writer(MyProc) || (XactLastRecEnd > pg_atomic_read_u64(&qdb_shared_backlog->bulk_allowed) &&
									 pgWalUsage.wal_bytes - earlier_bytes >= QDB_BULK_BYTES);
}

static bool
must_wait(void)
{
	return (outruns_voters() || outruns_replay()) && !committing &&
		qdb_now_us() - (int64) pg_atomic_read_u64(&qdb_shared_backlog->renewed_us) < LAPSE_US;
}

/*
 * Also returns if an interrupt is pending.  This can run within another wait, so it restores the wait event,
 * and leaves the latch alone.
 */
static void
nap(void)
{
	uint32		outer_event = *my_wait_event_info;
	int64		began_us = qdb_now_us();

	if (XactLastRecEnd != awaited)
		awaited_us = 0;
	awaited = XactLastRecEnd;

	/* Standbys cannot receive what the WAL writer has not flushed. */
	XLogSetAsyncXactLSN(XactLastRecEnd);
	pgstat_report_wait_start(qdb_wait_event(QDB_WAIT_BACKLOG));
	while (!InterruptPending && must_wait())
	{
		int64		now_us;

		if (outruns_voters())
			pg_atomic_write_u64(&qdb_shared_backlog->held_us, began_us);
		pg_usleep(NAP_US);
		now_us = qdb_now_us();
		pg_atomic_fetch_add_u64(&qdb_shared_backlog->waited_us, now_us - began_us);
		awaited_us += now_us - began_us;
		began_us = now_us;
	}
	pgstat_report_wait_start(outer_event);
}

/* An idle session must stay able to read a ROLLBACK. */
static void
on_interrupt(void)
{
	if ((MyBackendType != B_BACKEND || debug_query_string != NULL) && must_wait())
		nap();
}

/* QuantaDB's own workers write little, and some of them watch whether commits complete. */
static bool
is_exempt(void)
{
	return MyBgworkerEntry != NULL && strcmp(MyBgworkerEntry->bgw_library_name, "quantadb") == 0;
}

/* The handler is installed without a limit too, so that a new limit slows the statements that already run. */
static void
wait_for_successors(void)
{
	static bool tried = false;

	if ((tried && qdb_max_failover_ms == 0 && !outruns_voters()) || !IsUnderPostmaster ||
		!INTERRUPTS_CAN_BE_PROCESSED())
		return;
	tried = true;
	if (is_exempt())
		return;

	/* Naming the event can raise an error, which the handler must not. */
	(void) qdb_wait_event(QDB_WAIT_BACKLOG);
	if (!qdb_handle_interrupts(on_interrupt) && qdb_max_failover_ms != 0)
		ereport(ERROR, (errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
						errmsg("quantadb.max_failover_time is not supported by this version of PostgreSQL")));
	while (must_wait())
	{
		nap();
		CHECK_FOR_INTERRUPTS();
	}
}

static void
executor_start(QueryDesc *query, int eflags)
{
	wait_for_successors();
	next_start(query, eflags);
}

static void
process_utility(PlannedStmt *pstmt, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	if (!IsA(pstmt->utilityStmt, TransactionStmt))
		wait_for_successors();
	next_utility(pstmt, text, read_only_tree, context, params, environment, dest, completion);
}

/* Autovacuum and apply workers run no statements, and get their handler at their first commit. */
static void
on_transaction(XactEvent event, void *arg)
{
	bool		begins = event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE;

	if (begins)
		wait_for_successors();
	else
		earlier_bytes = pgWalUsage.wal_bytes;
	committing = begins;
}

void
qdb_install_writer_waits(void)
{
	qdb_wrap_executor_start(QDB_LAYER_BACKLOG, executor_start, &next_start);
	qdb_wrap_utility(QDB_LAYER_BACKLOG, process_utility, &next_utility);
	qdb_add_transaction_callback(QDB_LAYER_BACKLOG, on_transaction);
}
