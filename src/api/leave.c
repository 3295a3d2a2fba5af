/*-------------------------------------------------------------------------
 *
 * leave.c
 *		quantadb_leave(): what changes when a member becomes an ordinary server.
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

#include "api/sql.h"

#define LEAVE_TIMEOUT_MS		60000

PG_FUNCTION_INFO_V1(qdb_sql_leave);

/* What quantadb_init() of 0.2.0 and before wrote beside quantadb.adopted, which it set to a number. */
static const QdbServerSetting formerly_adopted[] = {
	{"synchronous_standby_names", QDB_SYNC_STANDBY_NAMES},
	{"wal_retrieve_retry_interval", "100ms"},
	{"wal_keep_size", "1GB"},
	{"fsync", "on"},
	{"full_page_writes", "on"},
	{"restart_after_crash", "on"},
	{"idle_replication_slot_timeout", "0"},
};

static void
reset_adopted_settings(void)
{
	const char *adopted = GetConfigOption("quantadb.adopted", false, false);
	bool		by_older_release = adopted[0] != '\0' && strcmp(adopted, "on") != 0;
	ConfigVariable *head = NULL;
	ConfigVariable *tail = NULL;

	if (by_older_release)
		(void) ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, ERROR, &head, &tail);
	for (const ConfigVariable *item = head; item != NULL; item = item->next)
	{
		for (int i = 0; i < lengthof(formerly_adopted); i++)
		{
			if (strcmp(item->name, formerly_adopted[i].name) == 0 && strcmp(item->value, formerly_adopted[i].value) == 0)
				qdb_alter_system(item->name, NULL);
		}
	}
	qdb_alter_system("quantadb.adopted", NULL);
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

/* The cluster goes on, so a promotion of this copy must not take over its dealings with the outside. */
static void
turn_off(const char *name, const char *value, const char *what)
{
	if (!qdb_may_alter_system())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb_leave() has to turn off %s, but \"allow_alter_system\" is off", what),
				 errhint("Turn it on and reload for this call.")));
	qdb_alter_system(name, value);
	ereport(WARNING,
			(errmsg("turned off %s on this server, because the cluster goes on with that", what),
			 errdetail("\"%s\" was set to %s with ALTER SYSTEM.", name, value),
			 errhint("When it no longer conflicts with the cluster, change the setting back and restart the server.")));
}

static void
tell_what_ends(const QdbState *state)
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
			(errmsg("the cluster's settings, webhooks and API tokens end with it"),
			 changed.len > 0 ? errdetail("These differ from the defaults: %s.", changed.data) : 0,
			 XLogArchivingActive() ? errhint("After pg_upgrade, use a new, empty WAL archive.") : 0));
}

Datum
qdb_sql_leave(PG_FUNCTION_ARGS)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));
	QdbState   *state;

	qdb_refuse_in_block("quantadb_leave()");
	qdb_require_superuser("leave the cluster");
	qdb_require_member();
	state = qdb_copy_state();

	/*
	 * The server restarts its processes right after the request, which
	 * refuses all other members.
	 */
	if (qdb_shared->removed && XLogArchivingActive())
		turn_off("archive_mode", "off", "archiving");
	if (qdb_shared->removed && has_subscriptions())
		turn_off("max_logical_replication_workers", "0", "applying subscriptions");
	if ((qdb_shared->removed || state->nmembers == 1) && qdb_may_alter_system())
		reset_adopted_settings();

	request->kind = QDB_REQ_LEAVE;
	qdb_run_request(request, LEAVE_TIMEOUT_MS, "leave the cluster");
	if (!qdb_shared->removed)
		tell_what_ends(state);
	ereport(NOTICE,
			(errmsg("this server leaves its cluster"),
			 errdetail("It restarts its processes now, which ends all connections, and is an ordinary server then.")));
	PG_RETURN_VOID();
}
