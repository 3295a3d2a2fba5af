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
#include "router/backend/internal.h"

#include <openssl/evp.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "access/xlogutils.h"
#include "miscadmin.h"
#include "replication/message.h"
#include "server/replay.h"
#include "tcop/dest.h"
#include "utils/memutils.h"

#define PREFIX			"qdb r1"	/* identifies the format */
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

static uint64 request_number = 0;
static uint64 serial = 0;
static bool written = false;	/* in the current request */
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
	if (overflowed || type == QDB_MSG_NOTICE || type == QDB_MSG_NOTIFICATION || type == QDB_MSG_PARAMETER_STATUS)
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
	written = overflowed = expects_tag = false;
}

bool
qdb_request_has_receipt(void)
{
	return written;
}

/* If the session has to leave now, the router must not conclude that nothing was committed. */
void
qdb_keep_request_in_doubt(void)
{
	written = true;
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
		.link = qdb_route_hello->link.id,.request_number = request_number,.serial = serial,.xid = xid,.intent = intent,.outcome = outcome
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
	written = true;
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

/*
 * Searches the WAL for the outcome of a request in doubt.  The backend of its link must have exited.
 * The last receipt that took effect determines the outcome.
 */
QdbOutcome
qdb_find_receipt(const QdbDoubt *doubt, QdbBytes *answer)
{
	ReadLocalXLogPageNoWaitPrivate progress = {false};
	XLogReaderState *reader = XLogReaderAllocate(wal_segment_size, NULL,
												 XL_ROUTINE(.page_read = read_local_xlog_page_no_wait,
															.segment_open = wal_segment_open,
															.segment_close = wal_segment_close),
												 &progress);
	XLogRecPtr	oldest = (XLogGetLastRemovedSegno() + 1) * wal_segment_size;
	XLogRecPtr	end = qdb_insert_end();
	QdbOutcome	outcome = doubt->since < oldest ? QDB_OUTCOME_UNKNOWN : QDB_OUTCOME_NOTHING;
	bool		readable;
	Receipt		receipt;
	char	   *error;

	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	XLogFlush(end);
	readable = doubt->since < end && qdb_find_next_record(reader, Max(doubt->since, oldest)) != InvalidXLogRecPtr;
	while (readable && reader->EndRecPtr < end && (readable = XLogReadRecord(reader, &error) != NULL))
	{
		char	   *bytes;

		CHECK_FOR_INTERRUPTS();
		if (!read_receipt(reader, &receipt) || receipt.link != doubt->link.id || receipt.request_number < doubt->request_number ||
			!took_effect(&receipt))
			continue;
		outcome = receipt.request_number == doubt->request_number ? receipt.outcome : QDB_OUTCOME_PARTLY;
		answer->length = XLogRecGetDataLen(reader) - HEAD_BYTES;
		bytes = memcpy(palloc(answer->length), XLogRecGetData(reader) + HEAD_BYTES, answer->length);
		apply_cipher(&doubt->link, receipt.serial, bytes, answer->length);
		answer->data = (uint8 *) bytes;
	}
	XLogReaderFree(reader);
	return readable || progress.end_of_wal || doubt->since >= end ? outcome : QDB_OUTCOME_UNKNOWN;
}
