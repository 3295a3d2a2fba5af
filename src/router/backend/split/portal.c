/*-------------------------------------------------------------------------
 *
 * portal.c
 *		Take the finished unnamed portal along if a block continues on the primary.
 *
 * The extended query protocol leaves that portal behind, and the client may describe or execute it again.  It has no
 * more rows, so an empty portal with the same columns gives the same responses.
 *
 * The packed form is a string for the kind of portal, and then a name and a Column for each column.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/htup_details.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "tcop/pquery.h"
#include "utils/portal.h"

#define QUERY		"q"
#define COMMAND		"c"			/* cannot be executed again */

/* The fields of a RowDescription message. */
typedef struct Column
{
	Oid			table;
	Oid			type;
	int32		modifier;
	int16		number;
	int16		length;
	int32		format;
} Column;

static void
pack_columns(StringInfo packed, Portal portal)
{
	int			n = 0;
	ListCell   *cell;

	foreach(cell, FetchPortalTargetList(portal))
	{
		const TargetEntry *entry = lfirst(cell);
		Form_pg_attribute attribute;
		Column		column;

		if (entry->resjunk)
			continue;
		attribute = TupleDescAttr(portal->tupDesc, n);
		column = (Column) {
			.table = entry->resorigtbl,.type = attribute->atttypid,.modifier = attribute->atttypmod,
			.number = entry->resorigcol,.length = attribute->attlen,.format = portal->formats[n]
		};
		appendBinaryStringInfo(packed, NameStr(attribute->attname), strlen(NameStr(attribute->attname)) + 1);
		appendBinaryStringInfo(packed, (char *) &column, sizeof(column));
		n++;
	}
}

/* The portal of a command counts as being at its end even before it has run. */
bool
qdb_pack_portal(QdbBytes *bytes)
{
	Portal		portal = GetPortalByName("");
	StringInfoData packed;

	if (portal == NULL)
		return true;
	if (portal->status == PORTAL_DONE && portal->tupDesc == NULL)
	{
		*bytes = (QdbBytes) {(const uint8 *) COMMAND, sizeof(COMMAND)};
		return true;
	}
	if (portal->status != PORTAL_READY || portal->strategy != PORTAL_ONE_SELECT || !portal->atEnd)
		return false;
	initStringInfo(&packed);
	appendBinaryStringInfo(&packed, QUERY, sizeof(QUERY));
	pack_columns(&packed, portal);
	*bytes = (QdbBytes) {(const uint8 *) packed.data, packed.len};
	return true;
}

/* Returns the name, or NULL after the last column. */
static const char *
take_column(QdbBytes *rest, Column *column)
{
	const char *name = qdb_take_string(rest);

	if (name == NULL)
		return NULL;
	if (rest->length < sizeof(*column))
		elog(ERROR, "invalid portal received from router");
	memcpy(column, rest->data, sizeof(*column));
	rest->data += sizeof(*column);
	rest->length -= sizeof(*column);
	return name;
}

/* A Describe message finds the origin of each column in the plan.  Nothing executes it. */
static PlannedStmt *
make_plan(QdbBytes columns)
{
	PlannedStmt *pstmt = makeNode(PlannedStmt);
	List	   *entries = NIL;
	const char *name;
	Column		column;

	while ((name = take_column(&columns, &column)) != NULL)
	{
		TargetEntry *entry;

		if (list_length(entries) == MaxTupleAttributeNumber)
			elog(ERROR, "invalid portal received from router");
		entry = makeTargetEntry((Expr *) makeBoolConst(false, true), list_length(entries) + 1, pstrdup(name), false);
		entry->resorigtbl = column.table;
		entry->resorigcol = column.number;
		entries = lappend(entries, entry);
	}
	pstmt->commandType = CMD_SELECT;
	pstmt->canSetTag = true;
	pstmt->planTree = (Plan *) makeNode(Result);
	pstmt->planTree->targetlist = entries;
	return pstmt;
}

/* The types are not looked up, because one may have been dropped, and an error here would end the process. */
static void
define_empty_query(Portal portal, QdbBytes columns)
{
	MemoryContext context = MemoryContextSwitchTo(portal->portalContext);
	PlannedStmt *pstmt = make_plan(columns);
	Column		column;

	PortalDefineQuery(portal, NULL, "", CMDTAG_SELECT, list_make1(pstmt), NULL);
	portal->tupDesc = ExecTypeFromTL(pstmt->planTree->targetlist);
	portal->formats = palloc(portal->tupDesc->natts * sizeof(int16));
	for (int i = 0; take_column(&columns, &column) != NULL; i++)
	{
		Form_pg_attribute attribute = TupleDescAttr(portal->tupDesc, i);

		attribute->atttypid = column.type;
		attribute->atttypmod = column.modifier;
		attribute->attlen = column.length;
		portal->formats[i] = (int16) column.format;
	}
	PortalCreateHoldStore(portal);
	portal->strategy = PORTAL_ONE_SELECT;
	portal->status = PORTAL_READY;
	MemoryContextSwitchTo(context);
}

/* A new portal is at its end. */
void
qdb_restore_portal(QdbBytes packed)
{
	const char *kind = qdb_take_string(&packed);
	Portal		portal;

	if (kind == NULL)
		return;
	portal = CreatePortal("", true, true);
	if (strcmp(kind, QUERY) == 0)
		define_empty_query(portal, packed);
	else
	{
		PortalDefineQuery(portal, NULL, "", CMDTAG_SET, NIL, NULL);
		portal->status = PORTAL_DONE;
	}
}
