/*-------------------------------------------------------------------------
 *
 * quorum_wait.c
 *		Keep consumers from receiving WAL that a failover can discard.
 *
 * A subscriber, CDC consumer or external standby that is ahead of the next primary would
 * keep rows that the cluster does not have.  Its slot, confirmed beyond the timeline switch
 * point, would also skip as much of the new timeline.
 *
 * All logical decoding, in walsenders and in SQL functions, passes each record to the
 * decode callback of its resource manager.  We wrap those callbacks to wait until a quorum
 * has the record, so nothing is decoded, confirmed, reported in a keepalive or included in
 * an exported snapshot before then.  A physical walsender does not decode, so it waits when
 * it sends a message.
 *
 * A replica learns the quorum position from the primary's heartbeats.  If it has records
 * that a failover discards, it terminates all its processes before it follows the next
 * primary.
 *
 * A waiting walsender keeps sending keepalives.  If this primary may have been replaced,
 * its consumers are disconnected instead, so that they look for the new primary.
 *
 * Process: walsenders, and backends that call logical decoding functions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogreader.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "replication/decode.h"
#include "replication/logical.h"
#include "replication/reorderbuffer.h"
#include "replication/slot.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/procarray.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "net/big_endian.h"
#include "server/hooks.h"
#include "slots/internal.h"
#include "server/wait_event.h"

#define KEEPALIVE_US			INT64CONST(1000000)
#define ISOLATED_US			INT64CONST(3000000)
#define WARN_SECONDS		5
#define LONGEST_PAUSE_MS	20
#define WAL_HEADER_BYTES	25	/* 'w', first and last position, time */
#define KEEPALIVE_BYTES		18	/* 'k', position, time, reply wanted */

static const RmgrData *next_rmgrs[RM_MAX_ID + 1];
static ClientAuthentication_hook_type next_authentication = NULL;
static const PQcommMethods *server_methods = NULL;

/* Can be cached, because every later primary has the WAL that a quorum once had (I7). */
static XLogRecPtr known = InvalidXLogRecPtr;

XLogRecPtr
qdb_known_quorum(void)
{
	uint64		epoch;
	XLogRecPtr	lsn;

	SpinLockAcquire(&qdb_shared->mutex);
	epoch = qdb_shared->seat.epoch;
	lsn = qdb_shared->target.quorum;
	SpinLockRelease(&qdb_shared->mutex);
	if (RecoveryInProgress())
		known = Max(known, lsn);
	lsn = pg_atomic_read_u64(&qdb_shared->quorum.lsn);
	pg_read_barrier();
	if (epoch != 0 && pg_atomic_read_u64(&qdb_shared->quorum.epoch) == epoch)
		known = Max(known, lsn);
	return known;
}

/* A removed member no longer learns the quorum position, so it must not wait for it. */
static bool
must_wait_for_quorum(void)
{
	return qdb_shared != NULL && qdb_shared->member && !(qdb_shared->removed && RecoveryInProgress());
}

static bool
streams_to_client(void)
{
	return am_walsender && MyWalSnd != NULL && server_methods != NULL &&
		(MyWalSnd->state == WALSNDSTATE_CATCHUP || MyWalSnd->state == WALSNDSTATE_STREAMING);
}

/* Send a keepalive, because consumers disconnect after wal_receiver_timeout without a message. */
static void
send_keepalive(void)
{
	char		message[KEEPALIVE_BYTES] = "k";

	qdb_put_int64(message + 1, known);
	qdb_put_int64(message + 9, (uint64) GetCurrentTimestamp());
	server_methods->putmessage_noblock('d', message, sizeof(message));
	if (server_methods->flush_if_writable() != 0)
	{
		whereToSendOutput = DestNone;
		proc_exit(0);
	}
}

/*
 * At a shutdown the server waits for its walsenders, but the quorum position stops advancing
 * when the streamer exits.
 */
static void
exit_if_shutting_down(void)
{
	pid_t		streamer;

	SpinLockAcquire(&qdb_shared->mutex);
	streamer = qdb_shared->workers.streamer_pid;
	SpinLockRelease(&qdb_shared->mutex);
	if (streamer == 0 && qdb_server_is_stopping())
		ereport(FATAL,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("terminating connection because the server is shutting down and no quorum has confirmed the WAL after %X/%X", LSN_FORMAT_ARGS(known))));
}

