/*-------------------------------------------------------------------------
 *
 * quantadb.c
 *		Entry point: wires the folders, which do not know each other.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/parallel.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/guc.h"

#include "session/api.h"
#include "base/base.h"
#include "base/feature.h"
#include "base/router/shmem.h"
#include "base/datadir/datadir.h"
#include "base/standby_wait.h"
#include "base/monitor/kept_report.h"
#include "base/monitor/log_mask.h"
#include "base/monitor/vitals.h"
#include "cluster/election/symptoms.h"
#include "net/keys.h"
#include "net/pass.h"
#include "server/layout.h"
#include "failover/database_copy.h"
#include "failover/init_forks.h"
#include "failover/failover.h"
#include "failover/halt.h"
#include "failover/stage.h"
#include "failover/wal_files.h"
#include "router/backend/routed.h"
#include "slots/slots.h"
#include "wal/wal.h"
#include "witness/witness.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);

static shmem_request_hook_type prev_shmem_request_hook = NULL;
static shmem_startup_hook_type prev_shmem_startup_hook = NULL;

static bool
limits_demanded(char *why)
{
	return qdb_limits_demanded(why) && qdb_origins_fit(why) && qdb_slots_fit(why);
}

/* The repair of a history file can end a halt, so it comes first. */
static const char *
recovery_tick(const QdbState *state)
{
	const char *history = qdb_is_router_member() ? NULL : qdb_histories_tick(state);
	const char *halt = qdb_halt_tick();

	return halt != NULL ? halt : history;
}

QdbEffects	qdb_effects = {
	.end_of_wal = qdb_end_of_wal,
	.early_end_of_wal = qdb_early_end_of_wal,
	.readable_end = qdb_readable_end,
	.ahead_tick = qdb_ahead_tick,
	.park_receiver = qdb_park_receiver,
	.promote = qdb_promote,
	.promoting = qdb_is_promoting,
	.promotion_done = qdb_promotion_done,
	.demote = qdb_demote,
	.match_history = qdb_match_history,
	.secure_boot = qdb_secure_boot,
	.dismiss_sessions = qdb_dismiss_sessions,
	.resume_position = qdb_resume_position,
	.wal_repair_tick = qdb_wal_repair_tick,
	.stop_wal_repair = qdb_stop_wal_repair,
	.sessions_left = qdb_sessions_left,
	.end_blocking_queries = qdb_end_blocking_queries,
	.limits_demanded = limits_demanded,
	.slots_tick = qdb_slots_tick,
	.slots_logged = qdb_slots_logged,
	.slots_need = qdb_slots_need,
	.slots_keep = qdb_slots_keep,
	.slots_lose = qdb_lose_slots_of_copy,
	.drop_slot_copies = qdb_drop_slot_copies,
	.drain_routed = qdb_drain_routed,
	.prepare_carry = qdb_prepare_carry,
	.cancel_carry = qdb_cancel_carry,
	.send_off_carried = qdb_send_off_carried,
	.expect_carried = qdb_expect_carried,
	.carry_tick = qdb_carry_tick,
	.end_revoked_sessions = qdb_end_revoked_sessions,
	.count_unmovable_sessions = qdb_count_unmovable_sessions,
	.remove_old_wal = qdb_remove_old_wal,
	.recovery_tick = recovery_tick,
	.recovery_awaits_wal = qdb_recovery_awaits_wal,
	.host_witness = qdb_host_witness,
	.end_of_copy = qdb_end_of_copy,
	.end_recovery_of_copy = qdb_end_recovery_of_copy,
};

static void
register_rmgr(void)
{
	const QdbTableRecords *records = NULL;

	qdb_foreach_feature(feature)
		records = records != NULL ? records : feature->table_records;
	qdb_register_rmgr(records);
}

static void
shmem_request(void)
{
	if (prev_shmem_request_hook)
		prev_shmem_request_hook();
	qdb_shmem_request();
	qdb_wal_repair_shmem_request();
	qdb_routed_shmem(false);
	qdb_call_features(shmem_request);
}

/*
 * Runs in the postmaster at start and again in each crash cycle, before the
 * startup process is forked: the moment to make sure that the server comes up
 * as a standby (I15).
 */
