/*-------------------------------------------------------------------------
 *
 * leave.c
 *		quantadb_leave(): turn a member into an ordinary server.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xlog.h"
#include "catalog/pg_subscription.h"
#include "lib/stringinfo.h"
#include "server/settings.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"

#include "api/sql.h"
#include "base/bootstrap.h"
#include "base/datadir/durable_file.h"
#include "base/datadir/file.h"
#include "base/standby_wait.h"

#define LEAVE_TIMEOUT_MS		60000

/* This empty file tells quantadb-backup that a removed member has remained a standby, and may continue the archive. */
#define FOLLOWS_PATH			QDB_DIR "/follows"

PG_FUNCTION_INFO_V1(qdb_sql_leave);

/*
 * Settings that quantadb_init() of 0.2.0 and earlier wrote to
 * postgresql.auto.conf.  Those releases set quantadb.adopted to a number.
 */
static const QdbServerSetting formerly_adopted[] = {
	{"synchronous_standby_names", QDB_SYNC_STANDBY_NAMES},
	{"wal_retrieve_retry_interval", "100ms"},
	{"wal_keep_size", "1GB"},
	{"fsync", "on"},
	{"full_page_writes", "on"},
	{"restart_after_crash", "on"},
	{"idle_replication_slot_timeout", "0"},
};

typedef struct Leave
{
	QdbRequest	request;
	bool		stop_archiving;
	bool		stop_subscriptions;
	const char *standby_names;	/* new values, or NULL */
	const char *primary_conninfo;
	const char *primary_slot_name;
	ConfigVariable *original;	/* postgresql.auto.conf before the call */
	List	   *changed;		/* names of the settings changed since */
} Leave;

/* Returns NULL if postgresql.auto.conf did not have the setting. */
static const char *
original_value(const Leave *leave, const char *name)
{
	const char *value = NULL;

	for (const ConfigVariable *item = leave->original; item != NULL; item = item->next)
	{
		if (pg_strcasecmp(item->name, name) == 0)
			value = item->value;
	}
	return value;
}

static void
change_setting(Leave *leave, const char *name, const char *value)
{
	qdb_alter_system(name, value);
	leave->changed = lappend(leave->changed, pstrdup(name));
}

static void
reset_adopted_settings(Leave *leave)
{
	const char *adopted = GetConfigOption("quantadb.adopted", false, false);
	bool		by_older_release = adopted[0] != '\0' && strcmp(adopted, "on") != 0;

	for (int i = 0; by_older_release && i < lengthof(formerly_adopted); i++)
	{
		const char *value = original_value(leave, formerly_adopted[i].name);

		if (value != NULL && strcmp(value, formerly_adopted[i].value) == 0)
			change_setting(leave, formerly_adopted[i].name, NULL);
	}
	change_setting(leave, "quantadb.adopted", NULL);
}

static bool
has_subscriptions(void)
{
	Relation	catalog = table_open(SubscriptionRelationId, AccessShareLock);
	TableScanDesc scan = table_beginscan_catalog(catalog, 0, NULL);
	bool		found = heap_getnext(scan, ForwardScanDirection) != NULL;

	table_endscan(scan);
	table_close(catalog, AccessShareLock);
	return found;
}

static void
warn_turned_off(const char *name, const char *value, const char *what)
{
	ereport(WARNING,
			(errmsg("turned off %s on this server to avoid conflicts with the cluster", what),
			 errdetail("\"%s\" was set to %s with ALTER SYSTEM.", name, value),
			 errhint("When this server can no longer conflict with the cluster, restore the setting and restart the server.")));
}

static void
warn_about_changes(const Leave *leave)
{
	if (leave->stop_archiving)
		warn_turned_off("archive_mode", "off", "archiving");
	if (leave->stop_subscriptions)
		warn_turned_off("max_logical_replication_workers", "0", "subscriptions");
}

/*
 * Error cleanup: restore postgresql.auto.conf.  If the coordinator took the
 * request and did not refuse it, the server may still leave, and then needs
 * the changes.
 */
static void
undo_changes(int code, Datum arg)
{
	const Leave *leave = (const Leave *) DatumGetPointer(arg);
	ListCell   *cell;

	if (leave->request.ok || leave->request.state == QDB_REQUEST_ABANDONED)
	{
		warn_about_changes(leave);
		return;
	}

	/* A failed ALTER SYSTEM still holds AutoFileLock. */
	LWLockReleaseAll();
	HOLD_INTERRUPTS();
	foreach(cell, leave->changed)
	{
		const char *name = lfirst(cell);

		qdb_alter_system(name, original_value(leave, name));
	}
	RESUME_INTERRUPTS();
}

static void
note_following(bool follows)
{
	if (!follows)
		qdb_discard_file(FOLLOWS_PATH);
	else if (!qdb_write_file(FOLLOWS_PATH, "", 0))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not write file \"%s\"", FOLLOWS_PATH),
				 errhint("See the server log for details.")));
}

/*
 * The server restarts its processes right after the request is granted, so
 * the settings must be written first.
 */
