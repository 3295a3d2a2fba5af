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
	List	   *locked;			/* the relations that it is known to lock */
	bool		restricts;		/* it may reject rows that were valid */
	bool		destroys;		/* it drops a table or a column */
	bool		narrows;		/* it concerns only the default partition of
								 * the first locked relation */
	bool		concurrent;		/* it commits before it ends */
	bool		detaches;
	bool		converts;		/* it changes the type of a column */
	bool		converts_alike; /* set by the caller; see ddl_values.c */
	bool		computes;		/* it gives a column new values with USING */
	bool		regional;		/* its effect depends on the region */
	bool		restricts_domain;
	bool		names_time;		/* the default of a new column has "now" */
	bool		skips_validation;	/* it adds a foreign key as NOT VALID */
	bool		copies_temporary;	/* it has LIKE with a temporary table */
} QdbDdlTraits;

extern QdbDdlTraits qdb_examine_ddl(Node *statement);

/* The relation that EXPLAIN ANALYZE is about to create, or NULL. */
extern const RangeVar *qdb_explained_relation(const Node *statement);

#endif							/* QDB_MULTIMASTER_DDL_TRAITS_H */
