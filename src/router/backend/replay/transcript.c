/*-------------------------------------------------------------------------
 *
 * transcript.c
 *		Record the responses in a transaction block, and compare them when the block is replayed.
 *
 * A transaction that was lost with its server has not committed and never will, so its replay is the
 * only execution that can take effect.  The client chose each request from the responses before it.  If
 * the new server gives the same responses and makes the same changes (changes.c), the transaction has no other
 * state (replayable.c), and no other session has noticed its absence (window.c), then it may continue.
 *
 * At the end of each request the backend sends the router a TRANSCRIPT note, with a summary of the
 * response.  The summary of a short response is the response itself, because entering OpenSSL costs more
 * than sending it.  That of a longer one is its SHA-256 digest.  In a replay, each request is preceded by
 * its note.  At the first difference the backend exits, and the router moves the session again without
 * the transaction.
 *
 * A replay can take another path than the original did, and reach a COMMIT or an external effect that
 * the original never reached.  So whatever makes a transaction unfit for replay also abandons a replay,
 * before it is done.  So does a write that the original did not report.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include <openssl/evp.h>

#include "access/parallel.h"
#include "access/transam.h"
#include "access/xact.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "utils/backend_status.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "core/router/replay.h"

/* Limits for a transaction: the responses that are worth hashing, and the time that it has executed. */
#define MAX_ANSWER_BYTES	(16 * 1024 * 1024)
#define MAX_WORK_US			INT64CONST(5000000)

/* A replay can take longer than the original, because of cold caches or locks. */
#define MAX_REPLAY_US		(2 * MAX_WORK_US)
#define CHECK_MS			20

#define HEADER_BYTES		5	/* type and length of a message */
#define SHORT_BYTES			128
#define DIGEST_BYTES		16

#define NO_DIGEST			"A response could not be hashed."
#define OPEN_CURSOR			"The transaction has an open cursor, whose snapshot cannot be restored."
#define UNLOGGED_LOCK		"The transaction has an advisory lock or a table lock, but has not written or locked a row."
#define TURNED_OFF			"quantadb.router_replay or quantadb.router_resend is off."

/* The current transaction block. */
static bool in_block = false;
static const char *forbidden = NULL;	/* why it cannot be replayed */
static bool writes = false;
static bool has_cursor = false; /* after the last request */
static uint64 answer_bytes = 0;
static int64 work_us = 0;

/* The current response. */
static uint8 buffer[1024];		/* the part that has not been hashed */
static uint32 nbuffered = 0;
static bool hashing = false;	/* digest has the part before it */
static EVP_MD_CTX * digest = NULL;

/* The replay in progress. */
static uint32 total = 0;
static uint32 remaining = 0;	/* requests, including the current one */
static QdbNote original;		/* the note of the current request */
static MemoryContext original_context;
static TimeoutId timeout;
static TimestampTz deadline;

static bool
is_replayable(void)
{
	return in_block && forbidden == NULL;
}

static bool
is_replaying(void)
{
	return remaining > 0;
}

static void
report_replay(bool succeeded)
{
	QdbNote		note = {.kind = QDB_NOTE_REPLAYED,.replayed = succeeded};

	qdb_put_note(NULL, &note);
	pq_flush();
}

pg_noreturn static void
abandon_replay(const char *why)
{
	qdb_leave_replay_failure(why);
	report_replay(false);
	qdb_discard_output();
	ereport(FATAL, (errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
					errmsg("could not replay the transaction of a moved session"), errdetail("%s It was request %u of %u.", why, total - remaining + 1, total),
					errhint("The session continues in another process, and the client is told to retry the transaction.")));
	pg_unreachable();
}

static void
forbid(const char *why)
{
	if (remaining > 0)
		abandon_replay(why);
	qdb_stop_observing(0);
	if (!is_replayable())
		return;
	forbidden = why;
	qdb_become_busy();
}

