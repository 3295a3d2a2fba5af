/*-------------------------------------------------------------------------
 *
 * conflict_count.h
 *		The counter behind the metric quantadb_conflicts_total.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_CONFLICT_COUNT_H
#define QDB_MULTIMASTER_CONFLICT_COUNT_H

#include "base/shared.h"

static inline void
qdb_count_conflict(void)
{
	if (qdb_shared != NULL)
		qdb_count(&qdb_shared->counters.conflicts);
}

#endif							/* QDB_MULTIMASTER_CONFLICT_COUNT_H */
