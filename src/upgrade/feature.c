/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Major upgrades: the part of the server.  The program is in bin/upgrade.
 *
 * "quantadb upgrade" gives pg_upgrade a copy of the catalogs, which it first
 * recovers in binary upgrade mode.  The hooks here guard that recovery.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlogrecovery.h"
#include "core/upgrade/upgrade_files.h"
#include "commands/tablespace.h"
#include "common/file_perm.h"
#include "common/relpath.h"
#include "datatype/timestamp.h"
#include "miscadmin.h"
#include "server/hooks.h"
#include "utils/guc.h"

#include "cluster/part.h"
#include "http/http.h"
#include "upgrade/internal.h"

static const RmgrData *next_rmgr;

/*
 * A CREATE record has the location of the real tablespace, in which the copy
 * must not write.  Its own tablespaces are next to its data directory.
 */
static void
redo_tablespace(XLogReaderState *record)
{
	const xl_tblspc_create_rec *create = (const xl_tblspc_create_rec *) XLogRecGetData(record);
	char	   *location;
	char	   *name;

	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) != XLOG_TBLSPC_CREATE)
	{
		next_rmgr->rm_redo(record);
		return;
	}
	location = psprintf("%s/../%u", DataDir, create->ts_id);
	canonicalize_path(location);
	name = psprintf("pg_tblspc/%u", create->ts_id);
	if ((pg_mkdir_p(psprintf("%s/%s", location, TABLESPACE_VERSION_DIRECTORY), pg_dir_create_mode) != 0 ||
		 symlink(location, name) != 0) && errno != EEXIST)
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not create directory \"%s\": %m", location)));
}

/* Recovery takes a damaged or missing record for the end of WAL. */
static void
check_end(void)
{
	const char *expected = getenv(QDB_UPGRADE_END_VARIABLE);
	const char *reached = psprintf("%X/%X", LSN_FORMAT_ARGS(GetXLogReplayRecPtr(NULL)));

	if (expected != NULL && expected[0] != '\0' && strcmp(expected, reached) != 0)
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("recovery ended at %s, but the cluster's WAL ends at %s", reached, expected)));
}

static void
guard_scratch_recovery(void)
{
	if (getenv(QDB_UPGRADE_END_VARIABLE) == NULL)
		return;
	next_rmgr = qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_TBLSPC_ID, &(RmgrData) {.rm_redo = redo_tablespace});
	(void) qdb_wrap_rmgr(QDB_LAYER_RECOVERY, RM_XLOG_ID, &(RmgrData) {.rm_cleanup = check_end});
}

static void
define_settings(void)
{
	DefineCustomIntVariable("quantadb.upgrade_to",
							"Sets the major version to which the container image upgrades the cluster.",
							"0 requests no upgrade.", &qdb_upgrade_to, 0, 0, 99, PGC_SIGHUP, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.upgrade_max_pause", "Sets the pause after which that upgrade is aborted.",
							NULL, &qdb_upgrade_max_pause_s, 60, 1, SECS_PER_DAY, PGC_SIGHUP, GUC_UNIT_S,
							NULL, NULL, NULL);
}

const QdbFeature qdb_upgrade_feature = {
	.define_settings = define_settings,
	.install_for_pg_upgrade = guard_scratch_recovery,
	.coordinator = &qdb_upgrade_part,
	.routes = qdb_upgrade_routes,
};
