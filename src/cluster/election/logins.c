/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Find out whether logins fail because of this host.
 *
 * A client can make its own login fail in nearly any way, so such a failure only starts a worker.  The worker connects
 * to the same database, without the client's role, options and login triggers.  It runs again until it succeeds.  A
 * healthy server therefore has no probes.
 *
 * Only errors of the host count.  A full server, a lock or a lack of memory is load, and damaged pages are repaired.
 *
 * Process: any, for the log hook; quantadb login probe; coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/varlena.h"

#include "base/monitor/vitals.h"
#include "cluster/election/symptoms.h"
#include "server/hooks.h"
#include "server/settings.h"

#define PROBE_FUNCTION	"qdb_login_probe_main"
#define MIN_PAUSE_US	INT64CONST(500000)

/* DROP DATABASE and CREATE DATABASE wait five seconds for other processes to leave a database. */
#define PROBE_LIMIT_US	INT64CONST(3000000)

extern PGDLLEXPORT void qdb_login_probe_main(Datum arg);

static emit_log_hook_type next_log = NULL;

static bool
is_from(const ErrorData *error, const char *file)
{
	return strcmp(error->filename, file) == 0;
}

static bool
is_host_fault(const ErrorData *error)
{
	int			code = strstr(error->message_id, "%m") != NULL ? error->saved_errno : 0;

	/* Too many sessions can cause these, and would follow the primary. */
	if (error->sqlerrcode == ERRCODE_OUT_OF_MEMORY || code == ENOMEM || code == ENFILE || code == ENOSPC ||
		code == EAGAIN || code == EINTR)
		return false;

	/* Any other failure of a system call is the host's.  volumes.c watches for I/O errors in tables. */
	if (is_from(error, "dfmgr.c") || (code != 0 && !(code == EIO && is_from(error, "md.c"))))
		return true;
	if (is_from(error, "miscinit.c"))
		return strstr(error->message_id, "is not a valid data directory") != NULL;
	if (!is_from(error, "postinit.c"))
		return false;

	/* The detail names the directory of a database if that is missing. */
	return strstr(error->message_id, "locale is incompatible") != NULL ||
		(error->sqlerrcode == ERRCODE_UNDEFINED_DATABASE && error->detail != NULL &&
		 strchr(error->detail, '/') != NULL);
}

/* ---- the worker ---- */

/* error is NULL if the host is not at fault.  Any other exit status would be logged. */
static void
end_probe(const ErrorData *error)
{
	QdbLoginFailure failure = {0};

	if (error != NULL)
	{
		failure.first_us = failure.last_us = qdb_now_us();
		failure.database = DatumGetObjectId(MyBgworkerEntry->bgw_main_arg);
		failure.everywhere = !OidIsValid(failure.database) || is_from(error, "dfmgr.c") || is_from(error, "dsm_impl.c");
		if (failure.everywhere)
			snprintf(failure.why, sizeof(failure.why), QDB_LOGINS_WHY ": %s", error->message);
		else
			snprintf(failure.why, sizeof(failure.why), QDB_LOGINS_WHY " in the database with OID %u: %s",
					 failure.database, error->message);
	}
	SpinLockAcquire(&qdb_shared->mutex);
	if (error != NULL && qdb_vitals->logins.first_us != 0)
		failure.first_us = qdb_vitals->logins.first_us;
	qdb_vitals->logins = failure;
	SpinLockRelease(&qdb_shared->mutex);
	proc_exit(0);
}

/* Only the server's own setting counts, not that of a database. */
static void
load_session_libraries(void)
{
	List	   *names;

	if (session_preload_libraries_string == NULL ||
		qdb_find_setting("session_preload_libraries")->source > PGC_S_ARGV ||
		qdb_find_setting("dynamic_library_path")->source > PGC_S_ARGV)
		return;
	StartTransactionCommand();
	if (SplitDirectoriesString(pstrdup(session_preload_libraries_string), ',', &names))
	{
		for (int i = 0; i < list_length(names); i++)
			load_file(list_nth(names, i), false);
	}
	CommitTransactionCommand();
}

