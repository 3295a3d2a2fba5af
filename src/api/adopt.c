/*-------------------------------------------------------------------------
 *
 * adopt.c
 *		quantadb_adopt(): create a cluster from a primary that has standbys.
 *
 * This is quantadb_init(), except that commits keep waiting for a synchronous
 * standby (core/wal/standby_wait.h), and that the caller is told how each standby
 * joins.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "executor/spi.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "utils/guc.h"

#include "api/membership.h"
#include "api/sql.h"
#include "base/former_slots.h"
#include "base/standby_wait.h"

PG_FUNCTION_INFO_V1(qdb_sql_adopt);

typedef struct Standby
{
	char	   *name;
	char	   *address;
	char	   *slot;
} Standby;

/*
 * Backup programs and subscribers also have walsenders.  The former replay
 * nothing, and the latter are connected to a database.  A joining standby
 * restarts, so those for which commits wait come last: by then another one
 * can stand in.
 */
static const char *const standbys_query =
"SELECT r.application_name, host(r.client_addr), s.slot_name, r.replay_lsn IS NOT NULL AND a.datid IS NULL, r.sync_priority > 0"
" FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid)"
" LEFT JOIN pg_replication_slots s ON s.active_pid = r.pid AND NOT s.temporary"
" WHERE r.state IN ('catchup', 'streaming') ORDER BY 5, 1, 2, 3";

static List *
find_standbys(void)
{
	MemoryContext context = CurrentMemoryContext;
	int			nest = NewGUCNestLevel();
	List	   *standbys = NIL;

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	SPI_connect();
	if (SPI_execute(standbys_query, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not list the standbys");
	for (uint64 row = 0; row < SPI_processed; row++)
	{
		MemoryContext old = MemoryContextSwitchTo(context);
		HeapTuple	tuple = SPI_tuptable->vals[row];
		Standby    *standby = palloc(sizeof(Standby));

		standby->name = SPI_getvalue(tuple, SPI_tuptable->tupdesc, 1);
		standby->address = SPI_getvalue(tuple, SPI_tuptable->tupdesc, 2);
		standby->slot = SPI_getvalue(tuple, SPI_tuptable->tupdesc, 3);
		if (SPI_getvalue(tuple, SPI_tuptable->tupdesc, 4)[0] == 't')
			standbys = lappend(standbys, standby);
		else if (SPI_getvalue(tuple, SPI_tuptable->tupdesc, 5)[0] == 't')
			ereport(WARNING,
					(errmsg("synchronous replication client \"%s\" is not a standby server and cannot join", standby->name),
					 errdetail("Commits stop waiting for it when a standby has joined.")));
		MemoryContextSwitchTo(old);
	}
	SPI_finish();
	AtEOXact_GUC(true, nest);
	return standbys;
}

static void
list_synchronous_standbys(QdbStandbyWait *wait)
{
	const char *name;

	if (SyncRepConfig == NULL)
		return;
	if (SyncRepConfig->num_sync > 1)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot adopt a primary whose commits wait for %d standbys", SyncRepConfig->num_sync),
				 errdetail("While the standbys join, and in a cluster of three, commits wait for only one."),
				 errhint("If that is acceptable, change \"synchronous_standby_names\" to require one standby. In a cluster of five voters, commits wait for two.")));
	name = SyncRepConfig->member_names;
	for (int i = 0; i < SyncRepConfig->nmembers; i++, name += strlen(name) + 1)
		qdb_list_standby(wait, name);
}

static void
check_standbys(const List *standbys)
{
	if (standbys == NIL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("no standby is streaming from this server"),
				 errhint("Start the standbys first. To create a cluster from a single server, use quantadb_init().")));
	if (list_length(standbys) > QDB_MAX_TOKENS)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("cannot adopt more than %d standbys at once", QDB_MAX_TOKENS),
				 errhint("Stop some standbys, and join them later.")));
	if (!qdb_may_alter_system())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb_adopt() must change settings, but \"allow_alter_system\" is off"),
				 errhint("Turn on \"allow_alter_system\" for this call and reload the configuration.")));
}

static void
report_durability(const QdbStandbyWait *wait, int nstandbys)
{
	if (wait->names[0] != '\0')
		ereport(NOTICE,
				(errmsg("commits keep waiting for one standby until the cluster has more voters"),
				 errdetail("A standby counts if it has joined, or if it matches %s.", wait->names)));
	else
		ereport(NOTICE,
				(errmsg("commits remain asynchronous until a standby has joined and caught up"),
				 errdetail("From then on, they wait for that standby, and later for a majority of the voters.")));
	if (nstandbys == 1)
		ereport(NOTICE,
				(errmsg("a cluster of two servers does not fail over"),
				 errhint("Also join a third server, or a witness.")));
}

/* A standby has at least this server's value, but may have no more. */
static void
warn_about_senders(void)
{
	if (max_wal_senders < QDB_MEMBER_SENDERS)
		ereport(WARNING,
				(errmsg("\"max_wal_senders\" rises from %d to %d at this server's next restart", max_wal_senders, QDB_MEMBER_SENDERS),
				 errdetail("A standby that has a lower value and has not joined by then stops replaying WAL, and commits may wait for it."),
				 errhint("Join all standbys before this server restarts, or raise the parameter on them.")));
}

static void
put_step(FunctionCallInfo fcinfo, int step, const Standby *standby, const char *token)
{
	char		peer[QDB_ADDRESS_SIZE];

	qdb_write_address(qdb_advertise_host, qdb_http_port, peer);
	QDB_PUT_ROW(fcinfo, QDB_INT4(step), QDB_LOCAL(standby->name), QDB_LOCAL(standby->address),
				QDB_LOCAL(standby->slot),
				QDB_LOCAL(psprintf("SELECT quantadb_join(%s, %s);", quote_literal_cstr(peer),
								   quote_literal_cstr(token))));
}

Datum
qdb_sql_adopt(PG_FUNCTION_ARGS)
{
	QdbStandbyWait *wait = palloc0(sizeof(QdbStandbyWait));
	List	   *standbys;
	char	   *name;
	bool		dry_run;

	qdb_require_arguments(fcinfo, 2);
	dry_run = PG_GETARG_BOOL(1);
	if (!dry_run)
		qdb_refuse_in_block("quantadb_adopt()");
	qdb_require_superuser("create a cluster");
	name = qdb_cluster_name_argument(PG_GETARG_TEXT_PP(0));
	InitMaterializedSRF(fcinfo, 0);
	qdb_check_creation();
	standbys = find_standbys();
	check_standbys(standbys);
	list_synchronous_standbys(wait);
	if (!dry_run)
	{
		(void) qdb_create_checked_cluster(name, wait->names);
		qdb_note_done("create the cluster");
		qdb_enable_former_slots();
	}
	report_durability(wait, list_length(standbys));
	warn_about_senders();
	for (int i = 0; i < list_length(standbys); i++)
		put_step(fcinfo, i + 1, list_nth(standbys, i),
				 dry_run ? "TOKEN" : qdb_create_join_token("voter", QDB_MANUAL_STEPS_SECONDS));
	if (!dry_run)
		qdb_record_adoption();
	return (Datum) 0;
}
