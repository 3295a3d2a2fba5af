/*-------------------------------------------------------------------------
 *
 * file_watch.c
 *		Reload the configuration when its files change (quantadb.watch_files).
 *
 * The files are scanned once per second, in a thread, so that a hung file
 * system cannot delay a heartbeat.  Polling works on network file systems and
 * behind any chain of symbolic links, which inotify does not.
 *
 * Each scan opens the files by name, so it follows symbolic links to their
 * current targets.  Time stamps are ignored, because some tools preserve them
 * and others rewrite unchanged files periodically.  Owner and mode count,
 * because they decide whether PostgreSQL accepts a private key.
 *
 * The postmaster is signaled when two consecutive scans agree with each other
 * and differ from the scan that preceded the last signal.  So a file that is
 * being written is left alone, and an invalid file is tried only once.
 *
 * There is no way to learn which contents the server read at startup or in a
 * reload that someone else requested.  Rather than miss a change, we reload
 * once when watching begins, and disregard other reloads.
 *
 * With the setting off, only the server's TLS files are scanned, because other
 * programs replace them.  A change then causes only a trial start (trial.h).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/hashfn.h"
#include "common/string.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "utils/guc.h"

#include "config/steps.h"
#include "core/config/includes.h"

#define INTERVAL_MS		1000	/* from the end of a scan to the next one */
#define COLLECT_MS		50
#define SLOW_SECONDS	5
#define MAX_FILES		1000

/* A larger opaque file, such as a long revocation list, is judged by its time stamp. */
#define MAX_OPAQUE_BYTES	(256 * 1024)

typedef enum QdbFileKind
{
	QDB_FILE_CONFIG,			/* has the syntax of postgresql.conf */
	QDB_FILE_AUTH,				/* has the syntax of pg_hba.conf */
	QDB_FILE_OPAQUE				/* includes nothing */
} QdbFileKind;

typedef struct QdbScannedFile
{
	char	   *path;
	QdbFileKind kind;
	bool		directory;		/* "kind" then describes the files in it */
	uint64		digest;			/* of contents and permissions, or of the
								 * error */
} QdbScannedFile;

typedef struct QdbFileScan
{
	int			nfiles;
	bool		incomplete;		/* too many files, or out of memory */
	QdbScannedFile files[MAX_FILES];
} QdbFileScan;

typedef struct Includer
{
	QdbFileScan *scan;
	const QdbScannedFile *file;
} Includer;

static const struct
{
	const char *parameter;
	QdbFileKind kind;
	bool		directory;
}			watched[] = {
	{"config_file", QDB_FILE_CONFIG, false},
	{"hba_file", QDB_FILE_AUTH, false},
	{"ident_file", QDB_FILE_AUTH, false},
	{"ssl_cert_file", QDB_FILE_OPAQUE, false},
	{"ssl_key_file", QDB_FILE_OPAQUE, false},
	{"ssl_ca_file", QDB_FILE_OPAQUE, false},
	{"ssl_crl_file", QDB_FILE_OPAQUE, false},
	{"ssl_crl_dir", QDB_FILE_OPAQUE, true},
	{"ssl_dh_params_file", QDB_FILE_OPAQUE, false},
	{"quantadb.tls_cert_file", QDB_FILE_OPAQUE, false},
	{"quantadb.tls_key_file", QDB_FILE_OPAQUE, false},
	{"quantadb.tls_ca_file", QDB_FILE_OPAQUE, false},
	{"quantadb.secret_file", QDB_FILE_OPAQUE, false},
};

bool		qdb_reloads_changed_files = false;
static bool reloads = false;	/* that setting as of the scans */

/* These point into scans[], or are NULL.  "previous" can equal "loaded". */
static QdbFileScan scans[3];
static QdbFileScan *running = NULL; /* belongs to the thread */
static QdbFileScan *previous = NULL;
static QdbFileScan *loaded = NULL;

static pthread_t thread;
static int64 since_us = 0;		/* when the last scan began or ended */
static bool reported_slow = false;

/* ---- scans: these use no memory context and report no errors, so they can run in the thread ---- */

static const QdbScannedFile *
find_file(const QdbFileScan *scan, const QdbScannedFile *wanted)
{
	for (int i = 0; i < scan->nfiles; i++)
	{
		const QdbScannedFile *file = &scan->files[i];

		if (file->kind == wanted->kind && file->directory == wanted->directory && strcmp(file->path, wanted->path) == 0)
			return file;
	}
	return NULL;
}

