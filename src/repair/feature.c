/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Repair and scrub of pages: the setting, shared memory, metrics and SQL function.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include <limits.h>

#include "datatype/timestamp.h"
#include "fmgr.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "api/sql.h"
#include "http/http.h"
#include "repair/commits.h"
#include "repair/zero.h"

PG_FUNCTION_INFO_V1(qdb_sql_scrub);

Datum
qdb_sql_scrub(PG_FUNCTION_ARGS)
{
	qdb_require_admin("start a scrub");
	qdb_require_member();
	if (qdb_scrub_rate == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("scrubbing is disabled on this node"),
				 errhint("Set quantadb.scrub_rate to a positive value.")));
	qdb_request_scrub();
	PG_RETURN_VOID();
}

static void
define_settings(void)
{
	DefineCustomIntVariable("quantadb.scrub_interval", "Sets the pause between two scrubs of this node's pages.",
							NULL, &qdb_scrub_interval_s, SECS_PER_DAY, 1, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S, NULL, NULL, NULL);
}

static void
install(void)
{
	qdb_install_frozen_bits();
	qdb_install_verdict_check();
	qdb_install_status_gap_check();
	qdb_install_page_detection();
	qdb_install_zero_check();
	qdb_install_truncation_watch();
	qdb_install_length_check();
	qdb_install_overwrite_watch();
}

static void
shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(QdbSharedRepair));
	RequestAddinShmemSpace(sizeof(QdbSharedZero));
	qdb_request_service_shmem();
}

static void
shmem_startup(void)
{
	bool		found;

	qdb_attach_zero_check();
	qdb_page_service = qdb_attach_service("quantadb repair queues", QDB_FRAME_PAGE);
	qdb_shared_repair = ShmemInitStruct("quantadb repair", sizeof(QdbSharedRepair), &found);
	if (found)
		return;
	memset(qdb_shared_repair, 0, sizeof(QdbSharedRepair));
	pg_atomic_init_u64(&qdb_shared_repair->scrubbed, 0);
	pg_atomic_init_u64(&qdb_shared_repair->uncompared, 0);
	qdb_load_scrub_progress();
	qdb_check_lengths_at_start();
	qdb_check_status_files_at_start();
}

static void
before_resync(void)
{
	qdb_void_lengths();
	qdb_forget_status_files();
}

static void
tick(void)
{
	qdb_note_status_files_once();
	qdb_page_relay_tick();
}

static void
put_metrics(StringInfo out, const QdbStatus *unused)
{
	QdbSharedRepair *shared = qdb_shared_repair;
	int64		ended_s;

	SpinLockAcquire(&qdb_shared->mutex);
	ended_s = shared->progress.ended_unix_us / USECS_PER_SEC;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_put_metric(out, "scrubbed_pages_total", "counter", "Pages that the scrub has read.",
				   pg_atomic_read_u64(&shared->scrubbed));
	qdb_put_metric(out, "uncompared_pages_total", "counter",
				   "Empty pages and ends of files that no other member could confirm.",
				   pg_atomic_read_u64(&shared->uncompared));
	qdb_put_metric(out, "last_scrub_timestamp_seconds", "gauge", "When the last scrub of all pages ended, or 0.",
				   ended_s);
	qdb_put_metric(out, "unrepaired_pages", "gauge", "Damaged pages that are waiting for a repair.",
				   shared->unrepaired);
}

static const QdbCoordinatorPart part = {
	.tick = tick,
	.frames = {[QDB_FRAME_PAGE] = qdb_receive_page},
};

const QdbFeature qdb_repair_feature = {
	.define_settings = define_settings,
	.install = install,
	.shmem_request = shmem_request,
	.shmem_startup = shmem_startup,
	.before_resync = before_resync,
	.coordinator = &part,
	.service = &qdb_page_service,
	.put_metrics = put_metrics,
	.why_tables_are_wrong = qdb_why_file_is_short,
};
