/*-------------------------------------------------------------------------
 *
 * cli.h
 *		What the commands of the program quantadb share.
 *
 * The program is a client of the SQL functions.  It keeps no state, and it is
 * not linked with the extension's library.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BIN_CLI_H
#define QDB_BIN_CLI_H

#include <libpq-fe.h>
#include <stdbool.h>
#include <stdint.h>

/* The values are those that monitoring systems expect of a check. */
typedef enum QdbExit
{
	QDB_EXIT_OK = 0,
	QDB_EXIT_DEGRADED = 1,
	QDB_EXIT_FAILED = 2,		/* refused, or the cluster has no primary */
	QDB_EXIT_UNKNOWN = 3		/* bad arguments, or no answer */
} QdbExit;

typedef struct QdbCliOption
{
	const char *name;			/* without dashes; NULL ends a list */
	char		letter;			/* 0 if it has no short form */
	const char *argument;		/* for --help; NULL if it takes none */
	const char *help;
} QdbCliOption;

typedef struct QdbCliCommand
{
	const char *name;
	const char *arguments;		/* for --help; NULL if it takes none */
	int			min_arguments;
	int			max_arguments;
	const char *help;
	const QdbCliOption *options;	/* NULL if it has none of its own */
	QdbExit		(*run) (int count, char **arguments);
} QdbCliCommand;

extern const QdbCliCommand qdb_cli_status;
extern const QdbCliCommand qdb_cli_history;
extern const QdbCliCommand qdb_cli_dashboard;
extern const QdbCliCommand qdb_cli_prometheus;
extern const QdbCliCommand qdb_cli_switchover;
extern const QdbCliCommand qdb_cli_drain;
extern const QdbCliCommand qdb_cli_undrain;
extern const QdbCliCommand qdb_cli_reclone;
extern const QdbCliCommand qdb_cli_verify;
extern const QdbCliCommand qdb_cli_checksums;
extern const QdbCliCommand qdb_cli_pause;
extern const QdbCliCommand qdb_cli_resume;
extern const QdbCliCommand qdb_cli_config;
extern const QdbCliCommand qdb_cli_restart;
extern const QdbCliCommand qdb_cli_upgrade;
extern const QdbCliCommand qdb_cli_migrate;
extern const QdbCliCommand qdb_cli_report;

/* ---- options.c ---- */
extern void qdb_cli_add_options(const QdbCliOption *options);
extern void qdb_cli_print_options(void);
extern _Noreturn void qdb_cli_fail_usage(void);

/* Returns the index of the first argument that is not an option. */
extern int	qdb_cli_parse_options(int argc, char **argv, bool stop_at_argument);

/* The option's value: NULL if it was not given, and "" if it takes none. */
extern const char *qdb_cli_option(const char *name);

/* The same for a number of seconds, in milliseconds.  Exits if it is invalid. */
extern int64_t qdb_cli_duration(const char *name, int64_t default_ms);

/* ---- connection.c ---- */

/* Time for a query that the server answers from its own memory. */
#define QDB_CLI_QUERY_MS	15000

/* Longer than the server waits for the Raft leader. */
#define QDB_CLI_REQUEST_MS	30000

#define QDB_CLI_END			((const char *) NULL)

/*
 * Run one statement, connecting first if necessary.  The parameters are
 * strings, followed by QDB_CLI_END.  The caller frees the result.  Returns NULL
 * on failure; the next two functions then describe it.
 *
 * Name the extension's objects without a schema.  Give its functions all their arguments, with exactly the declared
 * types, or another role's function in the same schema can match better.
 */
extern PGresult *qdb_cli_query(int64_t timeout_ms, const char *sql,...) __attribute__((sentinel));

/* Connect, or find out again what the extension consists of.  A failure is like that of a statement. */
extern bool qdb_cli_read_extension(void);

/* Returns an allocated copy in which the extension's objects have their schema.  Literals must not contain \'. */
extern char *qdb_cli_qualify(const char *sql);

/* Run a statement without parameters, and print "done" or the failure. */
extern QdbExit qdb_cli_request(const char *sql, const char *done);

/* Was the statement sent, and might it have taken effect although it failed? */
extern bool qdb_cli_outcome_unknown(void);

/* Did the server reject the statement? */
extern bool qdb_cli_was_refused(void);

/* Did a standby cancel the statement or the login, because its snapshot was in the way of replay? */
extern bool qdb_cli_met_conflict(void);

/* Is the open connection to this port, and would the next one lead to the same server? */
extern bool qdb_cli_is_connected_to(const char *port);

/* From now on, a server that rejects the connection is passed over for the later hosts of the list. */
extern void qdb_cli_accept_any_host(void);

/* From now on, connect only to the primary, unless the connection string says otherwise. */
extern void qdb_cli_require_primary(void);

/* Statements name the objects of this extension instead of those of "quantadb".  Call this before the first one. */
extern void qdb_cli_use_extension(const char *name);

/* The next statement connects again, with the environment of that time. */
extern void qdb_cli_disconnect(void);

/* A second connection like the open one.  The caller checks its status. */
extern PGconn *qdb_cli_connect_to_database(const char *name);

/* Print the failure, and return the exit status for it. */
extern QdbExit qdb_cli_report_failure(void);

extern int64_t qdb_cli_now_ms(void);
extern void qdb_cli_sleep(int64_t ms);

/* ---- output.c ---- */

extern void qdb_cli_error(const char *format,...) __attribute__((format(printf, 1, 2)));
extern void qdb_cli_hint(const char *format,...) __attribute__((format(printf, 1, 2)));

/* From now on, also write the first line of each error and hint to this file.  Returns false with errno. */
extern bool qdb_cli_copy_errors(const char *path);

/* Print a line to standard output at once, without control characters. */
extern void qdb_cli_say(const char *format,...) __attribute__((format(printf, 1, 2)));

/* Print aligned columns.  A column that is NULL in all rows is left out. */
extern void qdb_cli_print_table(const PGresult *result);

/* Returns an allocated string. */
extern char *qdb_format(const char *format,...) __attribute__((format(printf, 1, 2)));

/* Returns its argument, and exits if that is NULL. */
extern void *qdb_cli_allocated(void *pointer);

#endif							/* QDB_BIN_CLI_H */
