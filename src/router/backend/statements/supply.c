/*-------------------------------------------------------------------------
 *
 * supply.c
 *		Get the prepared statements of a moved session from its router, each when it is first used.
 *
 * No hook sees a Bind, so the router sends a statement ahead of any message that names it.  It does so after a
 * Close, whose CloseComplete is our hook.  If SQL names a statement that we lack, we ask the router.  Its reply comes
 * after the messages that it has already forwarded.  PostgreSQL cannot unread those, so we return them, and the
 * router sends them again.  core/router/route.h describes the messages, and proxy/statements/supply.c is the other end.
 *
 * The router learns of a Close or DEALLOCATE only at the end of the request.  So each name is accepted only once,
 * or a statement could come back.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/statements/statements.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "commands/prepare.h"
#include "common/string.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "server/session/prepared.h"
#include "server/session/state.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/router/pool.h"

/* A long pipeline would be returned once for each name.  So after this cost in bytes we ask for all statements. */
#define ASKING_BUDGET	(64 * 1024)
#define QUESTION_COST	256

typedef struct SupplyItem
{
	char		kind;
	QdbBytes	shape;
	QdbBytes	body;
} SupplyItem;

/* The table of accepted names is emptied at a switch if it has more than this. */
#define MAX_OLD_NAMES	1000

typedef struct AcceptedName
{
	char		name[NAMEDATALEN];
	uint64		lease;
} AcceptedName;

/* What begin_work() has changed. */
typedef struct Work
{
	MemoryContext outer;
	MemoryContext own;
	bool		exits;
	bool		quiet;
} Work;

bool		qdb_router_confirms = false;

static bool active = false;		/* something follows each Close */
static bool incomplete = false; /* the router may have statements that we lack */
static bool quiet = false;		/* a statement is being parsed again */
static bool checks_client = false;	/* as last reported */
static size_t asking_cost = 0;
static HTAB *accepted = NULL;
static void (*on_turn) (QdbBytes note) = NULL;

/* An error or a cancel request would leave the link in the middle of an exchange. */
static Work
begin_work(void)
{
	Work		work = {.outer = CurrentMemoryContext,.exits = ExitOnAnyError,.quiet = quiet};

	ExitOnAnyError = quiet = true;
	HOLD_CANCEL_INTERRUPTS();
	work.own = AllocSetContextCreate(work.outer, "quantadb statement supply", ALLOCSET_DEFAULT_SIZES);
	MemoryContextSwitchTo(work.own);
	return work;
}

static void
end_work(Work work)
{
	MemoryContextSwitchTo(work.outer);
	MemoryContextDelete(work.own);
	RESUME_CANCEL_INTERRUPTS();
	ExitOnAnyError = work.exits;
	quiet = work.quiet;
}

/* Returns the type. */
static char
read_message(StringInfo body)
{
	int			type;

	pq_startmsgread();
	if ((type = pq_getbyte()) == EOF || pq_getmessage(body, MaxAllocSize - 1) != 0)
		proc_exit(0);			/* the router has abandoned this link */
	return (char) type;
}

/* A client must not choose a shape, because PostgreSQL trusts the result type of a statement. */
static SupplyItem
decode_item(StringInfo message)
{
	SupplyItem	item;

	if (!qdb_same_bytes((const uint8 *) pq_getmsgbytes(message, QDB_LINK_KEY_SIZE), qdb_route_hello->link.key,
						QDB_LINK_KEY_SIZE))
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
	item.kind = (char) pq_getmsgbyte(message);
	item.shape.length = pq_getmsgint(message, 4);
	item.shape.data = (const uint8 *) pq_getmsgbytes(message, item.shape.length);
	item.body.length = message->len - message->cursor;
	item.body.data = (const uint8 *) pq_getmsgbytes(message, item.body.length);
	return item;
}

static bool
is_accepted(const char *name)
{
	const AcceptedName *entry = accepted != NULL ? hash_search(accepted, name, HASH_FIND, NULL) : NULL;

	return entry != NULL && entry->lease == qdb_lease;
}

