/*-------------------------------------------------------------------------
 *
 * peer_stats.c
 *		The peer worker of each database, and what it reports to /metrics.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "storage/spin.h"

#include "base/base.h"
#include "multimaster/peers.h"

#define EXPIRY_US		INT64CONST(30000000)

typedef struct Database
{
	Oid			oid;
	bool		running;
	int64		due_us;
	int64		reported_us;	/* 0: never */
	QdbPeerGauges gauges;
} Database;

/* Each database that is visited has an apply worker, so max_worker_processes entries suffice. */
typedef struct PeerStats
{
	slock_t		mutex;
	Database	databases[FLEXIBLE_ARRAY_MEMBER];
} PeerStats;

static PeerStats *stats = NULL;
static Database *own = NULL;

static Size
stats_size(void)
{
	return offsetof(PeerStats, databases) + max_worker_processes * sizeof(Database);
}

void
qdb_peer_stats_shmem_request(void)
{
	RequestAddinShmemSpace(stats_size());
}

void
qdb_peer_stats_shmem_startup(void)
{
	bool		found;

	stats = ShmemInitStruct("quantadb peers", stats_size(), &found);
	if (found)
		return;
	memset(stats, 0, stats_size());
	SpinLockInit(&stats->mutex);
}

/* The caller holds the mutex.  A new database replaces the one that has been idle longest. */
static Database *
find_database(Oid oid)
{
	Database   *oldest = &stats->databases[0];

	for (int i = 0; i < max_worker_processes; i++)
	{
		Database   *database = &stats->databases[i];

		if (database->oid == oid)
			return database;
		if (oldest->running || (!database->running && database->due_us < oldest->due_us))
			oldest = database;
	}

	/* The caller is a background worker too, so not all can be running. */
	*oldest = (Database) {.oid = oid};
	return oldest;
}

bool
qdb_claim_peer_visit(Oid oid, int64 interval_us)
{
	int64		now = qdb_now_us();
	Database   *database;
	bool		due;

	SpinLockAcquire(&stats->mutex);
	database = find_database(oid);
	due = !database->running && now >= database->due_us;
	if (due)
		database->due_us = now + interval_us;
	SpinLockRelease(&stats->mutex);
	return due;
}

void
qdb_hasten_peer_visit(Oid oid, int64 within_us)
{
	int64		latest = qdb_now_us() + within_us;
	Database   *database;

	SpinLockAcquire(&stats->mutex);
	database = find_database(oid);
	database->due_us = Min(database->due_us, latest);
	SpinLockRelease(&stats->mutex);
}

static void
withdraw(int code, Datum arg)
{
	SpinLockAcquire(&stats->mutex);
	own->running = false;
	SpinLockRelease(&stats->mutex);
}

bool
qdb_become_peer_worker(Oid oid)
{
	Database   *database;

	SpinLockAcquire(&stats->mutex);
	database = find_database(oid);
	own = database->running ? NULL : database;
	database->running = true;
	SpinLockRelease(&stats->mutex);
	if (own != NULL)
		before_shmem_exit(withdraw, (Datum) 0);
	return own != NULL;
}

void
qdb_publish_peer_gauges(const QdbPeerGauges *gauges)
{
	int64		now = qdb_now_us();

	SpinLockAcquire(&stats->mutex);
	own->gauges = *gauges;
	own->reported_us = now;
	SpinLockRelease(&stats->mutex);
}

bool
qdb_sum_peer_gauges(QdbPeerGauges *sum)
{
	int64		now = qdb_now_us();
	bool		any = false;

	*sum = (QdbPeerGauges) {0};
	SpinLockAcquire(&stats->mutex);
	for (int i = 0; i < max_worker_processes; i++)
	{
		const Database *database = &stats->databases[i];

		if (database->reported_us == 0 || (!database->running && now - database->due_us > EXPIRY_US))
			continue;
		any = true;
		sum->held_tables += database->gauges.held_tables;
		sum->differing_rows += database->gauges.differing_rows;
		sum->read_only_tables += database->gauges.read_only_tables;
		sum->one_sided_tables += database->gauges.one_sided_tables;
		sum->low_sequences += database->gauges.low_sequences;
		sum->differing_objects += database->gauges.differing_objects;
	}
	SpinLockRelease(&stats->mutex);
	return any;
}
