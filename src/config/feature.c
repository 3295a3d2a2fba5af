/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Shared configuration, the comparison of members, and rolling restarts.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/guc.h"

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
		char		names[QDB_REASON_SIZE];
		QdbConfigItem item;

		if (qdb_config_find(qdb_copy_config(member->id), QDB_CONFIG_RELOAD, &item))
			qdb_add_problem(list, QDB_PROBLEM_RELOAD_FAILED, member->id, NULL,
							"node %s could not reload its configuration", member->name);
		if (qdb_count_differences(member->id, names) > 0)
			qdb_add_problem(list, QDB_PROBLEM_MEMBERS_DIFFER, member->id, NULL,
							"members differ in %s: node %s is configured differently", names, member->name);
	}
}

const QdbFeature qdb_config_feature = {
	.define_settings = define_settings,
	.shmem_request = qdb_configs_shmem_request,
	.shmem_startup = qdb_configs_shmem_startup,
	.prepare_trial = qdb_prepare_trial,
	.after_login = qdb_note_login,
	.coordinator = &qdb_config_part,
	.cluster_problems = cluster_problems,
	.switchover_is_unsafe = qdb_find_switchover_harm,
	.member_differences = qdb_count_differences,
};
