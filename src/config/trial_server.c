/*-------------------------------------------------------------------------
 *
 * trial_server.c
 *		The steps of a trial start (trial.h) that "postgres -C" leaves out.
 *
 * They run when that command has succeeded and is about to exit.  An error
 * there is fatal, as it is in a real start, and changes the exit status.
 *
 * Process: the postmaster of the trial.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <sys/sysinfo.h>
#include <unistd.h>

#include "libpq/hba.h"
#include "libpq/libpq.h"
#include "pgtime.h"
#include "postmaster/postmaster.h"
#include "postmaster/syslogger.h"
#include "server/settings.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/pg_shmem.h"

#include "base/datadir/file.h"
#include "config/trial.h"
#include "core/config/trial_output.h"

#define MEGABYTE	((uint64) 1024 * 1024)

static bool uses_ssl;
static int	configured_workers;

static uint64
number_from_member(const char *variable)
{
	const char *text = getenv(variable);

	return text != NULL ? strtoull(text, NULL, 10) : 0;
}

static void
enter_directory(const char *path)
{
	if (chdir(path) != 0)
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not change directory to \"%s\": %m", path)));
}

/* A command that does not support reloads may prompt a person, so it runs only in a real start. */
static bool
key_is_locked(void)
{
	const char *key = qdb_read_whole_file(ssl_key_file, NULL);

	return key != NULL && strstr(key, "ENCRYPTED") != NULL && !ssl_passphrase_command_supports_reload;
}

static void
load_authentication(void)
{
	EnableSSL = uses_ssl;
	if (EnableSSL && !key_is_locked())
		(void) secure_initialize(true);

	/* The reasons are logged, which "postgres -C" suppresses. */
	SetConfigOption("log_min_messages", "log", PGC_SUSET, PGC_S_OVERRIDE);
	if (!load_hba())
		ereport(FATAL, (errcode(ERRCODE_CONFIG_FILE_ERROR), errmsg("could not load \"%s\"", HbaFileName)));
	if (access(IdentFileName, F_OK) == 0 && !load_ident())
		ereport(FATAL, (errcode(ERRCODE_CONFIG_FILE_ERROR), errmsg("could not load \"%s\"", IdentFileName)));
}

/* The logging collector creates the last directory and the file.  A trial must leave neither behind. */
static void
check_log_file(void)
{
	pg_time_t	now = time(NULL);
	char		name[MAXPGPATH] = "";
	char	   *path;
	const char *needed;

	(void) pg_strftime(name, sizeof(name), Log_filename, pg_localtime(&now, log_timezone));
	needed = path = psprintf("%s/%s", Log_directory, name);
	if (access(path, F_OK) != 0 && errno == ENOENT)
	{
		char	   *parent = make_absolute_path(path);

		get_parent_directory(parent);
		if (access(parent, F_OK) != 0 && strchr(name, '/') == NULL)
			get_parent_directory(parent);
		needed = parent;
	}
	if (access(needed, W_OK) != 0)
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not open log file in \"%s\": %m", Log_directory)));
}

/* How much of the member's memory counts against a limit that the new server has to meet too? */
static uint64
memory_to_be_released(void)
{
	const char *overcommit = qdb_read_whole_file("/proc/sys/vm/overcommit_memory", NULL);

	if (huge_pages == HUGE_PAGES_ON)
		return shared_memory_type == SHMEM_TYPE_MMAP ? number_from_member(QDB_TRIAL_HUGE_MEMORY) : 0;
	return overcommit != NULL && overcommit[0] == '2' ? number_from_member(QDB_TRIAL_MEMORY) : 0;
}

/* The memory is not touched, so a kernel that overcommits would grant any amount. */
static void
allocate_memory(void)
{
	uint64		size = strtoull(GetConfigOption("shared_memory_size", false, false), NULL, 10) * MEGABYTE;
	uint64		released = memory_to_be_released();
	struct sysinfo machine;
	PGShmemHeader *header;

	if (sysinfo(&machine) == 0 && size / machine.mem_unit > (uint64) machine.totalram + machine.totalswap)
		ereport(FATAL,
				(errcode(ERRCODE_OUT_OF_MEMORY),
				 errmsg("%llu MB of shared memory exceed the machine's memory and swap space", (unsigned long long) (size / MEGABYTE))));

	/* The size was rounded up to megabytes. */
	if (size >= released + MEGABYTE)
		(void) PGSharedMemoryCreate(size - released, &header);
}

static void
finish_trial(int code, Datum arg)
{
	int			workers = (int) number_from_member(QDB_TRIAL_WORKERS);

	if (code != 0)
		return;

	/*
	 * Paths in the configuration are relative to the member's directory.  So
	 * is the name of the lock file, which an exit there must not remove.
	 */
	on_exit_reset();
	enter_directory(getenv(QDB_TRIAL_DIRECTORY));
	load_authentication();
	if (Logging_collector)
		check_log_file();
	enter_directory(DataDir);

	allocate_memory();
	set_max_safe_fds();
	if (configured_workers < workers)
		ereport(FATAL,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("\"max_worker_processes\" would be %d, but a member needs at least %d", configured_workers, workers)));
	if (fputs(QDB_TRIAL_PASSED, stderr) < 0 || fflush(stderr) != 0)
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not write the result of the trial: %m")));
}

bool
qdb_prepare_trial(void)
{
	if (getenv(QDB_TRIAL_DIRECTORY) == NULL)
		return false;
	configured_workers = max_worker_processes;

	/* The postmaster would look for the certificate in the scratch directory. */
	uses_ssl = EnableSSL;
	EnableSSL = false;
	before_shmem_exit(finish_trial, (Datum) 0);
	return true;
}
