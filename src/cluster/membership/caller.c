/*-------------------------------------------------------------------------
 *
 * caller.c
 *		Let a session send its result before the restart that it has asked for.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "storage/procarray.h"
#include "utils/wait_event.h"

#include "cluster/membership/membership.h"
#include "server/process.h"

#define MIN_WAIT_US		(200 * 1000)

/* The session may go on with another statement. */
#define MAX_WAIT_US		(5 * 1000 * 1000)

bool
qdb_caller_has_answer(int pid, int64 answered_us)
{
	int64		waited_us = qdb_co.now_us - answered_us;
	const PGPROC *proc;

	if (waited_us < MIN_WAIT_US)
		return false;
	proc = BackendPidGetProc(pid);
	return proc == NULL || !qdb_is_session(proc) || proc->wait_event_info == WAIT_EVENT_CLIENT_READ || waited_us >= MAX_WAIT_US;
}
