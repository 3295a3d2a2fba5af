/*-------------------------------------------------------------------------
 *
 * create.c
 *		quantadb_init(): how a server becomes the first member of a cluster.
 *
 * init adopts a running primary.  What makes its commits wait must be in force
 * before the first epoch is: a setting that only some processes have seen
 * would let the next reload wake every waiting commit as successful.  So the
 * settings are taken over at a reload, and awaited in shared memory, where the
 * checkpointer publishes them; only then the coordinator is asked.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "replication/syncrep.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/fd.h"
#include "storage/latch.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/wait_event.h"

#include "api/membership.h"
#include "api/sql.h"
#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "base/datadir/former_identity.h"
#include "server/settings.h"
#include "server/wait_event.h"

#define INIT_TIMEOUT_MS			60000
#define RELOAD_TIMEOUT_US		(30 * INT64CONST(1000000))

PG_FUNCTION_INFO_V1(qdb_sql_init);

static void
adopt_settings(bool adopt)
{
	if (!qdb_may_alter_system())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("quantadb_init() must change settings, but \"allow_alter_system\" is off"),
				 errhint("Turn on \"allow_alter_system\" for this call and reload the configuration. You can turn it off again afterward.")));
	qdb_shared->adopted = adopt;
	qdb_alter_system("quantadb.adopted", adopt ? "on" : NULL);
	if (kill(PostmasterPid, SIGHUP) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INTERNAL_ERROR),
				 errmsg("could not signal the server to reload its configuration: %m"),
				 errhint("Check that the server is still running, then try again.")));
}

static bool
commits_wait(void)
{
	bool		defined;

	/*
	 * The checkpointer reads the files after the postmaster, as this process
	 * does.
	 */
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
	if (qdb_find_setting("synchronous_standby_names")->source != PGC_S_OVERRIDE)
		return false;
	LWLockAcquire(SyncRepLock, LW_SHARED);
	defined = (WalSndCtl->sync_standbys_status & SYNC_STANDBY_DEFINED) != 0;
	LWLockRelease(SyncRepLock);
	return defined;
}

/* Until the postmaster has reloaded, and the checkpointer after it. */
static bool
await_settings(void)
{
	int64		deadline = qdb_now_us() + RELOAD_TIMEOUT_US;

	while (!commits_wait())
	{
		if (qdb_now_us() > deadline)
			return false;
		CHECK_FOR_INTERRUPTS();
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 10, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
		ResetLatch(MyLatch);
	}
	return true;
}

/*
 * Asks the coordinator for epoch 1.  Refused: the settings go back, or every
 * commit would wait for ever.  No answer: they stay, because the server may
 * be a member a moment later, and a commit must then wait.
 */
static void
request_init(QdbRequest *request)
{
	if (!qdb_request(request, INIT_TIMEOUT_MS))
		ereport(ERROR,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("could not create the cluster: request timed out"),
				 errdetail("The outcome is unknown, and commits on this server already wait for a quorum."),
				 errhint("If quantadb_status() continues to report the state \"inert\", restart the server.")));
	if (request->ok)
		return;
	adopt_settings(false);
	ereport(ERROR,
			(errcode(request->sqlstate != 0 ? request->sqlstate : ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("could not create the cluster"),
			 errdetail("%s", request->message[0] != '\0' ? request->message : qdb_result_text(request->result)),
			 request->hint[0] != '\0' ? errhint("%s", request->hint) : 0));
}

/* What cannot be changed in a running server, and costs something until it is. */
static void
tell_about_hints(void)
{
	if (DataChecksumsEnabled() || wal_log_hints)
		return;
	ereport(NOTICE,
			(errmsg("data checksums are disabled, and \"wal_log_hints\" stays off until the next restart"),
			 errdetail("Until then, rejoining after a failover requires a full copy of the data instead of a rewind."),
			 errhint("Restart the server at a convenient time.")));
}

static void
require_checksums(void)
{
	if (qdb_require_checksums && !DataChecksumsEnabled())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot create a cluster on a server without data checksums"),
				 errdetail("A damaged page would give wrong answers, and replication would copy it to all members."),
				 errhint("Stop the server, run \"pg_checksums --enable\" on its data directory, and start it again. "
						 "To accept the risk instead, set \"quantadb.require_checksums\" to off and reload the configuration.")));
}

/* Our own value is left over from an attempt that has failed. */
static void
require_no_synchronous_standby(void)
{
	if (SyncRepStandbyNames != NULL && SyncRepStandbyNames[0] != '\0' &&
		strcmp(SyncRepStandbyNames, QDB_SYNC_STANDBY_NAMES) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot create a cluster: commits would stop waiting for the synchronous standbys"),
				 errdetail("\"synchronous_standby_names\" is set to \"%s\".", SyncRepStandbyNames),
				 errhint("Call quantadb_adopt(), which keeps waiting for them. "
						 "If you no longer need them, remove the parameter and reload the configuration.")));
}

static void
check_server(void)
{
	qdb_require_stranger(false);
	if (RecoveryInProgress())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot create a cluster on a standby"),
				 errhint("Run quantadb_init() on the primary, then quantadb_join() here.")));
	qdb_require_ready();
	if (qdb_is_on_command_line("synchronous_standby_names"))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("\"synchronous_standby_names\" must not be set on the command line of a cluster member"),
				 errdetail("QuantaDB determines which standbys a commit waits for."),
				 errhint("Remove the parameter from the command line and restart the server.")));
}

void
qdb_check_creation(void)
{
	check_server();
	require_checksums();
}

/*
 * A copy of a member continues a cluster that existed, with or without checksums, and that ignored the configured
 * standbys.  The bootstrap or this very transaction has promoted it, and a refusal would prolong an outage.
 */
char *
qdb_create_cluster(const char *name)
{
	check_server();
	if (!qdb_is_marked_copy() || !(qdb_aside_has(QDB_ASIDE_FOUNDING) || TransactionStartedDuringRecovery()))
	{
		require_checksums();
		require_no_synchronous_standby();
	}
	return qdb_create_checked_cluster(name, "");
}

char *
qdb_create_checked_cluster(const char *name, const char *awaited_standbys)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));
	QdbState   *state;

	/* The data of the first member is that of the cluster, whatever it lacks. */
	if (qdb_file_exists(QDB_DOUBTFUL_COPY_FILE))
		durable_unlink(QDB_DOUBTFUL_COPY_FILE, ERROR);
	adopt_settings(true);
	if (!await_settings())
	{
		adopt_settings(false);
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not create the cluster: the server did not apply the required settings"),
				 errhint("Check the server log for errors from reloading the configuration files.")));
	}
	request->kind = QDB_REQ_INIT;
	strlcpy(request->args.init.cluster_name, name, sizeof(request->args.init.cluster_name));
	strlcpy(request->args.init.awaited_standbys, awaited_standbys, sizeof(request->args.init.awaited_standbys));
	request_init(request);
	tell_about_hints();
	state = qdb_copy_state();
	return state->cluster_id[0] != '\0' ? state->cluster_id : request->message;
}

Datum
qdb_sql_init(PG_FUNCTION_ARGS)
{
	qdb_refuse_in_block("quantadb_init()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_superuser("create a cluster");
	qdb_require_stranger(false);
	PG_RETURN_TEXT_P(cstring_to_text(qdb_create_cluster(qdb_cluster_name_argument(PG_GETARG_TEXT_PP(0)))));
}
