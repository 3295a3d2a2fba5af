/*-------------------------------------------------------------------------
 *
 * environment.c
 *		The environment of the programs that "quantadb upgrade" runs.
 *
 * archive_command, subscriptions and libraries depend on the variables that the
 * old server was started with.  Those are stored, because the run that starts
 * the new server may be a later one.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <unistd.h>

#include "bin/upgrade/internal.h"

#define ENVIRONMENT		QDB_UPGRADE_DIR "/environment"
#define TEMPORARY		ENVIRONMENT ".tmp"
#define LOCALES			"quantadb/locales"	/* see base/datadir/locales.c */

/* The variables can contain passwords, so the server's group must not read them. */
void
qdb_save_environment(pid_t server)
{
	const char *path = qdb_format("/proc/%d/environ", server);
	size_t		length;
	const char *variables = qdb_read_whole_file(path, &length);
	int			fd;

	if (variables == NULL)
		qdb_fail_on_file("open file", path);
	fd = open(TEMPORARY, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || close(fd) != 0)
		qdb_fail_on_file("create file", TEMPORARY);
	qdb_write_whole_file(TEMPORARY, variables, length);
	qdb_sync_path(TEMPORARY);
	if (rename(TEMPORARY, ENVIRONMENT) != 0)
		qdb_fail_on_file("rename", TEMPORARY);
	qdb_sync_path(QDB_UPGRADE_DIR);
}

static bool
begins_with(const char *variable, const char *prefix)
{
	return strncmp(variable, prefix, strlen(prefix)) == 0;
}

/* Empty if none is stored.  NOTIFY_SOCKET would let another process speak for the old server's unit. */
QdbNames
qdb_load_environment(void)
{
	QdbNames	variables = {0};
	size_t		length = 0;
	char	   *stored = qdb_read_whole_file(ENVIRONMENT, &length);

	for (size_t offset = 0; offset < length; offset += strlen(stored + offset) + 1)
	{
		if (strchr(stored + offset, '=') != NULL && !begins_with(stored + offset, "NOTIFY_SOCKET="))
			qdb_add_name(&variables, stored + offset);
	}
	free(stored);
	return variables;
}

/* The variables that lead to a server must not lead pg_upgrade there, nor the new server's own connections. */
static void
drop_connection_variables(void)
{
	for (int i = 0; environ[i] != NULL;)
	{
		if (begins_with(environ[i], "PG") && strchr(environ[i], '=') != NULL)
			unsetenv(qdb_format("%.*s", (int) strcspn(environ[i], "="), environ[i]));
		else
			i++;
	}
}

/* The temporary servers have other data directories, so they cannot find these locales by themselves. */
static void
add_built_locales(void)
{
	const char *others = getenv("LOCPATH");

	if (qdb_exists(LOCALES "/ready"))
		setenv("LOCPATH", qdb_format("%s/" LOCALES "%s%s", qdb_local.directory, others != NULL ? ":" : "", others != NULL ? others : ""), 1);
}

void
qdb_enter_environment(QdbProgramKind kind, const QdbNames *server)
{
	drop_connection_variables();
	if (kind == QDB_SERVER_PROGRAM && server->count > 0)
		clearenv();
	for (size_t i = 0; i < server->count; i++)
	{
		if (kind == QDB_SERVER_PROGRAM || !begins_with(server->items[i], "PATH="))
			putenv(server->items[i]);
	}
	if (kind != QDB_SCRATCH_PROGRAM)
		return;
	drop_connection_variables();
	add_built_locales();

	/* The output of these programs is parsed. */
	setenv("LC_ALL", "C", 1);
}
