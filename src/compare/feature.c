/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Comparison of the members' tables: the setting, shared memory and the metric.  See compare.h.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "datatype/timestamp.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "base/feature.h"
#include "http/http.h"

static void
define_settings(void)
{
	DefineCustomBoolVariable("quantadb.read_if_marked",
							 "Lets this session read tables on a node whose data was found to differ.",
							 NULL, &qdb_read_if_marked, false, PGC_SUSET, GUC_DISALLOW_IN_FILE | GUC_NOT_IN_SAMPLE,
							 NULL, NULL, NULL);
}

static void
shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbSharedCompare));
	qdb_request_service_shmem();
}

static void
shmem_startup(void)
{
	bool		found;

	qdb_compare_service = qdb_attach_service("quantadb compare queues", QDB_FRAME_COMPARE);
	qdb_shared_compare = ShmemInitStruct("quantadb compare", sizeof(QdbSharedCompare), &found);
	if (found)
		return;
	memset(qdb_shared_compare, 0, sizeof(QdbSharedCompare));
	pg_atomic_init_u64(&qdb_shared_compare->stays_until_us, 0);
	qdb_load_compare_progress();
	qdb_load_differs_mark();
}

static void
put_metrics(StringInfo out, const QdbStatus *unused)
{
	qdb_put_metric(out, "last_comparison_timestamp_seconds", "gauge",
				   "When this node, as the primary, last finished comparing all tables in the background, or 0.",
				   qdb_compare_progress().ended_unix_us / USECS_PER_SEC);
}

const QdbFeature qdb_compare_feature = {
	.define_settings = define_settings,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.coordinator = &qdb_compare_part,
	.service = &qdb_compare_service,
	.put_metrics = put_metrics,
	.why_mark_refuses = qdb_why_differs_mark_refuses,
	.pages_differ = qdb_copies_differ,
};
