/*-------------------------------------------------------------------------
 *
 * owned.c
 *		The settings of PostgreSQL that a member owns.
 *
 * One table serves the start of a member, the adoption of a running server, the refusal of
 * ALTER SYSTEM, and leaving.  The values have the source OVERRIDE, so neither a reload nor
 * the command line changes them, and no configuration file contains them.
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

/* How soon recovery looks for WAL again.  Subscriptions keep wal_retrieve_retry_interval. */
#define RECOVERY_RETRY_MS	100

#define KEEP_WAL			"1GB"

/* value NULL: refused in ALTER SYSTEM, not overridden. */
static const QdbServerSetting owned_settings[] = {
	{"primary_conninfo", "quantadb=member"},	/* where to is in shared
												 * memory */
	{"primary_slot_name", ""},
	{"restore_command", ""},	/* I2: no WAL past our stream */
	{"recovery_end_command", ""},
	{"promote_trigger_file", "",.until = 15},
	{"sync_replication_slots", "off",.since = 17},	/* connects with
													 * primary_conninfo */
	{"synchronized_standby_slots", "",.since = 17}, /* ours is never held: who
													 * waited for it would
													 * wait for ever */
	{"idle_replication_slot_timeout", "0",.since = 18}, /* ours is never held */
	{"recovery_target", ""},	/* see override_setting for all five */
	{"recovery_target_lsn", ""},
	{"recovery_target_name", ""},
	{"recovery_target_time", ""},
	{"recovery_target_xid", ""},
	{"archive_library", NULL},	/* ours comes first, see wal/archive.c */
	{"recovery_target_action", NULL},
	{"recovery_target_inclusive", NULL},
	{"recovery_target_timeline", "latest"},
	{"synchronous_standby_names", QDB_SYNC_STANDBY_NAMES},
	{"restart_after_crash", "on"},
	{"wal_log_hints", "on"},
	{"fsync", "on"},			/* I3: an ack says that it is on the disk */
	{"full_page_writes", "on"},
	{"hot_standby", "on"},
	{"recovery_init_sync_method", "syncfs"},
	{"recovery_min_apply_delay", "0"},
	{"wal_receiver_create_temp_slot", "off"},
	{"wal_receiver_status_interval", "1s"},
};

/* What this process had before; value NULL: the setting was not overridden. */
static struct
{
	char	   *value;
	GucSource	source;
}			before[lengthof(owned_settings)];

static int	configured_retry_ms = 0;

/*
 * To empty one recovery target while another one is set is an error in PostgreSQL, and only one
 * can be set, so one that is empty already is left alone.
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
hasten_recovery(void)
{
	if (configured_retry_ms == 0)
	{
		configured_retry_ms = wal_retrieve_retry_interval;
		qdb_move_int_setting(qdb_find_setting("wal_retrieve_retry_interval"), &configured_retry_ms);
		RegisterXactCallback(restore_retry_interval, NULL);
	}
	wal_retrieve_retry_interval = Min(configured_retry_ms, RECOVERY_RETRY_MS);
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

	/* For nodes that are no members yet, unless it is configured. */
	if (wal_keep_size_mb == 0)
		SetConfigOption("wal_keep_size", KEEP_WAL, PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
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
	hasten_recovery();

	/*
	 * Only the primary archives (core/archive.h).  With "always" a replica
	 * would keep all that it receives until it is archived there.
	 */
	if (XLogArchiveMode == ARCHIVE_MODE_ALWAYS)
		SetConfigOption("archive_mode", "on", PGC_POSTMASTER, PGC_S_OVERRIDE);
}

bool
qdb_disown_settings(void)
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
	if (qdb_find_setting("wal_keep_size")->source == PGC_S_DYNAMIC_DEFAULT)
		SetConfigOption("wal_keep_size", "0", PGC_POSTMASTER, PGC_S_DYNAMIC_DEFAULT);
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
