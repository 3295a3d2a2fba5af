/*-------------------------------------------------------------------------
 *
 * receipt.c
 *		Did it commit?  Receipts in the WAL answer that on every later primary.
 *
 * Before each commit of a routed session its backend writes a receipt: link, turn, transaction, and the
 * answer that the client is about to get.  A primary that has the commit has the receipt, and one
 * that has the receipt never uses that transaction id again.  So the commit log decides.
 *
 * A receipt is a logical message without a database: every server replays it, and no decoding
 * gives it out.  The answer is encrypted, since a query may return what must not be stored; only the
 * router and the session's backends ever have the key.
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

#define PREFIX			"qdb r1"	/* names the format */
#define ANSWER_BYTES	8192
#define NOTE_BYTES		(QDB_NOTE_MAX_BYTES / 4)	/* in addition */

typedef struct Receipt
{
	uint64		link;
	uint64		turn;
	uint64		serial;			/* within the link; the nonce of the answer */
	TransactionId xid;
	uint8		aim;			/* QdbAim */
	uint8		outcome;		/* QdbOutcome, if xid has ended as meant */
} Receipt;

#define RECEIPT_BYTES	(offsetof(Receipt, outcome) + 1)
#define HEAD_BYTES		(SizeOfLogicalMessage + sizeof(PREFIX) + RECEIPT_BYTES)

static uint64 turn = 0;
static uint64 serial = 0;
static bool written = false;	/* in this turn */
static StringInfoData kept;
static size_t kept_notes = 0;	/* bytes of kept */
static bool overflowed = false;
static char expected_tag[COMPLETION_TAG_BUFSIZE];

void
qdb_keep_answer(char type, const char *body, size_t length)
{
	if (type == 'C')
		expected_tag[0] = '\0';
	if (overflowed || type == 'N' || type == 'A' || type == 'S')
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

void
qdb_expect_tag(const char *tag)
{
	strlcpy(expected_tag, tag, sizeof(expected_tag));
}

void
qdb_next_receipts(void)
{
	turn++;
	kept.len = kept_notes = 0;
	written = overflowed = false;
	expected_tag[0] = '\0';
}

bool
qdb_request_has_receipt(void)
{
	return written;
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

/* Returns the end of the record. */
static XLogRecPtr
insert_receipt(TransactionId xid, QdbAim aim, QdbOutcome outcome)
{
	Receipt		receipt = {
		.link = qdb_route_hello->link.id,.turn = turn,.serial = serial,.xid = xid,.aim = aim,.outcome = outcome
	};
	xl_logical_message header;
	StringInfoData answer;
	XLogRecPtr	end;

	initStringInfo(&answer);
	if (receipt.outcome == QDB_OUTCOME_COMMITTED)
	{
		if (kept.len > 0)
			appendBinaryStringInfo(&answer, kept.data, kept.len);
		if (expected_tag[0] != '\0')
			qdb_append_message(&answer, 'C', expected_tag, strlen(expected_tag) + 1);
		qdb_carry_in_receipt(&answer);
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
qdb_write_receipt(TransactionId xid, QdbAim aim, bool goes_on)
{
	(void) insert_receipt(xid, aim, goes_on ? QDB_OUTCOME_PARTLY : overflowed ? QDB_OUTCOME_UNANSWERED : QDB_OUTCOME_COMMITTED);
}

/* The frozen transaction ID always counts as committed, so this receipt holds whatever follows. */
XLogRecPtr
qdb_write_receipt_for_effect(void)
{
	return insert_receipt(FrozenTransactionId, QDB_AIM_COMMIT, QDB_OUTCOME_UNKNOWN);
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
	/* Its backend has ended, so a transaction that goes on is a prepared one. */
	bool		prepared = TransactionIdIsInProgress(receipt->xid);

	switch (receipt->aim)
	{
		case QDB_AIM_PREPARE:
			return prepared || TransactionIdDidCommit(receipt->xid);
		case QDB_AIM_ABORT:
			return !prepared && TransactionIdDidAbort(receipt->xid);
		default:
			return !prepared && TransactionIdDidCommit(receipt->xid);
	}
}

/* The backend of that link has ended.  The last receipt of the turn that took effect counts. */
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
		if (!read_receipt(reader, &receipt) || receipt.link != doubt->link.id || receipt.turn < doubt->turn ||
			!took_effect(&receipt))
			continue;
		outcome = receipt.turn == doubt->turn ? receipt.outcome : QDB_OUTCOME_PARTLY;
		answer->length = XLogRecGetDataLen(reader) - HEAD_BYTES;
		bytes = memcpy(palloc(answer->length), XLogRecGetData(reader) + HEAD_BYTES, answer->length);
		apply_cipher(&doubt->link, receipt.serial, bytes, answer->length);
		answer->data = (uint8 *) bytes;
	}
	XLogReaderFree(reader);
	return readable || progress.end_of_wal || doubt->since >= end ? outcome : QDB_OUTCOME_UNKNOWN;
}
