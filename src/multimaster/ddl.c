/*-------------------------------------------------------------------------
 *
 * ddl.c
 *		Describe the running DDL command to the event triggers, and run a peer's command.
 *
 * An event trigger learns what a command has changed, but not its text, and it runs
 * with our privileges and settings.  So a hook remembers the text, and a trigger at
 * the start of the command adds the rest.  sql/multimaster/48_ddl.sql decides
 * what travels.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_type.h"
#include "commands/event_trigger.h"
#include "commands/extension.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "parser/parser.h"
#include "tcop/tcopprot.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/json.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "multimaster/ddl_support.h"
#include "multimaster/engine.h"
#include "multimaster/peers.h"
#include "multimaster/rights.h"
#include "server/executor.h"
#include "server/hooks.h"

PG_FUNCTION_INFO_V1(qdb_sql_begin_ddl);
PG_FUNCTION_INFO_V1(qdb_sql_current_command);
PG_FUNCTION_INFO_V1(qdb_sql_touch_schema);
PG_FUNCTION_INFO_V1(qdb_sql_end_command);
PG_FUNCTION_INFO_V1(qdb_sql_run_command);

typedef struct Command
{
	MemoryContext context;		/* lasts as long as the command */
	const char *source;
	const PlannedStmt *plan;	/* a ROLLBACK, also in a procedure, can free it */
	bool		harmless;		/* it needs no migration */
	bool		idle;			/* it changes nothing, so it stays local */
	bool		ended;			/* our event triggers have seen its result */
	StringInfo	description;	/* the start of a JSON object, or NULL */
	List	   *schemas;		/* names of those that it affects */
} Command;

/* The settings that can change what the text of a command means. */
static const char *const settings[] = {
	"search_path", "standard_conforming_strings", "backslash_quote", "array_nulls", "transform_null_equals",
	"DateStyle", "IntervalStyle", "TimeZone", "timezone_abbreviations", "extra_float_digits", "bytea_output",
	"lc_monetary", "xmloption", "check_function_bodies", "default_table_access_method"
};

static QdbStatement begin_call = {
	"SELECT quantadb_mm.begin_command($1, $2, $3)", 3, (const Oid[]) {OIDOID, BOOLOID, BOOLOID}
};
static QdbStatement explain_call = {"SELECT quantadb_mm.check_explain($1)", 1, (const Oid[]) {OIDOID}};
static QdbStatement reassign_call = {"SELECT quantadb_mm.warn_of_local_command('REASSIGN OWNED')"};
static QdbStatement replicated_query = {
	"SELECT FROM quantadb_mm.active_schemas WHERE ddl AND name OPERATOR(pg_catalog.=) $1", 1, (const Oid[]) {TEXTOID}
};

static ProcessUtility_hook_type next_utility = NULL;
static planner_hook_type next_planner = NULL;
static Command *current = NULL;
static const char *replayed = NULL; /* the entry of the log, as JSON */

/* EXPLAIN fires no event trigger. */
static void
check_explain(const RangeVar *relation)
{
	if (relation == NULL || !qdb_replicate_ddl || relation->relpersistence == RELPERSISTENCE_TEMP ||
		!OidIsValid(get_extension_oid("quantadb_multimaster", true)))
		return;
	qdb_require_supported_version();
	qdb_call_internal(&explain_call, (Datum[]) {ObjectIdGetDatum(RangeVarGetCreationNamespace(relation))}, NULL);
}

static void
process_utility(PlannedStmt *plan, const char *source, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	Command		command = {CurrentMemoryContext, source, plan};
	Command    *outer = current;
	void	   *enums = replayed != NULL ? qdb_before_enum_command(plan->utilityStmt) : NULL;

	check_explain(qdb_explained_relation(plan->utilityStmt));
	if (IsA(plan->utilityStmt, CopyStmt))
		qdb_refuse_emptied_copy((const CopyStmt *) plan->utilityStmt);
	else if (IsA(plan->utilityStmt, ReassignOwnedStmt) && qdb_replicate_ddl && qdb_has_multimaster())
		qdb_call_internal(&reassign_call, NULL, NULL);
	if (context != PROCESS_UTILITY_SUBCOMMAND)
		current = &command;
	PG_TRY();
	{
		next_utility(plan, source, read_only_tree, context, params, environment, dest, completion);
		if (replayed != NULL)
		{
			CommandCounterIncrement();
			qdb_after_enum_command(plan->utilityStmt, enums);
		}
	}
	PG_FINALLY();
	{
		current = outer;
	}
	PG_END_TRY();
}

