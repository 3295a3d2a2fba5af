/*-------------------------------------------------------------------------
 *
 * worker.c
 *		Create or join the cluster that quantadb.voters describes.
 *
 * The coordinator starts this worker on a server that is not a member.  It
 * repeats one attempt until the server is a member: inspect the data directory,
 * ask the listed servers, let core/bootstrap/founding.c decide, and then do what
 * quantadb_init() or quantadb_join() would do.
 *
 * Process: quantadb bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "bootstrap/internal.h"
#include "api/membership.h"
#include "api/sql.h"
#include "base/datadir/file.h"
#include "base/datadir/seed.h"
#include "server/wait_event.h"

#define ALL_BLANK_FILE		"quantadb.all_blank"
#define SEED_FROM_FILE		"quantadb.seed_from"
#define STOP_REASON			"all listed servers are blank; shutting down because quantadb.stop_if_blank is set"

#define QUICK_PAUSE_MS		100
#define QUICK_PERIOD_US		(30 * INT64CONST(1000000))
#define PAUSE_MS			1000

/* Each failed clone adds and removes a member, which would soon fill the journal. */
#define CLONE_PAUSE_US		(30 * INT64CONST(1000000))

extern PGDLLEXPORT void qdb_bootstrap_main(Datum arg);

static int64 joined_us = 0;		/* when the last join was last seen in
								 * progress */
static bool reloaded = false;	/* since then */

static uint64
execute(const char *query, bool read_only)
{
	uint64		rows;

	SPI_connect();
	if (SPI_execute(query, read_only, 1) < 0)
		elog(ERROR, "could not execute \"%s\"", query);
	rows = SPI_processed;
	SPI_finish();
	return rows;
}

static void
report_waiting(const char *why)
{
	if (qdb_set_bootstrap_reason(why))
		ereport(LOG, (errmsg("[cluster] bootstrap: %s", why)));
}

static bool
is_listed_as_witness(const QdbVoters *voters)
{
	int			entry = qdb_find_listed(voters, qdb_advertise_host, (uint16) qdb_http_port);

	return entry >= 0 && voters->entries[entry].witness;
}

/* The data of a server that will host a witness is kept, so it counts as blank. */
static void
inspect_directory(const QdbVoters *voters)
{
	QdbDirectory contents = {.kind = QDB_DIRECTORY_BLANK};

	if (!is_listed_as_witness(voters) && !qdb_shared->removed && !qdb_describe_copy(&contents) &&
		(RecoveryInProgress() || qdb_has_user_tables()))
	{
		contents.kind = QDB_DIRECTORY_DATA;
		(void) qdb_read_seed(contents.cluster_id);
	}
	contents.permits = contents.kind == QDB_DIRECTORY_BLANK && qdb_file_exists(QDB_CREATE_SIGNAL_FILE);
	qdb_publish_directory(&contents);
}

/* A server that has seen a cluster must not replace it later, even if it never manages to join. */
static void
use_up_permission(const QdbSurvey *survey)
{
	for (uint32 i = 0; i < survey->voters.n; i++)
	{
		const QdbDirectory *other = &survey->directories[i];

		if (other->kind == QDB_DIRECTORY_MEMBER && other->cluster_id[0] != '\0' &&
			qdb_file_exists(QDB_CREATE_SIGNAL_FILE))
			durable_unlink(QDB_CREATE_SIGNAL_FILE, ERROR);
	}
}

/* Add to the plan's reason why a server did not answer.  A wrong secret or name matters more than silence. */
static const char *
explain_waiting(const QdbSurvey *survey, const QdbBootstrapPlan *plan)
{
	if (plan->silent >= 0 && survey->failures[plan->silent] != NULL)
		return psprintf("%s (%s)", plan->why, survey->failures[plan->silent]);
	return plan->why;
}

/* The file tells the start script how to fill the data directory. */
static void
stop_for_data(const char *file, const char *contents, const char *why)
{
	if (!qdb_replace_file(file, contents, strlen(contents)))
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not create file \"%s\": %m", file)));
	report_waiting(why);
	if (kill(PostmasterPid, SIGINT) != 0)
		ereport(ERROR, (errmsg("could not signal the postmaster: %m")));
}

static void
commit_and_begin(void)
{
	PopActiveSnapshot();
	CommitTransactionCommand();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
}

