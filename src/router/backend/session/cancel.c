/*-------------------------------------------------------------------------
 *
 * cancel.c
 *		Keep a cancel request that arrives during a move for the client's own request.
 *
 * The router sends that request right behind the session's state, and cannot know when it begins.  Until then
 * PostgreSQL would ignore a cancel request, or end the restoration of a prepared statement with it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include <signal.h>

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/timeout.h"

static bool keeping = false;
static volatile sig_atomic_t kept = false;

/* The timeouts use the same signal.  A replay holds locks, so it is abandoned at once. */
static void
handle_cancel(SIGNAL_ARGS)
{
	bool		is_timeout = get_timeout_indicator(LOCK_TIMEOUT, false) ||
		get_timeout_indicator(STATEMENT_TIMEOUT, false);

	kept |= !is_timeout;
	if ((is_timeout || qdb_is_replaying()) && !proc_exit_inprogress)
	{
		QueryCancelPending = InterruptPending = true;
		SetLatch(MyLatch);
	}
}

/* Called before the router can learn that this backend is ready. */
void
qdb_begin_keeping_cancel(void)
{
	keeping = true;
	pqsignal(SIGINT, handle_cancel);
}

/* Called when the move is complete. */
void
qdb_end_keeping_cancel(void)
{
	pqsignal(SIGINT, StatementCancelHandler);
	keeping = false;
}

/* For a cancel request that the router has received before it sent us the request. */
void
qdb_keep_cancel(void)
{
	kept = true;
}

bool
qdb_has_kept_cancel(void)
{
	return kept;
}

/* Called before a statement is analyzed or executed.  If a BEGIN failed, the next statement would commit by itself. */
void
qdb_check_kept_cancel(void)
{
	if (!kept || keeping)
		return;
	kept = false;
	ereport(ERROR, (errcode(ERRCODE_QUERY_CANCELED), errmsg("canceling statement due to user request")));
}

/* Called at the end of each request of the client. */
void
qdb_forget_kept_cancel(void)
{
	kept = false;
}
