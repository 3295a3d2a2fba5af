/*-------------------------------------------------------------------------
 *
 * halt.c
 *		Keep a member running whose recovery fails because of damaged files.
 *
 * If the startup process fails, the postmaster exits (postgres.md 116).  On a member, that process causes a crash
 * restart instead.  The next startup process halts before it has changed anything.
 *
 * A halted server has no sessions and no walreceiver, and its replay position is 0.  It therefore neither reports nor
 * acknowledges (I11).  The coordinator runs as usual, and clones the node when another one is the primary.
 *
 * Every start tries recovery again, and so does a server that has waited for a clone in vain.  Success does not prove
 * that the data is intact, because replay from the redo point fills a truncated relation with empty pages.  A record
 * that could not be applied therefore leaves a file, and the node is still cloned when it has a primary.
 *
 * Process: postmaster, startup, walreceiver, coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "common/relpath.h"
#include "miscadmin.h"
#include "storage/pmsignal.h"
#include "storage/proc.h"

#include "base/datadir/damage.h"
#include "base/datadir/datadir.h"
#include "base/datadir/file.h"
#include "base/datadir/tablespaces.h"
#include "core/wal/recovery_failure.h"
#include "failover/failover.h"
#include "failover/halt.h"
#include "failover/wal_files.h"
#include "server/hooks.h"
#include "server/receiver.h"
#include "server/settings.h"

#define FAILED_FILE		QDB_DIR "/redo_failed"

#define POLL_US			(100 * 1000)
#define RESTART_US		INT64CONST(10000000)	/* for a crash restart to begin */

/* What has happened since recovery last worked.  It has a mapping of its own, which survives crash restarts. */
typedef struct Failures
{
	int			count;
	XLogRecPtr	position;		/* of replay at the last one */
	char		why[QDB_REASON_SIZE];
	bool		halt_next;
	int			halts;
	int			clones;
	int64		next_clone_us;
} Failures;

static Failures *failures = NULL;

/* The postmaster sets these before it starts its children. */
static bool halted = false;
static bool may_need_grants = false;

static emit_log_hook_type next_log = NULL;
static const WalReceiverFunctionsType *next_receiver;

const char *
qdb_why_halted(void)
{
	return halted ? failures->why : NULL;
}

/* A failed process can hold any lock, and the coordinator may not have started. */
static bool
is_only_member(void)
{
	uint32		members = qdb_shared->state.nmembers;

	if (members <= 1)
	{
		QdbState   *known = palloc0(sizeof(QdbState));

		qdb_show_known(known);
		members = known->nmembers;
		pfree(known);
	}
	return members == 1;
}

/* Its file system may not be mounted.  A clone would then fill the one below the mount point. */
static bool
lacks_tablespace(void)
{
	QdbListing	links = {QDB_TABLESPACE_LINKS, QDB_RETURN_FAILURE,.may_be_absent = true};
	QdbTablespace space;
	bool		lacks = false;

	while (!lacks && qdb_next_tablespace(&links, &space))
	{
		QdbTablespaceState state = qdb_tablespace_state(&space);

		lacks = state == QDB_TABLESPACE_MISSING || state == QDB_TABLESPACE_UNREADABLE;
	}
	return !qdb_end_listing(&links) || lacks;
}

bool
qdb_may_be_repaired(void)
{
	return IsPostmasterEnvironment && !qdb_shared->removed && !qdb_is_router_member() &&
		(may_need_grants || !is_only_member()) && (qdb_is_witness() || !lacks_tablespace());
}

static void
note_failure(const char *why, XLogRecPtr position)
{
	snprintf(failures->why, sizeof(failures->why), "recovery failed: %.200s", why);
	failures->position = position;
	failures->count++;
}

/* ---- postmaster ---- */

static void
begin_halt(void)
{
	halted = true;
	if (failures->halts++ == 0)
		qdb_damage_found(QDB_DAMAGE_FILE, failures->why);

	/* The startup process halts at its first message.  A reload undoes this. */
	if (!message_level_is_interesting(LOG))
		SetConfigOption("log_min_messages", "log", PGC_POSTMASTER, qdb_find_setting("log_min_messages")->source);
}