/* Only a primary can keep other sessions from overtaking a replay. */
static void
will_write(void)
{
	if (qdb_route_hello->epoch == 0)
		forbid("The transaction has tried to write or lock in a session that requested a replica.");
	if (remaining > 0 && original.transcript.kind != QDB_REPLAY_WRITES)
		abandon_replay("The replay reached a write or a lock that the original did not have.");
	writes = true;
}

/* Must not raise an error.  The block itself lasts until the session is idle, as after COMMIT AND CHAIN. */
static void
after_transaction(void)
{
	forbidden = in_block ? QDB_SPANS_COMMIT : NULL;
	writes = false;
	qdb_set_linger(false);
	qdb_reset_changes();
	qdb_reset_replayable();
	qdb_forget_reused_values();
}

/* ---- the summary of a response ---- */

static void
start_summary(void)
{
	nbuffered = 0;
	hashing = false;
}

/* Hashes the buffer, and then the given bytes. */
static bool
hash_buffer(const void *bytes, uint32 length)
{
	static EVP_MD * sha256 = NULL;
	uint32		count = nbuffered;

	if (!hashing &&
		((sha256 == NULL && (sha256 = EVP_MD_fetch(NULL, "SHA256", NULL)) == NULL) ||
		 (digest == NULL && (digest = EVP_MD_CTX_new()) == NULL) || !EVP_DigestInit_ex(digest, sha256, NULL)))
		return false;
	hashing = true;
	nbuffered = 0;
	return EVP_DigestUpdate(digest, buffer, count) && EVP_DigestUpdate(digest, bytes, length);
}

/*
 * Runs within error reporting too, so a failure only makes the transaction unfit for replay.  The buffer
 * always has room for one more header.
 */
static void
add_to_summary(char type, const void *bytes, uint32 length)
{
	answer_bytes += length;
	if (forbidden == NULL && answer_bytes > MAX_ANSWER_BYTES)
		forbidden = "The transaction has received more than 16 MB.";
	if (forbidden != NULL)
		return;
	buffer[nbuffered] = type;
	memcpy(buffer + nbuffered + 1, &length, sizeof(length));
	nbuffered += HEADER_BYTES;
	if (nbuffered + length + HEADER_BYTES > sizeof(buffer))
		forbidden = hash_buffer(bytes, length) ? NULL : NO_DIGEST;
	else if (length > 0)
	{
		memcpy(buffer + nbuffered, bytes, length);
		nbuffered += length;
	}
}

/* Called for each message that the backend sends, except ReadyForQuery. */
static void
digest_answer(char type, const char *body, size_t length)
{
	QdbBytes	fields = {(const uint8 *) body, length};
	bool		has_fields = type == QDB_MSG_ERROR || type == QDB_MSG_NOTICE;
	const char *field;

	if (forbidden != NULL || !qdb_is_compared_in_replay(type, fields))
		return;
	if (!has_fields)
		add_to_summary(type, body, length);
	while (has_fields && (field = qdb_take_string(&fields)) != NULL)
	{
		if (qdb_is_compared_error_field(field[0]))
			add_to_summary(type, field, strlen(field));
	}
}

/*
 * Returns why the transaction cannot be replayed, or NULL.  The summary is valid until the next message.  A
 * digest starts with a zero byte, which is not a message type, so it never equals a short response.
 *
 * A cursor prevents a replay only if it is still open after the last request.  The summary shows whether
 * one is open, so the replay can test that in place of the original.  Every later statement would use the
 * snapshot of a transaction at REPEATABLE READ.
 */
