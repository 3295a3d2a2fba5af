/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Shared configuration, the comparison of members, and rolling restarts.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/guc.h"

#include "cluster/part.h"
#include "config/config.h"
#include "config/steps.h"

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

const QdbFeature qdb_config_feature = {
	.define_settings = define_settings,
	.install = qdb_install_config_hooks,
	.shmem_request = qdb_configs_shmem_request,
	.shmem_startup = qdb_configs_shmem_startup,
	.coordinator = &qdb_config_part,
	.switchover_is_unsafe = qdb_find_switchover_harm,
	.member_differences = qdb_count_differences,
};