void
qdb_prepare_halt(bool needs_grants)
{
	bool		cloned = qdb_file_exists(QDB_CLONE_DONE) && qdb_file_exists(BACKUP_LABEL_FILE);

	if (cloned)
	{
		(void) qdb_remove_file(FAILED_FILE);
		(void) qdb_remove_file(QDB_DOUBTFUL_COPY_FILE);
	}
	qdb_redo_has_failed = qdb_file_presence(FAILED_FILE) != QDB_ABSENT ||
		qdb_file_presence(QDB_DOUBTFUL_COPY_FILE) != QDB_ABSENT;
	if (halted && cloned)
	{
		failures->next_clone_us = qdb_now_us() + qdb_failure_delay_us(++failures->clones);
		failures->position = InvalidXLogRecPtr;
	}
	may_need_grants = needs_grants;
	halted = false;
	if (failures->halt_next)
		begin_halt();
	failures->halt_next = false;
}

bool
qdb_distrust_replay(void)
{
	return qdb_place_file(FAILED_FILE, "");
}

void
qdb_halt_recovery(const char *why)
{
	if (!qdb_may_be_repaired())
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED), errmsg("[failover] could not start recovery: %s", why),
				 errhint("Restore the file, or restore the server from a backup.")));
	note_failure(why, InvalidXLogRecPtr);
	begin_halt();
}

/* ---- startup process and walreceiver ---- */

/* Until recovery has started, the postmaster neither starts workers nor reacts to a second crash. */
static void
announce_recovery(void)
{
	SendPostmasterSignal(PMSIGNAL_RECOVERY_STARTED);
}

/* The victim is an auxiliary process, because the slot of a backend can have the ID of one that has exited. */
void
qdb_restart_processes(void)
{
	int64		deadline = qdb_now_us() + RESTART_US;

	announce_recovery();
	while (qdb_now_us() < deadline && PostmasterIsAlive())
	{
		pg_usleep(POLL_US);
		for (uint32 i = MaxBackends; i < ProcGlobal->allProcCount; i++)
		{
			int			pid = ProcGlobal->allProcs[i].pid;

			if (pid != 0 && pid != MyProcPid && kill(pid, SIGQUIT) == 0)
				break;
		}
	}
}

/* A clean shutdown would mark the control file of a crashed primary as that of a standby (I26). */
static void
end_abruptly(SIGNAL_ARGS)
{
	_exit(2);
}

static void
stay_halted(void)
{
	pqsignal(SIGTERM, end_abruptly);
	ereport(LOG,
			(errmsg("[failover] recovery is halted until this node has been repaired"),
			 errdetail_internal("%s", failures->why),
			 errhint("The node is cloned when another node is the primary. "
					 "If you repair the files, restart the server.")));
	announce_recovery();
	SendPostmasterSignal(PMSIGNAL_BACKGROUND_WORKER_CHANGE);
	while (PostmasterIsAlive() && !qdb_stop_has_begun())
		pg_usleep(10 * POLL_US);
	_exit(2);
}

/* Other failures than those of redo get a second attempt, because they can be transient or repaired at the start. */
static void
restart_after(const ErrorData *error)
{
	const char *message = error->message != NULL ? error->message : error->message_id;
	XLogRecPtr	position = GetCurrentReplayRecPtr(NULL);
	bool		in_redo = error->sqlerrcode != ERRCODE_IO_ERROR &&
		(position != GetXLogReplayRecPtr(NULL) || strstr(error->message_id, "invalid pages") != NULL);

	note_failure(message, position);
	failures->halt_next = in_redo || failures->count > 1;
	if (in_redo)
		(void) qdb_place_file(FAILED_FILE, "");
	ereport(LOG,
			(errmsg("[failover] recovery failed, restarting server processes: %s", message),
			 error->detail != NULL ? errdetail_internal("%s", error->detail) : 0));
	qdb_restart_processes();
}

static bool
is_damage(const ErrorData *error)
{
	int			code = error->saved_errno;

	if (error->message_id == NULL)
		return false;

	/* A short read leaves errno at 0.  File systems report their own corruption with the last two. */
	if (strstr(error->message_id, "%m") != NULL && code != 0 && code != EIO && code != ENOENT && code != ENOTDIR &&
		code != EISDIR && code != EBADMSG && code != EUCLEAN)
		return false;
	return qdb_failure_is_damage(unpack_sql_state(error->sqlerrcode), error->message_id);
}