/* Returns false if the name had been accepted before. */
static bool
accept_name(const char *name)
{
	HASHCTL		control = {.keysize = NAMEDATALEN,.entrysize = sizeof(AcceptedName)};
	AcceptedName *entry;
	bool		found;

	if (accepted == NULL)
		accepted = hash_create("quantadb supplied statements", 32, &control, HASH_ELEM | HASH_STRINGS);
	entry = hash_search(accepted, name, HASH_ENTER, &found);
	if (found && entry->lease == qdb_lease)
		return false;
	entry->lease = qdb_lease;
	return true;
}

/* With the route auto, a statement comes again after the other backend has used it.  ASCII needs no conversion. */
static bool
is_repeated(const SupplyItem *item)
{
	QdbBytes	body = item->body;
	const char *name = item->kind == QDB_SUPPLY_PARSE ? qdb_take_string(&body) : NULL;

	return name != NULL && pg_is_ascii(name) && is_accepted(name);
}

/* A login trigger may have used the name. */
static bool
accept_free_name(const char *name)
{
	return accept_name(name) && FetchPreparedStatement(name, false) == NULL;
}

/* Returns true if the statement is an EXECUTE, which is not analyzed again. */
static bool
create_statement(const SupplyItem *item, bool from_sql)
{
	Work		work = begin_work();
	QdbShaped	statement;
	bool		executes = false;

	qdb_read_shape(item->shape, item->body, from_sql, &statement);
	if (accept_free_name(statement.name))
	{
		StorePreparedStatement(statement.name, statement.source, from_sql);
		FetchPreparedStatement(statement.name, true)->prepare_time = statement.prepare_time;
		executes = statement.source->commandTag == CMDTAG_EXECUTE;
		if (qdb_router_shares)
			qdb_keep(item->shape, item->body, from_sql, &statement);
	}
	end_work(work);
	return executes;
}

/* Returns the same. */
static bool
accept_statement(const SupplyItem *item)
{
	bool		from_sql = item->kind == QDB_SUPPLY_PREPARE;
	const char *name;
	QdbKept    *kept = qdb_find_kept(item->shape, item->body, from_sql, &name);

	if (kept == NULL)
		return create_statement(item, from_sql);
	if (accept_free_name(name))
		qdb_lend(kept, item->shape, name);
	return false;
}

static void
return_messages(const StringInfoData *unread)
{
	QdbNote		note = {.kind = QDB_NOTE_UNREAD};

	qdb_count_output(unread->len);
	for (size_t done = 0; !note.unread.last; done += note.unread.messages.length)
	{
		note.unread.messages.data = (const uint8 *) unread->data + done;
		note.unread.messages.length = Min(unread->len - done, QDB_NOTE_MAX_BYTES);
		note.unread.last = done + note.unread.messages.length == unread->len;
		qdb_send_note_now(&note);
	}
}

/* An empty name stands for all statements. */
static void
ask_router(const char *name)
{
	QdbNote		note = {.kind = QDB_NOTE_WANT};
	Work		work = begin_work();
	StringInfoData message;
	StringInfoData unread;
	bool		executes = false;

	strlcpy(note.wanted, name, sizeof(note.wanted));
	qdb_send_note_now(&note);
	initStringInfo(&message);
	initStringInfo(&unread);
	for (;;)
	{
		char		type = read_message(&message);
		SupplyItem	item;

		if (type != QDB_SUPPLY)
		{
			qdb_append_message(&unread, type, message.data, message.len);
			continue;
		}
		item = decode_item(&message);
		if (item.kind == QDB_SUPPLY_MORE || item.kind == QDB_SUPPLY_NO_MORE)
		{
			incomplete = item.kind == QDB_SUPPLY_MORE;
			break;
		}
		executes |= accept_statement(&item);
	}
	return_messages(&unread);
	asking_cost += QUESTION_COST + unread.len;
	end_work(work);
	if (executes && incomplete)
		ask_router("");
}

