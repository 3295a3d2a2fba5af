/*-------------------------------------------------------------------------
 *
 * receipt.c
 *		Write receipts to the WAL, so that any later primary can determine whether a request
 *		committed.
 *
 * Before each commit of a routed session, the backend writes a receipt.  It contains the link, the
 * request number, the transaction ID, and the response that the client is about to get.  A primary
 * that has the commit record also has the receipt, and a primary that has the receipt never reuses its
 * transaction ID.  So the commit log gives the outcome.
 *
 * A receipt is a logical message that belongs to no database: every server replays it, and logical
 * decoding never outputs it.  The response is encrypted, because a query may return data that must not
 * be stored.  Only the router and the session's backends have the key.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/receipt/receipt.h"

#include <openssl/evp.h>
#include <unistd.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "access/xlogutils.h"
#include "base/monitor/rights.h"
#include "core/upgrade/upgrade_files.h"
#include "miscadmin.h"
#include "replication/message.h"
#include "server/replay.h"
#include "storage/fd.h"
#include "tcop/dest.h"
#include "utils/memutils.h"

#include "base/datadir/file.h"

#define PREFIX			"qdb r1"	/* identifies the format */
#define EXPORTED_WAL	(64 * 1024 * 1024)
#define ANSWER_BYTES	8192
#define NOTE_BYTES		(QDB_NOTE_MAX_BYTES / 4)	/* in addition to
													 * ANSWER_BYTES */

/*
 * The first RECEIPT_BYTES of this struct are written as they are.  Like the rest of the WAL, they are in
 * the byte order of the machine.  Changing the layout requires a new PREFIX.
 */
typedef struct Receipt
{
	uint64		link;
	uint64		request_number;
	uint64		serial;			/* counts per link; nonce for the response */
	TransactionId xid;
	uint8		intent;			/* QdbAim */
	uint8		outcome;		/* QdbOutcome, if xid reached the intended
								 * state */
} Receipt;

#define RECEIPT_BYTES	(offsetof(Receipt, outcome) + 1)
#define HEAD_BYTES		(SizeOfLogicalMessage + sizeof(PREFIX) + RECEIPT_BYTES)

StaticAssertDecl(RECEIPT_BYTES == 30, "a receipt must not contain padding");

PG_FUNCTION_INFO_V1(qdb_sql_upgrade_receipts);

static uint64 request_number = 0;
static uint64 serial = 0;
static StringInfoData kept;
static size_t kept_notes = 0;	/* bytes of notes in kept */
static bool overflowed = false;
static bool expects_tag = false;
static QueryCompletion expected;

void
qdb_keep_answer(char type, const char *body, size_t length)
{
	if (type == QDB_MSG_COMMAND_COMPLETE)
		qdb_forget_tag();
	if (overflowed || type == QDB_MSG_NOTICE || type == QDB_MSG_NOTIFICATION || type == QDB_MSG_PARAMETER_STATUS ||
		(type == QDB_NOTE && body[0] == QDB_NOTE_POSITION))
		return;
	if (kept.data == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		initStringInfo(&kept);
		MemoryContextSwitchTo(context);
	}
	if (type == QDB_NOTE)
		overflowed = (kept_notes += 5 + length) > NOTE_BYTES;
	else
		overflowed = kept.len - kept_notes + length > ANSWER_BYTES;
	if (!overflowed)
		qdb_append_message(&kept, type, body, length);
}

/* Returns false if the response so far is too long to have been kept. */
bool
qdb_kept_answer(QdbBytes *answer)
{
	answer->data = (const uint8 *) kept.data;
	answer->length = kept.len;
	return !overflowed;
}

void
qdb_expect_tag(CommandTag tag, uint64 rows)
{
	SetQueryCompletion(&expected, tag, rows);
	expects_tag = true;
}

void
qdb_forget_tag(void)
{
	expects_tag = false;
}

