/*-------------------------------------------------------------------------
 *
 * upgrade.h
 *		What the parts of "quantadb upgrade" share.
 *
 * pg_upgrade never sees the member's data directory.  It converts a scratch
 * copy that has the catalogs, and empty stand-ins for the tables.  The result
 * is the package: the new catalogs, and the names of the tables that belong to
 * them.  Each node stages the package with hard links to its own tables, and
 * switches to the staged files only after the cluster has decided (I22).
 *
 * The working directory is the data directory.  Functions do not return on
 * failure, and strings are not freed, because the program is short-lived.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BIN_UPGRADE_H
#define QDB_BIN_UPGRADE_H

#include <stddef.h>
#include <sys/types.h>

#include "core/upgrade_files.h"
#include "bin/cli.h"

#define QDB_UPGRADE_LOG		"quantadb/upgrade.log"
#define QDB_SCRATCH			QDB_UPGRADE_DIR "/scratch"
#define QDB_SCRATCH_OLD		QDB_SCRATCH "/old"
#define QDB_SCRATCH_NEW		QDB_SCRATCH "/new"

/* The old server on this machine. */
typedef struct QdbLocalServer
{
	const char *directory;
	const char *old_bindir;
	const char *new_bindir;
	int			major;
	int			target;
	const char *superuser;		/* the role that initdb created */
	const char *system_identifier;
	uint64_t	segment_size;
	bool		checksums;
	const char *config_file;
	const char *hba_file;
	const char *ident_file;
	const char *scratch_settings;	/* lines for postgresql.conf */
	const char *wal_level;		/* these two may have been raised for slots */
	int			max_slots;
	const char *tablespace_version; /* name of its directory in a tablespace */
} QdbLocalServer;

extern QdbLocalServer qdb_local;

typedef struct QdbNames
{
	char	  **items;
	size_t		count;
} QdbNames;

/* Where the old version's WAL ends. */
typedef struct QdbWalEnd
{
	unsigned	timeline;
	const char *lsn;
} QdbWalEnd;

/* How far this node has come.  It is stored, so that another run can continue. */
typedef enum QdbUpgradeStep
{
	QDB_NOT_STAGED,
	QDB_STAGED,					/* the cluster may be relying on the files */
	QDB_RETIRING,				/* decided; the old files are being moved out */
	QDB_INSTALLING,
	QDB_INSTALLED
} QdbUpgradeStep;

typedef struct QdbUpgradeProgress
{
	QdbUpgradeStep step;
	long long	attempt;
	unsigned	checksum;		/* of the package */
} QdbUpgradeProgress;

/* ---- upgrade.c ---- */

/* Print the error, abort the attempt if this node has joined one, and exit.  The hint may be NULL. */
extern _Noreturn void qdb_upgrade_fail(const char *hint, const char *format,...) __attribute__((format(printf, 2, 3)));

/* Fail if the user has interrupted the command. */
extern void qdb_check_interrupt(void);

/* The result of qdb_cli_query(), which must have succeeded. */
extern PGresult *qdb_require_result(PGresult *result);

/* ---- upgrade_check.c ---- */
extern void qdb_find_data_directory(void);
extern void qdb_find_new_programs(void);
extern void qdb_check_new_programs(void);
extern void qdb_inspect_server(void);

/* A second connection, with an empty search path, and a query on it.  The parameter may be NULL. */
extern PGconn *qdb_open_database(const char *name);
extern PGresult *qdb_query_database(PGconn *connection, const char *sql, const char *parameter);

/* Refuse what only a live cluster can show, before the pause. */
extern void qdb_inspect_cluster(void);

/* Refuse what an upgrade would lose.  Returns the sorted paths of the tables and indexes that keep their files. */
extern QdbNames qdb_inspect_databases(void);

/* ---- upgrade_replication.c ---- */

