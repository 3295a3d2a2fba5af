/*-------------------------------------------------------------------------
 *
 * limits.c
 *		What this node's own WAL demands of its settings (postgres.md 34).
 *
 * The control file records the primary's max_connections and similar limits.  A standby with a
 * lower one pauses replay, and ending that pause would shut the server down.  The limits size
 * shared memory, so they are raised at a start and during a crash restart.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_control.h"
#include "base/datadir/control_file.h"
#include "failover/failover.h"
#include "miscadmin.h"
#include "replication/slot.h"
#include "replication/walsender.h"
#include "storage/ipc.h"
#include "utils/guc.h"

#define ADDIN_BYTES_PER_BACKEND	65536

/* False: the control file cannot be read.  Raises no errors. */
static bool
read_demand(int32 *wanted)
{
	ControlFileData control;

	if (!qdb_try_read_control(&control))
		return false;
	wanted[0] = control.MaxConnections;
	wanted[1] = control.max_worker_processes;
	wanted[2] = control.max_wal_senders;
	wanted[3] = control.max_prepared_xacts;
	wanted[4] = control.max_locks_per_xact;
	return true;
}

bool
qdb_limits_demanded(char *why)
{
	int32		own[QDB_NLIMITS];
	int32		wanted[QDB_NLIMITS];

	why[0] = '\0';
	if (qdb_is_witness())
		return true;			/* it replays no transactions */
	qdb_own_limits(own);
	return !read_demand(wanted) || qdb_limits_suffice(own, wanted, why);
}

static void
raise_to(const char *name, int current, int least)
{
	char		value[16];

	if (current >= least)
		return;
	snprintf(value, sizeof(value), "%d", least);
	SetConfigOption(name, value, PGC_POSTMASTER, PGC_S_OVERRIDE);
}

void
qdb_raise_for_members(void)
{
	if (max_wal_senders > 0)
		raise_to("max_wal_senders", max_wal_senders, QDB_MEMBER_SENDERS);
	raise_to("max_replication_slots", max_replication_slots, QDB_MEMBER_SENDERS);
}

/* Returns true if a limit was raised. */
static bool
raise_to_control_file(void)
{
	int32		own[QDB_NLIMITS];
	int32		wanted[QDB_NLIMITS];
	bool		raised = false;

	qdb_own_limits(own);
	if (!read_demand(wanted))
		return false;
	for (int i = 0; i < QDB_NLIMITS; i++)
	{
		if (own[i] >= wanted[i])
			continue;
		raise_to(qdb_limit_names[i], own[i], wanted[i]);
		raised = true;
		ereport(LOG, (errmsg("[failover] raising %s from %d to %d, as required to replay the cluster's WAL",
							 qdb_limit_names[i], own[i], wanted[i]),
					  errhint("Set this parameter to the same value on every node.")));
	}
	return raised;
}

/*
 * The postmaster creates shared memory next.  It computes MaxBackends and collects the libraries'
 * requests only at its start, so repeat the former and leave room for per-backend arrays.
 */
static void
raise_in_cycle(int code, Datum arg)
{
	int			old_backends = MaxBackends;

	if (proc_exit_inprogress || !(qdb_shared->member || qdb_shared->joining))
		return;
	qdb_raise_for_members();
	if (qdb_is_witness() || !raise_to_control_file())
		return;
	MaxBackends = 0;
	InitializeMaxBackends();
	process_shmem_requests_in_progress = true;
	RequestAddinShmemSpace(mul_size(MaxBackends - old_backends, ADDIN_BYTES_PER_BACKEND));
	process_shmem_requests_in_progress = false;
	ereport(WARNING,
			(errmsg("[failover] limits were raised without restarting the postmaster"),
			 errdetail("PostgreSQL 18 and later still limit the number of processes by the old values."),
			 errhint("Change the settings in the configuration, and restart this server when possible.")));
}

void
qdb_register_limits(void)
{
	on_shmem_exit(raise_in_cycle, (Datum) 0);
}

void
qdb_raise_to_demand(void)
{
	qdb_raise_for_members();
	(void) raise_to_control_file();
}