/* Does not access the file system.  No path is listed twice, so a file that includes itself is read once. */
static void
add_to_scan(QdbFileScan *scan, const char *path, QdbFileKind kind, bool directory)
{
	QdbScannedFile file = {.path = (char *) path,.kind = kind,.directory = directory};

	if (find_file(scan, &file) != NULL)
		return;
	if (scan->nfiles < MAX_FILES && (file.path = strdup(path)) != NULL)
		scan->files[scan->nfiles++] = file;
	else
		scan->incomplete = true;
}

/* As in PostgreSQL, a name is relative to the including file's path, not to the target of a link. */
static void
add_included(const char *name, bool directory, void *arg)
{
	const Includer *includer = arg;
	char		path[MAXPGPATH];

	if (is_absolute_path(name))
		strlcpy(path, name, sizeof(path));
	else
	{
		strlcpy(path, includer->file->path, sizeof(path));
		get_parent_directory(path);
		join_path_components(path, path, name);
		canonicalize_path(path);
	}
	add_to_scan(includer->scan, path, includer->file->kind, directory);
}

static uint64
scan_directory(QdbFileScan *scan, const QdbScannedFile *directory)
{
	DIR		   *listing = opendir(directory->path);
	const struct dirent *entry;
	int			error;

	if (listing == NULL)
		return errno;
	while (errno = 0, (entry = readdir(listing)) != NULL)
	{
		char		path[MAXPGPATH];

		if (entry->d_name[0] == '.' || (directory->kind != QDB_FILE_OPAQUE && !pg_str_endswith(entry->d_name, ".conf")))
			continue;
		join_path_components(path, directory->path, entry->d_name);
		add_to_scan(scan, path, directory->kind, false);
	}
	error = errno;
	closedir(listing);
	return error;
}

static uint64
scan_contents(QdbFileScan *scan, const QdbScannedFile *file, int fd, size_t size)
{
	Includer	includer = {scan, file};
	char	   *text = size < INT_MAX ? malloc(size + 1) : NULL;
	size_t		length = 0;
	ssize_t		n = 0;
	uint64		digest;

	if (text == NULL)
	{
		scan->incomplete = true;
		return ENOMEM;
	}
	while (length < size && (n = read(fd, text + length, size - length)) > 0)
		length += n;
	text[length] = '\0';
	digest = hash_bytes_extended((const unsigned char *) text, (int) length, n < 0 ? errno : 0);
	if (file->kind == QDB_FILE_CONFIG)
		qdb_find_config_includes(text, add_included, &includer);
	else if (file->kind == QDB_FILE_AUTH)
		qdb_find_auth_includes(text, add_included, &includer);
	explicit_bzero(text, length);	/* it can be a private key */
	free(text);
	return digest;
}

