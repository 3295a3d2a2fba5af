/*-------------------------------------------------------------------------
 *
 * sql.c
 *		SQL functions for a major upgrade (core/upgrade/upgrade.h).
 *
 * Apart from the view and the abort, only the program quantadb calls them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "access/clog.h"
#include "access/multixact.h"
#include "access/heapam.h"
#include "access/tableam.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "catalog/pg_database.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/fd.h"
#include "utils/pg_lsn.h"

#include "api/sql.h"
#include "base/datadir/tablespaces.h"
#include "core/upgrade/upgrade_files.h"
#include "core/upgrade/upgrade.h"
#include "server/server.h"
#include "upgrade/internal.h"

PG_FUNCTION_INFO_V1(qdb_sql_upgrade);
PG_FUNCTION_INFO_V1(qdb_sql_upgrade_abort);
PG_FUNCTION_INFO_V1(qdb_sql_upgrade_ready);
PG_FUNCTION_INFO_V1(qdb_sql_upgrade_start);
PG_FUNCTION_INFO_V1(qdb_sql_upgrade_flush);
PG_FUNCTION_INFO_V1(qdb_sql_upgrade_staged);

const char *
qdb_upgrade_phase_name(const QdbUpgrade *upgrade)
{
	static const char *const names[] = {
		[QDB_UPGRADE_PREPARING] = "preparing",[QDB_UPGRADE_DRAINING] = "draining",
		[QDB_UPGRADE_FROZEN] = "frozen",[QDB_UPGRADE_SWITCHING] = "switching"
	};

	if (upgrade->phase != QDB_UPGRADE_IDLE)
		return names[upgrade->phase];
	return upgrade->number == 0 ? "none" : upgrade->major == upgrade->target ? "done" : "aborted";
}

const char *
qdb_upgrade_member_progress(const QdbState *state, const QdbMember *member)
{
	if (state->upgrade.phase == QDB_UPGRADE_IDLE || state->upgrade.phase == QDB_UPGRADE_SWITCHING || member->witness)
		return NULL;
	if (qdb_upgrade_has(state, state->upgrade.staged, member->id))
		return "staged";
	return qdb_upgrade_has(state, state->upgrade.ready, member->id) ? "ready" : "awaited";
}

const char *
qdb_upgrade_find_obstacle(const QdbState *state)
{
	QdbResult	conflict = qdb_operation_conflict(state, QDB_OP_UPGRADE, 0, qdb_unix_us());
	const char *obstacle = qdb_upgrade_obstacle(state);

	if (state->upgrade.phase > QDB_UPGRADE_PREPARING)
		return NULL;
	return obstacle == NULL && conflict != QDB_OK ? qdb_result_text(conflict) : obstacle;
}

Datum
qdb_sql_upgrade(PG_FUNCTION_ARGS)
{
	const QdbState *state;
	const QdbUpgrade *upgrade;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	state = qdb_copy_state();
	upgrade = &state->upgrade;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const char *progress = qdb_upgrade_member_progress(state, member);
		const char *obstacle = qdb_upgrade_find_obstacle(state);

		QDB_PUT_ROW(fcinfo, QDB_STRING(member->name), QDB_LOCAL(qdb_upgrade_phase_name(upgrade)), QDB_LOCAL(progress),
					QDB_NULL_IF(upgrade->number == 0, QDB_INT4(upgrade->target)), QDB_TEXT(upgrade->reason),
					QDB_LOCAL(obstacle), QDB_INT8(upgrade->number),
					QDB_BOOL(member->id == qdb_shared->identity.member), QDB_BOOL(member->id == upgrade->source),
					QDB_INT8(upgrade->end_timeline), QDB_DATUM(LSNGetDatum(upgrade->end_lsn)),
					QDB_INT8((int64) state->greatest_timeline + 1), QDB_INT8(upgrade->checksum),
					QDB_BOOL(member->witness && !member->router));
	}
	return (Datum) 0;
}

Datum
qdb_sql_upgrade_abort(PG_FUNCTION_ARGS)
{
	QdbCmdUpgradeAbort args = {0};
	QdbCommand	command;
	const QdbUpgrade *upgrade;
	const char *reason;

	qdb_require_admin("abort an upgrade");
	qdb_refuse_in_block("quantadb_upgrade_abort()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	upgrade = &qdb_copy_state()->upgrade;
	if (upgrade->phase == QDB_UPGRADE_IDLE)
		ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), errmsg("no upgrade is in progress")));
	if (upgrade->phase == QDB_UPGRADE_SWITCHING)
		ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), errmsg("cannot abort an upgrade that has been decided"),
						errhint("Run \"quantadb upgrade --to %u\" on each node that still has the old version.", upgrade->target)));
	reason = qdb_utf8_argument(PG_GETARG_TEXT_PP(0));
	memcpy(args.reason, reason, pg_encoding_mbcliplen(PG_UTF8, reason, strlen(reason), sizeof(args.reason) - 1));
	args.attempt = upgrade->number;
	args.member = qdb_shared->identity.member;
	command = qdb_pack_upgrade_abort(&args);
	qdb_run_command(&command, "abort the upgrade");
	PG_RETURN_VOID();
}

/* Checks that the caller may take a step of the upgrade, and returns this member's ID. */
static uint64
acting_member(void)
{
	qdb_require_superuser("upgrade the cluster");
	qdb_require_member();
	return qdb_shared->identity.member;
}

