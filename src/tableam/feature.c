/*-------------------------------------------------------------------------
 *
 * feature.c
 *		The table access method "quantadb".
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/tableam.h"

#include "base/feature.h"

const QdbFeature qdb_tableam_feature = {
	.install = qdb_table_install_hooks,
	.install_for_pg_upgrade = qdb_table_install_hooks,
};
