/*-------------------------------------------------------------------------
 *
 * feature.c
 *		The table access method "quantadb".
 *
 *-------------------------------------------------------------------------
 */
#include "tableam/tableam.h"

#include "base/epoch_record.h"
#include "base/feature.h"
#include "tableam/page.h"
#include "tableam/stamps.h"

static bool
page_has_writer(char *page, QdbXidTest matches, void *arg)
{
	const QdbSpecial *special = QdbPageSpecial(page);
	bool		is_overflow = special->kind == QDB_KIND_OVERFLOW;

	if (special->version != QDB_PAGE_VERSION || (special->kind != QDB_KIND_DATA && !is_overflow))
		return false;
	for (int i = 1; i <= (is_overflow ? QDB_OVERFLOW_ENTRIES : special->cap); i++)
	{
		const QdbXact *x = is_overflow ? &QdbPageOverflow(page, i)->x : QdbPageXact(page, i);

		if (!QdbXactIsZero(x) && (x->mask & QDB_X_LOCK_ONLY) == 0 && matches(x->xid, (x->mask & QDB_X_MULTI) != 0, arg))
			return true;
	}
	return false;
}

static const QdbTableRecords table_records = {
	.redo = qdb_table_redo,
	.desc = qdb_table_desc,
	.identify = qdb_table_identify,
	.mask = qdb_table_mask,
	.decode = qdb_table_decode,
	.list_stamps = qdb_table_list_stamps,
	.pruning_of = qdb_table_pruning_of,
};

const QdbFeature qdb_tableam_feature = {
	.install = qdb_table_install_hooks,
	.shmem_request = qdb_overflow_shmem_request,
	.shmem_startup = qdb_overflow_shmem_startup,
	.install_for_pg_upgrade = qdb_table_install_hooks,
	.table_records = &table_records,
	.page_has_writer = page_has_writer,
};
