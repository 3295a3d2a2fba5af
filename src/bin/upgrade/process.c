/*-------------------------------------------------------------------------
 *
 * process.c
 *		Child processes of "quantadb upgrade", and their output.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bin/upgrade/internal.h"

#define MAX_ARGUMENTS	40
#define SHOWN_BYTES		2000
#define WAIT_SECONDS	"600"

typedef struct Program
{
	QdbProgramKind kind;
	const char *directory;
	const char *input;
	unsigned	limit_s;		/* 0 if there is none */
	const char *arguments[MAX_ARGUMENTS];
} Program;

static off_t output_start = 0;
static volatile sig_atomic_t limited_group = 0;

/* The number in a stale file may belong to another process by now, so its working directory must match. */
pid_t
qdb_server_process(const char *directory)
{
	const char *text = qdb_read_whole_file(qdb_format("%s/postmaster.pid", directory), NULL);
	pid_t		pid = text != NULL ? abs(atoi(text)) : 0;
	struct stat expected;
	struct stat actual;

	if (pid == 0 || pid == getpid() || stat(directory, &expected) != 0 || stat(qdb_format("/proc/%d/cwd", pid), &actual) != 0)
		return 0;
	return expected.st_dev == actual.st_dev && expected.st_ino == actual.st_ino ? pid : 0;
}

/* In a session of its own, a program cannot ask for a password, and Ctrl-C does not leave the server half started. */
static _Noreturn void
become_program(const Program *program, const QdbNames *environment, int input, int log)
{
	qdb_enter_environment(program->kind, environment);
	if ((program->kind == QDB_SCRATCH_PROGRAM || setsid() >= 0) && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
		dup2(input, STDIN_FILENO) >= 0 && dup2(log, STDOUT_FILENO) >= 0 && dup2(log, STDERR_FILENO) >= 0 && chdir(program->directory) == 0)
		execv(program->arguments[0], (char *const *) program->arguments);
	fprintf(stderr, "could not execute \"%s\": %s\n", program->arguments[0], strerror(errno));
	_exit(127);
}

static void
kill_limited_group(int number)
{
	if (limited_group > 0)
		(void) kill(-limited_group, SIGKILL);
	limited_group = 0;
}

static bool
await_program(const Program *program, pid_t child, int log)
{
	struct sigaction action = {.sa_handler = kill_limited_group,.sa_flags = SA_RESTART};
	int			status;

	limited_group = child;
	sigaction(SIGALRM, &action, NULL);
	alarm(program->limit_s);
	if (waitpid(child, &status, 0) != child)
		qdb_fail_on_file("run", program->arguments[0]);
	alarm(0);
	if (limited_group == 0)
		dprintf(log, "the command was killed after %u s\n", program->limit_s);
	return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static bool
run(const Program *program)
{
	const char *name = program->arguments[0];
	QdbNames	environment = qdb_load_environment();
	int			log = open(QDB_UPGRADE_LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
	int			text = memfd_create("input", MFD_CLOEXEC);
	pid_t		child;
	bool		succeeded;

	if (log < 0)
		qdb_fail_on_file("open file", QDB_UPGRADE_LOG);
	if (text < 0 || pwrite(text, program->input, strlen(program->input), 0) != (ssize_t) strlen(program->input))
		qdb_fail_on_file("prepare the input of", name);
	dprintf(log, "\n-- %s\n", name);
	output_start = lseek(log, 0, SEEK_END);
	fflush(NULL);
	child = fork();
	if (child == 0)
		become_program(program, &environment, text, log);
	if (child < 0)
		qdb_fail_on_file("run", name);
	succeeded = await_program(program, child, log);
	close(log);
	close(text);
	return succeeded;
}

bool
qdb_run(const char *directory, const char *input, const char *name,...)
{
	Program		program = {QDB_SCRATCH_PROGRAM, directory, input, 0, {name}};
	va_list		list;

	va_start(list, name);
	for (int i = 1; (program.arguments[i] = va_arg(list, const char *)) != NULL; i++)
	{
		if (i == MAX_ARGUMENTS - 1)
			abort();
	}
	va_end(list);
	return run(&program);
}

bool
qdb_run_shell(const char *command, int64_t limit_ms)
{
	Program		program = {QDB_USER_COMMAND, "/", "", (limit_ms + 999) / 1000, {"/bin/sh", "-c", command}};

	return run(&program);
}

bool
qdb_start_postgres(const char *bindir, const char *directory, const char *log, const char *options)
{
	Program		program = {QDB_SERVER_PROGRAM, "/", "", 0,
	{qdb_format("%s/pg_ctl", bindir), "start", "-D", directory, "-t", WAIT_SECONDS, "-l", log, "-o", options}};

	return run(&program);
}

bool
qdb_stop_postgres(const char *bindir, const char *directory)
{
	return qdb_run("/", "", qdb_format("%s/pg_ctl", bindir), "stop", "-D", directory, "-m", "fast", "-t", WAIT_SECONDS, QDB_CLI_END);
}

bool
qdb_run_in_new_cluster(const char *database, const char *script)
{
	return qdb_run(".", script, qdb_format("%s/postgres", qdb_local.new_bindir), "--single", "-b",
				   "-D", qdb_format("%s/" QDB_SCRATCH_NEW, qdb_local.directory), "-c", "wal_log_hints=on",
				   "-c", "exit_on_error=on", "-c", "search_path=", "--", database, QDB_CLI_END);
}

char *
qdb_quote_for_shell(const char *text)
{
	const char *quote = strchr(text, '\'');

	if (quote == NULL)
		return qdb_format("'%s'", text);
	return qdb_format("'%.*s'\\'%s", (int) (quote - text), text, qdb_quote_for_shell(quote + 1));
}

char *
qdb_last_output(void)
{
	size_t		length;
	char	   *log = qdb_read_whole_file(QDB_UPGRADE_LOG, &length);

	return log != NULL && (size_t) output_start <= length ? log + output_start : "";
}

void
qdb_show_output(void)
{
	const char *output = qdb_last_output();

	if (strlen(output) > SHOWN_BYTES)
	{
		output += strlen(output) - SHOWN_BYTES;
		output += strcspn(output, "\n");
	}
	if (output[0] != '\0')
		fprintf(stderr, "%s\n", output);
}

void
qdb_fail_with_output(const char *hint, const char *what)
{
	qdb_show_output();
	qdb_upgrade_fail(hint != NULL ? hint : qdb_format("The output is in \"%s/%s\".", qdb_local.directory, QDB_UPGRADE_LOG), "%s", what);
}
