/*-------------------------------------------------------------------------
 *
 * ddl_support.h
 *		What the hooks in ddl.c learn about a command, and do before and after it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_DDL_SUPPORT_H
#define QDB_MULTIMASTER_DDL_SUPPORT_H

#include "nodes/parsenodes.h"
#include "nodes/plannodes.h"

typedef struct QdbDdlTraits
{
	RangeVar   *relation;		/* whose rows the command can restrict */
	RangeVar   *attached;		/* another one */
	bool		harmless;		/* it can neither destroy nor reject a write */
	bool		concurrent;		/* it commits before it ends */
	bool		detaches;
	bool		converts;		/* it changes the type of a column */
	bool		converts_alike; /* set by the caller; see ddl_values.c */
	bool		computes;		/* it gives a column new values with USING */
	bool		regional;		/* its effect depends on the region */
	bool		restricts_domain;
	bool		names_time;		/* the default of a new column has "now" */
	bool		copies_temporary;	/* it has LIKE with a temporary table */
} QdbDdlTraits;

/* ddl_traits.c */
extern QdbDdlTraits qdb_examine_ddl(Node *statement);

/* The relation that EXPLAIN ANALYZE is about to create, or NULL. */
extern const RangeVar *qdb_explained_relation(const Node *statement);

/* ddl_values.c */
extern bool qdb_names_time(Node *raw_expression);
extern bool qdb_converts_alike(const AlterTableStmt *statement, const char *source);

/* ddl_skipped.c */
extern bool qdb_index_exists(const IndexStmt *statement);
extern bool qdb_alters_nothing(const AlterTableStmt *statement);

/* emptied.c */
extern void qdb_refuse_emptied(const List *range_table);
extern void qdb_refuse_emptied_copy(const CopyStmt *statement);

/* set_value.c */
extern void qdb_replace_setval(Query *query);

/* new_enums.c */
extern void *qdb_before_enum_command(const Node *statement);
extern void qdb_after_enum_command(const Node *statement, void *saved);
extern void qdb_track_new_enums(bool in_batch);

#endif							/* QDB_MULTIMASTER_DDL_SUPPORT_H */
