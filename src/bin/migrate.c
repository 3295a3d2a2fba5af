/*-------------------------------------------------------------------------
 *
 * migrate.c
 *		quantadb migrate: run another program inside a declared migration of a shared schema.
 *
 * An open migration belongs to the schema, and outlasts this program.  Only a command that has succeeded ends it,
 * because one that has failed can have left tables half rebuilt.  An advisory lock keeps two runs apart.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bin/cli.h"

#define DEFAULT_TIMEOUT_MS	60000
#define POLL_MS				200

/* The work at the end depends on the size of the schema, and giving up would only leave the migration open. */
#define END_TIMEOUT_MS		(24 * 3600 * 1000)

/* As in a shell. */
#define EXIT_NOT_EXECUTABLE	126
#define EXIT_NOT_FOUND		127
#define EXIT_SIGNAL_BASE	128

/* The session is idle while the command runs.  It must keep the lock, and lose it soon if this host fails. */
static const char *const lock_query =
"SELECT pg_try_advisory_lock(hashtext('quantadb migrate'), hashtext($1)),"
" set_config('idle_session_timeout', '0', false), set_config('tcp_keepalives_idle', '60', false),"
" set_config('tcp_keepalives_interval', '10', false)";

typedef enum Lock
{
	LOCK_OURS, LOCK_BUSY, LOCK_FAILED
} Lock;

/* This also succeeds if the session has the lock already. */
static Lock
try_lock(const char *schema)
{
	PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, lock_query, schema, QDB_CLI_END);
	Lock		lock = result == NULL ? LOCK_FAILED : PQgetvalue(result, 0, 0)[0] == 't' ? LOCK_OURS : LOCK_BUSY;

	PQclear(result);
	return lock;
}

/* Tries again for as long as the outcome is "passing". */
static QdbExit
take_lock(const char *schema, Lock passing, int64_t timeout_ms)
{
	Lock		lock = try_lock(schema);
	int64_t		deadline = qdb_cli_now_ms() + timeout_ms;

	if (lock == passing)
		qdb_cli_say("%s", lock == LOCK_BUSY ? "Waiting for another run to finish." : "Connecting to the primary again.");
	while (lock == passing && qdb_cli_now_ms() < deadline)
	{
		qdb_cli_sleep(POLL_MS);
		lock = try_lock(schema);
	}
	if (lock == LOCK_FAILED)
		return qdb_cli_report_failure();
	if (lock == LOCK_OURS)
		return QDB_EXIT_OK;
	qdb_cli_error("another run of \"quantadb migrate\" is working on schema \"%s\"", schema);
	return QDB_EXIT_FAILED;
}

static void
explain_open_migration(const char *schema, bool certain)
{
	qdb_cli_hint("The migration of schema \"%s\" %s open. The other regions stay read-only for its tables until it ends.",
				 schema, certain ? "is still" : "may be");
	qdb_cli_hint("Run this command again, or end the migration with \"quantadb migrate %s --end\".", schema);
}

/* The function gets the first timeout, and we wait for its answer until the second. */
static PGresult *
call(const char *function, const char *schema, int64_t timeout_ms, int64_t patience_ms)
{
	char		sql[128];
	char		timeout[32];

	snprintf(sql, sizeof(sql), "SELECT %s(quote_ident($1)::regnamespace, $2::interval)", function);
	snprintf(timeout, sizeof(timeout), "%lld ms", (long long) timeout_ms);
	return qdb_cli_query(patience_ms, sql, schema, timeout, QDB_CLI_END);
}

static QdbExit
begin_migration(const char *schema, int64_t timeout_ms, bool *was_open)
{
	PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS, "SELECT FROM quantadb_shared_schemas"
									   " WHERE schema_name = $1 AND migrating_since IS NOT NULL", schema, QDB_CLI_END);

	if (result == NULL)
		return qdb_cli_report_failure();
	*was_open = PQntuples(result) > 0;
	PQclear(result);
	result = call("quantadb_begin_migration", schema, timeout_ms, timeout_ms + QDB_CLI_REQUEST_MS);
	if (result == NULL)
	{
		QdbExit		status = qdb_cli_report_failure();

		if (*was_open || qdb_cli_outcome_unknown())
			explain_open_migration(schema, *was_open);
		return status;
	}
	PQclear(result);
	qdb_cli_say("The migration of schema \"%s\" is open. The other regions cannot write its tables.", schema);
	return QDB_EXIT_OK;
}

/*
 * If the first session has survived, it ends the migration, so that no other run can get in between.  Otherwise, we
 * wait for a primary, but not for the lock: the run that has it can fail, and needs the migration to stay open then.
 */
