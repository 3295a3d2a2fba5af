/*-------------------------------------------------------------------------
 *
 * engine.h
 *		Shared tables: capturing local writes, and applying those of peers.
 *
 * A trigger on each shared table (capture.c) gives every written key a new
 * version (versions.c) and inserts the row into quantadb_mm.changes.
 * Logical replication carries only those inserts.  On the peer, a trigger collects
 * them (receive.c), and each is merged into the real table (merge.c).  README.md
 * explains why.  A home table has no versions; see home_capture.c and mirror.c.
 *
 * A row is an array of values in the order of QdbSharedTable.columns.  Unless
 * noted otherwise, the functions need an SPI connection.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_ENGINE_H
#define QDB_MULTIMASTER_ENGINE_H

#include "access/skey.h"
#include "executor/spi.h"
#include "utils/jsonb.h"
#include "utils/rel.h"

#include "core/multimaster/row_version.h"

#define QDB_MM_SCHEMA			"quantadb_mm"

typedef struct QdbSharedColumn
{
	char	   *name;
	AttrNumber	attnum;
	Form_pg_attribute attribute;
	bool		key;
	bool		counter;
	FmgrInfo	output;
	FmgrInfo	input;
	Oid			input_param;
} QdbSharedColumn;

/* A statement whose plan is kept once it has been used. */
typedef struct QdbStatement
{
	const char *sql;
	int			nargs;
	const Oid  *types;
	SPIPlanPtr	plan;
} QdbStatement;

/* Statements on a shared table.  Each takes a row as its parameters. */
typedef enum QdbRowStatement
{
	QDB_ROW_LOCK,
	QDB_ROW_INSERT,
	QDB_ROW_UPDATE,
	QDB_ROW_DELETE,
	QDB_NROW_STATEMENTS
} QdbRowStatement;

/* What a process caches about the home of a table; see quantadb_mm.homes. */
typedef struct QdbHome
{
	char	   *region;			/* NULL unless it is a home table */
	char	   *term;
	bool		may_write;
	bool		copy_due;
	void	   *copied;			/* a pg_snapshot, or NULL */
	List	   *shared_references;	/* those of local_references that come
									 * from tables with several writers */
	Oid			homes_table;
} QdbHome;

/* What a process caches about a shared table. */
typedef struct QdbSharedTable
{
	Oid			relid;			/* hash key */
	bool		valid;
	MemoryContext context;
	Oid			owner;
	int32		id;
	char	   *name;			/* the same in all regions */
	char	   *sharing;		/* kind, key and counters, as text */
	char	   *region;			/* the local one */
	char	   *writer;			/* the name of local writes in versions */
	char	   *first_writer;	/* the same when the table was shared */
	char	   *awaited_peer;	/* no writes before its copy; usually NULL */
	List	   *local_references;	/* OIDs of the triggers of foreign keys
									 * whose rows the writer need not know */
	List	   *parent_checks;	/* the same for those to home tables */
	bool		fenced;			/* writes need quantadb_mm.check_fences() */
	bool		same_start;		/* all regions had the same rows at first */
	bool		keyless;		/* all columns count as the key */
	QdbHome		home;
	int			ncolumns;		/* without generated columns */
	QdbSharedColumn *columns;	/* in the order of a jsonb object's keys */
	int			region_column;	/* of an owned table, otherwise -1 */
	bool		delete_wins;
	int			ncounters;
	int			counters[QDB_MAX_COUNTERS];
	uint32		settings;		/* that the columns' text depends on */
	Jsonb	   *added;			/* values for columns that a peer may lack */
	Jsonb	   *dropped;		/* has a key for each column that was dropped */
	QdbStatement statements[QDB_NROW_STATEMENTS];
	PlannedStmt *plans[QDB_NROW_STATEMENTS];
	bool		copying;		/* the current change is part of a copy */
	Oid			key_index;
	int			nkeys;
	int			key_columns[INDEX_MAX_KEYS];
	ScanKeyData *scan_keys;		/* for key_index, without arguments */
	Oid			versions_table;
	Oid			changes_table;
} QdbSharedTable;

typedef struct QdbRow
{
	Datum	   *values;
	bool	   *nulls;
} QdbRow;

