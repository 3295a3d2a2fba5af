/*-------------------------------------------------------------------------
 *
 * self_restart.c
 *		Restart the whole server, including the postmaster.
 *
 * After a fast shutdown, the postmaster executes its program again instead of
 * exiting.  It keeps its process ID, so the restart needs no privileges and no
 * knowledge of the service manager, and also works for process 1 of a container.
 *
 * An ordinary shutdown signal overrules the request, so that a server that is
 * told to stop stays down.  The kernel discards such a signal if one with the
 * same number is pending.  The process that requests a restart therefore sends
 * only a real-time signal, with the number of the shutdown signal as its value.
 *
 * Process: postmaster, except for qdb_restart_server() and qdb_escalate_shutdown().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "nodes/pg_list.h"
#include "postmaster/syslogger.h"
#include "utils/guc.h"

#include "base/datadir/file.h"
#include "base/worker.h"
#include "server/signals.h"

#define RESTART_SIGNAL	SIGRTMIN

static const int shutdown_signals[] = {SIGINT, SIGTERM, SIGQUIT};
static struct sigaction server_actions[lengthof(shutdown_signals)];

static bool is_requester = false;

static volatile sig_atomic_t told_to_restart = false;
static volatile sig_atomic_t told_to_stop = false;

/* The logging collector replaces these.  Index 0 is standard output. */
static int	original_output[2] = {-1, -1};

static char *notify_socket = NULL;
static char notify_socket_start;

/*
 * systemd kills a service of Type=notify that has reported STOPPING=1 and does
 * not exit.  An empty NOTIFY_SOCKET suppresses that report.
 */
static void
on_shutdown_signal(int signo, siginfo_t *info, void *context)
{
	const struct sigaction *next = &server_actions[signo == SIGINT ? 0 : signo == SIGTERM ? 1 : 2];

	if (getpid() == PostmasterPid)
	{
		if (info->si_signo == RESTART_SIGNAL)
			told_to_restart = true;
		else
			told_to_stop = true;
		if (notify_socket != NULL)
			*notify_socket = told_to_stop ? notify_socket_start : '\0';
	}
	qdb_pass_signal(next, signo, info, context);
}

/* This calls the outermost handler, because early_shutdown.c wraps ours. */
static void
on_restart_signal(int signo, siginfo_t *info, void *context)
{
	int			meant = info->si_code == SI_QUEUE ? info->si_value.sival_int : 0;
	struct sigaction action;

	if (getpid() == PostmasterPid && (meant == SIGINT || meant == SIGQUIT) && sigaction(meant, NULL, &action) == 0)
		qdb_pass_signal(&action, meant, info, context);
}

/* Reads zero-terminated strings.  The kernel has them as they were at the start. */
static bool
read_strings(const char *path, List **strings)
{
	FILE	   *file = fopen(path, "r");
	char	   *string = NULL;
	size_t		size = 0;

	*strings = NIL;
	if (file == NULL)
		return false;
	while (getdelim(&string, &size, '\0', file) > 0)
		*strings = lappend(*strings, pstrdup(string));
	free(string);
	fclose(file);
	return true;
}

/* The server has changed its working directory, so relative paths no longer work. */
static bool
has_relative_path(const List *arguments)
{
	const char *directory = getenv("PGDATA");
	const char *config = NULL;

	for (int i = 1; i < list_length(arguments); i++)
	{
		const char *argument = list_nth(arguments, i);

		if (strncmp(argument, "-D", 2) == 0)
			directory = argument[2] == '\0' && i + 1 < list_length(arguments) ? list_nth(arguments, i + 1) : argument + 2;
		else if (strstr(argument, "config_file=") != NULL || strstr(argument, "config-file=") != NULL)
			config = strchr(argument, '=') + 1;
	}
	return (directory != NULL && !is_absolute_path(directory)) || (config != NULL && !is_absolute_path(config));
}

static List *
with_absolute_paths(List *arguments)
{
	static const char *const files[] = {"config_file", "hba_file", "ident_file"};

	linitial(arguments) = my_exec_path;
	if (!has_relative_path(arguments))
		return arguments;
	arguments = lappend(arguments, psprintf("-D%s", DataDir));
	for (int i = 0; i < lengthof(files); i++)
		arguments = lappend(arguments, psprintf("--%s=%s", files[i], GetConfigOption(files[i], false, false)));
	return arguments;
}

static char **
to_array(const List *strings)
{
	char	  **array = palloc0((list_length(strings) + 1) * sizeof(char *));

	for (int i = 0; i < list_length(strings); i++)
		array[i] = list_nth(strings, i);
	return array;
}

/* The router and the logging collector learn from their pipes that this server has ended. */
static void
close_files(void)
{
	for (int i = 0; i < lengthof(original_output); i++)
	{
		if (original_output[i] >= 0)
			(void) dup2(original_output[i], STDOUT_FILENO + i);
	}
	qdb_close_from(STDERR_FILENO + 1);
}

/* A shutdown signal that arrives from here on stays pending for the new server. */
static void
execute_again(void)
{
	List	   *arguments;
	List	   *environment;
	sigset_t	all;

	if (getpid() != PostmasterPid || !told_to_restart)
		return;
	sigfillset(&all);
	(void) sigprocmask(SIG_SETMASK, &all, NULL);
	if (told_to_stop)
		return;
	/* Ignoring the signal discards a pending one, which would restart the new server too. */
	(void) signal(RESTART_SIGNAL, SIG_IGN);
	ereport(LOG, (errmsg("[cluster] starting the server again")));
	if (read_strings("/proc/self/cmdline", &arguments) && arguments != NIL && read_strings("/proc/self/environ", &environment))
	{
		char	  **argv = to_array(with_absolute_paths(arguments));
		char	  **envp = to_array(environment);

		fflush(NULL);
		close_files();
		execve(my_exec_path, argv, envp);
	}
	write_stderr("[cluster] could not execute \"%s\" again: %s\n", my_exec_path, strerror(errno));
	_exit(1);
}

void
qdb_prepare_self_restart(void)
{
	static bool prepared = false;
	struct sigaction action;

	if (prepared || !IsPostmasterEnvironment)
		return;
	prepared = true;
	if (atexit(execute_again) != 0)
		ereport(FATAL, (errmsg("[cluster] could not register exit callback")));
	for (int i = 0; Logging_collector && i < lengthof(original_output); i++)
		original_output[i] = fcntl(STDOUT_FILENO + i, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	notify_socket = getenv("NOTIFY_SOCKET");
	if (notify_socket != NULL)
		notify_socket_start = *notify_socket;
	for (int i = 0; i < lengthof(shutdown_signals); i++)
		qdb_wrap_signal(shutdown_signals[i], on_shutdown_signal, &server_actions[i]);
	(void) sigaction(SIGINT, NULL, &action);
	action.sa_sigaction = on_restart_signal;
	sigfillset(&action.sa_mask);
	(void) sigaction(RESTART_SIGNAL, &action, NULL);
}

static bool
send_restart_signal(int meant)
{
	union sigval value = {.sival_int = meant};

	return sigqueue(PostmasterPid, RESTART_SIGNAL, value) == 0;
}

bool
qdb_restart_server(void)
{
	if (access(my_exec_path, X_OK) != 0 || !send_restart_signal(SIGINT))
		return false;
	is_requester = true;
	return true;
}

bool
qdb_escalate_shutdown(int signo)
{
	return is_requester ? send_restart_signal(signo) : kill(PostmasterPid, signo) == 0;
}
