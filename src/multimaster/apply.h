/*-------------------------------------------------------------------------
 *
 * apply.h
 *		Apply a batch of a peer's messages.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_APPLY_H
#define QDB_MULTIMASTER_APPLY_H

#include "multimaster/batch.h"

extern ErrorData *qdb_apply_batch(QdbBatch *batch);
extern bool qdb_ddl_gave_up(const QdbBatch *batch, const ErrorData *error);

#endif							/* QDB_MULTIMASTER_APPLY_H */