static PlannedStmt *
plan_query(QDB_PLANNER_PARAMS)
{
	PlannedStmt *plan;

	qdb_replace_setval(query);
	plan = next_planner(QDB_PLANNER_ARGS);

	/* relationOids also has the tables that are only named by a constant of type regclass. */
	if (plan->relationOids != NIL)
		qdb_refuse_emptied(plan->rtable);
	return plan;
}

void
qdb_install_ddl_hook(void)
{
	qdb_wrap_planner(QDB_LAYER_SHARED_DDL, plan_query, &next_planner);
	qdb_wrap_utility(QDB_LAYER_SHARED_DDL, process_utility, &next_utility);
}

bool
qdb_runs_command_of_peer(void)
{
	return replayed != NULL;
}

static void
touch_schema(const char *name)
{
	MemoryContext caller = MemoryContextSwitchTo(current->context);

	if (name != NULL)
		current->schemas = lappend(current->schemas, pstrdup(name));
	MemoryContextSwitchTo(caller);
}

/* An object that does not exist is left to the command. */
static void
touch_object(ObjectType type, Node *object)
{
	Oid			schema = InvalidOid;

	if (IsA(object, String))
		schema = type == OBJECT_SCHEMA ? get_namespace_oid(strVal(object), true) : InvalidOid;
	else if (IsA(object, RangeVar))
		schema = get_rel_namespace(RangeVarGetRelid((RangeVar *) object, NoLock, true));
	else if (IsA(object, ObjectWithArgs) || IsA(object, List))
	{
		Relation	unused;
		ObjectAddress address;

		if (type == OBJECT_TYPE || type == OBJECT_DOMAIN)
			object = (Node *) makeTypeNameFromNameList((List *) object);
		address = get_object_address(type, object, &unused, AccessShareLock, true);
		schema = OidIsValid(address.objectId) ? get_object_namespace(&address) : InvalidOid;
	}
	touch_schema(get_namespace_name(schema));
}

/* Event triggers do not report the objects of GRANT, or the schema that an object has left. */
static void
touch_unreported(Node *statement)
{
	ListCell   *cell;
	ListCell   *name;

	if (IsA(statement, GrantStmt))
	{
		const GrantStmt *grant = (GrantStmt *) statement;

		foreach(cell, grant->objects)
		{
			touch_object(grant->targtype == ACL_TARGET_ALL_IN_SCHEMA ? OBJECT_SCHEMA : grant->objtype, lfirst(cell));
		}
	}
	else if (IsA(statement, AlterObjectSchemaStmt))
	{
		const AlterObjectSchemaStmt *move = (AlterObjectSchemaStmt *) statement;

		touch_object(move->objectType, move->relation != NULL ? (Node *) move->relation : move->object);
	}
	else if (IsA(statement, AlterDefaultPrivilegesStmt))
	{
		foreach(cell, ((AlterDefaultPrivilegesStmt *) statement)->options)
		{
			const DefElem *option = lfirst(cell);

			foreach(name, strcmp(option->defname, "schemas") == 0 ? (List *) option->arg : NIL)
			{
				touch_object(OBJECT_SCHEMA, lfirst(name));
			}
		}
	}
}

static void
append_field(StringInfo object, const char *name, const char *value)
{
	appendStringInfo(object, "%s\"%s\": ", object->data[object->len - 1] == '{' ? "" : ", ", name);
	escape_json(object, value);
}

static void
append_flag(StringInfo object, const char *name, bool value)
{
	appendStringInfo(object, ", \"%s\": %s", name, value ? "true" : "false");
}

static void
describe_command(const QdbDdlTraits *traits)
{
	MemoryContext caller = MemoryContextSwitchTo(current->context);
	const char *start = current->source + Max(current->plan->stmt_location, 0);
	StringInfo	object = current->description = makeStringInfo();

	appendStringInfoString(object, "{\"settings\": {");
	for (int i = 0; i < lengthof(settings); i++)
		append_field(object, settings[i], GetConfigOption(settings[i], false, false));
	appendStringInfoChar(object, '}');
	append_flag(object, "computes", traits->computes);
	append_flag(object, "converts_alike", traits->converts_alike);
	append_flag(object, "harmless", traits->harmless);
	append_flag(object, "regional", traits->regional);
	append_flag(object, "restricts_domain", traits->restricts_domain);
	append_flag(object, "names_time", traits->names_time);
	append_flag(object, "copies_temporary", traits->copies_temporary);
	append_field(object, "role", GetUserNameFromId(GetUserId(), false));
	append_field(object, "text", current->plan->stmt_len > 0 ? pnstrdup(start, current->plan->stmt_len) : start);
	qdb_describe_rights(object);
	MemoryContextSwitchTo(caller);
}

