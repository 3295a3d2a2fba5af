/*-------------------------------------------------------------------------
 *
 * sql.c
 *		quantadb_backup() and the view quantadb_backups.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "funcapi.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "api/sql.h"
#include "backup/backup.h"

PG_FUNCTION_INFO_V1(qdb_sql_backup);
PG_FUNCTION_INFO_V1(qdb_sql_backups);

Datum
qdb_sql_backup(PG_FUNCTION_ARGS)
{
	qdb_require_member();
	if (!qdb_may_write())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("cannot request a backup on a node that is not accepting writes"),
				 errhint("Call quantadb_backup() on the primary.")));
	if (qdb_backup_command[0] == '\0')
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot request a backup because \"quantadb.backup_command\" is not set")));
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_backup->requested = true;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
	PG_RETURN_VOID();
}

static Datum
time_datum(int64 unix_us)
{
	return TimestampTzGetDatum(unix_us - (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY);
}

static void
put_row(const ReturnSetInfo *rsinfo, const QdbBackups *backups, bool running)
{
	Datum		values[] = {
		time_datum(backups->success_us), qdb_text_datum(backups->node), time_datum(backups->failure_us),
		Int64GetDatum(backups->failures), qdb_text_datum(backups->error), BoolGetDatum(running)
	};
	bool		nulls[] = {
		backups->success_us == 0, backups->success_us == 0, backups->failure_us == 0,
		false, backups->failures == 0, false
	};

	tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
}

Datum
qdb_sql_backups(PG_FUNCTION_ARGS)
{
	bool		running;

	qdb_require_loaded();
	InitMaterializedSRF(fcinfo, 0);
	if (!qdb_shared->member)
		return (Datum) 0;

	/* Read the flag first: once it is false, the state has the result. */
	SpinLockAcquire(&qdb_shared->mutex);
	running = qdb_shared_backup->running || qdb_shared_backup->requested;
	SpinLockRelease(&qdb_shared->mutex);
	put_row((ReturnSetInfo *) fcinfo->resultinfo, &qdb_copy_state()->backups, running);
	return (Datum) 0;
}
