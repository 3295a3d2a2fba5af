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

#include "base/peer_stats.h"

typedef struct Worker
{
	Oid			database;		/* InvalidOid: unused */
	QdbPeerGauges gauges;
} Worker;

typedef struct PeerStats
{
	slock_t		mutex;
	Worker		workers[FLEXIBLE_ARRAY_MEMBER]; /* max_worker_processes */
} PeerStats;

static PeerStats *stats = NULL;
static Worker *own = NULL;

static Size
stats_size(void)
{
	return offsetof(PeerStats, workers) + max_worker_processes * sizeof(Worker);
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

static Worker *
find_worker(Oid database)
{
	for (int i = 0; i < max_worker_processes; i++)
		if (stats->workers[i].database == database)
			return &stats->workers[i];
	return NULL;
}

bool
qdb_has_peer_worker(Oid database)
{
	bool		found;

	SpinLockAcquire(&stats->mutex);
	found = find_worker(database) != NULL;
	SpinLockRelease(&stats->mutex);
	return found;
}

static void
withdraw(int code, Datum arg)
{
	SpinLockAcquire(&stats->mutex);
	*own = (Worker) {0};
	SpinLockRelease(&stats->mutex);
}

bool
qdb_become_peer_worker(Oid database)
{
	SpinLockAcquire(&stats->mutex);
	if (find_worker(database) == NULL && (own = find_worker(InvalidOid)) != NULL)
		own->database = database;
	SpinLockRelease(&stats->mutex);
	if (own != NULL)
		before_shmem_exit(withdraw, (Datum) 0);
	return own != NULL;
}

void
qdb_publish_peer_gauges(const QdbPeerGauges *gauges)
{
	SpinLockAcquire(&stats->mutex);
	own->gauges = *gauges;
	SpinLockRelease(&stats->mutex);
}

bool
qdb_sum_peer_gauges(QdbPeerGauges *sum)
{
	bool		any = false;

	*sum = (QdbPeerGauges) {0};
	SpinLockAcquire(&stats->mutex);
	for (int i = 0; i < max_worker_processes; i++)
	{
		const Worker *worker = &stats->workers[i];

		any |= OidIsValid(worker->database);
		sum->held_tables += worker->gauges.held_tables;
		sum->differing_rows += worker->gauges.differing_rows;
		sum->read_only_tables += worker->gauges.read_only_tables;
	}
	SpinLockRelease(&stats->mutex);
	return any;
}