static void
shmem_startup(void)
{
	if (prev_shmem_startup_hook)
		prev_shmem_startup_hook();
	if (!IsUnderPostmaster)
		qdb_check_shared_layout();
	qdb_shmem_startup();
	qdb_wal_repair_shmem_startup();
	qdb_routed_shmem(true);
	if (!IsUnderPostmaster && qdb_shared->member)
		qdb_require_tablespaces();
	qdb_call_features(shmem_startup);
	if (!IsUnderPostmaster)
	{
		qdb_prepare_passes();
		qdb_register_limits();
		qdb_register_slot_limit();
		qdb_apply_register();
		qdb_register_ending();
		qdb_prepare_self_restart();
		qdb_prepare_early_shutdown(qdb_shared->member);
		qdb_find_guest();
	}
	if (!IsUnderPostmaster && qdb_shared->member)
	{
		/*
		 * A node that became a member since the postmaster started owns them
		 * now.
		 */
		qdb_own_settings();
		qdb_standby_wait_load();
		if (qdb_is_witness())
		{
			qdb_own_witness_settings();
			qdb_replay_nothing();
		}
		qdb_raise_for_slots(true);
		qdb_install_archive();
		qdb_boot_as_standby();
	}
	else if (!IsUnderPostmaster)
	{
		qdb_boot_as_former_member();
		qdb_raise_for_slots(false);
	}
	if (!IsUnderPostmaster)
		qdb_publish_boot_damage();
}

/*
 * quantadb_init() makes a member of a running server.  It puts this setting into a file and reloads,
 * which brings every process here.  The logging collector has no shared memory, and a parallel
 * worker is given the settings of its leader.
 */
static void
assign_adopted(const char *value, void *extra)
{
	if (qdb_shared == NULL || MyBackendType == B_LOGGER || IsParallelWorker())
		return;
	if (qdb_shared->adopted)
	{
		qdb_own_reloadable_settings();
		qdb_install_archive();
	}
	else if (!qdb_shared->member)
		(void) qdb_restore_settings();
}

static void
define_adoption(void)
{
	static char *adopted = NULL;

	DefineCustomStringVariable("quantadb.adopted", "Marks a running server that quantadb_init() made a cluster member. For internal use.",
							   NULL, &adopted, "", PGC_SIGHUP, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE,
							   NULL, assign_adopted, NULL);
}

/* What a member's start does to the configuration, without anything that it does to the files. */
static void
init_trial(void)
{
	qdb_own_settings();
	qdb_raise_to_demand();
	register_rmgr();
	prev_shmem_request_hook = shmem_request_hook;
	shmem_request_hook = shmem_request;
}

void
_PG_init(void)
{
	bool		member;
	bool		is_trial = false;

	/*
	 * CREATE EXTENSION or LOAD in a server without the preload: SQL functions
	 * say so.
	 */
	if (!process_shared_preload_libraries_in_progress)
		return;

	qdb_check_layout();
	define_adoption();
	qdb_define_standby_wait();

	/*
	 * pg_upgrade starts both servers, and writes to them as no member could
	 * let it.
	 */
	if (IsBinaryUpgrade)
	{
		qdb_boot_for_upgrade();
		qdb_define_settings();
		register_rmgr();
		qdb_call_features(install_for_pg_upgrade);
		return;
	}

	qdb_define_settings();
	qdb_ask_features(is_trial, prepare_trial);
	if (is_trial)
	{
		init_trial();
		return;
	}
	qdb_guard_settings();
	qdb_guest_begin();
	qdb_read_passphrase();
	register_rmgr();

	prev_shmem_request_hook = shmem_request_hook;
	shmem_request_hook = shmem_request;
	prev_shmem_startup_hook = shmem_startup_hook;
	shmem_startup_hook = shmem_startup;

	qdb_await_unlocked_storage();
	qdb_install_kept_report();
	qdb_install_log_mask();
	member = qdb_boot_prepare();
	qdb_guest_prepare(member);
	qdb_raise_for_slots(member);
	if (member)
		qdb_install_archive();
	qdb_raise_for_origins(member);
	qdb_install_tablespaces();
	qdb_make_vitals();
	qdb_install_failure_watch();
	qdb_install_full_disk();
	qdb_install_halt();
	qdb_install_promotion();
	qdb_install_long_recovery();
	qdb_install_prepared();
	qdb_install_page_images();
	qdb_install_database_copies();
	qdb_install_init_forks();
	qdb_install_receiver();
	qdb_install_slot_reports();
	qdb_install_slot_quorum_wait();
	qdb_install_standby_wait();
	qdb_install_slot_copies();
	qdb_install_origin_wait();
	qdb_install_slot_announcements();
	qdb_install_replay_window();
	qdb_install_hooks();
	qdb_install_routed();
	qdb_make_router_shmem();
	qdb_register_workers();
	qdb_register_keeper();
	qdb_protect_blank_host();
	qdb_call_features(install);
}
