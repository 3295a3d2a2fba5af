/*
 * held_open.c
 *		For LD_PRELOAD: makes open() hang, as on a file system that does not respond.
 *
 * While the data directory has a file "hold", opening postgresql.auto.conf creates a file "held", and
 * continues when either of them is removed.  PostgreSQL reads its configuration with fopen(), which
 * is not affected.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

int
open(const char *path, int flags,...)
{
	va_list		arguments;
	mode_t		mode;

	va_start(arguments, flags);
	mode = (flags & O_CREAT) != 0 ? va_arg(arguments, mode_t) : 0;
	va_end(arguments);
	if (strcmp(path, "postgresql.auto.conf") == 0 && access("hold", F_OK) == 0)
	{
		close(openat(AT_FDCWD, "held", O_WRONLY | O_CREAT, 0600));
		while (access("hold", F_OK) == 0 && access("held", F_OK) == 0)
			usleep(10000);
	}
	return openat(AT_FDCWD, path, flags, mode);
}
