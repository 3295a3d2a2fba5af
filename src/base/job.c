/*-------------------------------------------------------------------------
 *
 * job.c
 *		Start programs, and run a shell command under a supervisor process.
 *
 * A worker that is killed cannot clean up, so a supervisor stands between it
 * and the command.  The two share a socket.  When the supervisor reads the end
 * of the stream, it terminates the command; when the command has ended, it
 * writes the exit status, and any output that it has captured.
 *
 * The supervisor adopts the command's orphans.  That lets it find processes
 * that left the process group, and keeps them from a postmaster that is
 * process 1, which would take their exit for the crash of a backend.  For the
 * same reason the supervisor always exits with status 0.  It has no access to
 * shared memory and must not call ereport().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "storage/pg_shmem.h"
#include "utils/ps_status.h"

#include "base/datadir/file.h"
#include "base/job.h"

#define SOCKET_FD		3		/* in the supervisor */
#define POLL_MS			50
#define TERM_POLLS		(2000 / POLL_MS)	/* until SIGKILL follows SIGTERM */
#define KILL_POLLS		(10000 / POLL_MS)	/* until the supervisor gives up */
#define CANNOT_RUN		126		/* the shell's exit code for that */

/* In the supervisor: the pipe for the output, if that is captured, and its last bytes. */
static int	output_pipe[2] = {-1, -1};
static char output[QDB_JOB_OUTPUT_SIZE];

/* An inherited listening socket would keep a restarted worker from binding its port. */
static void
close_inherited_files(int keep)
{
	(void) dup2(keep, SOCKET_FD);
	(void) fcntl(SOCKET_FD, F_SETFD, FD_CLOEXEC);
	qdb_close_from(SOCKET_FD + 1);
}

pid_t
qdb_spawn(const char *program, const char *const argv[], int death_signal, bool (*prepare) (void))
{
	struct sigaction action = {.sa_handler = SIG_DFL};
	sigset_t	none;
	pid_t		parent = getpid();
	pid_t		pid = fork();

	if (pid != 0)
		return pid;
	for (int signo = 1; signo < NSIG; signo++)
		(void) sigaction(signo, &action, NULL);
	sigemptyset(&none);
	(void) sigprocmask(SIG_SETMASK, &none, NULL);
	if (prctl(PR_SET_PDEATHSIG, death_signal) == 0 && getppid() == parent && prepare())
		execvp(program, (char *const *) argv);
	dprintf(STDERR_FILENO, "could not start \"%s\": %s\n", program, strerror(errno));
	_exit(127);
}

static bool
prepare_command(void)
{
	(void) setpgid(0, 0);
	(void) dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
	if (output_pipe[1] >= 0)
		(void) dup2(output_pipe[1], STDERR_FILENO);

	/* The logging collector captures only standard error for certain. */
	(void) dup2(STDERR_FILENO, STDOUT_FILENO);
	return true;
}

/* Collects the children that have exited.  Returns false if none is left. */
static bool
reap_children(pid_t command, int *status)
{
	pid_t		pid;
	int			result;

	while ((pid = waitpid(-1, &result, WNOHANG)) > 0)
	{
		if (pid == command)
			*status = result;
	}
	return pid == 0;
}

/* Kills the adopted processes.  Their children are adopted next. */
static void
kill_children(void)
{
	FILE	   *file = fopen("/proc/thread-self/children", "re");
	int			pid;

	if (file == NULL)
		return;
	while (fscanf(file, "%d", &pid) == 1)
		(void) kill(pid, SIGKILL);
	fclose(file);
}

static void
end_processes(pid_t command, int *status)
{
	for (int i = 0; i < KILL_POLLS && reap_children(command, status); i++)
	{
		if (i == 0 || i == TERM_POLLS)
			(void) kill(-command, i == 0 ? SIGTERM : SIGKILL);
		if (i >= TERM_POLLS)
			kill_children();
		(void) poll(NULL, 0, POLL_MS);
	}
}

/* Reads once, so that a flood blocks its writer and costs no processor time.  The result is one line of ASCII. */
static void
read_output(void)
{
	static char text[QDB_JOB_OUTPUT_SIZE + 65536];
	size_t		kept = strlcpy(text, output, sizeof(output));
	ssize_t		got = output_pipe[0] >= 0 ? read(output_pipe[0], text + kept, sizeof(text) - sizeof(output)) : 0;
	size_t		length = kept + Max(got, 0);
	size_t		wanted = Min(length, sizeof(output) - 1);

	for (size_t i = 0; i < wanted; i++)
	{
		unsigned char byte = text[length - wanted + i];

		output[i] = byte < ' ' ? ' ' : byte > '~' ? '?' : byte;
	}
}