/* Returns false if unless_isolated is set and the wait ended because this primary is isolated. */
static bool
await_quorum(XLogRecPtr lsn, bool unless_isolated)
{
	long		pause_ms = 1;
	int64		keepalive_us;
	int			seconds = 0;

	if (lsn <= known || lsn <= qdb_known_quorum())
		return true;
	keepalive_us = qdb_now_us() + KEEPALIVE_US;
	while (lsn > qdb_known_quorum() && must_wait_for_quorum())
	{
		CHECK_FOR_INTERRUPTS();
		exit_if_shutting_down();
		if (unless_isolated && qdb_primary_is_isolated())
			return false;
		if (qdb_now_us() >= keepalive_us)
		{
			if (++seconds == WARN_SECONDS && RecoveryInProgress())
				ereport(WARNING,
						(errmsg("this replica cannot send more WAL until a primary confirms that a quorum has received it"),
						 errhint("To take a base backup while the cluster has no primary, run pg_basebackup with --wal-method=fetch.")));
			if (streams_to_client())
				send_keepalive();
			keepalive_us = qdb_now_us() + KEEPALIVE_US;
		}
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, pause_ms,
						 qdb_wait_event(QDB_WAIT_QUORUM));
		ResetLatch(MyLatch);
		pause_ms = Min(pause_ms * 2, LONGEST_PAUSE_MS);
	}
	/* The caller may have been the one for whom the latch was set. */
	SetLatch(MyLatch);
	return true;
}

void
qdb_await_quorum(XLogRecPtr lsn)
{
	(void) await_quorum(lsn, false);
}

bool
qdb_must_announce_slots(void)
{
	return qdb_shared != NULL && !RecoveryInProgress() && qdb_slots_are_announced();
}

/* A query cancel or a termination does not undo the change, so the client has to learn of it. */
static void
announce_error_callback(void *arg)
{
	errcontext("waiting for a quorum to confirm a replication slot change that has already taken effect on this node");
}

void
qdb_announce_slots(void)
{
	ErrorContextCallback context = {.previous = error_context_stack,.callback = announce_error_callback};
	bool		confirmed;

	if (!qdb_must_announce_slots())
		return;
	error_context_stack = &context;
	confirmed = await_quorum(qdb_publish_slots(false), true);
	error_context_stack = context.previous;
	if (!confirmed)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN),
				 errmsg("could not confirm replication slot change because this primary cannot reach a majority of voters"),
				 errdetail("The change has already taken effect on this node, but a failover can undo it."),
				 errhint("Check pg_replication_slots on the primary before you repeat the command.")));
}

/*
 * Refuse to decode from a copy.  That would advance it, and its real consumer would miss those
 * changes after a failover.
 */
static void
refuse_copy(const ReplicationSlot *slot)
{
	static NameData checked;
	QdbSlotList published;

	if (strcmp(NameStr(checked), NameStr(slot->data.name)) == 0)
		return;
	if (qdb_slot_list_load(QDB_SLOT_LIST, &published) && qdb_slot_in_list(&published, NameStr(slot->data.name)) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot read from replication slot \"%s\" on a replica", NameStr(slot->data.name)),
				 errdetail("This slot is a copy of the primary's slot, kept for use after a failover."),
				 errhint("Connect to the primary, or create a slot with a different name on this replica.")));
	if (published.unknown)
		ereport(ERROR, (errcode(ERRCODE_DATA_CORRUPTED), errmsg("could not read file \"%s\"", QDB_SLOT_LIST)));
	checked = slot->data.name;
}

static void
decode(LogicalDecodingContext *ctx, XLogRecordBuffer *buf)
{
	RmgrId		rmid = XLogRecGetRmid(buf->record);

	if (must_wait_for_quorum())
	{
		if (RecoveryInProgress())
			refuse_copy(ctx->slot);
		else
			qdb_refuse_slot_with_gap(ctx->slot);
		qdb_await_quorum(buf->endptr);
	}
	if (next_rmgrs[rmid]->rm_decode != NULL)
		next_rmgrs[rmid]->rm_decode(ctx, buf);
	else
		ReorderBufferProcessXid(ctx->reorder, XLogRecGetXid(buf->record), buf->origptr);
}

/* A major upgrade waits for the consumer's confirmation, which some send only every few seconds. */
static bool
wants_reply(XLogRecPtr position)
{
	static XLogRecPtr asked = InvalidXLogRecPtr;

	if (position <= asked || !qdb_shared->seat.handing_over || qdb_upgrade_drain_us() == 0)
		return false;
	asked = position;
	return true;
}

/*
 * Only replication messages are sent through this method; the rows of a COPY use putmessage.
 * Logical replication messages have already waited in decode().
 */
