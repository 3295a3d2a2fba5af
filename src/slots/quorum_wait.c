/*-------------------------------------------------------------------------
 *
 * quorum_wait.c
 *		Consumers get nothing that a failover can take back.
 *
 * A subscriber, a CDC consumer or a standby outside of the cluster that has more than the
 * next primary would keep rows that the cluster does not have; and its slot, confirmed past
 * the fork, would leave out as much of the new history.
 *
 * All logical decoding, by walsenders and by SQL functions, goes record by record through
 * the resource managers' decode callbacks: there a record waits until a quorum has it.  So
 * nothing is decoded, confirmed, told in a keepalive or put into an exported snapshot before.
 * A physical walsender does not decode: what it puts into messages waits where it is sent.
 *
 * A replica learns of the quorum from the primary's heartbeats.  One that has records which a failover
 * throws away ends all its processes before it follows the next primary.
 *
 * Who waits in a walsender goes on telling its consumer that it lives, unless this primary may have
 * been replaced: then consumers are disconnected, so that they look for the new one.
 *
 * Process: walsenders, and backends that call functions of logical decoding.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "catalog/pg_authid.h"
#include "libpq/auth.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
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
#include "utils/wait_event.h"

#include "slots/internal.h"

#define ALIVE_US			INT64CONST(1000000)
#define ISOLATED_US			INT64CONST(3000000)
#define WARN_SECONDS		5
#define LONGEST_PAUSE_MS	20
#define WAL_HEADER_BYTES	25	/* 'w', first and last position, time */
#define KEEPALIVE_BYTES		18	/* 'k', position, time, reply wanted */

typedef void (*DecodeFunction) (LogicalDecodingContext *ctx, XLogRecordBuffer *buf);

static DecodeFunction server_decode[RM_MAX_ID + 1];
static ClientAuthentication_hook_type next_authentication = NULL;
static const PQcommMethods *server_methods = NULL;
static PQcommMethods held_methods;

/* What once was on a quorum stays in every later primary (I7). */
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

/* A member that was removed hears of no quorum any more. */
static bool
is_gated(void)
{
	return qdb_shared != NULL && qdb_shared->member && !(qdb_shared->removed && RecoveryInProgress());
}

static bool
streams_to_client(void)
{
	return am_walsender && MyWalSnd != NULL && server_methods != NULL &&
		(MyWalSnd->state == WALSNDSTATE_CATCHUP || MyWalSnd->state == WALSNDSTATE_STREAMING);
}

static void
put_position(char *to, XLogRecPtr lsn)
{
	uint64		value = pg_hton64(lsn);

	memcpy(to, &value, sizeof(value));
}

static XLogRecPtr
get_position(const char *from)
{
	uint64		value;

	memcpy(&value, from, sizeof(value));
	return pg_ntoh64(value);
}

/* Consumers leave a server that is silent for wal_receiver_timeout. */
static void
say_alive(void)
{
	char		message[KEEPALIVE_BYTES] = "k";

	put_position(message + 1, known);
	put_position(message + 9, (uint64) GetCurrentTimestamp());
	server_methods->putmessage_noblock('d', message, sizeof(message));
	if (server_methods->flush_if_writable() != 0)
	{
		whereToSendOutput = DestNone;
		proc_exit(0);
	}
}

/* At a shutdown the server waits for its walsenders, and nobody counts acks any more. */
static void
end_with_server(void)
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
	int64		alive_us;
	int			seconds = 0;

	if (lsn <= known || lsn <= qdb_known_quorum())
		return true;
	alive_us = qdb_now_us() + ALIVE_US;
	while (lsn > qdb_known_quorum() && is_gated())
	{
		CHECK_FOR_INTERRUPTS();
		end_with_server();
		if (unless_isolated && qdb_primary_is_isolated())
			return false;
		if (qdb_now_us() >= alive_us)
		{
			if (++seconds == WARN_SECONDS && RecoveryInProgress())
				ereport(WARNING,
						(errmsg("this replica cannot send more WAL until a primary confirms that a quorum has received it"),
						 errhint("To take a base backup while the cluster has no primary, run pg_basebackup with --wal-method=fetch.")));
			if (streams_to_client())
				say_alive();
			alive_us = qdb_now_us() + ALIVE_US;
		}
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, pause_ms, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		pause_ms = Min(pause_ms * 2, LONGEST_PAUSE_MS);
	}
	/* What has set it was for the caller. */
	SetLatch(MyLatch);
	return true;
}

