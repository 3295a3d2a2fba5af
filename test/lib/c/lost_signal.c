/*
 * lost_signal.c
 *		For LD_PRELOAD: the postmaster misses the startup process's signal that it can accept
 *		connections (postgres.md 85).
 *
 * The startup process sets a flag and then sends a signal.  The flag is cleared in between.  So
 * that the postmaster cannot see it first, the postmaster is stopped from the log message that
 * precedes the flag until the flag is gone.
 */
#include "postgres.h"

#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/pmsignal.h"

/* The programs that start the server define neither symbol. */
#pragma weak MyBackendType
#pragma weak CheckPostmasterSignal

/* Nor do they export PostgreSQL's replacement of this function. */
#undef sprintf

static bool
is_startup(void)
{
	return &MyBackendType != NULL && MyBackendType == B_STARTUP;
}

static bool
is_stopped(pid_t pid)
{
	char		path[32];
	char		state = '?';
	FILE	   *file;

	sprintf(path, "/proc/%d/stat", (int) pid);
	file = fopen(path, "r");
	if (file == NULL || fscanf(file, "%*d %*s %c", &state) != 1)
		abort();
	fclose(file);
	return state == 'T';
}

PGDLLEXPORT ssize_t
write(int fd, const void *data, size_t size)
{
	static const char consistent[] = "consistent recovery state reached";

	if (fd == STDERR_FILENO && is_startup() && memmem(data, size, consistent, sizeof(consistent) - 1) != NULL)
	{
		syscall(SYS_kill, getppid(), SIGSTOP);
		while (!is_stopped(getppid()))
			usleep(1000);
	}
	return syscall(SYS_write, fd, data, size);
}

PGDLLEXPORT int
kill(pid_t pid, int signo)
{
	static const char lost[] = "the signal is lost\n";

	if (is_startup() && CheckPostmasterSignal(PMSIGNAL_BEGIN_HOT_STANDBY))
	{
		(void) !write(STDERR_FILENO, lost, sizeof(lost) - 1);
		syscall(SYS_kill, getppid(), SIGCONT);
	}
	return (int) syscall(SYS_kill, pid, signo);
}
