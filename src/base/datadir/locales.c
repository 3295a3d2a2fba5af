/*-------------------------------------------------------------------------
 *
 * locales.c
 *		Build locales that a database needs and this machine lacks.
 *
 * A database can be created with a locale that is installed only on the
 * primary's machine, and could then not be opened after a failover.  A member
 * therefore builds the locale itself, just as it creates tablespace
 * directories, provided that the machine has the locale's source.  Debian's
 * "locales" package ships all sources but compiles few.
 *
 * The C library finds the locale through LOCPATH, but then ignores its locale
 * archive, so the archived locales are also rebuilt before the directory is
 * used.  The variable is set in each process right after the postmaster forks
 * it, because a database is opened before any of our hooks runs.
 *
 * The "quantadb databases" worker builds locales, and all processes use them.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/datadir.h"

#include <fcntl.h>
#include <langinfo.h>
#include <locale.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/datadir/file.h"
#include "base/job.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "storage/fd.h"

#define LOCALE_DIR			QDB_DIR "/locales"
#define READY_FILE			LOCALE_DIR "/ready"
#define BUILDING_FILE			LOCALE_DIR "/making"
#define NAME_MAX_BYTES	64
#define BUILD_TIMEOUT_S		30
#define NAME_CHARS		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@-"

/* NULL if LOCPATH was not set. */
static char *original_locpath = NULL;

/* Also runs right after fork(), so it must use only libc. */
static void
set_locpath(void)
{
	char		path[2 * MAXPGPATH];

	if (access(READY_FILE, F_OK) != 0)
		return;
	snprintf(path, sizeof(path), "%s/" LOCALE_DIR "%s%s", DataDir,
			 original_locpath != NULL ? ":" : "", original_locpath != NULL ? original_locpath : "");
	setenv("LOCPATH", path, 1);
}

void
qdb_install_locales(void)
{
	const char *path = getenv("LOCPATH");

	original_locpath = path != NULL && *path != '\0' ? strdup(path) : NULL;
	(void) pthread_atfork(NULL, NULL, set_locpath);
}

/* An old marker file was left behind by a process that was killed. */
static bool
is_building(void)
{
	struct stat st;

	return stat(BUILDING_FILE, &st) == 0 && time(NULL) - st.st_mtime < BUILD_TIMEOUT_S;
}

void
qdb_await_locales(void)
{
	if (!is_building())
		return;
	while (is_building())
	{
		CHECK_FOR_INTERRUPTS();
		pg_usleep(50 * 1000);
	}
	set_locpath();
}

bool
qdb_lacks_locale(const char *name)
{
	locale_t	locale = newlocale(LC_COLLATE_MASK | LC_CTYPE_MASK, name, (locale_t) 0);

	if (locale != (locale_t) 0)
		freelocale(locale);
	return locale == (locale_t) 0;
}

/*
 * Splits "de_DE.UTF-8@euro" into the source "de_DE@euro" and the character set
 * "UTF-8".  Returns false if the name cannot be built.
 */
static bool
split_name(const char *name, char *source, char *charset)
{
	const char *dot = strchr(name, '.');
	size_t		length = dot != NULL ? strcspn(dot + 1, "@") : 0;

	/* The name is untrusted: any user with CREATEDB can choose it. */
	if (dot == NULL || length == 0 || strlen(name) >= NAME_MAX_BYTES ||
		strspn(name, NAME_CHARS) != strlen(name) || strspn(name, ".-@") != 0)
		return false;
	snprintf(source, NAME_MAX_BYTES, "%.*s%s", (int) (dot - name), name, dot + 1 + length);
	snprintf(charset, NAME_MAX_BYTES, "%.*s", (int) length, dot + 1);
	if (pg_strcasecmp(charset, "utf8") == 0)
		strcpy(charset, "UTF-8");
	return true;
}

/* Runs in the child process. */
static bool
prepare_localedef(void)
{
	int			null = open("/dev/null", O_RDWR);

	(void) dup2(null, STDOUT_FILENO);
	(void) dup2(null, STDERR_FILENO);
	return unsetenv("LOCPATH") == 0;
}

/* Runs localedef without a shell.  Returns true on success. */
static bool
run_localedef(const char *source, const char *charset, const char *directory)
{
	const char *argv[] = {"localedef", "--no-archive", "-i", source, "-f", charset, directory, NULL};
	int			status = 0;
	pid_t		pid = qdb_spawn(argv[0], argv, 0, prepare_localedef);

	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return pid > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static bool
make_locale(const char *name, const char *known_charset)
{
	char		source[NAME_MAX_BYTES];
	char		charset[NAME_MAX_BYTES];
	char		path[MAXPGPATH];
	char		temp[MAXPGPATH];

	snprintf(path, sizeof(path), LOCALE_DIR "/%s", name);
	snprintf(temp, sizeof(temp), "./" LOCALE_DIR "/new");
	if (known_charset != NULL && strchr(name, '.') == NULL)
		strlcpy(source, name, sizeof(source));
	else if (!split_name(name, source, charset))
		return false;
	if (known_charset != NULL)
		strlcpy(charset, known_charset, sizeof(charset));
	if (access(path, F_OK) == 0)
		return true;
	if (access(temp, F_OK) == 0)
		(void) rmtree(temp, true);
	return run_localedef(source, charset, temp) && rename(temp, path) == 0;
}

/* The character set of a locale in the machine's archive, which LOCPATH hides; NULL if unknown. */
static char *
archived_charset(const char *name)
{
	locale_t	locale;
	char	   *charset = NULL;

	unsetenv("LOCPATH");
	locale = newlocale(LC_CTYPE_MASK, name, (locale_t) 0);
	set_locpath();
	if (locale != (locale_t) 0)
	{
		charset = pstrdup(nl_langinfo_l(CODESET, locale));
		freelocale(locale);
	}
	return charset;
}

/* Rebuilds the archived locales, which LOCPATH would hide. */
static bool
copy_archive(void)
{
	char		line[NAME_MAX_BYTES];
	bool		ok = true;
	FILE	   *list;

	if (original_locpath != NULL)
		return true;			/* the archive is already hidden */
	list = OpenPipeStream("localedef --list-archive 2>/dev/null", "r");
	if (list == NULL)
		return false;
	while (ok && fgets(line, sizeof(line), list) != NULL)
	{
		line[strcspn(line, "\n")] = '\0';
		/* The C library resolves aliases such as "german" by itself. */
		ok = strpbrk(line, "._") == NULL || make_locale(line, archived_charset(line));
	}
	(void) ClosePipeStream(list);
	return ok;
}

bool
qdb_make_locale(const char *name)
{
	bool		ok;

	if (mkdir(LOCALE_DIR, pg_dir_create_mode) != 0 && errno != EEXIST)
		return false;
	ok = qdb_create_file(BUILDING_FILE) && make_locale(name, NULL) && copy_archive() && qdb_create_file(READY_FILE);
	(void) unlink(BUILDING_FILE);
	if (ok)
		ereport(LOG,
				(errmsg("[cluster] Made the locale \"%s\", which a database needs but is not installed on this machine", name),
				 errhint("Install the locale in the operating system, for example with locale-gen.")));
	set_locpath();
	return ok;
}

void
qdb_refresh_locales(void)
{
	if (access(READY_FILE, F_OK) == 0)
		(void) copy_archive();
}