/* A key's version as it was read from quantadb_mm.versions. */
typedef struct QdbStoredVersion
{
	text	   *key;
	HeapTuple	tuple;			/* NULL if the key has none */
	text	   *index_key;		/* the key, or its digest */
	bool		live;
	Datum		encoded;
} QdbStoredVersion;

/* The columns of quantadb_mm.changes. */
typedef enum QdbChangeColumn
{
	QDB_CHANGE_ORIGIN,
	QDB_CHANGE_TARGET,
	QDB_CHANGE_KIND,
	QDB_CHANGE_TABLE,
	QDB_CHANGE_SHARING,
	QDB_CHANGE_VERSION,
	QDB_CHANGE_DATA,
	QDB_NCHANGE_COLUMNS
} QdbChangeColumn;

/* The kinds of message are described in sql/multimaster/20_messages.sql. */
#define QDB_CHANGE_KIND_ROW			'w'
#define QDB_CHANGE_KIND_PUT			'h'
#define QDB_CHANGE_KIND_REMOVE		'x'
#define QDB_CHANGE_KINDS_EARLY		"wdu"
#define QDB_CHANGE_KINDS_UNORDERED	"uonm"

/*
 * Rows that exchange the values of a unique index can collide in any order.  So
 * their changes can be merged twice: first to remove the old rows, and then to
 * insert the final ones.
 */
typedef enum QdbMergeStep
{
	QDB_MERGE_AT_ONCE,
	QDB_MERGE_VACATE,
	QDB_MERGE_FILL
} QdbMergeStep;

/* A peer's change of one key.  The row of a delete has only the key. */
typedef struct QdbChange
{
	const char *origin;
	bool		copy;			/* part of a copy, rather than a new write */
	bool		maybe_purged;	/* the origin has missed a purge of deletes */
	QdbMergeStep step;
	Jsonb	   *data;
	QdbRowVersion version;
	QdbRow	   *row;
	text	   *key;
} QdbChange;

typedef struct QdbSavedUser
{
	Oid			user;
	int			context;
	int			guc_level;
} QdbSavedUser;

/* The argument is the text that tables and messages have in column "sharing". */
static inline bool
qdb_is_home_sharing(const char *sharing)
{
	return strncmp(sharing, "home", strlen("home")) == 0;
}

/* statement.c */
extern void qdb_become_user(Oid user, QdbSavedUser *saved);
extern void qdb_restore_user(const QdbSavedUser *saved);
extern SPIPlanPtr qdb_statement_plan(QdbStatement *statement);
extern uint64 qdb_run_statement(QdbStatement *statement, Datum *values, const bool *nulls);
extern uint64 qdb_run_internal(QdbStatement *statement, Datum *values, const bool *nulls);
extern uint64 qdb_call_internal(QdbStatement *statement, Datum *values, const bool *nulls);
extern void qdb_send_change(Oid changes_table, Datum *values, bool *nulls);

/* shared_table.c */
extern Oid	qdb_internal_relation(const char *name);
extern bool qdb_has_multimaster(void);
extern bool qdb_has_migrations(void);
extern void qdb_require_supported_version(void);
extern QdbSharedTable *qdb_shared_table(Oid relid);
extern QdbSharedTable *qdb_shared_table_named(const char *name);
extern QdbSharedTable *qdb_open_shared_table(text *name, QdbSavedUser *saved);
extern void qdb_close_shared_table(const QdbSavedUser *saved);

/* row_statements.c */
extern void qdb_build_row_statements(QdbSharedTable *table, Relation rel, Relation key_index);
extern uint64 qdb_run_on_row(QdbSharedTable *table, QdbRowStatement which, const QdbRow *row);
extern void qdb_change_row(QdbSharedTable *table, const QdbRow *locked, const QdbRow *new);
extern bool qdb_find_row(QdbSharedTable *table, Relation rel, const QdbRow *key, Snapshot snapshot,
						 TupleTableSlot *slot);
extern QdbRow *qdb_lock_row(QdbSharedTable *table, const QdbRow *key);
extern QdbRow *qdb_read_row(QdbSharedTable *table, const QdbRow *key, Snapshot snapshot);

/* references.c */
extern bool qdb_removes_referenced_values(const QdbSharedTable *table, const List *triggers,
										  const QdbRow *old, const QdbRow *new);
