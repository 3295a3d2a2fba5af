/*-------------------------------------------------------------------------
 *
 * ddl_traits.h
 *		What the catalogs cannot tell about a DDL command, but its parse tree can.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_DDL_TRAITS_H
#define QDB_MULTIMASTER_DDL_TRAITS_H

#include "nodes/parsenodes.h"

typedef struct QdbDdlTraits
{
	RangeVar   *relation;		/* whose rows the command can restrict */
	RangeVar   *attached;		/* another one */
	bool		concurrent;		/* it commits before it ends */
	bool		detaches;
	bool		computes;		/* it gives a column new values with USING */
	bool		regional;		/* its effect depends on the region */
	bool		restricts_domain;
} QdbDdlTraits;

extern QdbDdlTraits qdb_examine_ddl(Node *statement);

/* The relation that EXPLAIN ANALYZE is about to create, or NULL. */
extern const RangeVar *qdb_explained_relation(const Node *statement);

#endif							/* QDB_MULTIMASTER_DDL_TRAITS_H */
