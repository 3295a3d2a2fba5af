/*-------------------------------------------------------------------------
 *
 * overtake.c
 *		Send an urgent note ahead of results that the router has not seen, so that it can still resend the request.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/receipt/receipt.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "storage/ipc.h"
#include "tcop/pquery.h"

#define SEND_BYTES		8192	/* PQ_SEND_BUFFER_SIZE */

/* The bytes of the current response that the client may have waited for, and those flushed for any reason. */
static uint32 flushed_length = 0;
static uint32 sent_length = 0;

/* Replaces PqCommMethods->flush.  Each ReadyForQuery is flushed too, when the kept response is empty again. */
int
qdb_flush_output(void)
{
	QdbBytes	answer;

	if (qdb_kept_answer(&answer))
	{
		sent_length = answer.length;
		if (ActivePortal == NULL)
			flushed_length = answer.length;
	}
	return qdb_server_methods->flush();
}

/* BindComplete is a result only if the client has waited for it; see qdb_request_add_answer(). */
static bool
has_results(const uint8 *answer, uint32 end)
{
	static const char descriptions[] = {
		QDB_NOTE, QDB_MSG_PARSE_COMPLETE, QDB_MSG_CLOSE_COMPLETE, QDB_MSG_PARAMETER_DESCRIPTION,
		QDB_MSG_ROW_DESCRIPTION, QDB_MSG_NO_DATA
	};
	uint32		length;

	for (uint32 done = 0; done < end; done += 1 + pg_ntoh32(length))
	{
		if (answer[done] == QDB_MSG_BIND_COMPLETE ? done < flushed_length :
			memchr(descriptions, answer[done], sizeof(descriptions)) == NULL)
			return true;
		memcpy(&length, answer + done + 1, sizeof(length));
	}
	return false;
}

/* If that transaction began in an earlier request, it may be one that the router cannot replay. */
static bool
has_ended_transaction(QdbBytes answer)
{
	uint32		length;

	for (uint32 done = 0; done < answer.length; done += 1 + pg_ntoh32(length))
	{
		const char *tag = (const char *) answer.data + done + 1 + sizeof(length);

		if (answer.data[done] == QDB_MSG_COMMAND_COMPLETE &&
			(strcmp(tag, "COMMIT") == 0 || strcmp(tag, "ROLLBACK") == 0))
			return true;
		memcpy(&length, answer.data + done + 1, sizeof(length));
	}
	return false;
}

/* Does the response have results, all of which are still in PostgreSQL's output buffer (postgres.md 142)? */
static bool
can_withhold_results(void)
{
	QdbBytes	answer;

	return qdb_kept_answer(&answer) && answer.length < SEND_BYTES && has_results(answer.data, answer.length) &&
		!has_results(answer.data, Min(sent_length, answer.length)) && !has_ended_transaction(answer);
}

/* A transaction that began with the current message needs no replay. */
static bool
can_be_resent(void)
{
	bool		is_new = GetCurrentTransactionStartTimestamp() == GetCurrentStatementStartTimestamp();

	return !qdb_has_pins() && (qdb_is_repeatable() || (is_new && qdb_router_resend && !qdb_request_has_receipt));
}

bool
qdb_can_resend_unnoticed(void)
{
	QdbBytes	answer;

	return can_be_resent() && qdb_kept_answer(&answer) &&
		(!has_results(answer.data, answer.length) || can_withhold_results());
}

/*
 * The router cannot resend a request once it has forwarded a result, such as that of the BEGIN which JDBC sends with
 * the first query.  So an urgent note of a read-only session overtakes unsent results.  Returns false if the caller
 * has to send the note in the normal way.
 */
static bool
overtake_results(const QdbNote *note)
{
	StringInfoData message;

	if (qdb_route_hello->epoch != 0 || proc_exit_inprogress || !can_withhold_results() || !can_be_resent())
		return false;
	initStringInfo(&message);
	if (qdb_lease != 0)			/* that note may be among the unsent ones */
		qdb_put_note(&message, &(QdbNote) {.kind = QDB_NOTE_LEASE,.lease = qdb_lease});
	qdb_put_note(&message, note);
	qdb_needs_link = true;
	MyProcPort->noblock = false;
	while (message.cursor < message.len)
	{
		ssize_t		written = secure_write(MyProcPort, message.data + message.cursor, message.len - message.cursor);

		if (written > 0)
			message.cursor += written;
		else if (written == 0 || errno != EINTR)
			break;
	}
	pfree(message.data);
	return true;
}

/* The router reads nothing after this note. */
void
qdb_put_leave(const QdbNote *leave)
{
	if (!overtake_results(leave))
		qdb_put_note(NULL, leave);
}

void
qdb_send_note_now(const QdbNote *note)
{
	StringInfoData message;

	if (overtake_results(note))
		return;
	initStringInfo(&message);
	qdb_put_note(&message, note);
	(void) qdb_server_methods->putmessage(QDB_NOTE, message.data + 5, message.len - 5);
	(void) pq_flush();
	pfree(message.data);
}
