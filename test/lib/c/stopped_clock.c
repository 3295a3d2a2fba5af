/*
 * stopped_clock.c
 *		For LD_PRELOAD: no time passes for client sessions while the file QDB_CLOCK_STOPPED exists.
 *
 * A wait that has a time limit then lasts until its condition holds, however slow the machine is.
 * Only the clock that QuantaDB uses for such limits is affected.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	const char *stopped = getenv("QDB_CLOCK_STOPPED");
	int			saved_errno = errno;

	/* The process title of a session has the client's address. */
	if (clock == CLOCK_BOOTTIME && stopped != NULL && strstr(program_invocation_name, " 127.0.0.1(") != NULL &&
		access(stopped, F_OK) == 0)
	{
		*now = (struct timespec) {.tv_sec = 1};
		return 0;
	}
	errno = saved_errno;
	return (int) syscall(SYS_clock_gettime, clock, now);
}
