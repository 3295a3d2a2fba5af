/*
 * stray_write.c
 *	When this is loaded, it overwrites the router's queue in shared memory, as a backend might before it crashes.
 *
 * The queue is the only anonymous shared mapping of about this size.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define MIN_BYTES	8000000
#define MAX_BYTES	8500000

/* With noise, with zeros, or with noise in a few places, so that only a cell may be hit. */
static void
overwrite(uint32_t *words, size_t n, unsigned seed)
{
	unsigned	kind = seed % 3;

	for (size_t i = 0; i < n; i += kind == 2 ? 61 : 1)
		words[i] = kind == 1 ? 0 : (uint32_t) rand_r(&seed);
}

__attribute__((constructor))
static void
find_queue(void)
{
	FILE	   *maps = fopen("/proc/self/maps", "r");
	struct timespec now;
	char		line[512];

	clock_gettime(CLOCK_MONOTONIC, &now);
	while (maps != NULL && fgets(line, sizeof(line), maps) != NULL)
	{
		char	   *rest;
		uintptr_t	start = strtoull(line, &rest, 16);
		size_t		size = strtoull(rest + 1, NULL, 16) - start;

		if (strstr(line, " rw-s ") != NULL && strstr(line, "/dev/zero") != NULL && size > MIN_BYTES && size < MAX_BYTES)
			overwrite((uint32_t *) start, size / sizeof(uint32_t), (unsigned) now.tv_nsec);
	}
	if (maps != NULL)
		fclose(maps);
}