static void
append_expected_tag(StringInfo answer)
{
	CommandTag	tag = expected.commandTag;
	char		text[COMPLETION_TAG_BUFSIZE];

	if (command_tag_display_rowcount(tag))
		snprintf(text, sizeof(text), "%s %s" UINT64_FORMAT, GetCommandTagName(tag), tag == CMDTAG_INSERT ? "0 " : "", expected.nprocessed);
	else
		strlcpy(text, GetCommandTagName(tag), sizeof(text));
	qdb_append_message(answer, QDB_MSG_COMMAND_COMPLETE, text, strlen(text) + 1);
}

void
qdb_next_receipts(void)
{
	request_number++;
	kept.len = kept_notes = 0;
	qdb_request_has_receipt = overflowed = expects_tag = false;
}

/* The receipts of one session must not seem to continue the request of another. */
void
qdb_begin_receipts(uint64 lease)
{
	qdb_lease = lease;
	request_number = 0;
}

/* If the session has to leave now, the router must not conclude that nothing was committed. */
void
qdb_keep_request_in_doubt(void)
{
	qdb_request_has_receipt = true;
}

/* Encrypts and decrypts, in place. */
static void
apply_cipher(const QdbLinkName *link, uint64 nonce, char *bytes, int length)
{
	static EVP_CIPHER_CTX * cipher = NULL;
	const uint64 vector[2] = {nonce, 0};

	if ((cipher == NULL &&
		 ((cipher = EVP_CIPHER_CTX_new()) == NULL || !EVP_EncryptInit_ex(cipher, EVP_aes_128_ctr(), NULL, NULL, NULL))) ||
		!EVP_EncryptInit_ex(cipher, NULL, NULL, link->key, (const uint8 *) vector) ||
		!EVP_EncryptUpdate(cipher, (uint8 *) bytes, &length, (uint8 *) bytes, length))
		elog(ERROR, "could not encrypt or decrypt the statement result in a commit receipt");
}

/* Returns the end LSN of the record. */
static XLogRecPtr
insert_receipt(TransactionId xid, QdbIntent intent, QdbOutcome outcome)
{
	Receipt		receipt = {
		.link = qdb_lease != 0 ? qdb_lease : qdb_route_hello->link.id,.request_number = request_number,
		.serial = serial,.xid = xid,.intent = intent,.outcome = outcome
	};
	xl_logical_message header;
	StringInfoData answer;
	XLogRecPtr	end;

	initStringInfo(&answer);
	if (receipt.outcome == QDB_OUTCOME_COMMITTED)
	{
		if (kept.len > 0)
			appendBinaryStringInfo(&answer, kept.data, kept.len);
		if (expects_tag)
			append_expected_tag(&answer);
		qdb_put_state_in_receipt(&answer);
		apply_cipher(&qdb_route_hello->link, receipt.serial, answer.data, answer.len);
	}
	memset(&header, 0, sizeof(header));
	header.prefix_size = sizeof(PREFIX);
	header.message_size = RECEIPT_BYTES + answer.len;
	qdb_request_has_receipt = true;
	serial++;
	XLogBeginInsert();
	XLogRegisterData((char *) &header, SizeOfLogicalMessage);
	XLogRegisterData((char *) PREFIX, sizeof(PREFIX));
	XLogRegisterData((char *) &receipt, RECEIPT_BYTES);
	XLogRegisterData(answer.data, answer.len);
	end = XLogInsert(RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE);
	pfree(answer.data);
	return end;
}

void
qdb_write_receipt(TransactionId xid, QdbIntent intent, bool continues)
{
	(void) insert_receipt(xid, intent, continues ? QDB_OUTCOME_PARTLY : overflowed ? QDB_OUTCOME_UNANSWERED : QDB_OUTCOME_COMMITTED);
}

/* FrozenTransactionId always counts as committed, so this receipt applies even if the transaction aborts. */
XLogRecPtr
qdb_write_receipt_for_effect(void)
{
	return insert_receipt(FrozenTransactionId, QDB_INTENT_COMMIT, QDB_OUTCOME_UNKNOWN);
}

