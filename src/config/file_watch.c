/*-------------------------------------------------------------------------
 *
 * file_watch.c
 *		Reload the configuration when its files change (quantadb.watch_files).
 *
 * The files are scanned once per second, in a thread, so that a hung file
 * system cannot delay a heartbeat.  Polling works on network file systems and
 * behind any chain of symbolic links, which inotify does not.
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

#include <limits.h>
#include <pthread.h>
#include <signal.h>

#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "utils/guc.h"

#include "config/file_scan.h"
#include "config/steps.h"

#define INTERVAL_MS		1000	/* from the end of a scan to the next one */
#define COLLECT_MS		50
#define SLOW_SECONDS	5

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

bool		qdb_watch_files = false;
static bool reloads = false;	/* that setting as of the scans */

/* These point into scans[], or are NULL.  "previous" can equal "loaded". */
static QdbFileScan scans[3];
static QdbFileScan *running = NULL; /* belongs to the thread */
static QdbFileScan *previous = NULL;
static QdbFileScan *loaded = NULL;

static pthread_t thread;
static int64 since_us = 0;		/* when the last scan began or ended */
static bool reported_slow = false;

static void *
scan_thread(void *scan)
{
	qdb_run_scan(scan);
	return NULL;
}

static void
list_files(QdbFileScan *scan)
{
	qdb_clear_scan(scan);
	if (reloads)
		qdb_add_to_scan(scan, PG_AUTOCONF_FILENAME, QDB_FILE_CONFIG, false);
	for (int i = 0; i < lengthof(watched); i++)
	{
		const char *path = GetConfigOption(watched[i].parameter, false, false);

		if (path != NULL && path[0] != '\0' && (strncmp(watched[i].parameter, "ssl_", 4) == 0 ? EnableSSL : reloads))
			qdb_add_to_scan(scan, path, watched[i].kind, watched[i].directory);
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
	error = pthread_create(&thread, NULL, scan_thread, scan);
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
	const char *changed = loaded != NULL ? qdb_compare_scans(loaded, scan) : NULL;

	if (loaded == NULL)
		ereport(LOG, (errmsg("[cluster] started watching the configuration files, reloading them once")));
	else if (changed != NULL)
		ereport(LOG, (errmsg("[cluster] file \"%s\" has changed, reloading the configuration", changed)));
	else
		return;
	if (scan->incomplete)
		ereport(LOG, (errmsg("[cluster] could not watch all configuration files"),
					  errdetail("There are more than %d files, or a file does not fit into memory.", QDB_SCAN_MAX_FILES)));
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
	if (previous != NULL && qdb_compare_scans(previous, running) == NULL)
	{
		if (reloads && qdb_watch_files)
			reload_if_changed(running);
		else if (!reloads)
		{
			/* The files may have changed before the first scan. */
			if (loaded == NULL || qdb_compare_scans(loaded, running) != NULL)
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
	if ((!qdb_watch_files && !EnableSSL) || qdb_host_addresses != NULL)
	{
		previous = loaded = NULL;
		return INT_MAX;
	}
	if (running != NULL)
		return COLLECT_MS;
	if (reloads != qdb_watch_files)
		previous = loaded = NULL;
	reloads = qdb_watch_files;
	remaining_ms = INTERVAL_MS - (qdb_now_us() - since_us) / 1000;
	if (remaining_ms > 0)
		return (int) remaining_ms;
	start_scan();
	return COLLECT_MS;
}