void
qdb_await_quorum(XLogRecPtr lsn)
{
	(void) await_quorum(lsn, false);
}

bool
qdb_await_quorum_unless_isolated(XLogRecPtr lsn)
{
	return await_quorum(lsn, true);
}

/*
 * Where a copy is moved on by somebody who reads from it on a replica, the consumer itself would miss as much
 * after a failover.
 */
static void
refuse_copy(const ReplicationSlot *slot)
{
	static NameData checked;
	QdbSlotList told;

	if (strcmp(NameStr(checked), NameStr(slot->data.name)) == 0)
		return;
	if (qdb_slot_list_load(QDB_SLOT_LIST, &told) && qdb_slot_in_list(&told, NameStr(slot->data.name)) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot read from replication slot \"%s\" on a replica", NameStr(slot->data.name)),
				 errdetail("This slot is a copy of the primary's slot, kept for use after a failover."),
				 errhint("Connect to the primary, or create a slot with a different name on this replica.")));
	checked = slot->data.name;
}

static void
decode(LogicalDecodingContext *ctx, XLogRecordBuffer *buf)
{
	RmgrId		rmid = XLogRecGetRmid(buf->record);

	if (is_gated())
	{
		if (RecoveryInProgress())
			refuse_copy(ctx->slot);
		qdb_await_quorum(buf->endptr);
	}
	if (server_decode[rmid] != NULL)
		server_decode[rmid] (ctx, buf);
	else
		ReorderBufferProcessXid(ctx->reorder, XLogRecGetXid(buf->record), buf->origptr);
}

/*
 * Only the messages of replication come this way; the rows of a COPY have a function of their own.
 * Those of logical replication have waited where they were decoded.
 */
static void
put_message(char type, const char *s, size_t length)
{
	char		keepalive[KEEPALIVE_BYTES];

	if (type == 'd' && is_gated())
	{
		bool		logical = MyReplicationSlot != NULL && SlotIsLogical(MyReplicationSlot);

		if (s[0] == 'w' && length > WAL_HEADER_BYTES && !logical)
			qdb_await_quorum(get_position(s + 1) + length - WAL_HEADER_BYTES);
		else if (s[0] == 'k' && length == KEEPALIVE_BYTES)
		{
			memcpy(keepalive, s, length);
			put_position(keepalive + 1, Min(get_position(s + 1), qdb_known_quorum()));
			s = keepalive;
		}
	}
	server_methods->putmessage_noblock(type, s, length);
}

/* The completion of CREATE_REPLICATION_SLOT and its siblings. */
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
	return now - since_us > timeout_us;
}

/* In the streamer, which shows the members in some of these entries under its own PID. */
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
	if (next_authentication)
		next_authentication(port, status);
	if (status != STATUS_OK || !am_walsender || server_methods != NULL)
		return;
	server_methods = PqCommMethods;
	held_methods = *server_methods;
	held_methods.putmessage_noblock = put_message;
	held_methods.putmessage = put_completion;
	PqCommMethods = &held_methods;

	/* So that target_session_attrs=read-write passes this node by. */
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
		if (RmgrTable[i].rm_name == NULL)
			continue;
		server_decode[i] = RmgrTable[i].rm_decode;
		RmgrTable[i].rm_decode = decode;
	}
	next_authentication = ClientAuthentication_hook;
	ClientAuthentication_hook = hold_messages;
}
