/*
 * cut_record.c
 *		For LD_PRELOAD: a session that runs a SELECT stops when it has copied one megabyte of a
 *		long record into the WAL buffers.
 *
 * At that point it holds an insertion lock but not WALWriteLock, so the WAL writer flushes the
 * beginning of the record.  The stop point counts only while the file QDB_KILL_ARMED exists, and
 * removes it.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Payload size of a WAL page with a short header. */
#define PAGE_PAYLOAD	(8192 - 24)
#define PAGES			128

void *
memcpy(void *to, const void *from, size_t size)
{
	static int	pages = 0;

	if (size == PAGE_PAYLOAD && strstr(program_invocation_name, " SELECT") != NULL && ++pages == PAGES)
	{
		const char *armed = getenv("QDB_KILL_ARMED");

		if (armed != NULL && unlink(armed) == 0)
			raise(SIGSTOP);
	}
	return memmove(to, from, size);
}