static bool
read_receipt(XLogReaderState *reader, Receipt *receipt)
{
	const char *data = XLogRecGetData(reader);
	xl_logical_message header;

	if (XLogRecGetRmid(reader) != RM_LOGICALMSG_ID || XLogRecGetDataLen(reader) < HEAD_BYTES)
		return false;
	memcpy(&header, data, SizeOfLogicalMessage);
	memcpy(receipt, data + HEAD_BYTES - RECEIPT_BYTES, RECEIPT_BYTES);
	return header.dbId == InvalidOid && header.prefix_size == sizeof(PREFIX) &&
		memcmp(data + SizeOfLogicalMessage, PREFIX, sizeof(PREFIX)) == 0;
}

static bool
took_effect(const Receipt *receipt)
{
	/*
	 * The backend has exited, so a transaction that is still in progress is a
	 * prepared one.
	 */
	bool		prepared = TransactionIdIsInProgress(receipt->xid);

	switch (receipt->intent)
	{
		case QDB_INTENT_PREPARE:
			return prepared || TransactionIdDidCommit(receipt->xid);
		case QDB_INTENT_ABORT:
			return !prepared && TransactionIdDidAbort(receipt->xid);
		default:
			return !prepared && TransactionIdDidCommit(receipt->xid);
	}
}

/* Returns the outcome that the receipt gives, or the previous one if it has no bearing on the request. */
static QdbOutcome
consider(const QdbDoubt *doubt, const Receipt *receipt, const char *bytes, size_t length, QdbOutcome previous, QdbBytes *answer)
{
	char	   *plain;

	if (receipt->link != doubt->link.id || receipt->request_number < doubt->request_number || !took_effect(receipt))
		return previous;
	plain = memcpy(palloc(length), bytes, length);
	apply_cipher(&doubt->link, receipt->serial, plain, length);
	answer->data = (uint8 *) plain;
	answer->length = length;
	return receipt->request_number == doubt->request_number ? receipt->outcome : QDB_OUTCOME_PARTLY;
}

static XLogReaderState *
open_wal(ReadLocalXLogPageNoWaitPrivate *progress)
{
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL,
												 XL_ROUTINE(.page_read = read_local_xlog_page_no_wait,
															.segment_open = wal_segment_open,
															.segment_close = wal_segment_close),
												 progress);

	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	return reader;
}

/* The recent part of the last primary's WAL that is still here. */
static XLogRecPtr
export_start(const QdbState *state)
{
	XLogRecPtr	end = state->upgrade.end_lsn;
	XLogRecPtr	start = Max(state->grants[state->ngrants - 1].fork, end - Min(end, EXPORTED_WAL));
	char		path[MAXPGPATH];

	for (; start < end; start += wal_segment_size - start % wal_segment_size)
	{
		XLogFilePath(path, state->upgrade.end_timeline, start / wal_segment_size, wal_segment_size);
		if (qdb_file_exists(path))
			break;
	}
	return Min(start, end);
}

/*
 * The next major version cannot read this WAL, so an upgrade takes the last receipts along in a file.
 * The file has the range of WAL that it covers, and then each receipt after the length of its response.
 */
Datum
qdb_sql_upgrade_receipts(PG_FUNCTION_ARGS)
{
	ReadLocalXLogPageNoWaitPrivate progress = {false};
	const QdbState *state = qdb_shared != NULL ? qdb_copy_state() : palloc0(sizeof(QdbState));
	XLogReaderState *reader = open_wal(&progress);
	StringInfoData file;
	XLogRecPtr	range[2];
	Receipt		receipt;
	char	   *error;
	bool		readable;

	qdb_require_superuser("upgrade the cluster");
	if (state->upgrade.phase != QDB_UPGRADE_FROZEN)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), errmsg("can export receipts only during an upgrade")));
	range[0] = export_start(state);
	range[1] = state->upgrade.end_lsn;
	initStringInfo(&file);
	appendBinaryStringInfo(&file, (char *) range, sizeof(range));
	readable = range[0] < range[1] && qdb_find_next_record(reader, range[0]) != InvalidXLogRecPtr;
	while (readable && reader->EndRecPtr < range[1] && (readable = XLogReadRecord(reader, &error) != NULL))
	{
		uint32		length = XLogRecGetDataLen(reader) - HEAD_BYTES;

		if (!read_receipt(reader, &receipt))
			continue;
		appendBinaryStringInfo(&file, (char *) &length, sizeof(length));
		appendBinaryStringInfo(&file, XLogRecGetData(reader) + HEAD_BYTES - RECEIPT_BYTES, RECEIPT_BYTES + length);
	}
	XLogReaderFree(reader);

	/* What could not be read is not covered, so those outcomes are unknown. */
	if (!readable)
		memcpy(file.data, &range[1], sizeof(range[1]));
	if (!qdb_write_file(QDB_UPGRADE_RECEIPTS, file.data, file.len))
		ereport(ERROR, (errcode(ERRCODE_IO_ERROR), errmsg("could not write file \"%s\"", QDB_UPGRADE_RECEIPTS)));
	PG_RETURN_VOID();
}