extern void qdb_check_local_references(const QdbSharedTable *table, const QdbRow *old, const QdbRow *new);
extern void qdb_act_on_local_references(const QdbSharedTable *table, const QdbRow *deleted);
extern bool qdb_acts_on_local_table(void);
extern void qdb_check_parents(QdbSharedTable *table, const QdbRow *key);

/* row_text.c; no SPI connection is needed */
extern uint32 qdb_settings_of_type(Oid type);
extern void qdb_become_owner(const QdbSharedTable *table, QdbSavedUser *saved);
extern char *qdb_current_table_name(const QdbSharedTable *table);
extern QdbRow *qdb_new_row(const QdbSharedTable *table);
extern QdbRow *qdb_copy_row(const QdbSharedTable *table, const QdbRow *row);
extern QdbRow *qdb_row_from_slot(const QdbSharedTable *table, TupleTableSlot *slot);
extern QdbRow *qdb_row_from_json(QdbSharedTable *table, Jsonb *data, bool key_only, const char *origin);
extern Jsonb *qdb_row_to_json(QdbSharedTable *table, const QdbRow *row, bool key_only);
extern char *qdb_row_to_text(QdbSharedTable *table, const QdbRow *row);
extern text *qdb_row_key(QdbSharedTable *table, const QdbRow *row);
extern bool qdb_same_values(const QdbSharedTable *table, const QdbRow *a, const QdbRow *b, bool with_counters);

/* versions.c */
extern bool qdb_is_own_row(QdbSharedTable *table, const QdbRow *row);
extern void qdb_row_counters(const QdbSharedTable *table, const QdbRow *row, int64_t *counters);
extern QdbRow *qdb_with_counters(const QdbSharedTable *table, const QdbRow *row, const QdbRowVersion *version);
extern int64 qdb_initial_clock(QdbSharedTable *table, const QdbRow *row);
extern void qdb_initial_version(QdbSharedTable *table, const QdbRow *row, QdbRowVersion *version);
extern bytea *qdb_version_to_bytea(const QdbRowVersion *version);
extern void qdb_version_from_datum(const QdbSharedTable *table, Datum encoded, QdbRowVersion *version);
extern void qdb_decode_version(Datum encoded, QdbRowVersion *version);
extern bytea *qdb_read_version(const QdbSharedTable *table, text *key, Snapshot snapshot);
extern void qdb_load_version(const QdbSharedTable *table, text *key, QdbStoredVersion *stored, QdbRowVersion *version);
extern bool qdb_store_version(const QdbSharedTable *table, const QdbStoredVersion *stored,
							  const QdbRowVersion *version, bool row_locked);
extern int64 qdb_purged_clock(const QdbSharedTable *table);
extern void qdb_too_many_regions(const QdbSharedTable *table);

/* capture.c */
extern bool qdb_applying_change;
extern void qdb_send_row(QdbSharedTable *table, const QdbRowVersion *version, const QdbRow *row);

/* ddl.c */
extern bool qdb_runs_command_of_peer(void);

/* home_capture.c */
extern QdbSharedTable *qdb_pin_home(QdbSharedTable *table);
extern void qdb_capture_home_key(QdbSharedTable *table, const QdbRow *written, const QdbRow *current);
extern void qdb_capture_home_delete(QdbSharedTable *table, const QdbRow *old);
extern void qdb_capture_departure(QdbSharedTable *table, const QdbRow *old, const QdbRow *new);

/* merge.c */
extern void qdb_merge_change(QdbSharedTable *table, QdbChange *change);

/* repair.c */
extern void qdb_record_conflict(QdbSharedTable *table, text *key, const QdbWriteStamp *loser, const QdbRow *lost,
								const QdbWriteStamp *winner, const QdbRow *won);
extern QdbRow *qdb_repair_row(QdbSharedTable *table, text *key, QdbRow *locked, const QdbRowVersion *version);
extern void qdb_report_restored_row(QdbSharedTable *table, const QdbChange *change, const QdbRow *restored);
extern void qdb_repair_values(QdbSharedTable *table, const QdbChange *change, const QdbRow *locked);
extern bool qdb_missed_purge(const QdbSharedTable *table, const char *origin, const QdbWriteStamp *write);
extern bool qdb_delete_again(QdbSharedTable *table, const QdbChange *change, const QdbStoredVersion *stored);

#endif							/* QDB_MULTIMASTER_ENGINE_H */
