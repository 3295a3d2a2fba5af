/*-------------------------------------------------------------------------
 *
 * report.c
 *		Make subscriptions report to their publishers only what a quorum has.
 *
 * Apply workers commit asynchronously and report to the publisher what this node has
 * flushed.  The publisher then discards those changes, although a failover in this cluster
 * could still lose them.  So the position in each status message is held back until a
 * quorum has the WAL that the worker had written (core/wal/slots.h).  No commit waits for that.
 *
 * A worker sleeps for up to a second between messages.  That would delay a publisher that
 * uses this subscription as a synchronous standby, so a worker with a pending report polls
 * more often.
 *
 * The workers of extensions such as pglogical report over their own connections, which
 * cannot be intercepted here.  Their commits are made to wait for the quorum instead.
 *
 * Process: apply workers and table synchronization workers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "replication/logicalworker.h"
#include "server/slots.h"
#include "storage/latch.h"
#include "utils/guc.h"

#include "core/wal/slots.h"
#include "net/big_endian.h"
#include "server/hooks.h"
#include "slots/internal.h"
#include "server/wait_event.h"

#define REPLY_BYTES			34	/* 'r', three positions, time, reply wanted */
#define FLUSH_OFFSET		9
#define DROP_SLOT			"DROP_REPLICATION_SLOT"
#define PAUSE_MS			2
#define SOON_US				INT64CONST(1000000)

static const WalReceiverFunctionsType *next_functions = NULL;
static WalReceiverFunctionsType functions;

static QdbReports reports;
static WalReceiverConn *reporting = NULL;	/* the connection that "reports"
											 * belongs to */
static char last_reply[REPLY_BYTES];	/* with the worker's original
										 * positions */
static int64 replied_us = 0;

static bool
is_subscription(void)
{
	return qdb_shared != NULL && qdb_shared->member && !AmWalReceiverProcess() && !RecoveryInProgress();
}

static XLogRecPtr
allowed_flush(const char *reply)
{
	return qdb_report_flush(&reports, qdb_get_int64(reply + FLUSH_OFFSET), GetFlushRecPtr(NULL), qdb_known_quorum());
}

static void
send_reply(WalReceiverConn *conn, XLogRecPtr flush)
{
	char		reply[REPLY_BYTES];

	memcpy(reply, last_reply, sizeof(reply));
	qdb_put_int64(reply + FLUSH_OFFSET, flush);
	(next_functions->walrcv_send) (conn, reply, sizeof(reply));
}

static void
report_send(WalReceiverConn *conn, const char *buffer, int nbytes)
{
	if (nbytes != REPLY_BYTES || buffer[0] != 'r' || !is_subscription())
	{
		(next_functions->walrcv_send) (conn, buffer, nbytes);
		return;
	}
	if (conn != reporting)
		memset(&reports, 0, sizeof(reports));
	reporting = conn;
	memcpy(last_reply, buffer, sizeof(last_reply));
	replied_us = qdb_now_us();
	send_reply(conn, allowed_flush(last_reply));
}

/* The connection is idle: report what has reached a quorum since the last reply. */
static void
report_again(WalReceiverConn *conn)
{
	XLogRecPtr	before = reports.allowed;
	XLogRecPtr	now = allowed_flush(last_reply);

	if (now > before)
		send_reply(conn, now);
	if (reports.nwaiting == 0 || qdb_now_us() - replied_us > SOON_US)
		return;

	/*
	 * Pause briefly, and set the latch so that the worker skips its own
	 * sleep.
	 */
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, PAUSE_MS,
					 qdb_wait_event(QDB_WAIT_QUORUM));
	SetLatch(MyLatch);
}

/* Leave the slot on the publisher to the apply worker of the new primary. */
static void
refuse_if_isolated(void)
{
	if (is_subscription() && qdb_primary_is_isolated())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot apply changes because this primary cannot reach a majority of voters"),
				 errdetail("The subscription resumes when a majority is reachable again, or on the next primary.")));
}

static bool
report_start(WalReceiverConn *conn, const WalRcvStreamOptions *options)
{
	refuse_if_isolated();
	return (next_functions->walrcv_startstreaming) (conn, options);
}

static int
report_receive(WalReceiverConn *conn, char **buffer, pgsocket *wait_fd)
{
	int			length = (next_functions->walrcv_receive) (conn, buffer, wait_fd);

	refuse_if_isolated();
	if (length == 0 && conn == reporting && reports.nwaiting > 0 && is_subscription())
		report_again(conn);
	return length;
}

/*
 * The slot of a table synchronization is dropped when the table has been copied.  Wait for the
 * quorum first, because a failover that discarded the copy would need the slot again.
 */
static WalRcvExecResult *
report_exec(WalReceiverConn *conn, const char *query, const int nRetTypes, const Oid *retTypes)
{
	if (strncmp(query, DROP_SLOT, strlen(DROP_SLOT)) == 0 && is_subscription())
	{
		XLogFlush(XactLastCommitEnd);
		qdb_await_quorum(XactLastCommitEnd);
	}
	return (next_functions->walrcv_exec) (conn, query, nRetTypes, retTypes);
}

static void
report_disconnect(WalReceiverConn *conn)
{
	if (conn == reporting)
		reporting = NULL;
	(next_functions->walrcv_disconnect) (conn);
}

static void
on_transaction(XactEvent event, void *arg)
{
	if (MyBgworkerEntry == NULL)
		qdb_remove_transaction_callback(QDB_LAYER_SLOT_REPORTS);
	else if ((event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE) &&
			 synchronous_commit < SYNCHRONOUS_COMMIT_REMOTE_FLUSH && qdb_applies_remote_changes() &&
			 !IsLogicalWorker() && is_subscription())
		(void) set_config_option("synchronous_commit", "on", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL, true, 0, false);
}

void
qdb_install_slot_reports(void)
{
	qdb_add_transaction_callback(QDB_LAYER_SLOT_REPORTS, on_transaction);
	functions.walrcv_startstreaming = report_start;
	functions.walrcv_send = report_send;
	functions.walrcv_receive = report_receive;
	functions.walrcv_exec = report_exec;
	functions.walrcv_disconnect = report_disconnect;
	next_functions = qdb_wrap_receiver(QDB_LAYER_SLOT_REPORTS, &functions);
}