/* On the primary, wait until all logical consumers have confirmed what is committed now. */
extern void qdb_await_consumers(int64_t patience_ms);

/* Note the slots, origins and subscriptions of the old server, and create them in the converted copy. */
extern void qdb_describe_replication(bool frozen);
extern void qdb_restore_replication(void);

/* ---- upgrade_scratch.c ---- */
extern void qdb_prepare_new_cluster(void);

/* Run pg_upgrade on a copy of the catalogs.  In a rehearsal, end is NULL. */
extern void qdb_convert_catalogs(const QdbNames *tables, const QdbWalEnd *end, unsigned timeline);
extern void qdb_begin_timeline(unsigned timeline, const char *history);

/* Run one statement for each line in the converted copy.  Returns whether all succeeded. */
extern bool qdb_run_in_new_cluster(const char *database, const char *script);
extern void qdb_check_new_configuration(void);
extern void qdb_stop_scratch_servers(void);

/* ---- upgrade_package.c ---- */
extern void qdb_write_package(const QdbNames *tables);
extern uint32_t qdb_package_checksum(void);
extern void qdb_stage_package(void);

/* Link this node's tables into the staged directories.  In a rehearsal, tables may be dropped meanwhile. */
extern void qdb_link_tables(bool rehearsal);

/* ---- upgrade_switch.c ---- */
extern QdbUpgradeProgress qdb_read_progress(void);
extern void qdb_store_progress(const QdbUpgradeProgress *progress);

/* Where the file of this path is staged, on the same file system. */
extern char *qdb_staged_path(const char *path);
extern void qdb_create_stage(void);
extern void qdb_sync_stage(void);
extern void qdb_remove_stage(void);
extern void qdb_remove_upgrade_files(void);
extern void qdb_check_server_control(void);
extern void qdb_stop_old_server(void);
extern void qdb_switch_files(QdbUpgradeProgress *progress);
extern void qdb_start_new_server(void);

/* ---- upgrade_witness.c ---- */

/* On the host of a witness, make the witness's data directory the working directory. */
extern void qdb_enter_witness(void);
extern bool qdb_is_on_witness(void);
extern QdbExit qdb_upgrade_witness(void);

/* ---- upgrade_system.c ---- */
extern _Noreturn void qdb_fail_on_file(const char *action, const char *path);
extern void qdb_add_name(QdbNames *names, const char *name);
extern void qdb_sort_names(QdbNames *names);

/* The position in the sorted list of the relation that this file belongs to, or -1. */
extern ssize_t qdb_find_relation(const QdbNames *tables, const char *path);

/* The path of the main fork's first segment. */
extern char *qdb_relation_of(const char *path);

/* Sorted; empty if the directory does not exist. */
extern QdbNames qdb_list_directory(const char *path);
extern bool qdb_exists(const char *path);
extern void qdb_make_directory(const char *path);
extern void qdb_remove_tree(const char *path);
extern void qdb_sync_path(const char *path);

/* Returns NULL if the file does not exist.  The contents end with a zero byte; length may be NULL. */
extern char *qdb_read_whole_file(const char *path, size_t *length);
extern void qdb_write_whole_file(const char *path, const void *data, size_t length);

/* Does nothing if the source does not exist. */
extern void qdb_copy_file(const char *from, const char *to);
extern uint32_t qdb_add_crc(uint32_t crc, const void *data, size_t length);

/* The process that runs a server in this directory, or 0. */
extern pid_t qdb_server_process(const char *directory);

/*
 * Run a program with the given text as its input and its output in the log.
 * The arguments end with QDB_CLI_END.  Returns whether it succeeded.
 */
extern bool qdb_run(const char *directory, const char *input, const char *program,...) __attribute__((sentinel));

/* The output of the last program. */
extern char *qdb_last_output(void);
extern _Noreturn void qdb_fail_with_output(const char *hint, const char *what);

#endif							/* QDB_BIN_UPGRADE_H */