static void
begin_command(const RangeVar *relation, const QdbDdlTraits *traits)
{
	Oid			relid = relation != NULL ? RangeVarGetRelid(relation, NoLock, true) : InvalidOid;
	Datum		values[] = {ObjectIdGetDatum(relid), BoolGetDatum(traits->concurrent), BoolGetDatum(traits->detaches)};

	if (OidIsValid(relid) && qdb_replicate_ddl && replayed == NULL)
		qdb_call_internal(&begin_call, values, NULL);
}

static bool
is_replicated(const char *schema)
{
	return schema != NULL && qdb_has_multimaster() &&
		qdb_call_internal(&replicated_query, (Datum[]) {CStringGetTextDatum(schema)}, NULL) > 0;
}

/* The command would raise the same error for another role. */
static bool
owns_replicated(const RangeVar *relation)
{
	Oid			relid = RangeVarGetRelid(relation, NoLock, true);

	if (!is_replicated(get_namespace_name(get_rel_namespace(relid))))
		return false;
	RangeVarCallbackOwnsRelation(relation, relid, InvalidOid, NULL);
	return true;
}

/* Nothing would stop the other regions' writes. */
static void
require_migrations(const char *schema)
{
	if (qdb_replicate_ddl && replayed == NULL && !current->harmless && !current->idle && !qdb_has_migrations() &&
		!creating_extension && is_replicated(schema))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot change shared schema \"%s\" outside a migration", schema),
				 errhint("Run ALTER EXTENSION quantadb_multimaster UPDATE in all regions, "
						 "and then call quantadb_begin_migration().")));
}

/* A command that will be skipped is allowed in every region. */
static void
prepare_command(const Node *statement, QdbDdlTraits *traits)
{
	const RangeVar *changed;

	current->harmless = traits->harmless;
	current->idle = IsA(statement, AlterTableStmt) && qdb_alters_nothing((const AlterTableStmt *) statement);
	if (current->idle || (IsA(statement, IndexStmt) && qdb_index_exists((const IndexStmt *) statement)))
		traits->relation = NULL;
	else if (traits->converts && owns_replicated(traits->relation))
		traits->converts_alike = qdb_converts_alike((const AlterTableStmt *) statement, current->source);

	/* The triggers of 0.5.0 would try to stop the other regions before they call touch(). */
	changed = IsA(statement, RenameStmt) ? ((const RenameStmt *) statement)->relation : traits->relation;
	if (changed != NULL && !qdb_has_migrations())
		require_migrations(get_namespace_name(get_rel_namespace(RangeVarGetRelid(changed, NoLock, true))));
}

/* The event trigger at the start of every command.  It runs as the user.  Scripts of extensions are not described. */
Datum
qdb_sql_begin_ddl(PG_FUNCTION_ARGS)
{
	Node	   *statement;
	QdbDdlTraits traits;

	if (!CALLED_AS_EVENT_TRIGGER(fcinfo))
		elog(ERROR, "not fired by event trigger manager");
	if (current == NULL || creating_extension)
		PG_RETURN_VOID();
	statement = ((EventTriggerData *) fcinfo->context)->parsetree;
	traits = qdb_examine_ddl(statement);
	if (qdb_replicate_ddl && replayed == NULL)
		prepare_command(statement, &traits);
	describe_command(&traits);
	touch_unreported(statement);
	if (traits.attached != NULL)
		touch_object(OBJECT_TABLE, (Node *) traits.attached);
	begin_command(traits.relation, &traits);
	begin_command(traits.attached, &traits);
	PG_RETURN_VOID();
}

/* quantadb_mm.command(): the innermost running command, or null. */
Datum
qdb_sql_current_command(PG_FUNCTION_ARGS)
{
	StringInfo	object = makeStringInfo();
	ListCell   *cell;

	if (current == NULL || current->description == NULL)
		PG_RETURN_NULL();
	appendStringInfoString(object, current->description->data);
	append_flag(object, "local", !qdb_replicate_ddl || current->idle);
	append_flag(object, "ended", current->ended);
	appendStringInfoString(object, ", \"schemas\": [");
	foreach(cell, current->schemas)
	{
		appendStringInfoString(object, foreach_current_index(cell) > 0 ? ", " : "");
		escape_json(object, lfirst(cell));
	}
	appendStringInfoChar(object, ']');
	if (replayed != NULL && qdb_replicate_ddl)
		appendStringInfo(object, ", \"entry\": %s", replayed);
	appendStringInfoChar(object, '}');
	return DirectFunctionCall1(jsonb_in, CStringGetDatum(object->data));
}

