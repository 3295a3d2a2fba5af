/*-------------------------------------------------------------------------
 *
 * set_value.h
 *		setval() on a sequence that has a range.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_SET_VALUE_H
#define QDB_MULTIMASTER_SET_VALUE_H

#include "nodes/parsenodes.h"

extern void qdb_replace_setval(Query *query);

#endif							/* QDB_MULTIMASTER_SET_VALUE_H */