/* Returns true if it had to ask. */
static bool
obtain(const char *name)
{
	if (!incomplete || !qdb_is_serving() || qdb_in_router_work ||
		(name[0] != '\0' && (FetchPreparedStatement(name, false) != NULL || is_accepted(name))))
		return false;
	ask_router(asking_cost < ASKING_BUDGET ? name : "");
	return true;
}

/* The router may not know yet that the session has deallocated its statements. */
void
qdb_await_router(void)
{
	bool		was_incomplete = incomplete;

	if (qdb_router_confirms)
		ask_router(QDB_WANT_NOTHING);
	incomplete = was_incomplete;
}

/* ---- the move ---- */

/* Called after RESTORE.  A router of release 0.5.0 moves a session even if some statements have no shape. */
void
qdb_receive_supply(uint32 nshapeless)
{
	StringInfoData message;

	if (nshapeless > 0)
		ereport(FATAL,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("could not restore a prepared statement of the session"),
				 errdetail("The statement is too long, or was prepared on a server with a release before %s.",
						   QDB_OLDEST_RELEASE),
				 errhint("Reconnect to start a new session.")));
	initStringInfo(&message);
	if (read_message(&message) != QDB_SUPPLY)
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
	incomplete = decode_item(&message).kind == QDB_SUPPLY_MORE;
	active = true;
}

/* Called when the move is complete, and at the end of each request.  See qdb_withholds_eof(). */
void
qdb_report_client_check(void)
{
	QdbNote		note;

	if (!active || checks_client == (client_connection_check_interval > 0))
		return;
	note.kind = QDB_NOTE_CHECKS_CLIENT;
	note.checks_client = checks_client = !checks_client;
	qdb_send_note_now(&note);
}

/* ---- turns ---- */

void
qdb_expect_turns(void (*take_turn) (QdbBytes note))
{
	on_turn = take_turn;
	active = true;
}

/* The other backend may have prepared a statement under a name that was closed here, so the names are free again. */
void
qdb_renew_supply(bool drops, bool lacks)
{
	ListCell   *cell;

	if (drops)
		DropAllPreparedStatements();
	hash_destroy(accepted);
	accepted = NULL;
	foreach(cell, qdb_list_prepared_names())
	{
		(void) accept_name(lfirst(cell));
	}
	incomplete = lacks;
}

/* Called when a new lease has begun. */
void
qdb_switch_supply(const QdbSwitch *change)
{
	qdb_take_statements_back();
	if (accepted != NULL && hash_get_num_entries(accepted) > MAX_OLD_NAMES)
	{
		hash_destroy(accepted);
		accepted = NULL;
	}
	incomplete = change->lacks_statements;
	checks_client = change->checks_client;
	asking_cost = 0;
}

/* ---- messages ---- */

/* Returns true if the Close was the router's. */
static bool
receive_after_close(void)
{
	Work		work = begin_work();
	StringInfoData message;
	SupplyItem	item = {0};

	initStringInfo(&message);
	if (read_message(&message) != QDB_MSG_COPY_DATA)
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
	if (message.len > 0)
		item = decode_item(&message);
	if (item.kind == QDB_SUPPLY_UNNAMED)
	{
		qdb_expect_unnamed(item.shape);
		work.quiet = true;		/* until the end of the Parse that follows */
	}
	else if (item.kind == QDB_SUPPLY_CANCEL)
		qdb_keep_cancel();
	else if (item.kind == QDB_SUPPLY_TURN && on_turn != NULL)
	{
		/* A transaction returns to the context in which it began, and can outlast this call. */
		MemoryContextSwitchTo(work.outer);
		on_turn(item.body);
	}
	else if (item.kind != 0 && incomplete && !is_repeated(&item) && accept_statement(&item))
		ask_router("");
	end_work(work);
	return item.kind != 0;
}

/*
 * PostgreSQL analyzes a supplied statement between the two messages that describe it.  Unless a snapshot is active, it
 * takes the first one of the transaction for that, after which SET TRANSACTION fails.  Analysis reads only the catalog.
 */
