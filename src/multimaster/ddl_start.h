/*-------------------------------------------------------------------------
 *
 * ddl_start.h
 *		What has to happen before a command takes its locks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_DDL_START_H
#define QDB_MULTIMASTER_DDL_START_H

#include "multimaster/ddl_traits.h"

extern bool qdb_has_multimaster(void);
extern bool qdb_index_exists(const IndexStmt *statement);
extern bool qdb_alters_nothing(const AlterTableStmt *statement);
extern bool qdb_prepare_ddl(const QdbDdlTraits *traits, bool in_block);
extern void qdb_prepare_copy(const List *sources);
extern void qdb_prepare_utility(const Node *statement);

#endif							/* QDB_MULTIMASTER_DDL_START_H */