static void
request_leave(Leave *leave, bool may_leave)
{
	ConfigVariable *tail = NULL;

	(void) ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, ERROR, &leave->original, &tail);
	note_following(leave->primary_conninfo != NULL);
	leave->request.kind = QDB_REQ_LEAVE;
	PG_ENSURE_ERROR_CLEANUP(undo_changes, PointerGetDatum(leave));
	{
		if (leave->stop_archiving)
			change_setting(leave, "archive_mode", "off");
		if (leave->stop_subscriptions)
			change_setting(leave, "max_logical_replication_workers", "0");
		if (may_leave && qdb_may_alter_system())
			reset_adopted_settings(leave);
		if (leave->standby_names != NULL)
			change_setting(leave, "synchronous_standby_names", leave->standby_names);
		if (leave->primary_conninfo != NULL)
		{
			change_setting(leave, "primary_conninfo", leave->primary_conninfo);
			change_setting(leave, "primary_slot_name", leave->primary_slot_name);
		}
		qdb_run_request(&leave->request, LEAVE_TIMEOUT_MS, "leave the cluster");
	}
	PG_END_ENSURE_ERROR_CLEANUP(undo_changes, PointerGetDatum(leave));
}

static void
report_discarded_settings(const QdbState *state)
{
	QdbState   *fresh = palloc(sizeof(QdbState));
	StringInfoData changed;

	qdb_state_init(fresh);
	initStringInfo(&changed);
	for (int i = 0; i < QDB_NSETTINGS; i++)
	{
		const char *value = qdb_show_setting(&state->settings, &qdb_cluster_settings[i]);
		const char *usual = qdb_show_setting(&fresh->settings, &qdb_cluster_settings[i]);

		if (value != NULL && (usual == NULL || strcmp(value, usual) != 0))
			appendStringInfo(&changed, "%s%s = %s", changed.len > 0 ? ", " : "", qdb_cluster_settings[i].name, value);
	}
	ereport(NOTICE,
			(errmsg("the cluster's settings, webhooks and API tokens are discarded"),
			 changed.len > 0 ? errdetail("These settings had nondefault values: %s.", changed.data) : 0,
			 XLogArchivingActive() ? errhint("After pg_upgrade, use a new, empty WAL archive.") : 0));
}

/* The parameter is missing in a build without backups. */
static void
report_end_of_backups(void)
{
	const char *command = GetConfigOption("quantadb.backup_command", true, false);

	if (command != NULL && command[0] != '\0')
		ereport(WARNING,
				(errmsg("scheduled backups end with the cluster"),
				 errdetail("An ordinary server keeps its archive settings, but takes no backups, and so expires no archived WAL."),
				 errhint("Have cron or a timer run the command of \"quantadb.backup_command\" in the data directory.")));
}

void
qdb_check_leave(void)
{
	qdb_require_superuser("leave the cluster");
	qdb_require_member();
	if (qdb_listed_voters()->n > 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot leave the cluster while \"quantadb.voters\" is set"),
				 errdetail("The server would refuse writes and try to join again."),
				 errhint("Remove the parameter on this server and reload the configuration.")));
}

static void
report_restart(void)
{
	ereport(NOTICE,
			(errmsg("this server is leaving its cluster"),
			 errdetail("The server will close all connections and restart its processes as an ordinary PostgreSQL server.")));
}

/*
 * This server keeps following the same primary, so archiving and subscriptions
 * stay on.  Nothing would advance its copies of the primary's slots.
 */
void
qdb_leave_as_standby(const char *primary_conninfo, const char *primary_slot_name)
{
	Leave	   *leave = palloc0(sizeof(Leave));

	leave->primary_conninfo = primary_conninfo;
	leave->primary_slot_name = primary_slot_name;
	qdb_effects.drop_slot_copies();
	request_leave(leave, true);
	report_restart();
}

/* After quantadb_dissolve(), PostgreSQL takes over the wait for the former members. */
static const char *
former_members(void)
{
	QdbStandbyWait *wait = qdb_copy_standby_wait();

	if (!wait->dissolving || wait->names[0] == '\0')
		return NULL;
	if (!qdb_may_alter_system())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb_leave() must set \"synchronous_standby_names\", but \"allow_alter_system\" is off"),
				 errhint("Turn on \"allow_alter_system\" for this call and reload the configuration.")));
	return psprintf("ANY 1 (%s)", wait->names);
}

Datum
qdb_sql_leave(PG_FUNCTION_ARGS)
{
	Leave	   *leave = palloc0(sizeof(Leave));
	QdbState   *state;

	qdb_refuse_in_block("quantadb_leave()");
	qdb_check_leave();
	state = qdb_copy_state();
	if (!qdb_shared->removed && state->nmembers == 1)
		leave->standby_names = former_members();

	/*
	 * The cluster of a removed member keeps running.  If this copy is
	 * promoted, it must not write to the cluster's archive or consume the
	 * changes meant for the cluster's subscriptions.
	 */
	leave->stop_archiving = qdb_shared->removed && XLogArchivingActive();
	leave->stop_subscriptions = qdb_shared->removed && has_subscriptions();
	if ((leave->stop_archiving || leave->stop_subscriptions) && !qdb_may_alter_system())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb_leave() must turn off %s, but \"allow_alter_system\" is off",
						leave->stop_archiving ? "archiving" : "subscriptions"),
				 errhint("Turn on \"allow_alter_system\" for this call and reload the configuration.")));

	request_leave(leave, qdb_shared->removed || state->nmembers == 1);
	warn_about_changes(leave);
	if (!qdb_shared->removed)
	{
		report_discarded_settings(state);
		report_end_of_backups();
	}
	report_restart();
	PG_RETURN_VOID();
}
