/*-------------------------------------------------------------------------
 *
 * sql.c
 *		quantadb_backup() and the view quantadb_backups.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/sql.h"
#include "backup/backup.h"

PG_FUNCTION_INFO_V1(qdb_sql_backup);
PG_FUNCTION_INFO_V1(qdb_sql_backups);

Datum
qdb_sql_backup(PG_FUNCTION_ARGS)
{
	qdb_require_superuser("start a backup");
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

Datum
qdb_sql_backups(PG_FUNCTION_ARGS)
{
	const QdbBackups *backups;
	bool		running;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;

	/* Read the flag first: once it is false, the state has the result. */
	SpinLockAcquire(&qdb_shared->mutex);
	running = qdb_shared_backup->running || qdb_shared_backup->requested;
	SpinLockRelease(&qdb_shared->mutex);
	backups = &qdb_copy_state()->backups;
	QDB_PUT_ROW(fcinfo, QDB_NULL_IF(backups->success_us == 0, QDB_TIME(backups->success_us)),
				QDB_NULL_IF(backups->success_us == 0, QDB_STRING(backups->node)),
				QDB_NULL_IF(backups->failure_us == 0, QDB_TIME(backups->failure_us)), QDB_INT8(backups->failures),
				QDB_NULL_IF(backups->failures == 0, QDB_STRING(backups->error)), QDB_BOOL(running));
	return (Datum) 0;
}