/* For a request that was sent to a primary of the previous major version. */
static QdbOutcome
find_old_receipt(const QdbDoubt *doubt, XLogRecPtr end, QdbBytes *answer)
{
	FILE	   *file = AllocateFile(QDB_OLD_RECEIPTS, PG_BINARY_R);
	QdbOutcome	outcome = QDB_OUTCOME_UNKNOWN;
	XLogRecPtr	range[2];
	Receipt		receipt;
	uint32		length;
	bool		readable;

	if (file == NULL)
		return outcome;
	readable = fread(range, sizeof(range), 1, file) == 1 && range[1] == end;
	if (readable && doubt->since >= range[0])
		outcome = QDB_OUTCOME_NOTHING;
	while (readable && fread(&length, sizeof(length), 1, file) == 1)
	{
		char	   *bytes = palloc(length);

		readable = fread(&receipt, RECEIPT_BYTES, 1, file) == 1 && fread(bytes, 1, length, file) == length;
		if (readable)
			outcome = consider(doubt, &receipt, bytes, length, outcome, answer);
		pfree(bytes);
	}
	readable = readable && !ferror(file);
	FreeFile(file);
	return readable ? outcome : QDB_OUTCOME_UNKNOWN;
}

/*
 * Searches the WAL for the outcome of a request in doubt.  The backend of its link must have exited.
 * The last receipt that took effect determines the outcome.
 */
QdbOutcome
qdb_find_receipt(const QdbDoubt *doubt, QdbBytes *answer)
{
	ReadLocalXLogPageNoWaitPrivate progress = {false};
	XLogReaderState *reader;
	XLogRecPtr	upgraded;
	XLogRecPtr	oldest = (XLogGetLastRemovedSegno() + 1) * wal_segment_size;
	XLogRecPtr	end = qdb_insert_end();
	QdbOutcome	outcome = doubt->since < oldest ? QDB_OUTCOME_UNKNOWN : QDB_OUTCOME_NOTHING;
	bool		readable;
	Receipt		receipt;
	char	   *error;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	upgraded = qdb_shared->state.upgrade.decided_lsn;
	LWLockRelease(qdb_shared->state_lock);
	if (upgraded != InvalidXLogRecPtr && doubt->since <= upgraded)
		return find_old_receipt(doubt, upgraded, answer);
	reader = open_wal(&progress);
	XLogFlush(end);
	readable = doubt->since < end && qdb_find_next_record(reader, Max(doubt->since, oldest)) != InvalidXLogRecPtr;
	while (readable && reader->EndRecPtr < end && (readable = XLogReadRecord(reader, &error) != NULL))
	{
		CHECK_FOR_INTERRUPTS();
		if (read_receipt(reader, &receipt))
			outcome = consider(doubt, &receipt, XLogRecGetData(reader) + HEAD_BYTES, XLogRecGetDataLen(reader) - HEAD_BYTES, outcome, answer);
	}
	XLogReaderFree(reader);
	return readable || progress.end_of_wal || doubt->since >= end ? outcome : QDB_OUTCOME_UNKNOWN;
}
