/*-------------------------------------------------------------------------
 *
 * wal_format.c
 *		The layout of this server's WAL, for core/wal/check.h.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog_internal.h"
#include "catalog/pg_control.h"

#include "base/datadir/wal_format.h"

StaticAssertDecl(sizeof(QdbWalPageHeader) == SizeOfXLogLongPHD &&
				 offsetof(QdbWalPageHeader, system_identifier) == SizeOfXLogShortPHD &&
				 offsetof(QdbWalPageHeader, remaining) == offsetof(XLogPageHeaderData, xlp_rem_len) &&
				 QDB_WAL_CONTINUES == XLP_FIRST_IS_CONTRECORD && QDB_WAL_LONG_HEADER == XLP_LONG_HEADER,
				 "the header of a WAL page has changed");
StaticAssertDecl(sizeof(QdbWalRecordHeader) == SizeOfXLogRecord && QDB_WAL_ALIGN == MAXIMUM_ALIGNOF &&
				 offsetof(QdbWalRecordHeader, previous) == offsetof(XLogRecord, xl_prev) &&
				 offsetof(QdbWalRecordHeader, manager) == offsetof(XLogRecord, xl_rmid) &&
				 QDB_WAL_SWITCH == XLOG_SWITCH && RM_XLOG_ID == 0,
				 "the header of a WAL record has changed");

const QdbWalFormat *
qdb_wal_format(void)
{
	static QdbWalFormat format = {
		.page_size = XLOG_BLCKSZ,.magic = XLOG_PAGE_MAGIC,
		.all_flags = XLP_ALL_FLAGS,.overwrite_flag = XLP_FIRST_IS_OVERWRITE_CONTRECORD
	};

	format.system_identifier = GetSystemIdentifier();
	format.segment_size = wal_segment_size;
	return &format;
}
