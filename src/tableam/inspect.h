/*-------------------------------------------------------------------------
 *
 * inspect.h
 *		What the functions that look into tables share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_TABLEAM_INSPECT_H
#define QDB_TABLEAM_INSPECT_H

#include "tableam/change.h"

extern Relation qdb_inspect_open(Oid relid);
extern bool qdb_inspect_row_is_on(Page page, ItemId lp);
extern const TableAmRoutine *qdb_table_routine(void);
extern bool qdb_is_our_table(Relation rel);

/* handler.c: has this process ever opened or found such a table? */
extern bool qdb_tables_are_used;

/* files.c: refuses files of another access method, and gives extensions heap. */
extern void qdb_watch_files(void);
extern bool qdb_database_may_have_tables(void);

/* heap_readers.c: refuses functions that would take our pages for heap's. */
extern void qdb_watch_heap_readers(void);

/* system_columns.c: refuses the columns that cooling forgets. */
pg_noreturn extern void qdb_refuse_system_column(Oid table, AttrNumber column);
extern AttrNumber qdb_column_of_function(HeapTuple function);
extern AttrNumber qdb_column_of_block(const DoStmt *block);
extern void qdb_guard_records(FmgrInfo *function);

/* The column that the running PL/pgSQL code may read from its records, or 0. */
extern AttrNumber qdb_column_of_records;

#endif							/* QDB_TABLEAM_INSPECT_H */