static uint64
scan_file(QdbFileScan *scan, const QdbScannedFile *file)
{
	int			fd = open(file->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	struct stat status;
	uint64		facts[7] = {0};

	if (fd < 0)
		return errno;
	if (fstat(fd, &status) != 0)
		facts[0] = errno;
	else if (S_ISREG(status.st_mode))
	{
		facts[0] = status.st_mode;
		facts[1] = status.st_uid;
		facts[2] = status.st_gid;
		facts[3] = status.st_size;
		if (file->kind != QDB_FILE_OPAQUE || status.st_size <= MAX_OPAQUE_BYTES)
			facts[4] = scan_contents(scan, file, fd, status.st_size);
		else
		{
			facts[4] = status.st_ino;
			facts[5] = status.st_mtim.tv_sec;
			facts[6] = status.st_mtim.tv_nsec;
		}
	}
	close(fd);
	return hash_bytes_extended((const unsigned char *) facts, sizeof(facts), 0);
}

/* Reads the listed files, and adds and reads those that they include.  Can block indefinitely. */
static void *
run_scan(void *arg)
{
	QdbFileScan *scan = arg;

	/* The list grows during the loop. */
	for (int i = 0; i < scan->nfiles; i++)
	{
		QdbScannedFile *file = &scan->files[i];

		file->digest = file->directory ? scan_directory(scan, file) : scan_file(scan, file);
	}
	return NULL;
}

/* Returns the path of a file that was changed, added or removed, or NULL if there is none. */
static const char *
compare_scans(const QdbFileScan *before, const QdbFileScan *after)
{
	for (int i = 0; i < after->nfiles; i++)
	{
		const QdbScannedFile *earlier = find_file(before, &after->files[i]);

		if (earlier == NULL || earlier->digest != after->files[i].digest)
			return after->files[i].path;
	}
	for (int i = 0; i < before->nfiles; i++)
	{
		if (find_file(after, &before->files[i]) == NULL)
			return before->files[i].path;
	}
	return NULL;
}

static void
clear_scan(QdbFileScan *scan)
{
	for (int i = 0; i < scan->nfiles; i++)
		free(scan->files[i].path);
	scan->nfiles = 0;
	scan->incomplete = false;
}

/* ---- the coordinator ---- */

static void
list_files(QdbFileScan *scan)
{
	clear_scan(scan);
	if (reloads)
		add_to_scan(scan, PG_AUTOCONF_FILENAME, QDB_FILE_CONFIG, false);
	for (int i = 0; i < lengthof(watched); i++)
	{
		const char *path = GetConfigOption(watched[i].parameter, false, false);

		if (path != NULL && path[0] != '\0' && (strncmp(watched[i].parameter, "ssl_", 4) == 0 ? EnableSSL : reloads))
			add_to_scan(scan, path, watched[i].kind, watched[i].directory);
	}
}

static void
start_scan(void)
{
	static bool reported_failure = false;
	QdbFileScan *scan = scans;
	sigset_t	all;
	sigset_t	before;
	int			error;

	while (scan == previous || scan == loaded)
		scan++;
	list_files(scan);

	/* The thread inherits the mask, and must not run the server's handlers. */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&thread, NULL, run_scan, scan);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (error == 0)
		running = scan;
	else if (!reported_failure)
		ereport(LOG, (errmsg("[cluster] could not start a thread to watch the configuration files: %s", strerror(error))));
	reported_failure = error != 0;
	since_us = qdb_now_us();
}

static void
reload_if_changed(QdbFileScan *scan)
{
	const char *changed = loaded != NULL ? compare_scans(loaded, scan) : NULL;

	if (loaded == NULL)
		ereport(LOG, (errmsg("[cluster] started watching the configuration files, reloading them once")));
	else if (changed != NULL)
		ereport(LOG, (errmsg("[cluster] file \"%s\" has changed, reloading the configuration", changed)));
	else
		return;
	if (scan->incomplete)
		ereport(LOG, (errmsg("[cluster] could not watch all configuration files"),
					  errdetail("There are more than %d files, or a file does not fit into memory.", MAX_FILES)));
	if (kill(PostmasterPid, SIGHUP) != 0)
		ereport(LOG, (errmsg("[cluster] could not signal the server to reload its configuration: %m")));
	loaded = scan;
}

static void
collect_scan(void)
{
	if (pthread_tryjoin_np(thread, NULL) != 0)
	{
		if (!reported_slow && qdb_now_us() - since_us > SLOW_SECONDS * INT64CONST(1000000))
		{
			ereport(LOG, (errmsg("[cluster] reading the configuration files has taken more than %d seconds", SLOW_SECONDS),
						  errdetail("Changes are not detected until the file system responds.")));
			reported_slow = true;
		}
		return;
	}
	if (previous != NULL && compare_scans(previous, running) == NULL)
	{
		if (reloads && qdb_reloads_changed_files)
			reload_if_changed(running);
		else if (!reloads)
		{
			/* The files may have changed before the first scan. */
			if (loaded == NULL || compare_scans(loaded, running) != NULL)
				qdb_try_own_files();
			loaded = running;
		}
	}
	previous = running;
	running = NULL;
	reported_slow = false;
	since_us = qdb_now_us();
}

int
qdb_file_watch_tick(void)
{
	int64		remaining_ms;

	if (running != NULL)
		collect_scan();

	/* A guest's files are watched by its host, which passes each reload on. */
	if ((!qdb_reloads_changed_files && !EnableSSL) || qdb_host_addresses != NULL)
	{
		previous = loaded = NULL;
		return INT_MAX;
	}
	if (running != NULL)
		return COLLECT_MS;
	if (reloads != qdb_reloads_changed_files)
		previous = loaded = NULL;
	reloads = qdb_reloads_changed_files;
	remaining_ms = INTERVAL_MS - (qdb_now_us() - since_us) / 1000;
	if (remaining_ms > 0)
		return (int) remaining_ms;
	start_scan();
	return COLLECT_MS;
}
