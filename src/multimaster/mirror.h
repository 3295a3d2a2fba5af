/*-------------------------------------------------------------------------
 *
 * mirror.h
 *		Apply the changes of a home table in another region.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_MIRROR_H
#define QDB_MULTIMASTER_MIRROR_H

#include "multimaster/batch.h"

extern void qdb_apply_home_change(QdbBatch *batch, QdbSharedTable *table);
extern void qdb_apply_net_changes(QdbBatch *batch);
extern void qdb_check_removed_parents(QdbBatch *batch);

#endif							/* QDB_MULTIMASTER_MIRROR_H */