static const char *
finish_summary(char status, QdbTranscriptNote *note)
{
	QdbBytes   *summary = &note->summary;
	uint64		changes;
	const char *why;

	if (!is_replayable())
		return forbidden != NULL ? forbidden : "The transaction has not begun.";
	if (IsolationUsesXactSnapshot() && FirstSnapshotSet)
		return "The transaction has a snapshot at REPEATABLE READ or SERIALIZABLE.";
	if (!writes && TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return "The transaction has got a transaction ID without writing a row.";
	if (qdb_has_hidden_settings())
	{
		uint64		settings = qdb_hash_changed_settings();

		qdb_digest_change(&settings, sizeof(settings));
	}
	if ((why = qdb_get_changes_digest(&changes)) != NULL || (why = qdb_recorded_values(&note->values)) != NULL)
		return why;
	if (writes || changes != 0)
		add_to_summary(QDB_NOTE, &changes, sizeof(changes));

	/* Until it writes, a block can pass from a replica to the primary, where the digest starts empty. */
	if (qdb_session_splits && !writes)
		qdb_reset_changes();
	has_cursor = qdb_has_open_cursor();
	if (has_cursor)
		add_to_summary(QDB_MSG_PORTAL_SUSPENDED, NULL, 0);
	add_to_summary(QDB_MSG_READY_FOR_QUERY, &status, 1);
	if (forbidden != NULL)
		return forbidden;
	summary->data = buffer;
	summary->length = nbuffered;
	if (!hashing && nbuffered <= SHORT_BYTES)
		return NULL;
	if (!hash_buffer("", 0) || !EVP_DigestFinal_ex(digest, buffer + 1, NULL))
		return NO_DIGEST;
	buffer[0] = '\0';
	summary->length = 1 + DIGEST_BYTES;
	return NULL;
}

/*
 * Adds the part of the response that precedes BEGIN.  If the request has executed other statements
 * first, it may have committed them.  A portal that it has started was not checked.
 */
static void
summarize_start_of_request(void)
{
	StringInfoData answer = {0};
	QdbBytes	kept;

	if (!qdb_kept_answer(&kept))
		forbidden = QDB_SPANS_COMMIT;
	else
		forbidden = qdb_has_open_cursor() ? "The transaction began while a cursor or portal was open." : NULL;
	answer.data = (char *) unconstify(uint8 *, kept.data);
	answer.len = kept.length;
	while (forbidden == NULL && answer.cursor < answer.len)
	{
		char		type = pq_getmsgbyte(&answer);
		int			length = pq_getmsgint(&answer, 4) - 4;

		if (type == QDB_MSG_COMMAND_COMPLETE || type == QDB_MSG_PORTAL_SUSPENDED)
			forbidden = QDB_SPANS_COMMIT;
		digest_answer(type, pq_getmsgbytes(&answer, length), length);
	}
}

/* ---- recording ---- */

/* PostgreSQL can set the time that now() returns, but expects to do so only in a parallel worker. */
void
qdb_set_transaction_start(TimestampTz start)
{
	ParallelWorkerNumber = 0;
	SetParallelStartTimestamps(start, GetCurrentStatementStartTimestamp());
	ParallelWorkerNumber = -1;
	pgstat_report_xact_timestamp(start);
}

static void
after_executor_start(QueryDesc *query)
{
	bool		query_writes = !qdb_is_plain_read(query->plannedstmt);

	if (is_replayable())
		qdb_check_started_query_replay(query, query_writes);
	if (!is_replayable())
		return;
	qdb_redirect_calls(query, query_writes);
	if (query_writes)
		qdb_watch_routing(query);
}

/* An error in the request that was interrupted aborts only the innermost subtransaction. */
static TransactionId
xid_with_locks(char status)
{
	TransactionId innermost = status == 'T' ? GetCurrentTransactionIdIfAny() : InvalidTransactionId;

	return TransactionIdIsValid(innermost) ? innermost : GetTopTransactionIdIfAny();
}

/*
 * A replay that is bound to miss the window would delay other sessions for nothing.  A session that is carried has
 * to abort its transaction before it leaves (carry/transfer.c).
 */
static const char *
why_not_recorded(void)
{
	if (!qdb_router_replay || !qdb_router_resend)
		return TURNED_OFF;
	if (work_us > MAX_WORK_US)
		return "The transaction has executed for more than 5 s.";
	if (writes && work_us > qdb_router_replay_window_ms * INT64CONST(1000))
		return "The transaction has written, and has executed for longer than quantadb.router_replay_window.";
	if (writes && qdb_session_is_carried())
		return "The transaction has written in a session with LISTEN or a session-level advisory lock.";
	return NULL;
}

/* The reason stays when the transaction fails or ends, because a short one could not be observed otherwise. */
static void
publish_reason(char status)
{
	if (status != 'T')
		return;
	if (!in_block)
		qdb_publish_reason(QDB_REASON_NO_REPLAY, qdb_router_replay && qdb_router_resend ? NULL : TURNED_OFF);
	else if (forbidden != NULL)
		qdb_publish_reason(QDB_REASON_NO_REPLAY, forbidden);
	else if (qdb_has_unlogged_lock())
		qdb_publish_reason(QDB_REASON_NO_REPLAY, UNLOGGED_LOCK);
	else
		qdb_publish_reason(QDB_REASON_NO_REPLAY, has_cursor ? OPEN_CURSOR : NULL);
}

/* Called at the end of each request of the client.  Only the fields that the note uses are set. */
void
qdb_report_transcript(char status)
{
	QdbNote		note;

	if (status == 'I')
	{
		qdb_replay = NULL;
		in_block = false;
		forbidden = NULL;
		answer_bytes = work_us = 0;
	}
	if (is_replayable())
	{
		work_us += GetCurrentTimestamp() - GetCurrentStatementStartTimestamp();
		forbidden = why_not_recorded();
		if (forbidden == NULL)
			forbidden = finish_summary(status, &note.transcript);
	}
	publish_reason(status);
	qdb_set_linger(writes && is_replayable());
	if (is_replayable())
	{
		note.kind = QDB_NOTE_TRANSCRIPT;
		note.transcript.start = GetCurrentTransactionStartTimestamp();
		note.transcript.kind = qdb_route_hello->epoch == 0 ? QDB_REPLAY_NONE : writes ? QDB_REPLAY_WRITES : QDB_REPLAY_READS;
		note.transcript.epoch = qdb_route_hello->epoch;
		note.transcript.xid = xid_with_locks(status);
		note.transcript.error_unlocks = writes && status == 'T' && (!IsSubTransaction() || TransactionIdIsValid(GetCurrentTransactionIdIfAny()));
		qdb_put_note(NULL, &note);
		start_summary();
		qdb_reset_values();
	}
}

/* ---- replaying ---- */

/* Why can the replay no longer succeed?  Safe in a signal handler. */
static const char *
obstacle(void)
{
	if (GetCurrentTimestamp() >= deadline)
		return "The replay took too long.";
	if (qdb_route_hello->epoch != 0 && qdb_is_overtaken(Max(original.transcript.kind, QDB_REPLAY_READS)))
		return "Other sessions have gone ahead without the transaction's locks.";
	return NULL;
}

static void
check_obstacle(void)
{
	const char *why = obstacle();

	if (why != NULL)
		abandon_replay(why);
}

static void
cancel_if_hopeless(void)
{
	if (obstacle() != NULL)
	{
		QueryCancelPending = InterruptPending = true;
		SetLatch(MyLatch);
	}
}

/* An error disables all timeouts, so the timeout is set for each request. */
static void
expect_request(void)
{
	MemoryContext context = MemoryContextSwitchTo(original_context);

	start_summary();
	qdb_reset_values();
	MemoryContextReset(original_context);
	qdb_receive_note(QDB_NOTE_TRANSCRIPT, &original);
	qdb_offer_values(original.transcript.values);
	MemoryContextSwitchTo(context);
	check_obstacle();
	enable_timeout_every(timeout, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), CHECK_MS), CHECK_MS);
}

