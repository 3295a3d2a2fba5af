/*-------------------------------------------------------------------------
 *
 * carry.c
 *		Tell the router the settings and prepared statements that a session takes to another backend.
 *
 * Hooks only mark a transaction as one that may have changed settings, which is cheap.  The settings
 * are collected when such a transaction commits.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/internal.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "mb/pg_wchar.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#define SETTINGS_BYTES	(QDB_NOTE_MAX_BYTES / 2)

static bool suspect = false;	/* this transaction may have changed settings */
static bool stale = true;		/* they may have changed without a commit */
static TimestampTz packed_reload = 0;
static XLogRecPtr told_commit = InvalidXLogRecPtr;
static StringInfoData settings; /* as of the last suspect commit */
static StringInfoData coming;	/* as of the commit under way, if they differ */
static bool differs = false;
static bool untold = false;

/* The two causes of QDB_PIN_SIZE. */
static bool long_statement = false;
static bool long_settings = false;

static void
update_size_pin(void)
{
	qdb_set_pin(QDB_PIN_SIZE, long_statement || long_settings);
}

static void
tell_statement(const char *name, const char *text, size_t length)
{
	QdbNote		note = {.kind = QDB_NOTE_STATEMENT};

	/* What a login trigger prepares, it prepares in the next backend too. */
	if (!qdb_is_serving())
		return;
	/* The router will send it as the client did. */
	text = pg_server_to_client(pnstrdup(text, length), length);
	if (strlen(text) >= QDB_NOTE_MAX_BYTES || name[0] == '\0')
	{
		long_statement = name[0] != '\0';
		update_size_pin();
		if (long_statement)
			return;
	}
	strlcpy(note.statement.name, name, sizeof(note.statement.name));
	note.statement.text = (QdbBytes)
	{
		(const uint8 *) text, length > 0 ? strlen(text) + 1 : 0
	};
	qdb_put_note(NULL, &note);
}

/* The command has run, at any depth.  One that has ended a transaction may have freed pstmt. */
void
qdb_carry_utility(NodeTag kind, const PlannedStmt *pstmt, const char *text)
{
	switch (kind)
	{
		case T_TransactionStmt:
		case T_ExecuteStmt:
		case T_FetchStmt:
			return;
		case T_PrepareStmt:
			text += Max(pstmt->stmt_location, 0);
			tell_statement(((const PrepareStmt *) pstmt->utilityStmt)->name, text, pstmt->stmt_len > 0 ? pstmt->stmt_len : strlen(text));
			break;
		case T_DeallocateStmt:
			text = ((const DeallocateStmt *) pstmt->utilityStmt)->name;
			tell_statement(text != NULL ? text : "", "", 0);
			break;
		case T_DiscardStmt:
			if (((const DiscardStmt *) pstmt->utilityStmt)->target == DISCARD_ALL)
				tell_statement("", "", 0);
			break;
		default:
			break;
	}
	qdb_pin_utility(kind, pstmt);
	suspect = true;
}

static bool
is_written_in_c(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	bool		found = HeapTupleIsValid(tuple) && ((Form_pg_proc) GETSTRUCT(tuple))->prolang == ClanguageId;

	if (HeapTupleIsValid(tuple))
		ReleaseSysCache(tuple);
	return found;
}

/* The function is about to run. */
void
qdb_carry_function(Oid function)
{
	qdb_pin_function(function);
	suspect = suspect || function == F_SET_CONFIG || (function >= FirstNormalObjectId && is_written_in_c(function));
}

static void
collect_settings(void)
{
	if (coming.data == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		initStringInfo(&coming);
		initStringInfo(&settings);
		MemoryContextSwitchTo(context);
	}
	resetStringInfo(&coming);
	qdb_pack_settings(&coming);
	long_settings = coming.len > SETTINGS_BYTES;
	update_size_pin();
	differs = !long_settings && (coming.len != settings.len || memcmp(coming.data, settings.data, coming.len) != 0);
}

static void
keep_settings(void)
{
	StringInfoData spare = settings;

	if (!differs)
		return;
	settings = coming;
	coming = spare;
	untold = true;
	differs = false;
}

void
qdb_carry_before_commit(void)
{
	qdb_pin_before_commit();
	if (suspect)
		collect_settings();
}

/* Raises no error.  A custom setting stays defined even if the transaction that named it aborts. */
void
qdb_carry_after_transaction(bool committed)
{
	if (committed)
		keep_settings();
	else
		stale |= suspect;
	differs = false;
}

bool
qdb_has_unsent_settings(void)
{
	return untold;
}

static void
tell_settings(StringInfo into)
{
	const StringInfoData *packed = differs ? &coming : &settings;
	QdbNote		note = {.kind = QDB_NOTE_SETTINGS,.settings = {(uint8 *) packed->data, packed->len}};

	if (differs || untold)
		qdb_put_note(into, &note);
}

void
qdb_carry_in_receipt(StringInfo answer)
{
	tell_settings(answer);
	qdb_put_pins_in_receipt(answer);
}

void
qdb_carry_after_request(bool idle)
{
	if (idle)
	{
		suspect = false;
		if (stale || packed_reload != PgReloadTime)
		{
			collect_settings();
			keep_settings();
			stale = false;
			packed_reload = PgReloadTime;
		}
		qdb_drop_unused_pins();
	}
	tell_settings(NULL);
	untold = false;
	qdb_report_pins();
	qdb_report_seen();
	if (qdb_request_has_receipt() && told_commit != XactLastCommitEnd)
	{
		QdbNote		note = {.kind = QDB_NOTE_COMMITTED,.committed = {GetWALInsertionTimeLine(), XactLastCommitEnd}};

		told_commit = XactLastCommitEnd;
		qdb_put_note(NULL, &note);
	}
}