static QdbExit
end_migration(const char *schema, int64_t timeout_ms)
{
	QdbExit		status = take_lock(schema, LOCK_FAILED, timeout_ms);
	PGresult   *result;

	if (status != QDB_EXIT_OK)
	{
		explain_open_migration(schema, false);
		return status;
	}
	result = call("quantadb_end_migration", schema, timeout_ms, END_TIMEOUT_MS);
	if (result == NULL)
	{
		status = qdb_cli_report_failure();
		explain_open_migration(schema, false);
		return status;
	}
	PQclear(result);
	qdb_cli_say("No migration of schema \"%s\" is open now.", schema);
	return QDB_EXIT_OK;
}

/* The terminal sends its signals to the child too, and many programs take a second one as an order to stop at once. */
static int
await_child(pid_t child, const sigset_t *signals)
{
	int			status = 0;
	pid_t		ended;

	while ((ended = waitpid(child, &status, WNOHANG)) == 0)
	{
		siginfo_t	info;
		int			number = sigwaitinfo(signals, &info);

		if (number > 0 && number != SIGCHLD && (info.si_code != SI_KERNEL || number == SIGHUP))
			(void) kill(child, number);
	}
	if (ended < 0)
	{
		qdb_cli_error("could not wait for the command: %s", strerror(errno));
		return W_EXITCODE(QDB_EXIT_UNKNOWN, 0);
	}
	return status;
}

/* Returns an error number if the command could not be started. */
static int
run_child(char **command, int *status)
{
	static const int awaited[] = {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
	posix_spawnattr_t attributes;
	sigset_t	signals;
	sigset_t	original;
	pid_t		child;
	int			error = posix_spawnattr_init(&attributes);

	if (error != 0)
		return error;
	sigemptyset(&signals);
	for (size_t i = 0; i < sizeof(awaited) / sizeof(awaited[0]); i++)
		sigaddset(&signals, awaited[i]);

	/* If our parent has ignored this signal, the child's status would be lost. */
	signal(SIGCHLD, SIG_DFL);
	sigprocmask(SIG_BLOCK, &signals, &original);
	posix_spawnattr_setsigmask(&attributes, &original);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
	error = posix_spawnp(&child, command[0], NULL, &attributes, command, environ);
	posix_spawnattr_destroy(&attributes);
	if (error == 0)
		*status = await_child(child, &signals);

	/* A signal that came too late for the child must not keep us from saying what has happened. */
	while (sigtimedwait(&signals, NULL, &(struct timespec) {0}) > 0)
		;
	sigprocmask(SIG_SETMASK, &original, NULL);
	return error;
}

static QdbExit
run_in_migration(const char *schema, char **command, int64_t timeout_ms)
{
	bool		was_open = false;
	QdbExit		begun = begin_migration(schema, timeout_ms, &was_open);
	int			status = 0;
	int			error;

	if (begun != QDB_EXIT_OK)
		return begun;
	if ((error = run_child(command, &status)) != 0)
	{
		qdb_cli_error("could not execute \"%s\": %s", command[0], strerror(error));
		if (was_open)
			explain_open_migration(schema, true);
		else
			(void) end_migration(schema, timeout_ms);
		return (QdbExit) (error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
	}
	if (WIFSIGNALED(status))
		qdb_cli_error("\"%s\" was terminated by signal %d: %s", command[0], WTERMSIG(status),
					  strsignal(WTERMSIG(status)));
	else if (WEXITSTATUS(status) != 0)
		qdb_cli_error("\"%s\" exited with status %d", command[0], WEXITSTATUS(status));
	else
		return end_migration(schema, timeout_ms);
	explain_open_migration(schema, true);
	return (QdbExit) (WIFSIGNALED(status) ? EXIT_SIGNAL_BASE + WTERMSIG(status) : WEXITSTATUS(status));
}

static QdbExit
run_migrate(int count, char **arguments)
{
	const char *schema = arguments[0];
	bool		ends = qdb_cli_option("end") != NULL;
	int64_t		timeout_ms = qdb_cli_duration("timeout", DEFAULT_TIMEOUT_MS);
	QdbExit		status;

	if (ends == (count > 1))
	{
		qdb_cli_error("specify either a command after \"--\", or --end");
		qdb_cli_fail_usage();
	}
	qdb_cli_use_extension("quantadb_multimaster");
	qdb_cli_require_primary();
	if ((status = take_lock(schema, LOCK_BUSY, timeout_ms)) != QDB_EXIT_OK)
		return status;
	return ends ? end_migration(schema, timeout_ms) : run_in_migration(schema, arguments + 1, timeout_ms);
}

const QdbCliCommand qdb_cli_migrate = {
	.name = "migrate",
	.arguments = "SCHEMA [-- COMMAND...]",
	.min_arguments = 1,
	.max_arguments = INT_MAX,
	.help = "run a program that changes a schema which several regions share",
	.options = (const QdbCliOption[]) {
		{"end", 0, NULL, "only end the migration that a failed run has left open"},
		{"timeout", 0, "SECONDS", "how long to wait for the regions, another run or a primary (default: 60)"},
		{NULL}
	},
	.run = run_migrate
};