/*
 * The gates of this primary say nothing about what happened before its promotion.  A transaction can end without
 * its router learning of it.  If another one then took its locks and committed, we have the abort record too.
 */
static void
check_earlier_primaries(const QdbTranscriptNote *last)
{
	const QdbState *state = &qdb_shared->state;
	bool		adjoins;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	adjoins = qdb_epochs_adjoin(state, last->epoch, qdb_route_hello->epoch);
	LWLockRelease(qdb_shared->state_lock);
	if (!adjoins)
		abandon_replay("Another primary has accepted writes since the transaction's last request.");
	if (qdb_has_unlogged_lock() ||
		(TransactionIdIsValid(last->xid) && TransactionIdPrecedes(last->xid, qdb_first_xid_of_epoch()) && TransactionIdDidAbort(last->xid)))
		abandon_replay("The transaction may have released its locks before the primary changed.");
}

/* Called at the end of each replayed request.  Returns true if it was the last one. */
static bool
continue_replay(char status)
{
	QdbTranscriptNote replayed;
	const char *why;

	disable_timeout(timeout, false);
	check_obstacle();
	if ((why = finish_summary(status, &replayed)) != NULL)
		abandon_replay(why);
	if (replayed.summary.length != original.transcript.summary.length ||
		memcmp(replayed.summary.data, original.transcript.summary.data, replayed.summary.length) != 0)
		abandon_replay("The response, rows, locks, settings or notifications differed from the original.");
	if (remaining > 1)
	{
		remaining--;
		expect_request();
		return false;
	}
	if (has_cursor)
		abandon_replay(OPEN_CURSOR);
	if (original.transcript.kind != QDB_REPLAY_NONE)
		check_earlier_primaries(&original.transcript);
	if (!qdb_publish_replayed_xid())
		abandon_replay("Too many transactions have been replayed.");
	check_obstacle();
	remaining = 0;
	qdb_set_linger(writes);
	start_summary();
	qdb_reset_values();
	MemoryContextDelete(original_context);
	report_replay(true);
	return true;
}

