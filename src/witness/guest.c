/*-------------------------------------------------------------------------
 *
 * guest.c
 *		Join the cluster from the guest, and report its state to the keeper.
 *
 * The guest accepts no logins, so quantadb_join() cannot be called there.
 *
 * Process: quantadb guest, in the guest.
 *
 *-------------------------------------------------------------------------
 */
#include "witness/witness.h"

#include <fcntl.h>
#include <sys/socket.h>

#include "common/string.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "server/hooks.h"
#include "server/process.h"
#include "storage/ipc.h"
#include "utils/memutils.h"
#include "utils/wait_event.h"
#include "server/wait_event.h"

#define JOIN_MS			60000
#define POLL_MS			200

static void
send_report(QdbGuestPhase phase, int sqlstate, const char *reason, const char *hint)
{
	QdbGuestReport report = {.phase = phase,.router = qdb_is_router_member(),.sqlstate = sqlstate};

	strlcpy(report.reason, reason, sizeof(report.reason));
	strlcpy(report.hint, hint, sizeof(report.hint));
	if (send(QDB_GUEST_SOCKET, &report, sizeof(report), MSG_NOSIGNAL) < 0)
		ereport(FATAL, (errcode_for_socket_access(), errmsg("[witness] could not send status to the host server: %m")));
	if (phase == QDB_GUEST_NONE)
		proc_exit(0);
}

static emit_log_hook_type next_log = NULL;

/* CSV and JSON logs have no log_line_prefix to distinguish the two servers. */
static void
mark_message(ErrorData *message)
{
	if ((Log_destination & (LOG_DESTINATION_CSVLOG | LOG_DESTINATION_JSONLOG)) != 0 && message->message != NULL)
		message->message = psprintf("(witness) %s", message->message);
	if (next_log != NULL)
		next_log(message);
}

/*
 * Set close-on-exec, so that a process left behind by a shell command does not
 * keep the lock.
 */
void
qdb_guest_begin(void)
{
	if (getenv(QDB_GUEST_VARIABLE) != NULL &&
		fcntl(QDB_GUEST_SOCKET, F_SETFD, FD_CLOEXEC) == 0 && fcntl(QDB_GUEST_LOCK, F_SETFD, FD_CLOEXEC) == 0)
		qdb_host_addresses = MemoryContextStrdup(TopMemoryContext, getenv(QDB_GUEST_VARIABLE));

	/*
	 * Use the pipe protocol of the host's logging collector, like the host's
	 * own processes.
	 */
	if (qdb_host_addresses != NULL && getenv(QDB_GUEST_COLLECTED) != NULL)
	{
		redirection_done = true;
		qdb_wrap_log(QDB_LAYER_GUEST, mark_message, &next_log);
	}
}

/* A copy must not reach recovery: it would replay into tables that it lacks. */
void
qdb_guest_prepare(bool member)
{
	QdbIdentity pending;
	char		request;

	if (qdb_host_addresses == NULL)
		return;
	if (!member && !qdb_pending_load(&pending) && recv(QDB_GUEST_SOCKET, &request, 1, MSG_PEEK | MSG_DONTWAIT) <= 0)
		send_report(QDB_GUEST_NONE, 0, "the join was interrupted", "");
	qdb_register_worker("quantadb guest", "qdb_guest_main", BgWorkerStart_PostmasterStart, BGWORKER_SHMEM_ACCESS);
}

static void
join(void)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));
	char	   *received = request->args.join.peer_and_token;

	request->kind = QDB_REQ_JOIN;
	if (recv(QDB_GUEST_SOCKET, received, QDB_REQUEST_TEXT, MSG_DONTWAIT) <= 0)
		return;
	received[QDB_REQUEST_TEXT - 1] = '\0';
	request->args.join.replace = pg_str_endswith(received, QDB_JOIN_REPLACE);
	if (request->args.join.replace)
		received[strlen(received) - strlen(QDB_JOIN_REPLACE)] = '\0';
	if (!qdb_request(request, JOIN_MS))
		send_report(QDB_GUEST_NONE, ERRCODE_CANNOT_CONNECT_NOW, "timed out waiting for a response from the cluster",
					"If quantadb_nodes lists this node, call quantadb_remove(). Then join again with a new token.");
	else if (!request->ok)
		send_report(QDB_GUEST_NONE, request->sqlstate, request->message, request->hint);
}

static void
check_membership(void)
{
	QdbIdentity pending;
	QdbCloneStatus clone;

	if (qdb_shared->removed)
		send_report(QDB_GUEST_NONE, 0, "the witness was removed from the cluster", "");
	if (qdb_shared->member || qdb_shared->joining || qdb_pending_load(&pending))
		return;
	SpinLockAcquire(&qdb_shared->mutex);
	clone = qdb_shared->clone;
	SpinLockRelease(&qdb_shared->mutex);
	send_report(QDB_GUEST_NONE, clone.sqlstate, clone.reason[0] != '\0' ? clone.reason : "the join was interrupted", clone.hint);
}

/* A join ends with a crash restart, after which this worker starts again. */
void
qdb_guest_main(Datum arg)
{
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();
	send_report(qdb_shared->member ? QDB_GUEST_MEMBER : QDB_GUEST_JOINING, 0, "", "");
	join();
	while (!qdb_worker_shutdown_requested())
	{
		check_membership();
		qdb_guest_follow_upgrade();
		qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_WITNESS_MAIN));
	}
	qdb_worker_end();
}