/* quantadb_mm.touch(schema): add to the schemas that the running command affects. */
Datum
qdb_sql_touch_schema(PG_FUNCTION_ARGS)
{
	const char *schema = text_to_cstring(PG_GETARG_TEXT_PP(0));

	if (current != NULL)
	{
		require_migrations(schema);
		touch_schema(schema);
	}
	PG_RETURN_VOID();
}

/* quantadb_mm.end_command(): true for the first call during a command. */
Datum
qdb_sql_end_command(PG_FUNCTION_ARGS)
{
	bool		first = current == NULL || !current->ended;

	if (current != NULL)
		current->ended = true;
	PG_RETURN_BOOL(first);
}

static JsonbValue *
entry_field(JsonbContainer *object, const char *name, enum jbvType type)
{
	JsonbValue *value = getKeyJsonValueFromContainer(object, name, strlen(name), NULL);

	if (value == NULL || value->type != type)
		elog(ERROR, "command of a peer lacks field \"%s\"", name);
	return value;
}

static char *
entry_text(JsonbContainer *object, const char *name)
{
	const JsonbValue *value = entry_field(object, name, jbvString);

	return pnstrdup(value->val.string.val, value->val.string.len);
}

/* The apply worker is inside a transaction, so nothing can run CONCURRENTLY.  Emptied tables fill no view. */
static PlannedStmt *
plan_command(const char *source, bool emptied)
{
	List	   *parsed = raw_parser(source, RAW_PARSE_DEFAULT);
	Node	   *statement = list_length(parsed) == 1 ? linitial_node(RawStmt, parsed)->stmt : NULL;
	List	   *queries;
	PlannedStmt *plan = makeNode(PlannedStmt);

	if (statement == NULL || GetCommandLogLevel(statement) != LOGSTMT_DDL)
		elog(ERROR, "expected one DDL command from the peer");
	if (IsA(statement, IndexStmt))
		((IndexStmt *) statement)->concurrent = false;
	else if (IsA(statement, CreateTableAsStmt))
		((CreateTableAsStmt *) statement)->into->skipData |= emptied;
	else if (IsA(statement, DropStmt) && ((DropStmt *) statement)->removeType == OBJECT_INDEX)
	{
		/* What a failed CREATE INDEX CONCURRENTLY leaves exists only there. */
		((DropStmt *) statement)->concurrent = false;
		((DropStmt *) statement)->missing_ok = true;
	}
	queries = pg_analyze_and_rewrite_fixedparams(linitial(parsed), source, NULL, 0, NULL);
	plan->commandType = CMD_UTILITY;
	plan->utilityStmt = linitial_node(Query, queries)->utilityStmt;
	return plan;
}

/* quantadb_mm.run_command(entry): run the command of an entry of the log, with its role and settings. */
Datum
qdb_sql_run_command(PG_FUNCTION_ARGS)
{
	Jsonb	   *entry = PG_GETARG_JSONB_P(0);
	JsonbContainer *values = entry_field(&entry->root, "settings", jbvBinary)->val.binary.data;
	const char *source = entry_text(&entry->root, "text");
	bool		emptied = getKeyJsonValueFromContainer(&entry->root, "emptied", strlen("emptied"), NULL) != NULL;
	QdbSavedUser saved;
	QdbSessionUser session;

	qdb_become_user(get_role_oid(entry_text(&entry->root, "role"), false), &saved);
	(void) set_config_option("quantadb.replicate_ddl", "on", PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	for (int i = 0; i < lengthof(settings); i++)
		(void) set_config_option(settings[i], entry_text(values, settings[i]), PGC_USERSET, PGC_S_SESSION,
								 GUC_ACTION_SAVE, true, 0, false);
	session = qdb_adopt_rights(&entry->root);
	PG_TRY();
	{
		replayed = JsonbToCString(NULL, &entry->root, VARSIZE(entry));
		CommandCounterIncrement();
		PushActiveSnapshot(GetTransactionSnapshot());
		ProcessUtility(plan_command(source, emptied), source, false, PROCESS_UTILITY_QUERY, NULL, NULL, None_Receiver,
					   NULL);
		PopActiveSnapshot();
		CommandCounterIncrement();
	}
	PG_FINALLY();
	{
		replayed = NULL;
		qdb_set_session_user(&session);
	}
	PG_END_TRY();
	qdb_restore_user(&saved);
	PG_RETURN_VOID();
}
