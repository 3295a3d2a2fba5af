/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Shared configuration, the comparison of members, and rolling restarts.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "utils/guc.h"

#include "base/archived.h"
#include "base/status.h"
#include "cluster/part.h"
#include "config/config.h"
#include "config/steps.h"
#include "config/trial.h"
#include "core/problems/list.h"

static void
define_settings(void)
{
	DefineCustomStringVariable("quantadb.ignore_differences",
							   "Lists settings and authentication files that are allowed to differ from those of other members.",
							   NULL, &qdb_ignore_differences, "", PGC_SIGHUP, GUC_LIST_INPUT,
							   NULL, NULL, NULL);
	DefineCustomBoolVariable("quantadb.watch_files",
							 "Reloads the configuration when a configuration file or certificate changes.",
							 NULL, &qdb_reloads_changed_files, false, PGC_SIGHUP, 0, NULL, NULL, NULL);
}

static void
cluster_problems(QdbProblemList *list, const QdbStatus *status)
{
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbMember *member = status->nodes[i].member;
		const char *config = qdb_copy_config(member->id);
		char		names[QDB_REASON_SIZE];
		QdbConfigItem item;

		if (qdb_config_is(config, "data_checksums", "off") &&
			!qdb_config_is(config, "quantadb.require_checksums", "off"))
			qdb_add_problem(list, QDB_PROBLEM_NO_CHECKSUMS, member->id, NULL,
							"node %s has no data checksums; run \"quantadb checksums\"", member->name);
		if (qdb_config_find(config, QDB_CONFIG_RELOAD, &item))
			qdb_add_problem(list, QDB_PROBLEM_RELOAD_FAILED, member->id, NULL,
							"node %s could not reload its configuration", member->name);
		if (qdb_count_differences(member->id, names) > 0)
			qdb_add_problem(list, QDB_PROBLEM_MEMBERS_DIFFER, member->id, NULL,
							"members differ in %s: node %s is configured differently", names, member->name);
	}
}

/* None of these reasons prevents a failover, because a primary with such a problem is better than no primary. */
static bool
find_switchover_harm(uint64 target, char why[QDB_REASON_SIZE])
{
	char	   *ours = qdb_copy_config(qdb_shared->identity.member);
	char	   *theirs = qdb_copy_config(target);
	QdbPeerStatus peer = {0};
	QdbSlotsLost lost_here;
	XLogRecPtr	archived;
	XLogRecPtr	upgraded;
	char		who[QDB_REASON_SIZE];

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_shared->peers[i].member == target)
			peer = qdb_shared->peers[i];
	}
	upgraded = qdb_shared->state.upgrade.decided_lsn;
	archived = qdb_archived_lsn(&qdb_shared->state);
	LWLockRelease(qdb_shared->state_lock);
	SpinLockAcquire(&qdb_shared->mutex);
	lost_here = qdb_shared->slots_lost;
	SpinLockRelease(&qdb_shared->mutex);

	/* No node has the WAL of an earlier major version. */
	if (archived <= upgraded)
		archived = InvalidXLogRecPtr;

	why[0] = '\0';
	if (qdb_find_refused_login(theirs, who, sizeof(who)))
		snprintf(why, QDB_REASON_SIZE, "the target's pg_hba.conf would refuse %.200s", who);
	else if (qdb_config_stops_archiving(ours, theirs))
		strlcpy(why, "the target would not archive WAL; check its archive_mode and archive_command", QDB_REASON_SIZE);
	else if (XLogArchivingActive() && archived != InvalidXLogRecPtr &&
			 peer.kept_from / wal_segment_size > archived / wal_segment_size)
		snprintf(why, QDB_REASON_SIZE, "the target does not retain the unarchived WAL starting at %X/%X",
				 LSN_FORMAT_ARGS(archived));
	else if (peer.slots_lost.names[0] != '\0' && strcmp(peer.slots_lost.names, lost_here.names) != 0)
		snprintf(why, QDB_REASON_SIZE, "replication slots would be lost: %.200s", peer.slots_lost.names);
	pfree(ours);
	pfree(theirs);
	return why[0] != '\0';
}

const QdbFeature qdb_config_feature = {
	.define_settings = define_settings,
	.shmem_request = qdb_configs_shmem_request,
	.shmem_startup = qdb_configs_shmem_startup,
	.prepare_trial = qdb_prepare_trial,
	.after_login = qdb_note_login,
	.coordinator = &qdb_config_part,
	.cluster_problems = cluster_problems,
	.switchover_is_unsafe = find_switchover_harm,
	.member_differences = qdb_count_differences,
	.why_not_join = qdb_why_not_join,
};
