/*
 * silent_names.c
 *	A name server for tests: LD_PRELOAD it into a server.
 *
 * Host names that end in ".test" resolve to 127.0.0.1.  While the file named by QDB_NAMES_SILENT
 * exists, lookups time out: they fail with "try again" after 10 seconds, which is glibc's default.
 * The host named by QDB_NAMES_STALE resolves to an address at which nothing listens.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int (*Resolver) (const char *, const char *, const struct addrinfo *, struct addrinfo **);

int
getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
	Resolver	real = (Resolver) dlsym(RTLD_NEXT, "getaddrinfo");
	const char *silent = getenv("QDB_NAMES_SILENT");
	const char *stale = getenv("QDB_NAMES_STALE");
	size_t		length = host != NULL ? strlen(host) : 0;

	if (length < 5 || strcmp(host + length - 5, ".test") != 0 ||
		(hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0))
		return real(host, service, hints, found);
	if (silent == NULL || access(silent, F_OK) != 0)
		return real(stale != NULL && strcmp(host, stale) == 0 ? "127.0.2.99" : "127.0.0.1", service, hints, found);
	sleep(10);
	return EAI_AGAIN;
}
