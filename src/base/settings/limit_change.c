/*-------------------------------------------------------------------------
 *
 * limit_change.c
 *		Compare the limits of limits.c with the configuration, and record others in the WAL.
 *
 * PostgreSQL records the limits only at the end of recovery, when a member still
 * has the old ones (postgres.md 34).  core/config/restart.h explains when it is safe to
 * record lower ones.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "base/settings/limit_change.h"

#include "access/commit_ts.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "base/datadir/listing.h"
#include "base/monitor/usage.h"
#include "catalog/pg_control.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "server/settings.h"
#include "storage/fd.h"
#include "storage/procarray.h"
#include "storage/shmem.h"

/* Citus replaces the default of max_prepared_transactions when it is loaded. */
static const char *
default_limit(struct config_generic *setting, int32 connections)
{
	if (strcmp(setting->name, "max_prepared_transactions") == 0 && GetConfigOption("citus.version", true, false) != NULL)
		return psprintf("%d", 2 * connections);
	return qdb_default_text(setting, true);
}

void
qdb_configured_limits(int32 *limits)
{
	ConfigVariable *head = NULL;
	ConfigVariable *tail = NULL;

	qdb_own_limits(limits);
	if (!ParseConfigFile(ConfigFileName, true, NULL, 0, 0, DEBUG1, &head, &tail) ||
		!ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, DEBUG1, &head, &tail))
		return;
	for (int i = 0; i < QDB_NLIMITS; i++)
	{
		struct config_generic *setting = qdb_find_setting(qdb_limit_names[i]);
		const char *value = default_limit(setting, limits[0]);
		int			number;

		for (const ConfigVariable *item = head; item != NULL; item = item->next)
		{
			if (item->name != NULL && pg_strcasecmp(item->name, qdb_limit_names[i]) == 0)
				value = item->value;
		}
		if (setting->source != PGC_S_ARGV && parse_int(value, &number, 0, NULL) && number >= 0)
			limits[i] = number;
	}
	limits[2] = Max(limits[2], QDB_MEMBER_SENDERS);
}

/* Single fields are read without ControlFileLock, whose holder may be waiting for the disk. */
ControlFileData *
qdb_control_file(void)
{
	static ControlFileData *cached = NULL;
	ControlFileData *control = cached;
	bool		found = true;

	if (control == NULL)
		control = ShmemInitStruct("Control File", sizeof(ControlFileData), &found);
	if (!found)
		elog(ERROR, "could not find the control file in shared memory");

	/* The postmaster gets new shared memory in each crash restart. */
	if (IsUnderPostmaster)
		cached = control;
	return control;
}

void
qdb_recorded_limits(int32 *limits)
{
	const volatile ControlFileData *control = qdb_control_file();

	limits[0] = control->MaxConnections;
	limits[1] = control->max_worker_processes;
	limits[2] = control->max_wal_senders;
	limits[3] = control->max_prepared_xacts;
	limits[4] = control->max_locks_per_xact;
}

XLogRecPtr
qdb_completed_redo(void)
{
	return ((const volatile ControlFileData *) qdb_control_file())->checkPointCopy.redo;
}

void
qdb_record_limits(const int32 *limits)
{
	ControlFileData *control = qdb_control_file();
	xl_parameter_change record;

	memset(&record, 0, sizeof(record));
	record.MaxConnections = limits[0];
	record.max_worker_processes = limits[1];
	record.max_wal_senders = limits[2];
	record.max_prepared_xacts = limits[3];
	record.max_locks_per_xact = limits[4];
	record.wal_level = control->wal_level;
	record.wal_log_hints = control->wal_log_hints;
	record.track_commit_timestamp = control->track_commit_timestamp;
	XLogBeginInsert();
	XLogRegisterData((char *) &record, sizeof(record));
	XLogFlush(XLogInsert(RM_XLOG_ID, XLOG_PARAMETER_CHANGE));

	LWLockAcquire(ControlFileLock, LW_EXCLUSIVE);
	control->MaxConnections = limits[0];
	control->max_worker_processes = limits[1];
	control->max_wal_senders = limits[2];
	control->max_prepared_xacts = limits[3];
	control->max_locks_per_xact = limits[4];
	update_controlfile(DataDir, control, true);
	LWLockRelease(ControlFileLock);
}

/* A checkpoint writes a file for each prepared transaction.  Returns -1 if they cannot be listed. */
static int
count_prepared(void)
{
	QdbListing	dir = {"pg_twophase", QDB_RETURN_FAILURE};
	int			n = 0;

	while (qdb_next_name(&dir))
		n += dir.name[0] != '.';
	return qdb_end_listing(&dir) ? n : -1;
}

bool
qdb_usage_fits_limits(const int32 *limits, char *why)
{
	int			sessions = CountDBConnections(InvalidOid);
	int			reserved = MaxConnections - qdb_connection_limit();
	int			prepared = count_prepared();

	why[0] = '\0';
	if (limits[0] < MaxConnections && sessions + reserved >= limits[0])
		snprintf(why, QDB_REASON_SIZE, "cannot lower max_connections to %d: the primary has %d sessions and %d reserved connections",
				 limits[0], sessions, reserved);
	else if (prepared < 0)
		snprintf(why, QDB_REASON_SIZE, "could not read directory \"pg_twophase\"");
	else if (prepared > limits[3])
		snprintf(why, QDB_REASON_SIZE, "cannot lower max_prepared_transactions to %d: the number of prepared transactions is %d",
				 limits[3], prepared);
	return why[0] == '\0';
}
