/*-------------------------------------------------------------------------
 *
 * owned.c
 *		PostgreSQL settings that a member overrides.
 *
 * One table is used for starting a member, adopting a running server, refusing
 * ALTER SYSTEM, and leaving.  The values have the source OVERRIDE, so neither
 * a reload nor the command line changes them, and no configuration file
 * contains them.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/settings.h"
#include "utils/memutils.h"

/*
 * Interval at which recovery retries reading WAL.  Subscriptions keep using
 * wal_retrieve_retry_interval.
 */
#define RECOVERY_RETRY_MS	100

#define KEEP_WAL_MB			1024

/* A setting with a NULL value is refused in ALTER SYSTEM but not overridden. */
static const QdbServerSetting owned_settings[] = {
	{"primary_conninfo", "quantadb=member"},	/* the real target is in
												 * shared memory */
	{"primary_slot_name", ""},
	{"restore_command", ""},	/* I2: no WAL past our stream */
	{"recovery_end_command", ""},
	{"promote_trigger_file", "",.until = 15},
	{"sync_replication_slots", "off",.since = 17},	/* connects with
													 * primary_conninfo */
	{"synchronized_standby_slots", "",.since = 17}, /* our slot is never
													 * acquired, so a wait for
													 * it would not end */
	{"idle_replication_slot_timeout", "0",.since = 18}, /* our slot is never
														 * acquired */
	{"recovery_target", ""},	/* see override_setting for all five */
	{"recovery_target_lsn", ""},
	{"recovery_target_name", ""},
	{"recovery_target_time", ""},
	{"recovery_target_xid", ""},
	{"archive_library", NULL},	/* our module wraps it, see wal/archive.c */
	{"recovery_target_action", NULL},
	{"recovery_target_inclusive", NULL},
	{"recovery_target_timeline", "latest"},
	{"synchronous_standby_names", QDB_SYNC_STANDBY_NAMES},
	{"restart_after_crash", "on"},
	{"wal_log_hints", "on"},
	{"fsync", "on"},			/* I3: acknowledged WAL must be on disk */
	{"full_page_writes", "on"},
	{"hot_standby", "on"},
	{"recovery_init_sync_method", "syncfs"},
	{"recovery_min_apply_delay", "0"},
	{"wal_receiver_create_temp_slot", "off"},
	{"wal_receiver_status_interval", "1s"},
};

/* This process's original values.  value is NULL if the setting was not overridden. */
static struct
{
	char	   *value;
	GucSource	source;
}			before[lengthof(owned_settings)];

static int	configured_retry_ms = 0;

/*
 * PostgreSQL allows only one recovery target, and throws an error if one is
 * cleared while another is set.  So a target that is already empty is left
 * alone.
 */
static void
override_setting(int i)
{
	const QdbServerSetting *owned = &owned_settings[i];
	struct config_generic *setting = qdb_find_setting(owned->name);
	const char *current = qdb_setting_text(setting, NULL);

	if (setting->source == PGC_S_OVERRIDE || (*owned->value == '\0' && *current == '\0' && setting->context == PGC_POSTMASTER))
		return;
	before[i].value = MemoryContextStrdup(TopMemoryContext, current);
	before[i].source = setting->source;
	SetConfigOption(owned->name, owned->value, PGC_POSTMASTER, PGC_S_OVERRIDE);
}

/* The launcher and the apply workers share the variable with the startup process, which runs no transactions. */
static void
restore_retry_interval(XactEvent event, void *arg)
{
	wal_retrieve_retry_interval = configured_retry_ms;
}

static void
shorten_recovery_retry(void)
{
	if (configured_retry_ms == 0)
	{
		configured_retry_ms = wal_retrieve_retry_interval;
		qdb_move_int_setting(qdb_find_setting("wal_retrieve_retry_interval"), &configured_retry_ms);
		RegisterXactCallback(restore_retry_interval, NULL);
	}
	wal_retrieve_retry_interval = Min(configured_retry_ms, RECOVERY_RETRY_MS);
}

/* A reload resets a parameter to its built-in default, so that has to change too. */
static void
set_default_keep_size(int megabytes)
{
	struct config_generic *setting = qdb_find_setting("wal_keep_size");

	qdb_set_int_default(setting, megabytes);
	if (setting->source <= PGC_S_DYNAMIC_DEFAULT)
		SetConfigOption(setting->name, psprintf("%d", megabytes), PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
}

void
qdb_own_reloadable_settings(void)
{
	for (int i = 0; i < lengthof(owned_settings); i++)
	{
		if (owned_settings[i].value != NULL && qdb_server_has(&owned_settings[i]) &&
			qdb_find_setting(owned_settings[i].name)->context != PGC_POSTMASTER)
			override_setting(i);
	}

	/*
	 * Retain WAL for nodes that have not joined yet, unless the user has
	 * configured it.
	 */
	set_default_keep_size(KEEP_WAL_MB);
}

void
qdb_own_settings(void)
{
	if (max_wal_senders == 0)
		ereport(FATAL,
				(errcode(ERRCODE_CONFIG_FILE_ERROR),
				 errmsg("[cluster] max_wal_senders must not be 0 on a member: commits would not wait for a quorum"),
				 errhint("Remove max_wal_senders from the configuration.")));
	if (wal_level < WAL_LEVEL_REPLICA)
		ereport(FATAL,
				(errcode(ERRCODE_CONFIG_FILE_ERROR),
				 errmsg("[cluster] wal_level must be \"replica\" or \"logical\" on a member"),
				 errhint("Remove wal_level from the configuration.")));

	qdb_own_reloadable_settings();
	for (int i = 0; i < lengthof(owned_settings); i++)
	{
		if (owned_settings[i].value != NULL && qdb_server_has(&owned_settings[i]))
			override_setting(i);
	}
	shorten_recovery_retry();

	/*
	 * Only the primary archives (core/wal/archive.h).  With "always" a replica
	 * would keep all that it receives until it is archived there.
	 */
	if (XLogArchiveMode == ARCHIVE_MODE_ALWAYS)
		SetConfigOption("archive_mode", "on", PGC_POSTMASTER, PGC_S_OVERRIDE);
}

bool
qdb_restore_settings(void)
{
	bool		found = false;

	for (int i = 0; i < lengthof(owned_settings); i++)
	{
		struct config_generic *setting = before[i].value != NULL ? qdb_find_setting(owned_settings[i].name) : NULL;

		if (setting == NULL || setting->context == PGC_POSTMASTER)
			continue;
		setting->source = setting->reset_source = PGC_S_DEFAULT;
		(void) set_config_option(setting->name, before[i].value, PGC_POSTMASTER, before[i].source, GUC_ACTION_SET, true, LOG, false);
		before[i].value = NULL;
		found = true;
	}
	if (!found)
		return false;
	set_default_keep_size(0);
	if (configured_retry_ms != 0)
		wal_retrieve_retry_interval = configured_retry_ms;
	return true;
}

bool
qdb_is_owned_setting(const char *name)
{
	for (int i = 0; i < lengthof(owned_settings); i++)
		if (pg_strcasecmp(owned_settings[i].name, name) == 0)
			return true;
	return false;
}
