/*-------------------------------------------------------------------------
 *
 * limit.c
 *		Publish how far writers may go, and interrupt those that run on beyond it.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "backlog/backlog.h"

#include <limits.h>

#include "miscadmin.h"
#include "utils/wait_event.h"

#include "cluster/election/election.h"
#include "cluster/replicas/replicas.h"
#include "core/backlog/throttle.h"
#include "server/interrupts.h"

#define POLL_MS			10
#define CLIENT_ROUNDS	5
#define BUSY_US			(1000 * 1000)
#define LINGER_US		(2 * 1000 * 1000)
#define REPEAT_US		(60 * 1000 * 1000)

QdbSharedBacklog *qdb_shared_backlog = NULL;
int			qdb_max_failover_ms = 0;

/* A process that waits for its client is mostly idle, but may be in a COPY. */
static bool
may_be_running(const volatile PGPROC *proc, bool with_clients)
{
	uint32		class = proc->wait_event_info & 0xFF000000;

	return class != PG_WAIT_LOCK && class != PG_WAIT_EXTENSION && class != PG_WAIT_IPC &&
		(class != PG_WAIT_CLIENT || with_clients);
}

/* Only a process itself knows whether it is a bulk writer.  That needs no xid, but a snapshot. */
static bool
may_write_wal(const volatile PGPROC *proc, bool with_readers)
{
	return qdb_is_writer(proc) || (with_readers && proc->databaseId != InvalidOid && TransactionIdIsValid(proc->xmin));
}

/* This takes no lock, because an interrupt that is missed or misdirected does no harm. */
static void
interrupt_writers(bool with_readers)
{
	static int64 next_us = 0;
	static uint32 round = 0;

	if (qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + POLL_MS * 1000 / 2;
	round++;
	for (int i = 0; i < MaxBackends; i++)
	{
		const volatile PGPROC *proc = &ProcGlobal->allProcs[i];
		pid_t		pid = proc->pid;

		if (pid != 0 && may_write_wal(proc, with_readers) && may_be_running(proc, round % CLIENT_ROUNDS == 0))
			qdb_interrupt_backend(pid);
	}
}

static void
report(QdbWriters writers, const QdbSuccessors *view)
{
	static int64 next_us[QDB_WRITERS_RELEASED + 1];
	QdbEstimate estimate;

	if (writers < QDB_WRITERS_SLOWED || qdb_co.now_us < next_us[writers])
		return;
	next_us[writers] = qdb_co.now_us + REPEAT_US;
	estimate = qdb_estimate_failover(view);
	if (writers == QDB_WRITERS_SLOWED)
		ereport(LOG,
				(errmsg("[replication] slowing writers to keep a failover within quantadb.max_failover_time"),
				 errdetail("The best successor, %s, has %lld bytes to replay at %llu bytes per second.",
						   qdb_member_label(estimate.successor), (long long) estimate.backlog_bytes,
						   (unsigned long long) estimate.pace.rate)));
	else
		ereport(WARNING,
				(errmsg("[replication] quantadb.max_failover_time is not enforced, because replay has stopped on all successors"),
				 errdetail("No node that could become the primary has replayed anything for %d s. Writers are no longer slowed.",
						   QDB_THROTTLE_PATIENCE_S),
				 errhint("Check the standbys for a paused replay, a query that blocks it, a broken stream or a disk that hangs.")));
}

/* Writers that are slowed to the rate of replay are free for a moment after each heartbeat. */
static void
publish(XLogRecPtr allowed, QdbWriters writers)
{
	static int64 slowed_until_us = 0;

	if (writers == QDB_WRITERS_SLOWED)
		slowed_until_us = qdb_co.now_us + LINGER_US;
	else if (writers == QDB_WRITERS_FREE && qdb_co.now_us < slowed_until_us)
		writers = QDB_WRITERS_SLOWED;
	pg_atomic_write_u64(&qdb_shared_backlog->renewed_us, qdb_co.now_us);
	pg_atomic_write_u64(&qdb_shared_backlog->allowed, allowed);
	pg_atomic_write_u32(&qdb_shared_backlog->writers, writers);
}

/* Returns whether to look again soon. */
static bool
limit_replay_backlog(bool *exceeded)
{
	static QdbThrottle throttle;
	static XLogRecPtr last_end = InvalidXLogRecPtr;
	static int64 busy_until_us = 0;
	QdbRehearsalNode nodes[QDB_MAX_MEMBERS];
	QdbSuccessors view;
	QdbWriters	writers;
	XLogRecPtr	end;

	/* A primary that is stepping down waits for its writers, so it must not hold them. */
	if (qdb_max_failover_ms == 0 || qdb_co.raft == NULL || !qdb_shared->member || !qdb_may_write())
	{
		throttle = (QdbThrottle) {0};
		publish(InvalidXLogRecPtr, QDB_WRITERS_UNLIMITED);
		return false;
	}
	view = qdb_collect_successors(nodes);
	end = qdb_insert_end();
	writers = qdb_adjust_throttle(&throttle, &view, end, qdb_max_failover_ms * INT64CONST(1000), qdb_co.now_us);
	publish(throttle.allowed, writers);
	report(writers, &view);
	if (end != last_end)
		busy_until_us = qdb_co.now_us + BUSY_US;
	last_end = end;
	*exceeded = throttle.allowed != InvalidXLogRecPtr && end > throttle.allowed;
	return writers == QDB_WRITERS_SLOWED || qdb_co.now_us < busy_until_us;
}

bool
qdb_writers_await_voters(void)
{
	int64		held_us = (int64) pg_atomic_read_u64(&qdb_shared_backlog->held_us);

	return held_us != 0 && qdb_co.now_us - held_us < LINGER_US;
}

/* Returns whether to look again soon. */
static bool
limit_lead(bool *exceeded)
{
	static int64 next_report_us = 0;
	const QdbLead *lead = qdb_current_lead();
	XLogRecPtr	end = lead->watched != QDB_NO_BOUND ? qdb_insert_end() : InvalidXLogRecPtr;

	pg_atomic_write_u64(&qdb_shared_backlog->lead_allowed, lead->allowed);
	pg_atomic_write_u64(&qdb_shared_backlog->bulk_allowed, lead->bulk_allowed);
	if (qdb_writers_await_voters() && qdb_co.now_us >= next_report_us)
	{
		next_report_us = qdb_co.now_us + REPEAT_US;
		ereport(LOG,
				(errmsg("[replication] slowing writers because a voter lacks half of quantadb.wal_retention_limit"),
				 errhint("Compare the flush positions in quantadb_replication, and check the network and the disk of that voter.")));
	}
	*exceeded = end > lead->allowed;
	return end > lead->watched;
}

int
qdb_limit_backlog_poll(void)
{
	bool		beyond_lead = false;
	bool		beyond_replay = false;
	bool		watches_lead = limit_lead(&beyond_lead);
	bool		watches_replay = limit_replay_backlog(&beyond_replay);

	if (beyond_lead || beyond_replay)
		interrupt_writers(beyond_lead);
	return watches_lead || watches_replay ? POLL_MS : INT_MAX;
}
