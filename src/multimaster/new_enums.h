/*-------------------------------------------------------------------------
 *
 * new_enums.h
 *		Let a peer's transaction use the values that it adds to its own enum types.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_NEW_ENUMS_H
#define QDB_MULTIMASTER_NEW_ENUMS_H

#include "nodes/nodes.h"

extern void *qdb_before_enum_command(const Node *statement);
extern void qdb_after_enum_command(const Node *statement, void *saved);
extern void qdb_track_new_enums(bool in_batch);

#endif							/* QDB_MULTIMASTER_NEW_ENUMS_H */
