/*
 * wrong_clock.c
 *		For LD_PRELOAD: shift a server's wall clock by QDB_CLOCK_AHEAD seconds, which may be negative.
 *
 * Monotonic clocks are not affected.
 */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	int			result = (int) syscall(SYS_clock_gettime, clock, now);
	const char *ahead = getenv("QDB_CLOCK_AHEAD");

	if (result == 0 && clock == CLOCK_REALTIME && ahead != NULL)
		now->tv_sec += atol(ahead);
	return result;
}

int
gettimeofday(struct timeval *now, void *zone)
{
	struct timespec exact;

	clock_gettime(CLOCK_REALTIME, &exact);
	now->tv_sec = exact.tv_sec;
	now->tv_usec = exact.tv_nsec / 1000;
	return 0;
}

time_t
time(time_t *now)
{
	struct timespec exact;

	clock_gettime(CLOCK_REALTIME, &exact);
	if (now != NULL)
		*now = exact.tv_sec;
	return exact.tv_sec;
}
