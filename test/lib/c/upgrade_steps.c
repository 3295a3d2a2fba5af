/*
 * upgrade_steps.c
 *		For LD_PRELOAD: stops "quantadb upgrade" after each step that it takes for the first time.
 *
 * A step is a rename, a program that has ended, or a request that changes the server or the cluster.
 * The middle of pg_upgrade also counts.  Steps are found rather than listed, so a test covers new ones
 * without a change.  Each leaves an entry in the directory QDB_STEPS, and its name in QDB_STEPS/current.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define REAL(name)	((__typeof__(&name)) dlsym(RTLD_NEXT, #name))
#define NAME_SIZE	200
#define WORK		"quantadb/pgsql_tmp_upgrade/"

extern int	PQsendQueryParams(void *, const char *, int, const void *, const void *, const void *, const void *, int);
extern void *PQgetResult(void *);
extern int	PQntuples(const void *);
extern char *PQgetvalue(const void *, int, int);

static char *program = NULL;	/* shared with the child; NULL in other programs */
static char request[NAME_SIZE];
static bool paused = false;

__attribute__((constructor))
static void
begin(void)
{
	if (strcmp(program_invocation_short_name, "quantadb") == 0)
		program = mmap(NULL, NAME_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
}

/* The step that the program has recorded, or 0. */
static int
recorded_step(void)
{
	FILE	   *file = fopen(WORK "progress", "re");
	int			step = 0;

	if (file != NULL && (fscanf(file, "format=%*d\nstep=%d", &step) != 1 || fclose(file) != 0))
		abort();
	return step;
}

static void
take_step(const char *verb, const char *object)
{
	static const char *const stages[] = {NULL, "staged", "retiring", "installing", "installed"};
	const char *stage = stages[recorded_step()];
	char		name[NAME_SIZE];
	int			directory = open(getenv("QDB_STEPS"), O_RDONLY | O_CLOEXEC);
	int			fd;

	snprintf(name, sizeof(name), "%s: %s %s", stage != NULL ? stage : paused ? "paused" : "preparing", verb, object);
	if (mkdirat(directory, name, 0700) == 0)
	{
		fd = openat(directory, "current", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
		if (dprintf(fd, "%s\n", name) < 0 || close(fd) != 0)
			abort();
		raise(SIGSTOP);
	}
	close(directory);
}

int
rename(const char *from, const char *to)
{
	int			result = REAL(rename) (from, to);

	/* All WAL segments and history files are handled alike. */
	if (result == 0 && program != NULL)
		take_step("rename", strncmp(basename(to), "0000", 4) == 0 ? "a WAL file" : basename(to));
	return result;
}

int
execv(const char *path, char *const arguments[])
{
	if (program != NULL)
		snprintf(program, NAME_SIZE, "%s %s", basename(path), arguments[1] != NULL ? basename(arguments[1]) : "");
	return REAL(execv) (path, arguments);
}

pid_t
waitpid(pid_t child, int *status, int options)
{
	bool		converts = false;
	pid_t		result;

	if (program == NULL)
		return REAL(waitpid) (child, status, options);
	while ((result = REAL(waitpid) (child, status, WNOHANG)) == 0)
	{
		if (!converts && strncmp(program, "pg_upgrade", 10) == 0 && access(WORK "scratch/new/postmaster.pid", F_OK) == 0)
		{
			converts = true;
			take_step("half of", "pg_upgrade");
		}
		usleep(10000);
	}
	if (strstr(program, "--version") == NULL)
		take_step("run", program);
	return result;
}

int
PQsendQueryParams(void *connection, const char *sql, int count, const void *types, const void *values, const void *lengths,
				  const void *formats, int format)
{
	const char *call = strcmp(sql, "CHECKPOINT") == 0 ? sql : strstr(sql, "quantadb_upgrade_");

	if (program != NULL && call != NULL && strstr(call, "_abort") == NULL)
		snprintf(request, sizeof(request), "%.*s", (int) strcspn(call, "("), call);
	else
		request[0] = '\0';
	paused |= strcmp(request, "quantadb_upgrade_flush") == 0;
	return REAL(PQsendQueryParams) (connection, sql, count, types, values, lengths, formats, format);
}

/* A function that returns false has done nothing yet. */
void *
PQgetResult(void *connection)
{
	void	   *result = REAL(PQgetResult) (connection);

	if (request[0] != '\0' && result != NULL &&
		(REAL(PQntuples) (result) > 0 ? REAL(PQgetvalue) (result, 0, 0)[0] != 'f' : strcmp(request, "CHECKPOINT") == 0))
		take_step("call", request);
	request[0] = '\0';
	return result;
}
