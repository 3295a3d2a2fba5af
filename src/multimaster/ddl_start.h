/*-------------------------------------------------------------------------
 *
 * ddl_start.h
 *		What has to happen before a command takes its locks, or a plan runs.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_DDL_START_H
#define QDB_MULTIMASTER_DDL_START_H

#include "nodes/plannodes.h"

#include "multimaster/ddl_traits.h"

/* ddl_start.c */
extern bool qdb_has_multimaster(void);
extern bool qdb_index_exists(const IndexStmt *statement);
extern bool qdb_alters_nothing(const AlterTableStmt *statement);
extern bool qdb_prepare_ddl(const QdbDdlTraits *traits, bool in_block);
extern void qdb_prepare_copy(const List *sources);
extern void qdb_prepare_utility(const Node *statement);

/* table_copy.c */
extern void qdb_expect_copy(void);
extern void qdb_note_utility(NodeTag kind);
extern void qdb_stop_sources(const Query *query, const PlannedStmt *plan);

/* set_value.c */
extern void qdb_replace_setval(Query *query);

#endif							/* QDB_MULTIMASTER_DDL_START_H */
