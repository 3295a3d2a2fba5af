/*-------------------------------------------------------------------------
 *
 * ddl_skipped.c
 *		Recognize the commands that IF EXISTS or IF NOT EXISTS will skip.
 *
 * Applications run these at every start, so they are allowed in every region, and
 * outside a migration.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "commands/tablecmds.h"
#include "utils/lsyscache.h"

#include "multimaster/ddl_support.h"

/* Will CREATE INDEX IF NOT EXISTS be skipped? */
bool
qdb_index_exists(const IndexStmt *statement)
{
	return statement->if_not_exists &&
		OidIsValid(get_relname_relid(statement->idxname,
									 get_rel_namespace(RangeVarGetRelid(statement->relation, NoLock, true))));
}

static bool
skips_all(const List *actions, Oid relid)
{
	ListCell   *cell;

	foreach(cell, actions)
	{
		const AlterTableCmd *action = lfirst(cell);
		bool		adds = action->subtype == AT_AddColumn;
		const char *column = adds ? ((ColumnDef *) action->def)->colname : action->name;

		if (!action->missing_ok || (!adds && action->subtype != AT_DropColumn) ||
			adds != (get_attnum(relid, column) != InvalidAttrNumber))
			return false;
	}
	return OidIsValid(relid);
}

/* Will IF EXISTS and IF NOT EXISTS skip all actions?  The command's own lock keeps that true. */
bool
qdb_alters_nothing(const AlterTableStmt *statement)
{
	return skips_all(statement->cmds, RangeVarGetRelid(statement->relation, NoLock, true)) &&
		skips_all(statement->cmds, RangeVarGetRelidExtended(statement->relation, AccessExclusiveLock, RVR_MISSING_OK,
															RangeVarCallbackOwnsRelation, NULL));
}
