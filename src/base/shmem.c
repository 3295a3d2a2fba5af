/*-------------------------------------------------------------------------
 *
 * shmem.c
 *		The struct in which the workers and backends meet.
 *
 * Made anew by the postmaster at start and in each crash cycle, when no child
 * exists; what must survive is on disk.  The identity's boot number is raised
 * and made durable here, before any worker can send a message (I16).
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <time.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/shmem.h"
#include "utils/timestamp.h"

#define TRANCHE		"quantadb"

QdbShared  *qdb_shared = NULL;

void
qdb_shmem_request(void)
{
	RequestAddinShmemSpace(MAXALIGN(sizeof(QdbShared)));
	RequestNamedLWLockTranche(TRANCHE, 2);
}

/* Postmaster: who we are in this cycle. */
static void
load_identity(void)
{
	QdbIdentity *identity = &qdb_shared->identity;

	if (!qdb_identity_load(identity))
	{
		memset(identity, 0, sizeof(*identity));
		return;
	}
	identity->boot++;
	qdb_identity_store(identity);	/* an error here is fatal, in the
									 * postmaster */
	qdb_shared->removed = qdb_removed_load(identity);
	if (!qdb_shared->removed)
		qdb_promise_require();
	qdb_shared->promise.epoch = qdb_promise_load();
	qdb_shared->promise.making = qdb_shared->promise.epoch;
	qdb_shared->member = true;
	qdb_shared->node_state = QDB_NODE_FOLLOWER;
}

void
qdb_shmem_startup(void)
{
	bool		found;

	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	qdb_shared = ShmemInitStruct("quantadb", sizeof(QdbShared), &found);
	if (!found)
	{
		memset(qdb_shared, 0, sizeof(QdbShared));
		SpinLockInit(&qdb_shared->mutex);
		qdb_shared->state_lock = &GetNamedLWLockTranche(TRANCHE)->lock;
		qdb_shared->slots.lock = &(GetNamedLWLockTranche(TRANCHE) + 1)->lock;
		qdb_state_init(&qdb_shared->state);
		pg_atomic_init_u32(&qdb_shared->key_generation, 1);
		pg_atomic_init_u64(&qdb_shared->seat.followed_until, 0);
		pg_atomic_init_u64(&qdb_shared->seat.lease_until, 0);
		pg_atomic_init_u64(&qdb_shared->seat.awaited_until, 0);
		ConditionVariableInit(&qdb_shared->seat.decided);
		pg_atomic_init_u64(&qdb_shared->strict_reads.wanted_us, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.lsn, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.epoch, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.membership, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.record_end, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.sent, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.released, 0);
		pg_atomic_init_u64(&qdb_shared->quorum.complete_learner, 0);
		pg_atomic_init_u64(&qdb_shared->copies.witness_limit, 0);
		qdb_init_counters(&qdb_shared->counters);
		pg_atomic_init_u64(&qdb_shared->replay.wanted_us, 0);
		pg_atomic_init_u64(&qdb_shared->strict_reads.ticket, 0);
		pg_atomic_init_u64(&qdb_shared->replay.lag_bytes, 0);
		pg_atomic_init_u64(&qdb_shared->replay.level_us, 0);
		pg_atomic_init_u64(&qdb_shared->replay.known_until_us, 0);
		ConditionVariableInit(&qdb_shared->strict_reads.done);
		ConditionVariableInit(&qdb_shared->request_done);
		qdb_shared->node_state = QDB_NODE_INERT;
		qdb_hosts_load();
		load_identity();
	}
	LWLockRelease(AddinShmemInitLock);
}