static void
spare_first_snapshot(char type)
{
	static bool has_pushed = false;

	if (type == QDB_MSG_PARAMETER_DESCRIPTION && IsTransactionState() && !FirstSnapshotSet && !ActiveSnapshotSet())
	{
		PushActiveSnapshot(GetCatalogSnapshot(RelationRelationId));
		has_pushed = true;
	}
	else if (has_pushed && (type == QDB_MSG_ROW_DESCRIPTION || type == QDB_MSG_NO_DATA))
	{
		PopActiveSnapshot();
		has_pushed = false;
	}
	else if (type == QDB_MSG_ERROR)
		has_pushed = false;		/* the abort pops it */
}

/* Called for each message that the backend sends.  Returns true if it is not a response to the client's messages. */
bool
qdb_belongs_to_supply(char type, QdbBytes body)
{
	const CachedPlanSource *parsed;

	if (accepted != NULL)
		spare_first_snapshot(type);
	if (quiet && (type == QDB_MSG_PARSE_COMPLETE || type == QDB_MSG_ERROR))
	{
		quiet = false;
		qdb_forget_unnamed();
		return type != QDB_MSG_ERROR;
	}
	if (type == QDB_MSG_NOTICE)
		return quiet && strcmp(qdb_error_field(body, 'R'), "quickdie") != 0;
	if (type == QDB_MSG_CLOSE_COMPLETE)
		return active && receive_after_close();
	if (type == QDB_MSG_PARSE_COMPLETE && qdb_is_serving() && (parsed = qdb_parsed_statement()) != NULL)
		qdb_send_shape(parsed, 0, 0);
	return false;
}

/* ---- SQL ---- */

/* Called after analysis.  PostgreSQL looks for the result type of an EXECUTE before any utility hook runs. */
void
qdb_supply_for_query(const Query *query)
{
	Node	   *node = incomplete ? query->utilityStmt : NULL;

	while (node != NULL && !IsA(node, ExecuteStmt))
	{
		node = IsA(node, ExplainStmt) ? ((ExplainStmt *) node)->query :
			IsA(node, CreateTableAsStmt) ? ((CreateTableAsStmt *) node)->query :
			IsA(node, Query) ? ((Query *) node)->utilityStmt : NULL;
	}

	/* When PostgreSQL decided what to log, it did not know yet that the statement writes. */
	if (node != NULL && obtain(((ExecuteStmt *) node)->name) && log_statement == LOGSTMT_MOD &&
		debug_query_string != NULL && GetCommandLogLevel(node) == LOGSTMT_MOD)
		ereport(LOG, (errmsg("statement: %s", debug_query_string), errhidestmt(true)));
}

void
qdb_supply_for_function(Oid function)
{
	if (function == F_PG_PREPARED_STATEMENT)
		(void) obtain("");
}

void
qdb_supply_before_utility(const Node *node)
{
	if (IsA(node, PrepareStmt))
		(void) obtain(((const PrepareStmt *) node)->name);
	else if (IsA(node, DeallocateStmt) && ((const DeallocateStmt *) node)->name != NULL)
		(void) obtain(((const DeallocateStmt *) node)->name);
}

/* A command that ended a transaction may have freed pstmt. */
void
qdb_supply_after_utility(NodeTag kind, const PlannedStmt *pstmt)
{
	if (kind == T_PrepareStmt && qdb_is_serving())
	{
		const PreparedStatement *prepared = FetchPreparedStatement(((PrepareStmt *) pstmt->utilityStmt)->name, true);

		qdb_send_shape(prepared->plansource, Max(pstmt->stmt_location, 0), pstmt->stmt_len);
	}
	else if ((kind == T_DeallocateStmt && ((DeallocateStmt *) pstmt->utilityStmt)->name == NULL) ||
			 (kind == T_DiscardStmt && ((DiscardStmt *) pstmt->utilityStmt)->target == DISCARD_ALL))
		incomplete = false;
}