Datum
qdb_sql_upgrade_ready(PG_FUNCTION_ARGS)
{
	QdbCmdUpgradeReady args = {.attempt = PG_GETARG_INT64(0),.member = acting_member()};
	QdbCommand	command;
	const char *conflict = qdb_upgrade_conflict(qdb_copy_state());

	if (conflict != NULL)
		ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), errmsg("cannot upgrade the cluster because %s", conflict),
						errhint("Run \"quantadb upgrade\" again when that operation has ended.")));
	args.old_major = qdb_server_version() / 10000;
	args.new_major = Max(PG_GETARG_INT32(1), 0);
	args.max_pause_ms = Max(PG_GETARG_INT32(2), 0);
	command = qdb_pack_upgrade_ready(&args);
	qdb_run_command(&command, "join the upgrade");
	PG_RETURN_VOID();
}

Datum
qdb_sql_upgrade_start(PG_FUNCTION_ARGS)
{
	QdbCmdUpgradeStart args = {.attempt = PG_GETARG_INT64(0),.primary = acting_member()};
	QdbCommand	command = qdb_pack_upgrade_start(&args);

	qdb_run_command(&command, "start the upgrade");
	PG_RETURN_VOID();
}

/* Has this server replayed all of the old WAL, and can it receive no more? */
static bool
is_at_end(const QdbState *state)
{
	const QdbUpgrade *upgrade = &state->upgrade;
	TimeLineID	timeline;
	uint64		promised;

	if (upgrade->phase != QDB_UPGRADE_FROZEN && qdb_upgrade_admits(state, qdb_server_version() / 10000))
		return false;
	SpinLockAcquire(&qdb_shared->mutex);
	promised = qdb_shared->promise.epoch;
	SpinLockRelease(&qdb_shared->mutex);
	return RecoveryInProgress() && promised > upgrade->epoch &&
		GetXLogReplayRecPtr(&timeline) == upgrade->end_lsn && timeline == upgrade->end_timeline;
}

static void
sync_file_system(const char *path)
{
	int			fd = OpenTransientFile(path, O_RDONLY);

	if (fd < 0 || syncfs(fd) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not synchronize file system for file \"%s\": %m", path)));
	CloseTransientFile(fd);
}

/* A standby writes its buffers only at a restartpoint, and that needs a new checkpoint in the WAL. */
static void
flush_tables(void)
{
	Relation	databases = table_open(DatabaseRelationId, AccessShareLock);
	TableScanDesc scan = table_beginscan_catalog(databases, 0, NULL);
	HeapTuple	tuple;
	QdbListing	links = {QDB_TABLESPACE_LINKS};
	QdbTablespace space;

	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
		FlushDatabaseBuffers(((Form_pg_database) GETSTRUCT(tuple))->oid);
	table_endscan(scan);
	table_close(databases, AccessShareLock);

	sync_file_system("base");
	while (qdb_next_tablespace(&links, &space))
		sync_file_system(space.link);
}

/* Returns false if it is too early. */
Datum
qdb_sql_upgrade_flush(PG_FUNCTION_ARGS)
{
	const QdbState *state;
	char	   *text;

	qdb_require_superuser("upgrade the cluster");
	qdb_require_member();
	state = qdb_copy_state();
	if (state->upgrade.number != PG_GETARG_INT64(0) || !is_at_end(state))
		PG_RETURN_BOOL(false);
	flush_tables();

	/* The program compares these files with the package. */
	CheckPointCLOG();
	CheckPointMultiXact();
	text = psprintf(UINT64_FORMAT " " UINT64_FORMAT "\n", state->upgrade.number, qdb_shared->identity.boot);
	if (!qdb_write_file(QDB_UPGRADE_FLUSHED, text, strlen(text)))
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not write file \"%s\"", QDB_UPGRADE_FLUSHED)));
	PG_RETURN_BOOL(true);
}

Datum
qdb_sql_upgrade_staged(PG_FUNCTION_ARGS)
{
	QdbCmdUpgradeStaged args = {.attempt = PG_GETARG_INT64(0),.member = acting_member()};
	QdbCommand	command;

	if (!is_at_end(qdb_copy_state()))	/* I22 */
		ereport(ERROR, (errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("this node is not at the end of the frozen WAL")));
	args.checksum = (uint32) PG_GETARG_INT64(1);
	command = qdb_pack_upgrade_staged(&args);
	qdb_run_command(&command, "report the staged catalogs");
	PG_RETURN_VOID();
}
