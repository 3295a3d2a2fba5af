/*-------------------------------------------------------------------------
 *
 * linger.c
 *		Keep the locks of a transaction that leaves this server to be replayed.
 *
 * A primary that steps down ends its sessions one at a time.  If such a transaction aborted here, a session
 * that waits for one of its locks could still complete a statement, and so notice its absence.  The backend
 * therefore stays until the server restarts.  It aborts only if the server accepts writes again or shuts down
 * normally, and its abort record then prevents the replay.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include <unistd.h>

#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"

#define POLL_US		(10 * 1000)

/* The router has a transcript of the current transaction, and that includes writes. */
static bool may_be_replayed = false;

bool
qdb_must_linger(void)
{
	return may_be_replayed;
}

static bool
is_stepping_down(void)
{
	return qdb_server_is_stopping() ? qdb_coordinator_is_alive() : !qdb_may_write();
}

/* Called before the transaction aborts because the session leaves.  Safe within error reporting. */
void
qdb_linger(void)
{
	Oid			role = MyProc->roleId;

	if (!may_be_replayed)
		return;

	/* The demotion must not wait for this process as it does for sessions. */
	MyProc->roleId = InvalidOid;
	while (PostmasterIsAliveInternal() && is_stepping_down())
		pg_usleep(POLL_US);
	if (!PostmasterIsAliveInternal())
		_exit(2);
	MyProc->roleId = role;
}

static void
linger_at_exit(int code, Datum arg)
{
	qdb_linger();
}

/* Must not raise an error if "replayable" is false.  The callback runs before that of PostgreSQL, which aborts. */
void
qdb_set_linger(bool replayable)
{
	static bool registered = false;

	if (replayable && !registered)
		before_shmem_exit(linger_at_exit, 0);
	registered |= replayable;
	may_be_replayed = replayable;
}
