/*-------------------------------------------------------------------------
 *
 * upgrade_system.c
 *		Files and child processes for "quantadb upgrade".
 *
 *-------------------------------------------------------------------------
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bin/upgrade.h"

#define MAX_ARGUMENTS	40
#define SHOWN_BYTES		2000

static off_t output_start = 0;

void
qdb_fail_on_file(const char *action, const char *path)
{
	qdb_upgrade_fail(NULL, "could not %s \"%s\": %s", action, path, strerror(errno));
}

void
qdb_add_name(QdbNames *names, const char *name)
{
	/* The capacity doubles at each power of two. */
	if ((names->count & (names->count - 1)) == 0)
		names->items = qdb_cli_allocated(realloc(names->items, (2 * names->count + 1) * sizeof(char *)));
	names->items[names->count++] = qdb_format("%s", name);
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(*(char *const *) a, *(char *const *) b);
}

void
qdb_sort_names(QdbNames *names)
{
	if (names->count > 0)
		qsort(names->items, names->count, sizeof(char *), compare_names);
}

char *
qdb_relation_of(const char *path)
{
	const char *slash = strrchr(path, '/');
	const char *name = slash != NULL ? slash + 1 : path;

	return qdb_format("%.*s", (int) (name - path + strcspn(name, "._")), path);
}

ssize_t
qdb_find_relation(const QdbNames *tables, const char *path)
{
	char	   *relation = qdb_relation_of(path);
	char	  **found = tables->count > 0 ? bsearch(&relation, tables->items, tables->count, sizeof(char *), compare_names) : NULL;

	free(relation);
	return found != NULL ? found - tables->items : -1;
}

QdbNames
qdb_list_directory(const char *path)
{
	QdbNames	names = {0};
	DIR		   *directory = opendir(path);
	const struct dirent *entry;

	if (directory == NULL && errno == ENOENT)
		return names;
	if (directory == NULL)
		qdb_fail_on_file("open directory", path);
	while (errno = 0, (entry = readdir(directory)) != NULL)
	{
		if (entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0)
			qdb_add_name(&names, entry->d_name);
	}
	if (errno != 0)
		qdb_fail_on_file("read directory", path);
	closedir(directory);
	qdb_sort_names(&names);
	return names;
}

bool
qdb_exists(const char *path)
{
	struct stat status;

	if (lstat(path, &status) == 0)
		return true;
	if (errno != ENOENT)
		qdb_fail_on_file("stat", path);
	return false;
}

void
qdb_make_directory(const char *path)
{
	if (mkdir(path, 0750) != 0 && errno != EEXIST)
		qdb_fail_on_file("create directory", path);
}

static int
remove_entry(const char *path, const struct stat *status, int type, struct FTW *position)
{
	return remove(path) != 0 && errno != ENOENT ? -1 : 0;
}

/* Symbolic links are not followed. */
void
qdb_remove_tree(const char *path)
{
	if (qdb_exists(path) && nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS) != 0)
		qdb_fail_on_file("remove", path);
}

void
qdb_sync_path(const char *path)
{
	int			fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0 || fsync(fd) != 0)
		qdb_fail_on_file("fsync", path);
	close(fd);
}

char *
qdb_read_whole_file(const char *path, size_t *length)
{
	int			fd = open(path, O_RDONLY | O_CLOEXEC);
	size_t		capacity = 0;
	size_t		used = 0;
	char	   *data = NULL;
	ssize_t		got;

	if (fd < 0 && errno == ENOENT)
		return NULL;
	if (fd < 0)
		qdb_fail_on_file("open file", path);
	do
	{
		if (used == capacity)
		{
			capacity = 2 * capacity + 16384;
			data = qdb_cli_allocated(realloc(data, capacity + 1));
		}
		got = read(fd, data + used, capacity - used);
		if (got < 0)
			qdb_fail_on_file("read file", path);
		used += got;
	} while (got > 0);
	close(fd);
	data[used] = '\0';
	if (length != NULL)
		*length = used;
	return data;
}

static void
write_all(int fd, const char *path, const char *data, size_t length)
{
	while (length > 0)
	{
		ssize_t		written = write(fd, data, length);

		if (written < 0)
			qdb_fail_on_file("write file", path);
		data += written;
		length -= written;
	}
}

static int
create_file(const char *path)
{
	int			fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);

	if (fd < 0)
		qdb_fail_on_file("create file", path);
	return fd;
}

void
qdb_write_whole_file(const char *path, const void *data, size_t length)
{
	int			fd = create_file(path);

	write_all(fd, path, data, length);
	if (close(fd) != 0)
		qdb_fail_on_file("write file", path);
}