static void
create_cluster(QdbSurvey *survey, QdbBootstrapPlan *plan)
{
	if (RecoveryInProgress() && survey->self.kind != QDB_DIRECTORY_COPY)
	{
		report_waiting("this server has the data for the new cluster, but is in recovery; promote it when recovery is complete");
		return;
	}
	if (survey->self.kind == QDB_DIRECTORY_COPY)
		qdb_require_ready();
	else
		qdb_check_creation();
	if (!pg_strong_random(&plan->round.founder, sizeof(plan->round.founder)))
		elog(ERROR, "could not generate a random number");
	qdb_ask_promises(survey, &plan->round);
	if (!qdb_begin_founding(&survey->voters, survey->directories, &plan->round))
	{
		report_waiting("waiting for all listed servers to agree that this server creates the cluster");
		return;
	}
	report_waiting("creating the cluster");
	if (survey->self.kind == QDB_DIRECTORY_COPY)
	{
		/* A snapshot would delay replay, and this transaction is read-only. */
		PopActiveSnapshot();
		qdb_promote_copy();
		PushActiveSnapshot(GetTransactionSnapshot());
		commit_and_begin();
	}
	if (execute("SELECT FROM pg_extension WHERE extname = 'quantadb'", true) == 0 &&
		execute("SELECT FROM pg_namespace WHERE nspname = 'public'", true) > 0)
		(void) execute("CREATE EXTENSION quantadb SCHEMA public", false);
	commit_and_begin();

	/* The configuration is reloaded meanwhile, which frees the setting's value. */
	(void) qdb_create_cluster(pstrdup(qdb_cluster_name));
}

static void
note_joining(void)
{
	joined_us = qdb_now_us();
	reloaded = false;
}

/*
 * Report a failed clone until it may be repeated.  A failure has a hint if only
 * the administrator can remove its cause, such as a missing locale.
 */
static void
check_last_clone(void)
{
	QdbCloneStatus clone;

	SpinLockAcquire(&qdb_shared->mutex);
	clone = qdb_shared->clone;
	SpinLockRelease(&qdb_shared->mutex);
	if (clone.phase != QDB_CLONE_FAILED || reloaded)
		return;
	if (clone.hint[0] != '\0')
		ereport(ERROR,
				(errmsg("not joining again until the configuration is reloaded"),
				 errdetail("%s", clone.reason),
				 errhint("%s", clone.hint)));
	if (qdb_now_us() - joined_us < CLONE_PAUSE_US)
		ereport(ERROR,
				(errmsg("waiting to join again after a failed clone"),
				 errdetail("%s", clone.reason)));
}

/* The checks come first, because even a token adds an entry to the journal. */
static void
join_cluster(const QdbSurvey *survey, const QdbBootstrapPlan *plan)
{
	const QdbAddress *address = &survey->voters.entries[plan->through].address;
	QdbRole		role = plan->own_entry < 0 ? (QdbRole) qdb_join_as : (QdbRole) plan->role;
	QdbJoinOptions options = {0};
	QdbTokenText token = {0};
	bool		guest = role == QDB_ROLE_WITNESS || role == QDB_ROLE_ROUTER;
	Jsonb	   *status;

	check_last_clone();
	qdb_derive_status_token(survey->key, &token);
	memcpy(token.ca_hash, survey->answers[plan->through].ca_hash, sizeof(token.ca_hash));
	status = qdb_check_join(address, &token, guest, role == QDB_ROLE_ROUTER);

	/* A cluster that is still forming has no backup. */
	if (qdb_stop_to_seed && !guest && survey->self.kind == QDB_DIRECTORY_BLANK && plan->round.number == 0)
	{
		stop_for_data(SEED_FROM_FILE, survey->directories[plan->through].cluster_id,
					  "found the cluster; shutting down because quantadb.stop_to_seed is on");
		return;
	}
	qdb_ask_admission(survey, plan->through, role, &token);
	qdb_begin_listed_join(&plan->round);
	qdb_join_cluster(address, &token, status, &options);
	note_joining();
	report_waiting("joining the cluster");
}

