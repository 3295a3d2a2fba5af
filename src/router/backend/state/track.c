/*-------------------------------------------------------------------------
 *
 * track.c
 *		Report a session's settings and prepared statements to the router, which restores them after
 *		a move.
 *
 * The hooks only flag a transaction that may have changed settings, which is cheap.  The settings are
 * collected when a flagged transaction commits.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/state.h"

#include "access/transam.h"
#include "access/xlog.h"
#include "mb/pg_wchar.h"
#include "server/executor.h"
#include "server/session/placeholders.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "base/statement/commands.h"
#include "base/statement/functions.h"

#define SETTINGS_BYTES	(QDB_NOTE_MAX_BYTES / 2)

uint64		qdb_settings_version = 0;

static bool has_set = false;	/* this transaction has used SET or set_config() */
static int	nsettings = 0;		/* how many existed when they were last collected */
static bool may_have_changed = false;	/* it may have changed settings in another way */
static bool stale = true;		/* settings may have changed without a commit */
static bool aborted = false;	/* since the session was last idle */
static bool began_command = false;	/* likewise; one that fails can define a setting too */
static Oid	called[61];			/* functions whose SET clauses have been applied */
static TimestampTz packed_reload = 0;
static XLogRecPtr sent_commit = InvalidXLogRecPtr;
static StringInfoData settings; /* as of the last flagged commit */
static StringInfoData pending;	/* as of the current commit */
static bool differs = false;
static bool unsent = false;

/* The two causes of QDB_PIN_SIZE. */
static bool long_statement = false;
static bool long_settings = false;

static void
update_size_pin(void)
{
	qdb_set_pin(QDB_PIN_SIZE, long_statement || long_settings);
}

/* This lasts until all statements are deallocated. */
void
qdb_pin_long_statement(void)
{
	long_statement = true;
	update_size_pin();
}

