/*-------------------------------------------------------------------------
 *
 * ddl_values.h
 *		Whether the expressions of a DDL command have the same values in all regions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_DDL_VALUES_H
#define QDB_MULTIMASTER_DDL_VALUES_H

#include "nodes/parsenodes.h"

extern bool qdb_names_time(Node *raw_expression);
extern bool qdb_converts_alike(const AlterTableStmt *statement, const char *source);

#endif							/* QDB_MULTIMASTER_DDL_VALUES_H */
