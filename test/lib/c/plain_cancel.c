/*
 * plain_cancel.c
 *		For LD_PRELOAD: logs each cancel request that a process sends without encryption.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

ssize_t
send(int fd, const void *data, size_t length, int flags)
{
	ssize_t		(*real) (int, const void *, size_t, int) =
	(ssize_t (*) (int, const void *, size_t, int)) dlsym(RTLD_NEXT, "send");
	const char *code = (const char *) data + 4;

	/* PostgreSQL's request code, and that of a forwarded request. */
	if (length >= 16 && (memcmp(code, "\x04\xd2\x16\x2e", 4) == 0 || memcmp(code, "\x04\xd2\x51\x43", 4) == 0))
		dprintf(2, "sent a plain cancel request\n");
	return real(fd, data, length, flags);
}
