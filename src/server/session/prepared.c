/*-------------------------------------------------------------------------
 *
 * prepared.c
 *		Create a prepared statement without analyzing it.
 *
 * PostgreSQL has no function for this, so we fill in the CachedPlanSource (postgres.md 92).
 *
 *-------------------------------------------------------------------------
 */
#include "server/session/prepared.h"

#include "catalog/namespace.h"
#include "parser/analyze.h"
#include "parser/parser.h"
#include "server/session/tables.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/memutils.h"

#if PG_VERSION_NUM >= 160000
#include "nodes/queryjumble.h"
#else
#include "utils/queryjumble.h"
#endif

/* The list of saved plans is private, but it is a ring, and its head follows the newest entry. */
static const dlist_node *
find_saved_plans(void)
{
	CachedPlanSource *sample = CreateCachedPlan(NULL, "", CMDTAG_UNKNOWN);
	const dlist_node *head;

	sample->is_complete = true;
	SaveCachedPlan(sample);
	head = sample->node.next;
	DropCachedPlan(sample);
	return head;
}

const dlist_node *
qdb_saved_statements(void)
{
	static const dlist_node *head = NULL;

	if (head == NULL)
		head = find_saved_plans();
	return head;
}

const CachedPlanSource *
qdb_parsed_statement(void)
{
	const CachedPlanSource *source = dlist_container(CachedPlanSource, node, qdb_saved_statements()->prev);

	return strcmp(source->query_context->name, "unnamed prepared statement") != 0 ? source : NULL;
}

/* Returns NULL until the first statement has been stored.  It is never destroyed. */
static HTAB *
table_of_names(void)
{
	static HTAB *table = NULL;

	if (table == NULL)
		table = qdb_find_table(TopMemoryContext, "Prepared Queries");
	return table;
}

PreparedStatement *
qdb_store_again(const char *name, CachedPlanSource *source, bool from_sql)
{
	PreparedStatement *entry = hash_search(table_of_names(), name, HASH_ENTER, NULL);

	entry->plansource = source;
	entry->from_sql = from_sql;
	return entry;
}

void
qdb_unstore(const char *name, const CachedPlanSource *source)
{
	const PreparedStatement *entry = FetchPreparedStatement(name, false);

	if (entry != NULL && entry->plansource == source)
		(void) hash_search(table_of_names(), name, HASH_REMOVE, NULL);
}

bool
qdb_has_prepared_statements(void)
{
	return table_of_names() != NULL && hash_get_num_entries(table_of_names()) > 0;
}

static List *
parse_with_escapes(const char *text, bool escapes)
{
#if PG_VERSION_NUM >= 190000
	if (escapes && strchr(text, '\\') != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot restore a statement that was prepared with standard_conforming_strings off")));
	return raw_parser(text, RAW_PARSE_DEFAULT);
#else
	bool		conforming = standard_conforming_strings;
	bool		warns = escape_string_warning;
	List	   *parsed;

	standard_conforming_strings = !escapes;
	escape_string_warning = false;
	parsed = raw_parser(text, RAW_PARSE_DEFAULT);
	standard_conforming_strings = conforming;
	escape_string_warning = warns;
	return parsed;
#endif
}

RawStmt *
qdb_parse_again(const char *text, bool escapes)
{
	int			quote = backslash_quote;
	List	   *parsed;

	backslash_quote = BACKSLASH_QUOTE_ON;
	parsed = parse_with_escapes(text, escapes);
	backslash_quote = quote;
	if (list_length(parsed) > 1)
		elog(ERROR, "prepared statement has several commands");
	return parsed != NIL ? linitial(parsed) : NULL;
}

/* Under the wrong setting, the text yields another tree or a syntax error.  The parser holds no resources. */
bool
qdb_was_parsed_with_escapes(const CachedPlanSource *source, const char *prepare)
{
#if PG_VERSION_NUM >= 190000
	return false;
#else
	MemoryContext context = CurrentMemoryContext;
	CommandDest destination = whereToSendOutput;
	bool		conforming = standard_conforming_strings;
	volatile bool escapes = true;

	if (strchr(prepare, '\\') == NULL)
		return false;
	whereToSendOutput = DestNone;
	standard_conforming_strings = true;
	PG_TRY();
	{
		const RawStmt *raw = linitial(raw_parser(prepare, RAW_PARSE_DEFAULT));

		escapes = !equal(((const PrepareStmt *) raw->stmt)->query, source->raw_parse_tree->stmt);
	}
	PG_CATCH();
	{
		int			category = ERRCODE_TO_CATEGORY(geterrcode());

		standard_conforming_strings = conforming;
		whereToSendOutput = destination;
		if (category != ERRCODE_SYNTAX_ERROR_OR_ACCESS_RULE_VIOLATION && category != ERRCODE_DATA_EXCEPTION)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
	}
	PG_END_TRY();
	standard_conforming_strings = conforming;
	whereToSendOutput = destination;
	return escapes;
#endif
}

/* This is all that the analysis of a plain utility command does. */
static Query *
wrap_utility(const CachedPlanSource *source)
{
	Query	   *query = makeNode(Query);

	query->commandType = CMD_UTILITY;
	query->querySource = QSRC_ORIGINAL;
	query->canSetTag = true;
	query->utilityStmt = copyObjectImpl(source->raw_parse_tree->stmt);
	query->stmt_location = source->raw_parse_tree->stmt_location;
	query->stmt_len = source->raw_parse_tree->stmt_len;
	if (IsQueryIdEnabled())
	{
#if PG_VERSION_NUM >= 160000
		(void) JumbleQuery(query);
#else
		(void) JumbleQuery(query, source->query_string);
#endif
	}
	return query;
}

CachedPlanSource *
qdb_make_invalid_statement(RawStmt *raw, const char *text, const Oid *types, int ntypes, TupleDesc result)
{
	CachedPlanSource *source = CreateCachedPlan(raw, text, raw != NULL ? CreateCommandTag(raw->stmt) : CMDTAG_UNKNOWN);
	MemoryContext context = MemoryContextSwitchTo(source->context);

	if (ntypes > 0)
		source->param_types = memcpy(palloc(ntypes * sizeof(Oid)), types, ntypes * sizeof(Oid));
	source->num_params = ntypes;
	source->cursor_options = CURSOR_OPT_PARALLEL_OK;
	source->fixed_result = true;
	source->resultDesc = result != NULL ? CreateTupleDescCopy(result) : NULL;
	source->is_complete = true;

	/* Other statements are never invalid.  Early releases of 15 and 16 compare their search path nevertheless. */
	if (raw == NULL || !analyze_requires_snapshot(raw))
	{
		source->query_list = raw != NULL ? list_make1(wrap_utility(source)) : NIL;
		source->search_path = palloc0(sizeof(*source->search_path));
		source->is_valid = true;
	}
	MemoryContextSwitchTo(context);
	return source;
}
