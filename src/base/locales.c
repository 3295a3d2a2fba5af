/*-------------------------------------------------------------------------
 *
 * locales.c
 *		Locales that databases need and this machine lacks.
 *
 * A database can be created with a locale that only the primary's machine has.  After a failover
 * nobody could open it.  So a member makes the locale for itself, as it makes the folder of a
 * tablespace, where the machine has its source: Debian's package "locales" has them all, and
 * compiles few.
 *
 * The C library looks into LOCPATH for it, and then no longer into its archive of all other locales:
 * these are made again, too, before the folder counts.  The variable is set in each process right after
 * the postmaster has forked it, since a database is opened before any hook of ours is called.
 *
 * Process: quantadb databases; all.
 *
 *-------------------------------------------------------------------------
 */
#include "base/locales.h"

#include <fcntl.h>
#include <langinfo.h>
#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/base.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "storage/fd.h"

#define FOLDER			QDB_DIR "/locales"
#define READY			FOLDER "/ready"
#define MAKING			FOLDER "/making"
#define NAME_MAX_BYTES	64
#define PATIENCE_S		30
#define NAME_CHARS		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@-"

/* What LOCPATH was before; NULL: not set. */
static char *given = NULL;

/* Plain calls only: it also runs right after a fork. */
static void
use_folder(void)
{
	char		path[2 * MAXPGPATH];

	if (access(READY, F_OK) != 0)
		return;
	snprintf(path, sizeof(path), "%s/" FOLDER "%s%s", DataDir, given != NULL ? ":" : "", given != NULL ? given : "");
	setenv("LOCPATH", path, 1);
}

void
qdb_install_locales(void)
{
	const char *path = getenv("LOCPATH");

	given = path != NULL && *path != '\0' ? strdup(path) : NULL;
	(void) pthread_atfork(NULL, NULL, use_folder);
}

/* An old mark is what a process has left that was killed. */
static bool
is_making(void)
{
	struct stat st;

	return stat(MAKING, &st) == 0 && time(NULL) - st.st_mtime < PATIENCE_S;
}

void
qdb_await_locales(void)
{
	if (!is_making())
		return;
	while (is_making())
	{
		CHECK_FOR_INTERRUPTS();
		pg_usleep(50 * 1000);
	}
	use_folder();
}

bool
qdb_lacks_locale(const char *name)
{
	locale_t	locale = newlocale(LC_COLLATE_MASK | LC_CTYPE_MASK, name, (locale_t) 0);

	if (locale != (locale_t) 0)
		freelocale(locale);
	return locale == (locale_t) 0;
}

/* "de_DE.UTF-8@euro" has the source "de_DE@euro" and the character set "UTF-8"; false: it cannot be made. */
static bool
split_name(const char *name, char *source, char *charset)
{
	const char *dot = strchr(name, '.');
	size_t		length = dot != NULL ? strcspn(dot + 1, "@") : 0;

	/* Who may create a database chooses the name. */
	if (dot == NULL || length == 0 || strlen(name) >= NAME_MAX_BYTES ||
		strspn(name, NAME_CHARS) != strlen(name) || strspn(name, ".-@") != 0)
		return false;
	snprintf(source, NAME_MAX_BYTES, "%.*s%s", (int) (dot - name), name, dot + 1 + length);
	snprintf(charset, NAME_MAX_BYTES, "%.*s", (int) length, dot + 1);
	if (pg_strcasecmp(charset, "utf8") == 0)
		strcpy(charset, "UTF-8");
	return true;
}

/* The C library's own program, without a shell; true: it has written all of it. */
static bool
run_localedef(const char *source, const char *charset, const char *folder)
{
	int			status = 0;
	pid_t		pid = fork();

	if (pid == 0)
	{
		int			null = open("/dev/null", O_RDWR);

		(void) dup2(null, STDOUT_FILENO);
		(void) dup2(null, STDERR_FILENO);
		unsetenv("LOCPATH");
		execlp("localedef", "localedef", "--no-archive", "-i", source, "-f", charset, folder, (char *) NULL);
		_exit(127);
	}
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

	snprintf(path, sizeof(path), FOLDER "/%s", name);
	snprintf(temp, sizeof(temp), "./" FOLDER "/new");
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
	use_folder();
	if (locale != (locale_t) 0)
	{
		charset = pstrdup(nl_langinfo_l(CODESET, locale));
		freelocale(locale);
	}
	return charset;
}

/* What the C library would no longer find. */
static bool
copy_archive(void)
{
	char		line[NAME_MAX_BYTES];
	bool		ok = true;
	FILE	   *list;

	if (given != NULL)
		return true;			/* it does not look there now either */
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

static bool
touch(const char *path)
{
	int			fd = open(path, O_WRONLY | O_CREAT | PG_BINARY | O_CLOEXEC, pg_file_create_mode);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

bool
qdb_make_locale(const char *name)
{
	bool		ok;

	if (mkdir(FOLDER, pg_dir_create_mode) != 0 && errno != EEXIST)
		return false;
	ok = touch(MAKING) && make_locale(name, NULL) && copy_archive() && touch(READY);
	(void) unlink(MAKING);
	if (ok)
		ereport(LOG,
				(errmsg("[cluster] built locale \"%s\", which a database needs but is not installed on this machine", name),
				 errhint("Install the locale in the operating system, for example with locale-gen.")));
	use_folder();
	return ok;
}

void
qdb_refresh_locales(void)
{
	if (access(READY, F_OK) == 0)
		(void) copy_archive();
}
