/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Comparison of the members' tables: shared memory.  See compare.h.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "storage/ipc.h"
#include "storage/shmem.h"

#include "base/feature.h"

static void
shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbSharedCompare));
}

/* The messages stay untouched, and so take no memory until they are used. */
static void
shmem_startup(void)
{
	bool		found;

	qdb_shared_compare = ShmemInitStruct("quantadb compare", sizeof(QdbSharedCompare), &found);
	if (found)
		return;
	qdb_shared_compare->caller = qdb_shared_compare->worker = NULL;
	qdb_shared_compare->unsent = qdb_shared_compare->awaited = 0;
	qdb_shared_compare->job_member = 0;
}

const QdbFeature qdb_compare_feature = {
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.coordinator = &qdb_compare_part,
};
