/*
 * slow_sync.c
 *		For LD_PRELOAD in benchmarks: delay each fdatasync() by QDB_SYNC_US microseconds,
 *		to simulate WAL on storage that is attached over a network.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

int
fdatasync(int fd)
{
	static int	(*next) (int) = NULL;
	static int	delay_us = 0;

	if (next == NULL)
	{
		const char *text = getenv("QDB_SYNC_US");

		delay_us = text != NULL ? atoi(text) : 0;
		next = (int (*) (int)) dlsym(RTLD_NEXT, "fdatasync");
	}
	if (delay_us > 0)
		usleep(delay_us);
	return next(fd);
}
