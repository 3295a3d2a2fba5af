/*-------------------------------------------------------------------------
 *
 * sync_guard.c
 *		Protect the settings that make commits wait for a quorum.
 *
 * A member's settings have the source OVERRIDE (owned.c).  An idle process of
 * an adopted server can miss the override if the files are replaced before it
 * reloads, and a reload must never release a waiting commit as if a quorum had
 * confirmed it.  The postmaster therefore installs check hooks on these
 * settings that replace any value with the one a member needs.
 *
 * Similar hooks keep a reload from reporting a pending restart for a setting
 * that was raised or overridden at startup, and would be again at the next.
 *
 * qdb_why_commits_do_not_wait() examines the values in effect, to catch what
 * no check hook sees.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/twophase.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/lock.h"

#include "base/base.h"
#include "server/settings.h"
#include "server/slots.h"

static GucStringCheckHook check_standby_names = NULL;

/* The logging collector also reloads settings, but has detached from shared memory. */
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

/* Was the setting overridden at startup, and does the new value come from a file? */
static bool
is_overridden(const char *name, GucSource source)
{
	return source <= PGC_S_FILE && qdb_find_setting(name)->source == PGC_S_OVERRIDE &&
		(MyBackendType == B_LOGGER || is_member());
}

/* A check hook is not told which setting it checks, so each has its own function. */
#define KEEP_RAISED(name, variable) \
	static GucIntCheckHook next_##name; \
	static bool \
	keep_##name(int *newval, void **extra, GucSource source) \
	{ \
		if (is_overridden(#name, source)) \
			*newval = Max(*newval, variable); \
		return next_##name == NULL || next_##name(newval, extra, source); \
	} \
	extern int no_such_variable

#define KEEP_EMPTY(name) \
	static GucStringCheckHook next_##name; \
	static bool \
	keep_##name(char **newval, void **extra, GucSource source) \
	{ \
		if (*newval != NULL && is_overridden(#name, source)) \
			**newval = '\0'; \
		return next_##name == NULL || next_##name(newval, extra, source); \
	} \
	extern int no_such_variable

#define INSTALL(name, type) \
	(next_##name = qdb_check_hook(qdb_find_setting(#name), type), \
	 qdb_check_hook(qdb_find_setting(#name), type) = keep_##name)

KEEP_RAISED(max_wal_senders, max_wal_senders);
KEEP_RAISED(max_replication_slots, max_replication_slots);
KEEP_RAISED(max_active_replication_origins, qdb_max_origins);
KEEP_RAISED(max_connections, MaxConnections);
KEEP_RAISED(max_worker_processes, max_worker_processes);
KEEP_RAISED(max_prepared_transactions, max_prepared_xacts);
KEEP_RAISED(max_locks_per_transaction, max_locks_per_xact);
KEEP_EMPTY(recovery_target);
KEEP_EMPTY(recovery_target_lsn);
KEEP_EMPTY(recovery_target_name);
KEEP_EMPTY(recovery_target_time);
KEEP_EMPTY(recovery_target_xid);

static GucEnumCheckHook next_wal_level;

/* "minimal" remains a pending change, because a member refuses to start with it. */
static bool
keep_wal_level(int *newval, void **extra, GucSource source)
{
	if (*newval == WAL_LEVEL_REPLICA && is_overridden("wal_level", source))
		*newval = wal_level;
	return next_wal_level == NULL || next_wal_level(newval, extra, source);
}

static bool
keep_hint_logging(bool *newval, void **extra, GucSource source)
{
	*newval |= is_overridden("wal_log_hints", source);
	return true;
}

/* It is on for members with data and off for a witness. */
static bool
keep_hot_standby(bool *newval, void **extra, GucSource source)
{
	if (is_overridden("hot_standby", source))
		*newval = EnableHotStandby;
	return true;
}

static bool
keep_archive_mode(int *newval, void **extra, GucSource source)
{
	if (*newval == ARCHIVE_MODE_ALWAYS && is_overridden("archive_mode", source))
		*newval = ARCHIVE_MODE_ON;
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
	qdb_check_hook(qdb_find_setting("wal_log_hints"), bool) = keep_hint_logging;
	qdb_check_hook(qdb_find_setting("hot_standby"), bool) = keep_hot_standby;
	qdb_check_hook(qdb_find_setting("archive_mode"), enum) = keep_archive_mode;
	INSTALL(max_wal_senders, int);
	INSTALL(max_replication_slots, int);
	if (GetConfigOption("max_active_replication_origins", true, false) != NULL)
		INSTALL(max_active_replication_origins, int);
	INSTALL(max_connections, int);
	INSTALL(max_worker_processes, int);
	INSTALL(max_prepared_transactions, int);
	INSTALL(max_locks_per_transaction, int);
	INSTALL(recovery_target, string);
	INSTALL(recovery_target_lsn, string);
	INSTALL(recovery_target_name, string);
	INSTALL(recovery_target_time, string);
	INSTALL(recovery_target_xid, string);
	INSTALL(wal_level, enum);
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
	 * Read the flags like SyncRepWaitForLSN: without a lock, and trusting
	 * them only after the checkpointer has initialized them.
	 */
	int			status = ((volatile WalSndCtlData *) WalSndCtl)->sync_standbys_status;

	if (max_wal_senders == 0)
		return "\"max_wal_senders\" is 0";
	if ((status & (SYNC_STANDBY_INIT | SYNC_STANDBY_DEFINED)) == SYNC_STANDBY_INIT)
		return "\"synchronous_standby_names\" does not have the value that a member requires";
	if (!enableFsync)
		return "\"fsync\" is off";
	return fullPageWrites ? NULL : "\"full_page_writes\" is off";
}
