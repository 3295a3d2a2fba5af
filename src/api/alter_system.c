/*-------------------------------------------------------------------------
 *
 * alter_system.c
 *		Run ALTER SYSTEM on behalf of quantadb_init() and quantadb_leave().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "nodes/makefuncs.h"
#include "nodes/parsenodes.h"
#include "utils/guc.h"

#include "api/sql.h"

bool
qdb_may_alter_system(void)
{
	const char *allowed = GetConfigOption("allow_alter_system", true, false);

	return allowed == NULL || strcmp(allowed, "off") != 0;
}

void
qdb_alter_system(const char *name, const char *value)
{
	AlterSystemStmt *stmt = makeNode(AlterSystemStmt);

	stmt->setstmt = makeNode(VariableSetStmt);
	stmt->setstmt->name = pstrdup(name);
	if (value == NULL)
		stmt->setstmt->kind = VAR_RESET;
	else
	{
		A_Const    *constant = makeNode(A_Const);

		constant->val.sval.type = T_String;
		constant->val.sval.sval = pstrdup(value);
		constant->location = -1;
		stmt->setstmt->kind = VAR_SET_VALUE;
		stmt->setstmt->args = list_make1(constant);
	}
	AlterSystemSetConfigFile(stmt);
}