/* A login updates statistics in several segments of dynamic shared memory.  A snapshot attaches all of those. */
static void
read_statistics(void)
{
	SetConfigOption("stats_fetch_consistency", "snapshot", PGC_USERSET, PGC_S_SESSION);
	(void) pgstat_fetch_stat_dbentry(MyDatabaseId);
}

void
qdb_login_probe_main(Datum arg)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(arg), InvalidOid, 0);
	load_session_libraries();
	read_statistics();
	end_probe(NULL);
}

/* ---- any process ---- */

static bool
is_probe(void)
{
	return MyBgworkerEntry != NULL && strcmp(MyBgworkerEntry->bgw_function_name, PROBE_FUNCTION) == 0;
}

/* A process that fails early must not use the server's shared memory, so it leaves its hint without a lock. */
static void
observe(const ErrorData *error)
{
	if (is_probe())
	{
		if (ERRCODE_TO_CATEGORY(error->sqlerrcode) == ERRCODE_OPERATOR_INTERVENTION)
			proc_exit(0);
		end_probe(is_host_fault(error) ? error : NULL);
	}
	if (error->sqlerrcode == ERRCODE_IO_ERROR && is_from(error, "md.c"))
		pg_atomic_fetch_add_u32(&qdb_vitals->io_errors, 1);
	if (error->elevel == FATAL && is_host_fault(error))
	{
		pg_atomic_write_u32(&qdb_vitals->failed_database, MyDatabaseId);
		pg_atomic_fetch_add_u32(&qdb_vitals->failed_logins, 1);
	}
}

static void
on_message(ErrorData *error)
{
	if (next_log != NULL)
		next_log(error);
	if ((error->elevel == ERROR || error->elevel == FATAL) && IsUnderPostmaster && !proc_exit_inprogress &&
		error->filename != NULL && error->message != NULL && error->message_id != NULL)
		observe(error);
}

void
qdb_install_failure_watch(void)
{
	qdb_wrap_log(QDB_LAYER_FAILURE_WATCH, on_message, &next_log);
}

/* ---- the coordinator ---- */

/* Without a free worker slot there is no evidence, and so no step-down. */
static void
run_probes(const QdbLoginFailure *failure, int64 stall_us)
{
	static QdbWorker worker = {"quantadb login probe", PROBE_FUNCTION, BgWorkerStart_ConsistentState,.connects = true};
	static int64 started_us = 0;
	static uint32 answered = 0;
	uint32		asked = pg_atomic_read_u32(&qdb_vitals->failed_logins);

	if (qdb_worker_is_running(&worker))
	{
		if (qdb_co.now_us - started_us > PROBE_LIMIT_US)
			qdb_stop_worker(&worker);
		return;
	}
	if ((failure->first_us == 0 && asked == answered) || qdb_co.now_us - started_us < Max(stall_us / 4, MIN_PAUSE_US))
		return;
	started_us = qdb_co.now_us;
	worker.arg = ObjectIdGetDatum(failure->first_us != 0 ? failure->database :
								  pg_atomic_read_u32(&qdb_vitals->failed_database));
	if (qdb_start_worker(&worker))
		answered = asked;
}

void
qdb_look_at_logins(QdbSymptom *symptom)
{
	int64		stall_us = qdb_stall_timeout_ms * INT64CONST(1000);
	QdbLoginFailure failure;

	if (stall_us == 0 || qdb_is_witness())
		return;
	SpinLockAcquire(&qdb_shared->mutex);
	failure = qdb_vitals->logins;
	SpinLockRelease(&qdb_shared->mutex);
	run_probes(&failure, stall_us);
	if (failure.first_us == 0)
		return;
	symptom->lasted_us = failure.last_us - failure.first_us;
	symptom->justifies_failover = qdb_co.now_us - failure.last_us < Max(stall_us, PROBE_LIMIT_US);
	symptom->fails_clients = failure.everywhere && symptom->justifies_failover;
	strlcpy(symptom->why, failure.why, sizeof(symptom->why));
}
