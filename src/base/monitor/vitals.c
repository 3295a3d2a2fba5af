/*-------------------------------------------------------------------------
 *
 * vitals.c
 *		What the processes of a member know about the health of its volumes and logins.
 *
 *-------------------------------------------------------------------------
 */
#include "base/monitor/vitals.h"

#include <sys/mman.h>

QdbVitals  *qdb_vitals = NULL;

void
qdb_make_vitals(void)
{
	qdb_vitals = mmap(NULL, sizeof(QdbVitals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (qdb_vitals == MAP_FAILED)
		ereport(FATAL, (errmsg("[cluster] could not map anonymous shared memory: %m")));
	pg_atomic_init_u32(&qdb_vitals->io_errors, 0);
	pg_atomic_init_u32(&qdb_vitals->failed_logins, 0);
	pg_atomic_init_u32(&qdb_vitals->failed_database, InvalidOid);
}

int
qdb_read_volumes(QdbVolume volumes[QDB_MAX_VOLUMES])
{
	int			n;

	if (qdb_vitals == NULL || !qdb_shared->member || qdb_shared->removed)
		return 0;
	SpinLockAcquire(&qdb_shared->mutex);
	n = qdb_vitals->nvolumes;
	memcpy(volumes, qdb_vitals->volumes, n * sizeof(QdbVolume));
	SpinLockRelease(&qdb_shared->mutex);
	return n;
}
