/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Major upgrades: the part of the server.  The program is in bin/upgrade.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/part.h"
#include "upgrade/scratch.h"

extern const QdbCoordinatorPart qdb_upgrade_part;

const QdbFeature qdb_upgrade_feature = {
	.install_for_pg_upgrade = qdb_guard_scratch_recovery,
	.coordinator = &qdb_upgrade_part,
};
