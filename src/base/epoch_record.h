/*-------------------------------------------------------------------------
 *
 * epoch_record.h
 *		The WAL record that begins an epoch, and the extension's resource
 *		manager.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_EPOCH_RECORD_H
#define QDB_BASE_EPOCH_RECORD_H

#include "postgres.h"

#include "access/xlogdefs.h"
#include "storage/block.h"

#define QDB_RMGR_ID				128

struct XLogReaderState;

typedef struct xl_qdb_epoch
{
	uint32		format;			/* 1 */
	TimeLineID	timeline;
	uint64		epoch;
	uint64		incarnation;
	uint64		boot;
	uint64		cluster_hash;	/* first 8 bytes of the cluster id's UUID */
} xl_qdb_epoch;

#define XLOG_QDB_EPOCH			0x00	/* xl_info of the epoch record */
#define QDB_EPOCH_FORMAT		1

/* Entire content of a history file that only fills a gap in the timeline numbers. */
#define QDB_PLACEHOLDER			"# quantadb placeholder\n"

#define QDB_RMGR_OPMASK			0x70	/* of xl_info: the operation */

/* Can a record remove or freeze rows of its block 0? */
typedef enum QdbPruning
{
	QDB_PRUNES_NOTHING,
	QDB_PRUNES_IN_PASSING,		/* to make room for a row */
	QDB_PRUNES
} QdbPruning;

/* The storage access method's part of the resource manager. */
struct StringInfoData;
struct LogicalDecodingContext;
struct XLogRecordBuffer;
struct QdbRowStamps;
typedef struct QdbTableRecords
{
	void		(*redo) (struct XLogReaderState *record);
	void		(*desc) (struct StringInfoData *buf, struct XLogReaderState *record);
	const char *(*identify) (uint8 info);
	void		(*mask) (char *page, BlockNumber blkno);
	void		(*decode) (struct LogicalDecodingContext *ctx, struct XLogRecordBuffer *buf);

	/* For the comparison of rows with pg_xact (core/repair/row_status.h). */
	int			(*list_stamps) (char *page, struct QdbRowStamps *rows);
	QdbPruning	(*pruning_of) (struct XLogReaderState *record);
} QdbTableRecords;

extern void qdb_register_rmgr(const QdbTableRecords *records);

/* Writes and flushes the record.  Returns its start, and its end in *end. */
extern XLogRecPtr qdb_write_epoch_record(const xl_qdb_epoch *record, XLogRecPtr *end);

/* Returns true if this is an epoch record, in either format. */
extern bool qdb_read_epoch_record(struct XLogReaderState *record, xl_qdb_epoch *epoch);
extern uint64 qdb_cluster_hash(const char *cluster_id);

/* Returns the end of a primary's WAL, flushed or not. */
extern XLogRecPtr qdb_insert_end(void);

#endif							/* QDB_BASE_EPOCH_RECORD_H */