void
qdb_copy_file(const char *from, const char *to)
{
	static char buffer[256 * 1024];
	int			in = open(from, O_RDONLY | O_CLOEXEC);
	int			out;
	ssize_t		got;

	if (in < 0 && errno == ENOENT)
		return;
	if (in < 0)
		qdb_fail_on_file("open file", from);
	out = create_file(to);
	while ((got = read(in, buffer, sizeof(buffer))) > 0)
		write_all(out, to, buffer, got);
	if (got < 0)
		qdb_fail_on_file("read file", from);
	close(in);
	if (close(out) != 0)
		qdb_fail_on_file("write file", to);
}

/* CRC-32C, as in pg_control.  Start with 0. */
uint32_t
qdb_add_crc(uint32_t crc, const void *data, size_t length)
{
	static uint32_t table[256];
	const unsigned char *bytes = data;

	for (uint32_t i = 1; table[255] == 0; i++)
	{
		uint32_t	value = i;

		for (int bit = 0; bit < 8; bit++)
			value = (value >> 1) ^ ((value & 1) != 0 ? 0x82F63B78 : 0);
		table[i] = value;
	}
	crc = ~crc;
	for (size_t i = 0; i < length; i++)
		crc = table[(crc ^ bytes[i]) & 0xFF] ^ (crc >> 8);
	return ~crc;
}

/* The number in a stale file may belong to another process by now, so its working directory must match. */
pid_t
qdb_server_process(const char *directory)
{
	const char *text = qdb_read_whole_file(qdb_format("%s/postmaster.pid", directory), NULL);
	pid_t		pid = text != NULL ? abs(atoi(text)) : 0;
	struct stat expected;
	struct stat actual;

	if (pid == 0 || pid == getpid() || stat(directory, &expected) != 0 || stat(qdb_format("/proc/%d/cwd", pid), &actual) != 0)
		return 0;
	return expected.st_dev == actual.st_dev && expected.st_ino == actual.st_ino ? pid : 0;
}

/* The variables that lead this program to its server must not lead pg_upgrade there. */
static void
drop_connection_variables(void)
{
	for (int i = 0; environ[i] != NULL;)
	{
		if (strncmp(environ[i], "PG", 2) == 0 && strchr(environ[i], '=') != NULL)
			unsetenv(qdb_format("%.*s", (int) strcspn(environ[i], "="), environ[i]));
		else
			i++;
	}
}

static _Noreturn void
become_program(const char *directory, int input, int log, char **arguments)
{
	drop_connection_variables();
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && dup2(input, STDIN_FILENO) >= 0 && dup2(log, STDOUT_FILENO) >= 0 &&
		dup2(log, STDERR_FILENO) >= 0 && chdir(directory) == 0)
		execv(arguments[0], arguments);
	fprintf(stderr, "could not execute \"%s\": %s\n", arguments[0], strerror(errno));
	_exit(127);
}

bool
qdb_run(const char *directory, const char *input, const char *program,...)
{
	char	   *arguments[MAX_ARGUMENTS] = {(char *) program};
	int			log = open(QDB_UPGRADE_LOG, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
	int			text = memfd_create("input", MFD_CLOEXEC);
	va_list		list;
	pid_t		child;
	int			status;

	if (log < 0)
		qdb_fail_on_file("open file", QDB_UPGRADE_LOG);
	if (text < 0 || pwrite(text, input, strlen(input), 0) != (ssize_t) strlen(input))
		qdb_fail_on_file("prepare the input of", program);
	va_start(list, program);
	for (int i = 1; (arguments[i] = va_arg(list, char *)) != NULL; i++)
	{
		if (i == MAX_ARGUMENTS - 1)
			abort();
	}
	va_end(list);
	dprintf(log, "\n-- %s\n", program);
	output_start = lseek(log, 0, SEEK_END);
	fflush(NULL);
	child = fork();
	if (child == 0)
		become_program(directory, text, log, arguments);
	if (child < 0 || waitpid(child, &status, 0) != child)
		qdb_fail_on_file("run", program);
	close(log);
	close(text);
	return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

char *
qdb_last_output(void)
{
	size_t		length;
	char	   *log = qdb_read_whole_file(QDB_UPGRADE_LOG, &length);

	return log != NULL && (size_t) output_start <= length ? log + output_start : "";
}

void
qdb_fail_with_output(const char *hint, const char *what)
{
	const char *output = qdb_last_output();

	if (strlen(output) > SHOWN_BYTES)
	{
		output += strlen(output) - SHOWN_BYTES;
		output += strcspn(output, "\n");
	}
	fprintf(stderr, "%s\n", output);
	qdb_upgrade_fail(hint != NULL ? hint : qdb_format("The output is in \"%s/%s\".", qdb_local.directory, QDB_UPGRADE_LOG), "%s", what);
}
