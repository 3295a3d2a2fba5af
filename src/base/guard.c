/*-------------------------------------------------------------------------
 *
 * guard.c
 *		What makes commits wait stays in force while a member runs.
 *
 * A member that was started as one has its settings with source OVERRIDE, and nothing
 * changes them.  The one that quantadb_init has adopted has them from a file until its next
 * start, and files are replaced: a reload would then wake each waiting commit as if
 * it were on a quorum.  So the postmaster puts a check of ours in front of these settings
 * before it forks anybody.  Whatever any process reads for them, from whatever source, becomes
 * the value that a member needs.
 *
 * qdb_commits_wait looks at what is really in force, for what no check can see.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"

#include "base/base.h"
#include "base/guard.h"
#include "server/settings.h"

static GucStringCheckHook check_standby_names = NULL;

/* The logging collector reads settings too, and has given the shared memory up. */
static bool
is_member(void)
{
	return MyBackendType != B_LOGGER && qdb_shared != NULL && qdb_shared->member;
}

static bool
keep_standby_names(char **newval, void **extra, GucSource source)
{
	if (is_member() && (*newval == NULL || strcmp(*newval, QDB_SYNC_STANDBY_NAMES) != 0))
	{
		char	   *owned = qdb_guc_malloc(sizeof(QDB_SYNC_STANDBY_NAMES));

		if (owned == NULL)
			return false;		/* the old value stays */
		strcpy(owned, QDB_SYNC_STANDBY_NAMES);
		qdb_guc_free(*newval);
		*newval = owned;
	}
	return check_standby_names == NULL || check_standby_names(newval, extra, source);
}

static bool
keep_on(bool *newval, void **extra, GucSource source)
{
	*newval |= is_member();
	return true;
}

void
qdb_guard_settings(void)
{
	static const char *const switches[] = {"fsync", "full_page_writes", "restart_after_crash"};
	struct config_generic *names = qdb_find_setting("synchronous_standby_names");

	check_standby_names = qdb_check_hook(names, string);
	qdb_check_hook(names, string) = keep_standby_names;
	for (int i = 0; i < lengthof(switches); i++)
		qdb_check_hook(qdb_find_setting(switches[i]), bool) = keep_on;
}

bool
qdb_is_on_command_line(const char *name)
{
	return qdb_find_setting(name)->source > PGC_S_FILE;
}

const char *
qdb_why_commits_do_not_wait(void)
{
	/*
	 * As SyncRepWaitForLSN looks: without a lock, and not before the
	 * checkpointer has said it.
	 */
	int			status = ((volatile WalSndCtlData *) WalSndCtl)->sync_standbys_status;

	if (max_wal_senders == 0)
		return "\"max_wal_senders\" is 0";
	if ((status & (SYNC_STANDBY_INIT | SYNC_STANDBY_DEFINED)) == SYNC_STANDBY_INIT)
		return "\"synchronous_standby_names\" is not what a member needs";
	if (!enableFsync)
		return "\"fsync\" is off";
	return fullPageWrites ? NULL : "\"full_page_writes\" is off";
}
