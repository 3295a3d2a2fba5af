/*-------------------------------------------------------------------------
 *
 * new_enums.c
 *		Let a peer's transaction use the values that it adds to its own enum types.
 *
 * PostgreSQL forbids the use of an uncommitted enum value, because an index could
 * outlive it.  From version 17 on, it exempts the values of a type that is new
 * too, but not in a subtransaction, which is where a batch is applied.  A batch is
 * undone only as a whole, so the same exemption is safe for the types that it has created.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_enum.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "parser/parse_type.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "multimaster/ddl_support.h"

/* Of the current batch, in TopTransactionContext. */
static List *new_types = NIL;
static bool tracking = false;

/* Returns PostgreSQL's list of unusable values if the command must not extend it, and otherwise NULL. */
void *
qdb_before_enum_command(const Node *statement)
{
	Size		size;
	void	   *saved;

	if (!IsA(statement, AlterEnumStmt) ||
		!list_member_oid(new_types,
						 typenameTypeId(NULL, makeTypeNameFromNameList(((const AlterEnumStmt *) statement)->typeName))))
		return NULL;
	size = EstimateUncommittedEnumsSpace();
	saved = palloc(size);
	SerializeUncommittedEnums(saved, size);
	return saved;
}

void
qdb_after_enum_command(const Node *statement, void *saved)
{
	if (saved != NULL)
	{
		AtEOXact_Enum();
		RestoreUncommittedEnums(saved);
	}
	else if (tracking && IsA(statement, CreateEnumStmt))
	{
		char	   *name;
		Oid			schema = QualifiedNameGetCreationNamespace(((const CreateEnumStmt *) statement)->typeName, &name);
		Oid			type = GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid, CStringGetDatum(name),
										   ObjectIdGetDatum(schema));
		MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

		new_types = lappend_oid(new_types, type);
		MemoryContextSwitchTo(caller);
	}
}

/* Call this at the start and at the end of a batch. */
void
qdb_track_new_enums(bool in_batch)
{
	tracking = in_batch;
	new_types = NIL;
}
