/*-------------------------------------------------------------------------
 *
 * member.c
 *		Tell the router member whether this server can be stopped.
 *
 * Process: coordinator of a data member.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "common/string.h"
#include "miscadmin.h"
#include "postmaster/autovacuum.h"
#include "replication/slot.h"
#include "storage/fd.h"
#include "storage/proc.h"
#include "storage/procarray.h"

#include "base/datadir/listing.h"
#include "base/router/shmem.h"
#include "cluster/election/election.h"
#include "cluster/part.h"
#include "core/sleep/history.h"
#include "core/wal/retain.h"
#include "server/archive.h"
#include "sleep/sleep.h"

static const char *
why_node_is_busy(void)
{
	QdbProgress progress;

	SpinLockAcquire(&qdb_shared->mutex);
	progress = qdb_shared->progress;
	SpinLockRelease(&qdb_shared->mutex);
	if (qdb_server_is_stopping())
		return "it is shutting down";
	if (progress.step[0] != '\0' || (qdb_shared->node_state != QDB_NODE_PRIMARY &&
									 qdb_shared->node_state != QDB_NODE_REPLICA))
		return "it is neither the primary nor a streaming replica";
	for (int i = 0; i < QDB_MAX_SOURCES; i++)
	{
		if (qdb_shared->sources[i].state != QDB_SOURCE_FREE)
			return "another node is being cloned from it";
	}
	if (qdb_router_pid() != 0 && pg_atomic_read_u64(qdb_router_count(QDB_ROUTER_CLIENTS)) != 0)
		return "its own router has clients";
	qdb_foreach_part(part, why_not_idle)
	{
		const char *why = part->why_not_idle();

		if (why[0] != '\0')
			return why;
	}
	return NULL;
}

/* A consumer connects directly, and so could not wake the cluster.  Another region is one, too. */
static const char *
why_slots_are_needed(void)
{
	const char *why = NULL;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && why == NULL; i++)
	{
		const ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];
		const char *name = NameStr(slot->data.name);

		if (slot->in_use && strcmp(name, QDB_MEMBERS_SLOT) != 0 && strcmp(name, QDB_CATALOG_SLOT) != 0)
			why = "it has a replication slot";
	}
	LWLockRelease(ReplicationSlotControlLock);
	return why;
}

/* Finds vacuum, and the jobs of other extensions.  Sessions have been counted already. */
static const char *
why_workers_are_busy(void)
{
	for (int i = 0; i < MaxBackends; i++)
	{
		const PGPROC *proc = &ProcGlobal->allProcs[i];
		int			pid = proc->pid;
		bool		vacuums = proc->procgloballist == &ProcGlobal->autovacFreeProcs;

		if (pid != 0 && OidIsValid(proc->databaseId) &&
			(vacuums || TransactionIdIsValid(proc->xid) || TransactionIdIsValid(proc->xmin)) &&
			BackendPidGetProc(pid) == proc)
			return psprintf("process %d is running %s", pid, vacuums ? "autovacuum" : "a transaction");
	}
	return NULL;
}

/* The shutdown also archives the open segment, but the router member would never learn of a failure there. */
static const char *
why_archiver_is_needed(void)
{
	QdbListing	dir = {XLOGDIR "/archive_status", QDB_RETURN_FAILURE};
	bool		waits = false;

	if (!XLogArchivingActive())
		return NULL;
	while (!waits && qdb_next_name(&dir))
		waits = pg_str_endswith(dir.name, ".ready");
	if (!qdb_end_listing(&dir))
		return psprintf("its archive status could not be read: %m");
	return waits ? "it has WAL that is not archived yet" : NULL;
}

/*
 * Gets the last commit into the archive.  Call under the seal, if no transaction has run since next_xid was read.
 * The switch marks the segment as ready before it returns.
 */
static const char *
close_last_segment(int64 round, uint64 next_xid)
{
	static uint64 switched_xid = 0;
	static int64 switched_round = 0;

	if (!qdb_archive_is_configured() || next_xid == switched_xid)
		return NULL;
	if (round == switched_round)
		return "a background process has committed a transaction that is not archived yet";
	if (RecoveryInProgress() || qdb_co.handing_over || !qdb_may_write())
		return "it cannot complete its last WAL segment for the archive";
	qdb_switch_segment();
	switched_xid = next_xid;
	switched_round = round;
	return NULL;
}

static void
object(QdbSleepMessage *report, QdbIdleness idleness, const char *why)
{
	if (why == NULL || idleness <= report->idleness)
		return;
	report->idleness = idleness;
	strlcpy(report->why, why, sizeof(report->why));
}

static void
check_primary(QdbSleepMessage *report)
{
	/* It is read first, so that every earlier transaction has ended if no process is found in one. */
	uint64		next_xid = U64FromFullTransactionId(ReadNextFullTransactionId());

	object(report, QDB_NOT_IDLE, why_slots_are_needed());
	if (AutoVacuumingActive() &&
		qdb_autovacuum_is_owed(qdb_co.state, autovacuum_naptime * USECS_PER_SEC, qdb_unix_us()))
		object(report, QDB_NOT_IDLE, "it stays up for autovacuum_naptime, because its last wakes were shorter");
	object(report, QDB_IDLE_SOON, why_archiver_is_needed());

	/* Only once no session is left that could change the catalogs. */
	if (report->seal && report->idleness == QDB_IDLE)
	{
		const char *why = NULL;
		QdbIdleness idleness = qdb_inspect_databases(report->round, &why);

		object(report, idleness, why);
	}
	object(report, QDB_IDLE_SOON, why_workers_are_busy());
	if (report->seal && report->idleness == QDB_IDLE)
	{
		object(report, QDB_NOT_IDLE, close_last_segment(report->round, next_xid));
		object(report, QDB_IDLE_SOON, why_archiver_is_needed());
	}
}

void
qdb_answer_sleep_question(const QdbPeer *peer, const QdbSleepMessage *question)
{
	QdbSleepMessage report = {.is_report = true,.seal = question->seal,.round = question->round};
	uint8		buf[QDB_PEER_MAX_BYTES];
	uint32		length = sizeof(buf);

	report.asked_us = question->asked_us;
	qdb_seal_logins(peer->member, question->seal ? qdb_now_us() + QDB_SEAL_US : 0);
	qdb_count_logins(&report);
	object(&report, QDB_NOT_IDLE, why_node_is_busy());
	if (qdb_shared->node_state == QDB_NODE_PRIMARY)
		check_primary(&report);
	else
		object(&report, QDB_IDLE_SOON, why_workers_are_busy());

	/* The question is repeated if the report is lost. */
	if (qdb_sleep_message_encode(&report, buf, &length))
		(void) qdb_mesh_send(peer->member, QDB_FRAME_SLEEP, buf, length);
}
