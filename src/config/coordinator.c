/*-------------------------------------------------------------------------
 *
 * coordinator.c
 *		The steps of the shared configuration and of rolling restarts.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/part.h"
#include "config/steps.h"

static void
tick(void)
{
	qdb_config_tick();
	qdb_config_change_tick();
	qdb_restart_tick();
}

const QdbCoordinatorPart qdb_config_part = {
	/* A member that has the text installs it first, and so stays eligible. */
	.before_election = qdb_config_sync_tick,
	.tick = tick,
	.poll = qdb_file_watch_tick,
	.reloaded = qdb_note_reload,
	.why_not_primary = qdb_config_lag,
	.requests = {[QDB_REQ_CONFIG] = qdb_start_config_change},
	.frames = {[QDB_FRAME_CONFIG] = qdb_receive_config,[QDB_FRAME_CLUSTER_CONFIG] = qdb_receive_config_message},
};
