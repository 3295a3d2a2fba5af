/*-------------------------------------------------------------------------
 *
 * common.c
 *		The variables that all parts of "quantadb upgrade" use, and how they fail.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include "bin/upgrade/internal.h"

QdbLocalServer qdb_local = {.wal_level = "replica",.max_slots = 10};
QdbCleanup	qdb_failure_cleanup = NULL;
volatile sig_atomic_t qdb_interrupted = false;

void
qdb_upgrade_fail(const char *hint, const char *format,...)
{
	QdbCleanup	cleanup = qdb_failure_cleanup;
	char		message[1024];
	va_list		arguments;

	va_start(arguments, format);
	vsnprintf(message, sizeof(message), format, arguments);
	va_end(arguments);
	qdb_cli_error("%s", message);
	if (hint != NULL)
		qdb_cli_hint("%s", hint);

	/* The cleanup can fail too. */
	qdb_failure_cleanup = NULL;
	if (cleanup != NULL)
		cleanup(message);
	exit(QDB_EXIT_FAILED);
}

void
qdb_fail_on_file(const char *action, const char *path)
{
	qdb_upgrade_fail(NULL, "could not %s \"%s\": %s", action, path, strerror(errno));
}

PGresult *
qdb_require_result(PGresult *result)
{
	if (result != NULL)
		return result;
	(void) qdb_cli_report_failure();
	qdb_upgrade_fail(NULL, "a request to this node's server failed");
}

void
qdb_check_interrupt(void)
{
	if (qdb_interrupted)
		qdb_upgrade_fail(NULL, "interrupted");
}