/*
 * The supervisor of a killed worker needs a while to end its command.  It holds a lock on the data directory until it
 * exits.  Returns false if the caller has stopped the job.  A file system without locks must not keep it from running.
 */
static bool
await_other_jobs(struct pollfd *caller)
{
	int			fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	while (flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK && poll(caller, 1, POLL_MS) <= 0)
		;
	return poll(caller, 1, 0) <= 0;
}

/* Returns the command's wait status.  All signals stay blocked. */
static int
supervise(const QdbJob *job, const char *command)
{
	const char *argv[4 + QDB_JOB_MAX_ARGUMENTS + 1] = {"sh", "-c", command, "sh"};
	struct pollfd caller = {.fd = SOCKET_FD,.events = POLLIN};
	bool		adopts = !job->starts_servers;
	int			status = -1;
	pid_t		pid;

	(void) setsid();
	(void) prctl(PR_SET_CHILD_SUBREAPER, adopts ? 1 : 0);
	for (int i = 0; job->arguments != NULL && i < QDB_JOB_MAX_ARGUMENTS && job->arguments[i] != NULL; i++)
		argv[4 + i] = job->arguments[i];
	if (job->exclusive && !await_other_jobs(&caller))
		return W_EXITCODE(0, SIGTERM);
	if (job->captures && (pipe2(output_pipe, O_CLOEXEC) != 0 || fcntl(output_pipe[0], F_SETFL, O_NONBLOCK) != 0))
		return W_EXITCODE(CANNOT_RUN, 0);
	pid = qdb_spawn("/bin/sh", argv, SIGKILL, prepare_command);
	if (pid < 0)
		return W_EXITCODE(CANNOT_RUN, 0);

	/* The child does the same, but may not have run yet when it is signaled. */
	(void) setpgid(pid, pid);
	while (reap_children(pid, &status) && status == -1 && poll(&caller, 1, POLL_MS) <= 0)
		read_output();
	end_processes(pid, &status);
	read_output();
	if (!adopts)
		(void) kill(-pid, SIGKILL);
	return status == -1 ? W_EXITCODE(0, SIGKILL) : status;
}

bool
qdb_start_job(QdbJob *job, const char *title, const char *command)
{
	int			sockets[2];
	sigset_t	all;
	sigset_t	before;
	pid_t		pid;
	int			saved_errno;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, sockets) != 0)
		return false;
	sigfillset(&all);
	(void) sigprocmask(SIG_SETMASK, &all, &before);
	pid = fork();
	if (pid == 0)
	{
		int			status;

		close_inherited_files(sockets[1]);

		/* A postmaster does not start while the old segment is attached. */
		PGSharedMemoryDetach();
		init_ps_display(title);
		status = supervise(job, command);
		(void) send(SOCKET_FD, &status, sizeof(status), MSG_NOSIGNAL);
		(void) send(SOCKET_FD, output, strlen(output), MSG_NOSIGNAL);
		_exit(0);
	}
	saved_errno = errno;
	(void) sigprocmask(SIG_SETMASK, &before, NULL);
	close(sockets[1]);
	if (pid < 0)
	{
		close(sockets[0]);
		errno = saved_errno;
		return false;
	}
	job->supervisor = pid;
	job->socket = sockets[0];
	return true;
}

void
qdb_stop_job(const QdbJob *job)
{
	(void) shutdown(job->socket, SHUT_WR);
}

bool
qdb_job_has_ended(QdbJob *job, int *status)
{
	if (waitpid(job->supervisor, NULL, WNOHANG) == 0)
		return false;

	/* A supervisor that was killed has sent nothing, and the shell died with it. */
	if (recv(job->socket, status, sizeof(*status), 0) != sizeof(*status))
		*status = W_EXITCODE(0, SIGKILL);
	memset(job->output, 0, sizeof(job->output));
	(void) recv(job->socket, job->output, sizeof(job->output) - 1, 0);
	close(job->socket);
	job->supervisor = 0;
	return true;
}