/* ---- the switch ---- */

/* With quantadb.router_replay = off, neither function below installs this table, and nothing in it runs. */
static const QdbReplayHooks hooks = {
	.is_replayable = is_replayable,
	.is_replaying = is_replaying,
	.forbid = forbid,
	.will_write = will_write,
	.before_executor_start = qdb_check_query_replay,
	.after_executor_start = after_executor_start,	/* rewrites expression steps and plan nodes */
	.before_run = qdb_observe_changes,	/* replaces rd_tableam */
	.after_run = qdb_end_observed_run,
	.before_utility = qdb_check_utility_replay,
	.before_function = qdb_check_function_replay,
	.before_message = digest_answer,
	.after_transaction = after_transaction,
	.after_replayed_request = continue_replay,
	.must_linger = qdb_must_linger,
	.linger = qdb_linger,		/* keeps the backend of a session that has left */
};

/* Called before BEGIN is executed. */
void
qdb_replay_begin_block(void)
{
	if (in_block || !qdb_is_serving())
		return;
	if (remaining > 0)
	{
		in_block = true;
		qdb_set_transaction_start(original.transcript.start);
	}
	else if (qdb_router_replay && qdb_router_resend)
	{
		qdb_replay = &hooks;
		start_summary();
		qdb_reset_values();
		in_block = true;
		summarize_start_of_request();
	}
}

/* The router has a transcript only if the setting was on in the session's previous backend. */
void
qdb_start_replay(uint32 nrequests)
{
	qdb_replay = &hooks;
	total = remaining = nrequests;
	original_context = AllocSetContextCreate(TopMemoryContext, "quantadb replay", ALLOCSET_SMALL_SIZES);
	timeout = RegisterTimeout(USER_TIMEOUT, cancel_if_hopeless);
	deadline = GetCurrentTimestamp() + MAX_REPLAY_US;
	if (qdb_route_hello->epoch != 0)
		(void) qdb_first_xid_of_epoch();
	expect_request();
}