/* Without hot standby, replay does not pause for a limit that is too low (postgres.md 172). */
static void
restart_for_limits(void)
{
	char		why[QDB_REASON_SIZE];

	if (qdb_limits_demanded(why) || qdb_stop_has_begun())
		return;
	ereport(LOG, (errmsg("[failover] restarting server processes to raise a limit: %s", why)));
	qdb_restart_processes();
}

static void
emit_log(ErrorData *error)
{
	static bool entered = false;

	if (next_log != NULL)
		next_log(error);
	if (entered || MyBackendType != B_STARTUP || !qdb_shared->member)
		return;
	entered = true;
	if (halted && error->elevel >= LOG)
		stay_halted();
	if (error->elevel >= FATAL && is_damage(error) && !qdb_stop_has_begun() && qdb_may_be_repaired())
		restart_after(error);
	else if (error->elevel >= FATAL && error->sqlerrcode == ERRCODE_INVALID_PARAMETER_VALUE)
		restart_for_limits();
	entered = false;
}

/* A standby waits for a checkpoint record that it cannot read, but a member streams only once it is consistent. */
static WalReceiverConn *
connect_receiver(QDB_WALRCV_CONNECT_PARAMS)
{
	if (MyBackendType == B_WAL_RECEIVER && qdb_shared->member && GetXLogReplayRecPtr(NULL) == InvalidXLogRecPtr &&
		qdb_may_be_repaired())
	{
		note_failure("the WAL of the last checkpoint is damaged or missing", InvalidXLogRecPtr);
		failures->halt_next = true;
		ereport(LOG, (errmsg("[failover] %s", failures->why)));
		announce_recovery();
		pg_usleep(POLL_US);
		_exit(2);
	}
	return (next_receiver->walrcv_connect) (QDB_WALRCV_CONNECT_ARGS);
}

void
qdb_install_halt(void)
{
	static const WalReceiverFunctionsType receiver = {.walrcv_connect = connect_receiver};

	failures = mmap(NULL, sizeof(Failures), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (failures == MAP_FAILED)
		ereport(FATAL, (errmsg("[failover] could not map anonymous shared memory: %m")));
	qdb_wrap_log(QDB_LAYER_HALT, emit_log, &next_log);
	next_receiver = qdb_wrap_receiver(QDB_LAYER_HALT, &receiver);
}

/* ---- coordinator ---- */

/* The startup process asks for a walreceiver only when it cannot read the next record. */
bool
qdb_recovery_awaits_wal(void)
{
	return WalRcvStreaming() && GetCurrentReplayRecPtr(NULL) == GetXLogReplayRecPtr(NULL);
}

/* Replay can also fail just after a record, when it reads the next one or becomes consistent. */
static void
forget_if_recovered(void)
{
	if (RecoveryInProgress() && (qdb_shared->receiver.epoch == 0 || GetXLogReplayRecPtr(NULL) <= failures->position))
		return;
	if (failures->halts > 0)
		qdb_damage_repaired(QDB_DAMAGE_FILE, failures->why);
	memset(failures, 0, sizeof(*failures));
}

/* A primary was the only data node, and steps down when there is another. */
static void
distrust_data(void)
{
	qdb_set_unrepaired(QDB_DAMAGE_FILE, QDB_REDO_FAILED_WHY);
	if (qdb_shared->node_state == QDB_NODE_REPLICA || !RecoveryInProgress())
		qdb_request_clone_for_damage(QDB_REDO_FAILED_WHY);
}

static void
retry_if_idle(void)
{
	static int64 since_us = 0;

	if (since_us == 0 || (qdb_shared->clone.worker != 0 && qdb_shared->clone.phase > QDB_CLONE_CONNECTING))
		since_us = qdb_now_us();
	if (qdb_now_us() - since_us < qdb_failure_delay_us(failures->halts))
		return;
	ereport(LOG, (errmsg("[failover] restarting server processes to try recovery again")));
	_exit(2);
}

const char *
qdb_halt_tick(void)
{
	if (halted)
	{
		qdb_set_unrepaired(QDB_DAMAGE_FILE, failures->why);
		retry_if_idle();
		return qdb_now_us() >= failures->next_clone_us ? failures->why : NULL;
	}
	if (qdb_redo_has_failed)
		distrust_data();
	else if (failures->count > 0)
		forget_if_recovered();
	return NULL;
}
