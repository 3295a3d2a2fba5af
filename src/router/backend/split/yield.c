/*-------------------------------------------------------------------------
 *
 * yield.c
 *		End the backend on a replica of a session with the route auto if replay waits for it.
 *
 * PostgreSQL would let replay wait for max_standby_streaming_delay, and all other sessions would lose the replica for
 * so long.  This session has the primary instead.  Replay does not say for whom it waits, so a backend looks for itself
 * while it has a transaction.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/xact.h"
#include "access/xlogrecovery.h"
#include "storage/bufmgr.h"
#include "storage/proc.h"
#include "utils/timeout.h"

#include "base/wal/holdup.h"
#include "server/interrupts.h"

#define CHECK_MS	100

/* A short query ends by itself within this time, and one backend's exit can make another's snapshot the oldest. */
#define RECHECK_MS	20

static void (*leave) (void);
static TimeoutId timeout;
static volatile sig_atomic_t is_due = false;
static bool was_in_the_way = false;
static XLogRecPtr last_record = InvalidXLogRecPtr;	/* that replay had begun at the end of the last request */

/* Replay waits for the end of each transaction that had an old snapshot when it began the current record. */
static bool
has_awaited_snapshot(void)
{
	if (!qdb_replay_awaits_snapshots())
		return false;
	if (TransactionIdIsValid(MyProc->xmin))
		return qdb_had_oldest_snapshot(MyProc->xmin);
	return GetCurrentReplayRecPtr(NULL) == last_record;
}

bool
qdb_holds_up_replay(void)
{
	return IsTransactionState() &&
		(qdb_holds_wanted_lock() || has_awaited_snapshot() || HoldingBufferPinThatDelaysRecovery());
}

static void
check_replay(void)
{
	bool		is_in_the_way;

	if (!is_due)
		return;
	is_due = false;
	is_in_the_way = qdb_holds_up_replay();
	if (is_in_the_way && was_in_the_way)
	{
		ereport(DEBUG1, (errmsg("leaving a transaction to the primary because replay is waiting for it")));
		leave();
	}
	was_in_the_way = is_in_the_way;
	if (IsTransactionOrTransactionBlock())
		enable_timeout_after(timeout, is_in_the_way || qdb_replay_awaits_snapshots() ? RECHECK_MS : CHECK_MS);
}

static void
on_timeout(void)
{
	is_due = true;
	qdb_interrupt_self();
}

void
qdb_set_up_yielding(void (*exit_reader) (void))
{
	leave = exit_reader;
	if (!qdb_handle_interrupts(check_replay))
		elog(ERROR, "this version of PostgreSQL does not allow a handler for interrupts");
	timeout = RegisterTimeout(USER_TIMEOUT, on_timeout);
}

/* The timer outlasts a transaction, so short ones rarely set it. */
void
qdb_yield_while_running(void)
{
	if (!get_timeout_active(timeout))
		enable_timeout_after(timeout, CHECK_MS);
}

void
qdb_yield_while_idle(XLogRecPtr record)
{
	last_record = record;
	qdb_yield_while_running();
}
