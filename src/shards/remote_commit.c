/*-------------------------------------------------------------------------
 *
 * remote_commit.c
 *		Report the true outcome if Citus could not commit on a worker in one phase.
 *
 * Citus sends that COMMIT from its transaction callback, and only warns if it fails.  It then either
 * reports success, or raises an internal error although the worker may have committed (postgres.md 96).
 * The warning is the only sign of this, so an error context callback reads the messages in between.
 *
 * Citus can also send the COMMIT after the local commit, when an error would be a PANIC.  That error
 * is raised later, in place of the message that would tell the client of success.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "server/hooks.h"
#include "shards/backend.h"
#include "shards/citus.h"

#define COMMIT_FAILED	"failed to commit transaction on "
#define SHARD_FAILED	"could not commit transaction for shard "

#define CHECK_HINT		"Check whether the transaction took effect before retrying it."

static ErrorContextCallback watcher;
static bool watching = false;
static int	client_level = 0;	/* client_min_messages, if it was lowered */

static int	last_warning;		/* its SQLSTATE; the worker's answer precedes COMMIT_FAILED */
static int	refusal;			/* SQLSTATE with which a worker rolled back, or 0 */
static bool unanswered;			/* a failed COMMIT may have taken effect */

static const PQcommMethods *next_methods;

static bool
starts_with(const char *text, const char *prefix)
{
	return text != NULL && strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool
proves_rollback(int sqlstate)
{
	return sqlstate == ERRCODE_T_R_SERIALIZATION_FAILURE || sqlstate == ERRCODE_T_R_DEADLOCK_DETECTED ||
		sqlstate == ERRCODE_RAISE_EXCEPTION || ERRCODE_TO_CATEGORY(sqlstate) == ERRCODE_INTEGRITY_CONSTRAINT_VIOLATION;
}

static void
read_message(void *arg)
{
	MemoryContext context;
	ErrorData  *message;

	if (geterrcode() == ERRCODE_OUT_OF_MEMORY)
		return;
	context = MemoryContextSwitchTo(TopTransactionContext);
	message = CopyErrorData();
	MemoryContextSwitchTo(context);
	if (message->elevel == WARNING && watching)
	{
		if (starts_with(message->message, COMMIT_FAILED) && proves_rollback(last_warning))
			refusal = last_warning;
		else if (starts_with(message->message, COMMIT_FAILED))
			unanswered = true;
		last_warning = message->sqlerrcode;
	}
	else if (message->elevel == ERROR && (unanswered || refusal != 0))
	{
		/* Only with this error does Citus say that the failed worker is the one that was written to. */
		if (!unanswered && starts_with(message->message, SHARD_FAILED))
			errcode(refusal);
		else
		{
			errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN);
			errhint(CHECK_HINT);
		}
	}
	else if (message->elevel == ERROR)
		qdb_correct_citus_sqlstate(message);
	FreeErrorData(message);
}

/* Called before the callback of Citus.  A read-only transaction has nothing to lose. */
void
qdb_watch_remote_commit(void)
{
	last_warning = refusal = 0;
	unanswered = false;
	watching = !XactReadOnly;
	watcher.callback = read_message;
	watcher.previous = error_context_stack;
	error_context_stack = &watcher;

	/* PostgreSQL does not build a message that has no recipient. */
	if (watching && !message_level_is_interesting(WARNING))
	{
		client_level = client_min_messages;
		client_min_messages = WARNING;
	}
}

/* Also called at an abort, when the error has already removed the callback. */
void
qdb_forget_remote_commit(void)
{
	if (error_context_stack == &watcher)
		error_context_stack = watcher.previous;
	if (client_level != 0)
		client_min_messages = client_level;
	client_level = 0;
	watching = false;
}

static void
raise_unknown_outcome(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_TRANSACTION_RESOLUTION_UNKNOWN),
			 errmsg("a worker did not confirm the commit, outcome of the transaction is unknown"),
			 errhint(CHECK_HINT)));
}

/* PostgreSQL sends CommandComplete and ReadyForQuery outside of a commit. */
static int
fail_at_completion(char type, const char *body, size_t length)
{
	if (type == 'C' || type == 'Z')
	{
		qdb_unwrap_output(QDB_OUTPUT_REMOTE_COMMIT);
		raise_unknown_outcome();
	}
	return next_methods->putmessage(type, body, length);
}

/* Called after the callback of Citus.  Even a refusal proves nothing here, since another worker may have committed. */
void
qdb_check_remote_commit(XactEvent event)
{
	bool		failed = watching && (unanswered || refusal != 0);

	qdb_forget_remote_commit();
	if (failed && event != XACT_EVENT_COMMIT)
		raise_unknown_outcome();
	if (failed && whereToSendOutput == DestRemote && !qdb_output_is_outermost(QDB_OUTPUT_REMOTE_COMMIT))
		qdb_wrap_output(QDB_OUTPUT_REMOTE_COMMIT, &next_methods)->putmessage = fail_at_completion;
}