static void
put_message(char type, const char *s, size_t length)
{
	char		keepalive[KEEPALIVE_BYTES];

	if (type == 'd' && must_wait_for_quorum())
	{
		bool		logical = MyReplicationSlot != NULL && SlotIsLogical(MyReplicationSlot);

		if (s[0] == 'w' && length > WAL_HEADER_BYTES && !logical)
			qdb_await_quorum(qdb_get_int64(s + 1) + length - WAL_HEADER_BYTES);
		else if (s[0] == 'k' && length == KEEPALIVE_BYTES)
		{
			memcpy(keepalive, s, length);
			qdb_put_int64(keepalive + 1, Min(qdb_get_int64(s + 1), qdb_known_quorum()));
			if (logical && wants_reply(qdb_get_int64(keepalive + 1)))
				keepalive[KEEPALIVE_BYTES - 1] = 1;
			s = keepalive;
		}
	}
	server_methods->putmessage_noblock(type, s, length);
}

/* Delay the CommandComplete message of replication commands that change slots. */
static int
put_completion(char type, const char *s, size_t length)
{
	if (type == 'C' && strstr(s, "_REPLICATION_SLOT") != NULL && strstr(s, "READ_") != s && MyReplicationSlot == NULL)
		qdb_announce_slots();
	return server_methods->putmessage(type, s, length);
}

/*
 * Returns when this primary stopped accepting writes, or 0 if it accepts them or is no primary.
 *
 * The time comes from shared memory, so that a process that starts during the fence does not begin
 * to count from zero.  There is none during a switchover, or if no majority has answered since the
 * coordinator started.  Then it is the time at which this process first saw the fence.
 */
static int64
fenced_since(int64 now)
{
	static int64 first_seen_us = 0;
	int64		followed_until;

	if (RecoveryInProgress() || qdb_shared->seat.open_epoch == 0 || qdb_may_write())
	{
		first_seen_us = 0;
		return 0;
	}
	if (first_seen_us == 0)
		first_seen_us = now;
	followed_until = (int64) pg_atomic_read_u64(&qdb_shared->seat.followed_until);
	return followed_until != 0 ? followed_until : first_seen_us;
}

bool
qdb_primary_is_isolated(void)
{
	int64		now = qdb_now_us();
	int64		since_us = fenced_since(now);
	int64		timeout_us;

	if (since_us == 0)
		return false;
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	timeout_us = Max(qdb_shared->state.settings.failover_ms * INT64CONST(1000), ISOLATED_US);
	LWLockRelease(qdb_shared->state_lock);

	/* A major upgrade keeps the primary fenced while its consumers finish. */
	return now - since_us > timeout_us + qdb_upgrade_drain_us();
}

/* Called in the streamer, which lists the members in some of the WalSnd entries under its own PID. */
void
qdb_disconnect_consumers(void)
{
	for (int i = 0; i < max_wal_senders; i++)
	{
		WalSnd	   *sender = &WalSndCtl->walsnds[i];
		pid_t		pid;

		SpinLockAcquire(&sender->mutex);
		pid = sender->state == WALSNDSTATE_CATCHUP || sender->state == WALSNDSTATE_STREAMING ? sender->pid : 0;
		SpinLockRelease(&sender->mutex);
		if (pid <= 0 || pid == MyProcPid || BackendPidGetProc(pid) == NULL)
			continue;
		ereport(LOG, (errmsg("[replication] terminating WAL sender with PID %d because this primary cannot reach a majority of voters", (int) pid)));
		(void) kill(pid, SIGTERM);
	}
}

static void
hold_messages(Port *port, int status)
{
	PQcommMethods *methods;

	if (next_authentication)
		next_authentication(port, status);
	if (status != STATUS_OK || !am_walsender || server_methods != NULL)
		return;
	methods = qdb_wrap_output(QDB_OUTPUT_SLOT_QUORUM_WAIT, &server_methods);
	methods->putmessage_noblock = put_message;
	methods->putmessage = put_completion;

	/* Make target_session_attrs=read-write skip this node. */
	if (qdb_shared != NULL && !RecoveryInProgress() && !qdb_may_write())
	{
		(void) set_config_option_ext("default_transaction_read_only", "on", PGC_USERSET, PGC_S_SESSION,
									 BOOTSTRAP_SUPERUSERID, GUC_ACTION_SET, true, 0, false);
		qdb_forced_read_only = true;
	}
}

void
qdb_install_slot_quorum_wait(void)
{
	for (int i = 0; i <= RM_MAX_ID; i++)
	{
		if (RmgrTable[i].rm_name != NULL)
			next_rmgrs[i] = qdb_wrap_rmgr(QDB_LAYER_SLOT_QUORUM_WAIT, i, &(RmgrData) {.rm_decode = decode});
	}
	qdb_wrap_login(QDB_LAYER_SLOT_QUORUM_WAIT, hold_messages, &next_authentication);
}