int64
qdb_now_us(void)
{
	struct timespec ts;

	/* A lease also runs out while the machine is suspended. */
	clock_gettime(CLOCK_BOOTTIME, &ts);
	return (int64) ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

int64
qdb_unix_us(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (int64) ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

const char *
qdb_member_label(uint64 id)
{
	static char label[QDB_NAME_SIZE + 16];
	const QdbMember *member;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	member = qdb_member_by_id(&qdb_shared->state, id);
	if (member != NULL)
		snprintf(label, sizeof(label), "node \"%s\"", member->name);
	else
		snprintf(label, sizeof(label), "member " UINT64_FORMAT, id);
	LWLockRelease(qdb_shared->state_lock);
	return label;
}

bool
qdb_may_write(void)
{
	bool		result;

	if (qdb_shared == NULL || !qdb_shared->member)
		return true;
	SpinLockAcquire(&qdb_shared->mutex);
	result = qdb_shared->seat.open_epoch != 0 &&	/* I15 */
		qdb_shared->seat.open_epoch == qdb_shared->promise.epoch &&
		qdb_shared->promise.making == qdb_shared->promise.epoch &&
		!qdb_shared->seat.fenced;
	SpinLockRelease(&qdb_shared->mutex);
	return result;
}

/* until: monotonic us, written by the coordinator. */
static bool
serves_until(pg_atomic_uint64 *until)
{
	if (qdb_shared == NULL || !qdb_shared->member)
		return true;
	return qdb_may_write() && qdb_now_us() < (int64) pg_atomic_read_u64(until) && PostmasterIsAliveInternal();
}

bool
qdb_lease_alive(void)
{
	return serves_until(&qdb_shared->seat.lease_until);
}

bool
qdb_is_followed(void)
{
	return serves_until(&qdb_shared->seat.followed_until);
}

void
qdb_want_lease(void)
{
	pg_atomic_write_u64(&qdb_shared->strict_reads.wanted_us, (uint64) qdb_now_us());
}

bool
qdb_replica_lag_exceeded(int64 *lag_bytes, int64 *lag_us)
{
	int64		level = (int64) pg_atomic_read_u64(&qdb_shared->replay.level_us);
	int64		now = qdb_now_us();
	bool		known = now < (int64) pg_atomic_read_u64(&qdb_shared->replay.known_until_us);

	pg_read_barrier();
	*lag_bytes = known ? (int64) pg_atomic_read_u64(&qdb_shared->replay.lag_bytes) : -1;
	*lag_us = level == 0 ? -1 : Max(now - level, 0);
	if (!qdb_shared->member || !RecoveryInProgress())
		return false;
	return (qdb_max_lag_bytes >= 0 && (!known || *lag_bytes > qdb_max_lag_bytes)) ||
		(qdb_max_lag_us >= 0 && (level == 0 || *lag_us > qdb_max_lag_us));
}

static void
wake(Latch *volatile *slot)
{
	Latch	   *latch;

	if (qdb_shared == NULL)
		return;
	SpinLockAcquire(&qdb_shared->mutex);
	latch = *slot;
	SpinLockRelease(&qdb_shared->mutex);

	/*
	 * It lies in shared memory: where its owner has ended meanwhile, nobody
	 * or a process that looks and sleeps on is woken.  The kernel is not
	 * called under a spinlock, which every statement takes.
	 */
	if (latch != NULL)
		SetLatch(latch);
}

void
qdb_wake_coordinator(void)
{
	if (qdb_shared)
		wake(&qdb_shared->workers.coordinator_latch);
}

void
qdb_wake_streamer(void)
{
	if (qdb_shared)
		wake(&qdb_shared->workers.streamer_latch);
}

QdbState *
qdb_copy_state(void)
{
	QdbState   *copy = palloc(sizeof(QdbState));

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	memcpy(copy, &qdb_shared->state, sizeof(QdbState));
	LWLockRelease(qdb_shared->state_lock);
	return copy;
}

XLogRecPtr
qdb_received_end(TimeLineID *timeline)
{
	XLogRecPtr	received = GetWalRcvFlushRecPtr(NULL, timeline);
	QdbWalMark	ahead;

	SpinLockAcquire(&qdb_shared->mutex);
	ahead = qdb_shared->ahead.flushed;
	SpinLockRelease(&qdb_shared->mutex);
	return ahead.timeline == *timeline ? Max(received, ahead.lsn) : received;
}

bool
qdb_receiver_lacks_space(int64 now_us)
{
	int64		until_us;

	SpinLockAcquire(&qdb_shared->mutex);
	until_us = qdb_shared->receiver.full_until_us;
	SpinLockRelease(&qdb_shared->mutex);
	return now_us < until_us;
}
