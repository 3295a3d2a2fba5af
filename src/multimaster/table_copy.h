/*-------------------------------------------------------------------------
 *
 * table_copy.h
 *		Stop the other regions' writes to a table before it is copied into a new one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_TABLE_COPY_H
#define QDB_MULTIMASTER_TABLE_COPY_H

#include "nodes/parsenodes.h"
#include "nodes/plannodes.h"

extern void qdb_install_copy_hook(void);
extern void qdb_expect_copy(void);
extern void qdb_note_utility(const Node *statement);
extern void qdb_stop_sources(const Query *query, const PlannedStmt *plan);

#endif							/* QDB_MULTIMASTER_TABLE_COPY_H */