static void
send_statement(const char *name, const char *text, size_t length)
{
	QdbNote		note = {.kind = QDB_NOTE_STATEMENT};

	qdb_track_login_statement(name, length > 0);

	/*
	 * A login trigger will prepare its statements again in the next backend.
	 */
	if (!qdb_is_serving())
		return;

	/*
	 * The router will resend this text, so it must be in the client encoding.
	 */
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

void
qdb_track_before_utility(CommandTag tag)
{
	began_command |= (qdb_command_traits[tag] & QDB_NO_STATE) == 0;
}

/*
 * Called after a utility command at any nesting depth.  A command that ended a transaction may have
 * freed pstmt.
 */
void
qdb_track_utility(CommandTag tag, const PlannedStmt *pstmt, const char *text)
{
	if ((qdb_command_traits[tag] & QDB_NO_STATE) != 0)
		return;
	if (tag == CMDTAG_SET)
	{
		has_set = true;
		return;
	}
	if (tag == CMDTAG_PREPARE)
	{
		text += Max(pstmt->stmt_location, 0);
		send_statement(((const PrepareStmt *) pstmt->utilityStmt)->name, text, pstmt->stmt_len > 0 ? pstmt->stmt_len : strlen(text));
	}
	else if (tag == CMDTAG_DEALLOCATE)
		send_statement(((const DeallocateStmt *) pstmt->utilityStmt)->name, "", 0);
	else if (tag == CMDTAG_DEALLOCATE_ALL || tag == CMDTAG_DISCARD_ALL)
		send_statement("", "", 0);
	if (tag == CMDTAG_DISCARD_ALL || tag == CMDTAG_DISCARD_SEQUENCES)
	{
		qdb_forget_sequence_names();
		qdb_discard_values();
	}
	if (tag == CMDTAG_DISCARD_ALL)
		qdb_forget_unlogged_use();
	qdb_pin_utility(tag, pstmt);

	/* Like INSERT, COPY changes settings only through functions, which have their own hooks. */
	may_have_changed |= tag != CMDTAG_COPY;
}

/* Called after a Close message. */
void
qdb_track_close(void)
{
	if (qdb_find_closed_login_statement())
		may_have_changed = stale = true;
}

/* Called before a function is executed. */
void
qdb_track_function(Oid function)
{
	qdb_pin_function(function);
	qdb_provide_values(function);
	has_set |= function == F_SET_CONFIG;
	may_have_changed = may_have_changed ||
		(function >= FirstNormalObjectId && qdb_classify_function(function).language == QDB_LANGUAGE_C &&
		 !qdb_ask_distributed(is_harmless_function, function));
}

static void
forget_called(Datum arg, QdbCacheId cache, uint32 hash)
{
	memset(called, 0, sizeof(called));
}

/* Called at each call of a function that may have a SET clause.  The first one can define a custom setting for good. */
void
qdb_track_set_clause(Oid function)
{
	static bool has_callback = false;
	Oid		   *slot = &called[function % lengthof(called)];

	if (!has_callback)
		CacheRegisterSyscacheCallback(PROCOID, forget_called, (Datum) 0);
	has_callback = true;
	may_have_changed |= *slot != function;
	*slot = function;
}

/* Since the session was last idle. */
bool
qdb_may_have_changed_settings(void)
{
	return may_have_changed || has_set;
}

static void
collect_settings(void)
{
	if (pending.data == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		initStringInfo(&pending);
		initStringInfo(&settings);
		MemoryContextSwitchTo(context);
	}
	resetStringInfo(&pending);
	qdb_pack_settings(&pending);
	nsettings = qdb_count_settings();
	long_settings = pending.len > SETTINGS_BYTES;
	update_size_pin();
	differs = !long_settings && (pending.len != settings.len || memcmp(pending.data, settings.data, pending.len) != 0);
}

static void
keep_settings(void)
{
	StringInfoData spare = settings;

	if (!differs)
		return;
	settings = pending;
	pending = spare;
	unsent = true;
	differs = false;
	qdb_settings_version++;
}

static void
check_libraries(void)
{
	if (qdb_check_new_libraries())
		may_have_changed = stale = true;
}

static bool
outlasts_transaction(const struct config_generic *setting)
{
	bool		is_mode = (setting->flags & GUC_NO_RESET_ALL) != 0 && qdb_begins_with(setting->name, "transaction");

	return !is_mode && (setting->stack->state == GUC_SET || setting->stack->state == GUC_SET_LOCAL);
}

/* Many applications use SET LOCAL in every transaction, and collecting the settings takes longer than a query. */
bool
qdb_track_before_commit(void)
{
	check_libraries();
	may_have_changed = may_have_changed ||
		(has_set && (nsettings != qdb_count_settings() || qdb_any_changed_setting(outlasts_transaction)));
	may_have_changed = may_have_changed || (qdb_may_have_used_sequence() && qdb_has_new_sequences());
	qdb_pin_before_commit();
	may_have_changed |= qdb_unlogged_use_is_unreported();
	if (may_have_changed)
		collect_settings();
	return differs;
}

/* Must not raise an error.  A custom setting stays defined even if the transaction that created it aborts. */
void
qdb_track_after_transaction(bool committed)
{
	if (committed)
		keep_settings();
	else
		stale |= may_have_changed || has_set || began_command;
	aborted |= !committed;
	differs = false;
}

/* Called in a transaction, before the session's state is restored.  Its commit collects the settings. */
void
qdb_undo_login_trigger(void)
{
	if (unsent)
		qdb_reset_settings();
	qdb_drop_login_objects();
	may_have_changed = true;
}

static void
send_settings(StringInfo into)
{
	const StringInfoData *packed = differs ? &pending : &settings;

	if (differs || unsent)
	{
		QdbNote		note = {.kind = QDB_NOTE_SETTINGS,.settings = {(uint8 *) packed->data, packed->len}};

		qdb_put_note(into, &note);
	}
}

void
qdb_put_state_in_receipt(StringInfo answer)
{
	send_settings(answer);
	qdb_put_pins_in_receipt(answer);
}

/* Settings cannot be collected within a transaction block, so those of the last commit are extended. */
static void
report_unlogged_use(bool idle)
{
	QdbBytes	unsealed = {(const uint8 *) settings.data, settings.len};

	qdb_mark_unlogged_use_reported();
	if (idle)
		stale = true;
	else if (settings.len > 0 && qdb_remove_seal("settings", &unsealed))
	{
		settings.len = unsealed.length;
		qdb_pack_unlogged_use(&settings);
		qdb_append_seal("settings", &settings);
		unsent = true;
	}
	else
		qdb_set_pin(QDB_PIN_UNLOGGED, true);
}

void
qdb_report_session_state(bool idle)
{
	/*
	 * A catalog scan below can prune a page, which advances
	 * XactLastCommitEnd.
	 */
	XLogRecPtr	commit_end = XactLastCommitEnd;

	check_libraries();
	if (qdb_unlogged_use_is_unreported())
		report_unlogged_use(idle);
	if (idle)
	{
		stale = stale || nsettings != qdb_count_settings() || (aborted && qdb_has_new_sequences());
		may_have_changed = has_set = aborted = began_command = false;
		if (stale || packed_reload != PgReloadTime)
		{
			collect_settings();
			keep_settings();
			stale = false;
			packed_reload = PgReloadTime;
		}
		qdb_drop_unused_pins();
	}
	send_settings(NULL);
	unsent = false;
	qdb_report_pins();
	qdb_report_seen();
	if (qdb_request_has_receipt && sent_commit != commit_end)
	{
		QdbNote		note = {.kind = QDB_NOTE_COMMITTED,.committed = {GetWALInsertionTimeLine(), commit_end}};

		sent_commit = commit_end;
		qdb_put_note(NULL, &note);
	}
}

/* ---- a shared backend ---- */

QdbBytes
qdb_reported_settings(void)
{
	return (QdbBytes) {(const uint8 *) settings.data, settings.len};
}

/* The exchange can end with a commit, which compares the settings with the new ones. */
QdbPlanEffect
qdb_adopt_settings(QdbBytes packed)
{
	StringInfoData old = settings;
	QdbPlanEffect effect;

	if (packed.length == old.len && memcmp(packed.data, old.data, old.len) == 0)
		return QDB_AFFECTS_NO_PLAN;
	settings = pending;
	pending = old;
	resetStringInfo(&settings);
	appendBinaryStringInfo(&settings, (const char *) packed.data, packed.length);
	effect = qdb_exchange_settings((QdbBytes) {(const uint8 *) old.data, old.len}, packed);
	nsettings = qdb_count_settings();
	return effect;
}

/* quantadb_last_commit_lsn() returns this. */
void
qdb_adopt_commit(XLogRecPtr end)
{
	XactLastCommitEnd = sent_commit = end;
}

void
qdb_report_settings_again(void)
{
	unsent = true;
}
