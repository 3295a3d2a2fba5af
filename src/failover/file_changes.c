/*-------------------------------------------------------------------------
 *
 * file_changes.c
 *		What a WAL record does to the files of relations.
 *
 *-------------------------------------------------------------------------
 */
#include "failover/file_changes.h"

#include "catalog/storage_xlog.h"
#include "commands/dbcommands_xlog.h"

typedef struct Visitor
{
	XLogReaderState *record;
	QdbFileChangeVisit visit;
	void	   *arg;
} Visitor;

static void
report(const Visitor *visitor, QdbFileChangeKind kind, RelFileLocator locator, bool main_fork, BlockNumber block)
{
	visitor->visit(&(QdbFileChange) {kind, locator, main_fork, block, visitor->record->EndRecPtr}, visitor->arg);
}

static void
report_storage(const Visitor *visitor, uint8 info, const void *data)
{
	const xl_smgr_create *create = data;
	const xl_smgr_truncate *cut = data;

	if (info == XLOG_SMGR_CREATE)
		report(visitor, QDB_FORK_CREATED, create->rlocator, create->forkNum == MAIN_FORKNUM, 0);
	else if (info == XLOG_SMGR_TRUNCATE)
		report(visitor, QDB_RELATION_TRUNCATED, cut->rlocator, (cut->flags & SMGR_TRUNCATE_HEAP) != 0, cut->blkno);
}

static void
report_database(const Visitor *visitor, uint8 info, const void *data)
{
	const xl_dbase_create_file_copy_rec *copy = data;
	const xl_dbase_create_wal_log_rec *create = data;
	const xl_dbase_drop_rec *drop = data;

	if (info == XLOG_DBASE_CREATE_FILE_COPY)
		report(visitor, QDB_DATABASE_CREATED, (RelFileLocator) {copy->tablespace_id, copy->db_id}, true, 0);
	else if (info == XLOG_DBASE_CREATE_WAL_LOG)
		report(visitor, QDB_DATABASE_CREATED, (RelFileLocator) {create->tablespace_id, create->db_id}, true, 0);
	for (int i = 0; info == XLOG_DBASE_DROP && i < drop->ntablespaces; i++)
		report(visitor, QDB_DATABASE_DROPPED, (RelFileLocator) {drop->tablespace_ids[i], drop->db_id}, true, 0);
}

void
qdb_visit_file_changes(XLogReaderState *record, QdbFileChangeVisit visit, void *arg)
{
	const Visitor visitor = {record, visit, arg};
	uint8		info = XLogRecGetInfo(record) & ~XLR_INFO_MASK;
	const RelFileLocator *dropped = NULL;
	int			ndropped = XLogRecGetRmid(record) == RM_XACT_ID ? qdb_dropped_relations(record, &dropped) : 0;

	if (XLogRecGetRmid(record) == RM_SMGR_ID)
		report_storage(&visitor, info, XLogRecGetData(record));
	else if (XLogRecGetRmid(record) == RM_DBASE_ID)
		report_database(&visitor, info, XLogRecGetData(record));
	for (int i = 0; i < ndropped; i++)
		report(&visitor, QDB_RELATION_DROPPED, dropped[i], true, 0);
	for (int id = 0; id <= XLogRecMaxBlockId(record); id++)
	{
		RelFileLocator locator;
		ForkNumber	fork;
		BlockNumber block;

		if (XLogRecGetBlockTagExtended(record, id, &locator, &fork, &block, NULL))
			report(&visitor, QDB_BLOCK_WRITTEN, locator, fork == MAIN_FORKNUM, block);
	}
}