static void
attempt(void)
{
	QdbSurvey  *survey = MemoryContextAllocZero(TopTransactionContext, sizeof(QdbSurvey));
	QdbBootstrapKeys keys;
	QdbBootstrapPlan plan;
	QdbSuperseded superseded;

	/* This server can have commits that no cluster has, so only a user may discard them. */
	if (qdb_shared->removed && qdb_superseded_load(&qdb_shared->identity, &superseded))
	{
		report_waiting(psprintf("the node's cluster was superseded by cluster %s; "
								"to join that cluster, call quantadb_join() with discard_local_data => true", superseded.successor));
		return;
	}
	survey->voters = *qdb_listed_voters();
	if (qdb_cluster_name[0] == '\0')
	{
		report_waiting("quantadb.cluster_name is not set");
		return;
	}
	if (!qdb_read_bootstrap_keys(&keys, plan.why))
	{
		report_waiting(plan.why);
		return;
	}
	memcpy(survey->key, keys.keys[0], sizeof(survey->key));
	inspect_directory(&survey->voters);
	qdb_describe_self(&survey->self);
	if (survey->self.kind == QDB_DIRECTORY_MEMBER)
		return;					/* by a call of quantadb_join() */
	qdb_ask_descriptions(survey);
	use_up_permission(survey);
	qdb_plan_bootstrap(&survey->voters, &survey->self, survey->directories, &plan);
	if (plan.own_entry >= 0 && !survey->self.address_configured &&
		strcmp(survey->self.address.host, survey->voters.entries[plan.own_entry].address.host) != 0)
		qdb_store_listed_host(survey->voters.entries[plan.own_entry].address.host);
	else if (plan.all_blank && plan.step == QDB_BOOTSTRAP_FOUND && qdb_stop_if_blank != QDB_STOP_OFF)
		stop_for_data(ALL_BLANK_FILE, "permitted\n", STOP_REASON);
	else if (plan.all_blank && qdb_stop_if_blank == QDB_STOP_ALWAYS)
		stop_for_data(ALL_BLANK_FILE, "", STOP_REASON);
	else if (plan.step == QDB_BOOTSTRAP_FOUND)
		create_cluster(survey, &plan);
	else if (plan.step == QDB_BOOTSTRAP_JOIN && plan.own_entry < 0 && qdb_join_as == QDB_JOIN_AS_NONE)
		report_waiting("this server is not in quantadb.voters, and quantadb.join_as is \"none\"");
	else if (plan.step == QDB_BOOTSTRAP_JOIN)
		join_cluster(survey, &plan);
	else
		report_waiting(explain_waiting(survey, &plan));
}

/* Returns false after an error, which becomes the reason for waiting. */
static pg_noinline bool
attempt_in_transaction(MemoryContext context)
{
	volatile bool ok = true;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PG_TRY();
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		attempt();
		PopActiveSnapshot();
		CommitTransactionCommand();
	}
	PG_CATCH();
	{
		const ErrorData *error = qdb_take_error(context);

		AbortCurrentTransaction();
		MemoryContextSwitchTo(context);
		if (qdb_set_bootstrap_reason(error->detail != NULL ? psprintf("%s: %s", error->message, error->detail) : error->message))
			ereport(LOG,
					(errmsg("[cluster] bootstrap: %s", error->message),
					 error->detail != NULL ? errdetail("%s", error->detail) : 0,
					 error->hint != NULL ? errhint("%s", error->hint) : 0));
		MemoryContextReset(context);
		ok = false;
	}
	PG_END_TRY();
	return ok;
}

static void
pause_for(long ms)
{
	qdb_nap(ms, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
		reloaded = true;
	}
}

/* Has the coordinator accepted a join that has neither completed nor failed? */
static bool
is_becoming_member(void)
{
	QdbIdentity identity;

	/* A server that needs no clone restarts shortly after its join was accepted. */
	if (qdb_shared->removed)
		return joined_us != 0 && qdb_now_us() - joined_us < QUICK_PERIOD_US;
	return qdb_shared->joining || qdb_pending_load(&identity) || qdb_file_exists(QDB_DIR "/identity");
}

void
qdb_bootstrap_main(Datum arg)
{
	int64		started_us = qdb_now_us();
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "quantadb bootstrap", ALLOCSET_SMALL_SIZES);

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	if (!qdb_become_bootstrap_worker())
		proc_exit(0);
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	SetConfigOption("search_path", "pg_catalog", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("default_transaction_read_only", "off", PGC_SUSET, PGC_S_OVERRIDE);

	/* A former primary of a replicated pair must not wait for its standby. */
	SetConfigOption("synchronous_commit", "local", PGC_SUSET, PGC_S_OVERRIDE);
	qdb_apply_listed_host();
	while (qdb_awaits_cluster())
	{
		bool		quick = qdb_now_us() - started_us < QUICK_PERIOD_US;

		if (!is_becoming_member())
		{
			qdb_abandon_round();
			quick &= attempt_in_transaction(context);
		}
		while (qdb_shared->joining)
		{
			pause_for(QUICK_PAUSE_MS);
			note_joining();
		}
		if (qdb_awaits_cluster())
			pause_for(quick ? QUICK_PAUSE_MS : PAUSE_MS);
	}
	proc_exit(0);
}
