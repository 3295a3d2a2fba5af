/*-------------------------------------------------------------------------
 *
 * epoch_record.c
 *		The epoch record, and the WAL resource manager that the storage access
 *		method shares with it.
 *
 * A new primary's first record names cluster, epoch, timeline and the boot that
 * holds the seat.  Bytes of a timeline count for an epoch only from this record
 * on.  Redo changes nothing.
 *
 * A server without this library ends at the first record of a resource manager that it does
 * not know: a plain standby, or a restored backup, though no table is USING quantadb.  So
 * the epoch record is one of core's logical messages, which every server replays.  Nobody
 * else can write one without a database.  0.1.0 had a record of our own resource manager: that
 * form is read for ever.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xloginsert.h"
#include "access/xlogreader.h"
#include "miscadmin.h"
#include "replication/decode.h"
#include "replication/message.h"

#define PREFIX		"quantadb epoch"

/* All NULL if no feature has an access method. */
static QdbTableRecords table;

/* The SQLSTATE is not that of damage, for which failover/halt.c would clone the node. */
static void
require_table(void)
{
	if (table.redo == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot process WAL or pages of a quantadb table: QuantaDB was built without \"tableam\""),
				 errhint("Install a build that has this feature, and restart the server.")));
}

static bool
is_epoch(XLogReaderState *record)
{
	return (XLogRecGetInfo(record) & QDB_RMGR_OPMASK) == XLOG_QDB_EPOCH;
}

static void
epoch_redo(XLogReaderState *record)
{
	xl_qdb_epoch rec = {0};

	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_QDB_EPOCH &&
		XLogRecGetDataLen(record) == sizeof(rec))
		memcpy(&rec, XLogRecGetData(record), sizeof(rec));

	/* To skip a record is to lose what it says. */
	if (rec.format != QDB_EPOCH_FORMAT)
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[replication] cannot replay unrecognized quantadb WAL record at %X/%X",
						LSN_FORMAT_ARGS(record->ReadRecPtr)),
				 errhint("The record might have been written by a newer version of QuantaDB. Install the version that the primary runs.")));
}

/* All operations but the epoch record's belong to the storage access method. */
static void
rmgr_redo(XLogReaderState *record)
{
	if (is_epoch(record))
		epoch_redo(record);
	else
	{
		require_table();
		table.redo(record);
	}
}

static void
epoch_desc(StringInfo buf, XLogReaderState *record)
{
	xl_qdb_epoch rec;

	if (XLogRecGetDataLen(record) < sizeof(rec))
		return;
	memcpy(&rec, XLogRecGetData(record), sizeof(rec));
	appendStringInfo(buf, "epoch " UINT64_FORMAT " timeline %u", rec.epoch, rec.timeline);
}

static void
rmgr_desc(StringInfo buf, XLogReaderState *record)
{
	if (is_epoch(record))
		epoch_desc(buf, record);
	else if (table.desc != NULL)
		table.desc(buf, record);
}

static const char *
rmgr_identify(uint8 info)
{
	return (info & QDB_RMGR_OPMASK) == XLOG_QDB_EPOCH ? "EPOCH" : table.identify ? table.identify(info) : NULL;
}

/* Pages are the access method's only. */
static void
rmgr_mask(char *page, BlockNumber blkno)
{
	require_table();
	table.mask(page, blkno);
}

static void
rmgr_decode(struct LogicalDecodingContext *ctx, struct XLogRecordBuffer *buf)
{
	if (is_epoch(buf->record))
		return;
	require_table();
	table.decode(ctx, buf);
}

static const RmgrData rmgr = {
	.rm_name = "quantadb",
	.rm_redo = rmgr_redo,
	.rm_desc = rmgr_desc,
	.rm_identify = rmgr_identify,
	.rm_mask = rmgr_mask,
	.rm_decode = rmgr_decode,
};

void
qdb_register_rmgr(const QdbTableRecords *records)
{
	if (records != NULL)
		table = *records;
	RegisterCustomRmgr(QDB_RMGR_ID, unconstify(RmgrData *, &rmgr));
}

/* No critical section: no page goes with it, so an error may stay an error. */
XLogRecPtr
qdb_write_epoch_record(const xl_qdb_epoch *record, XLogRecPtr *end)
{
	xl_logical_message header;

	memset(&header, 0, sizeof(header));
	header.dbId = InvalidOid;
	header.transactional = false;
	header.prefix_size = sizeof(PREFIX);
	header.message_size = sizeof(*record);
	XLogBeginInsert();
	XLogRegisterData((char *) &header, SizeOfLogicalMessage);
	XLogRegisterData((char *) PREFIX, sizeof(PREFIX));
	XLogRegisterData(unconstify(char *, (const char *) record), sizeof(*record));
	*end = XLogInsert(RM_LOGICALMSG_ID, XLOG_LOGICAL_MESSAGE);
	XLogFlush(*end);
	return ProcLastRecPtr;
}

static bool
is_message(XLogReaderState *record)
{
	xl_logical_message header;

	if (XLogRecGetRmid(record) != RM_LOGICALMSG_ID ||
		XLogRecGetDataLen(record) != SizeOfLogicalMessage + sizeof(PREFIX) + sizeof(xl_qdb_epoch))
		return false;
	memcpy(&header, XLogRecGetData(record), SizeOfLogicalMessage);
	return header.dbId == InvalidOid && !header.transactional &&
		header.prefix_size == sizeof(PREFIX) && header.message_size == sizeof(xl_qdb_epoch) &&
		memcmp(XLogRecGetData(record) + SizeOfLogicalMessage, PREFIX, sizeof(PREFIX)) == 0;
}

bool
qdb_read_epoch_record(XLogReaderState *record, xl_qdb_epoch *epoch)
{
	const char *data = XLogRecGetData(record);

	if (is_message(record))
		data += SizeOfLogicalMessage + sizeof(PREFIX);
	else if (XLogRecGetRmid(record) != QDB_RMGR_ID ||
			 (XLogRecGetInfo(record) & ~XLR_INFO_MASK) != XLOG_QDB_EPOCH ||
			 XLogRecGetDataLen(record) < sizeof(*epoch))
		return false;
	memcpy(epoch, data, sizeof(*epoch));
	return epoch->format == QDB_EPOCH_FORMAT;
}

/* The first eight bytes of the UUID, or of whatever the text's digits say. */
uint64
qdb_cluster_hash(const char *cluster_id)
{
	uint64		hash = 0;
	int			digits = 0;

	for (const char *p = cluster_id; *p && digits < 16; p++)
	{
		int			v;

		if (*p >= '0' && *p <= '9')
			v = *p - '0';
		else if (*p >= 'a' && *p <= 'f')
			v = *p - 'a' + 10;
		else
			continue;
		hash = (hash << 4) | v;
		digits++;
	}
	return hash;
}

/*
 * The end of what was inserted.  At a page boundary PostgreSQL names the first byte that
 * the next record will have, behind a page header that does not exist yet.
 */
XLogRecPtr
qdb_insert_end(void)
{
	XLogRecPtr	end = GetXLogInsertRecPtr();

	if (XLogSegmentOffset(end, wal_segment_size) == SizeOfXLogLongPHD)
		return end - SizeOfXLogLongPHD;
	if (end % XLOG_BLCKSZ == SizeOfXLogShortPHD)
		return end - SizeOfXLogShortPHD;
	return end;
}
