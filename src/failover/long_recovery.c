/*-------------------------------------------------------------------------
 *
 * long_recovery.c
 *		Start the coordinator during a crash recovery that takes long.
 *
 * In a crash restart, the postmaster starts workers when recovery is consistent, or when it is told that they have
 * changed (postgres.md 116).  A voter has to take part before that (I33).  A short recovery keeps the processors.
 *
 * Process: startup.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlogrecovery.h"
#include "catalog/pg_control.h"
#include "miscadmin.h"
#include "storage/pmsignal.h"
#include "utils/timeout.h"

#include "base/settings/limit_change.h"
#include "failover/failover.h"
#include "server/hooks.h"

#define SHORT_MS	500
#define SHORT_BYTES (4 * 1024 * 1024)

static const RmgrData *next_rmgr;

static void
request_workers(void)
{
	SendPostmasterSignal(PMSIGNAL_BACKGROUND_WORKER_CHANGE);
}

/* The timer does not fire while this process hangs, so a recovery that is known to be long does not rely on it. */
static void
begin_redo(void)
{
	if (IsUnderPostmaster && qdb_shared->member)
	{
		if (qdb_control_file()->minRecoveryPoint > GetXLogReplayRecPtr(NULL) + SHORT_BYTES)
			request_workers();
		enable_timeout_after(RegisterTimeout(USER_TIMEOUT, request_workers), SHORT_MS);
	}
	if (next_rmgr->rm_startup != NULL)
		next_rmgr->rm_startup();
}

void
qdb_install_long_recovery(void)
{
	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_XLOG_ID, &(RmgrData) {.rm_startup = begin_redo});
}
