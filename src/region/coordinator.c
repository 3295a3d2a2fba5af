/*-------------------------------------------------------------------------
 *
 * coordinator.c
 *		The steps of a region swap and of the recovery of a region.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/part.h"
#include "region/steps.h"

const QdbCoordinatorPart qdb_region_part = {
	.before_raft_opens = qdb_resume_succession,
	.after_raft_opens = qdb_finish_succession,
	.after_requests = qdb_succession_tick,
	.after_election = qdb_swap_tick,
	.end_requests = qdb_end_swap_requests,
	.requests = {[QDB_REQ_SWAP] = qdb_start_swap,[QDB_REQ_RECOVER_REGION] = qdb_start_region_recovery},
	.frames = {[QDB_FRAME_SUCCESSION] = qdb_receive_succession},
	.notice = qdb_receive_notice,
};
