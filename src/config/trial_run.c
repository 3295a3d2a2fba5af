/*-------------------------------------------------------------------------
 *
 * trial_run.c
 *		Run a trial start (trial.h) in the background.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/file_utils.h"
#include "lib/stringinfo.h"
#include "server/server.h"
#include "server/settings.h"
#include "storage/fd.h"

#include "base/datadir/control_file.h"
#include "base/datadir/file.h"
#include "config/config.h"
#include "base/job.h"
#include "base/settings/limit_change.h"
#include "config/trial.h"
#include "core/config/trial_output.h"

#define TIMEOUT_SECONDS	60
#define MAX_OUTPUT		(1024 * 1024)

static char scratch[MAXPGPATH]; /* empty if the job is to remove it */
static int	output_fd = -1;
static QdbJob job;
static int64 deadline_us;
static bool timed_out;
static char begin_error[QDB_REASON_SIZE];

static char *
in_scratch(const char *name)
{
	return psprintf("%s/%s", scratch, name);
}

static void
make_directory(const char *name)
{
	if (MakePGDirectory(in_scratch(name)) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create directory \"%s\": %m", in_scratch(name))));
}

/* Nothing here has to be durable, and the coordinator must not wait for the disk. */
static void
write_file(const char *path, const void *data, size_t length)
{
	if (!qdb_put_file(path, data, length, false, -1))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", path)));
}

/* The copy in shared memory can be in the middle of a change, so it gets its own checksum. */
static void
write_control_file(void)
{
	ControlFileData control;

	memcpy(&control, qdb_control_file(), sizeof(control));
	control.crc = qdb_control_checksum(&control);
	write_file(in_scratch("global/pg_control"), &control, sizeof(control));
}

/*
 * Files that come and go would disturb programs that copy the data directory, so
 * that is the last resort.  Backup programs skip names with this prefix.
 */
static void
choose_scratch(void)
{
	const char *temporary = getenv("TMPDIR");
	char	   *path = psprintf("%s/quantadb-trial-XXXXXX", temporary != NULL && is_absolute_path(temporary) ? temporary : "/tmp");

	if (mkdtemp(path) == NULL && mkdtemp(path = psprintf("%s/" QDB_DIR "/" PG_TEMP_FILE_PREFIX ".trial-XXXXXX", DataDir)) == NULL)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create directory \"%s\": %m", path)));
	strlcpy(scratch, path, sizeof(scratch));
}

static void
make_scratch(const char *automatic)
{
	const char *version = psprintf("%d\n", qdb_server_version() / 10000);

	if (automatic == NULL && (automatic = qdb_read_whole_file(PG_AUTOCONF_FILENAME, NULL)) == NULL && errno != ENOENT)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", PG_AUTOCONF_FILENAME)));
	choose_scratch();
	make_directory("base");		/* Citus creates a directory in it */
	make_directory("global");
	write_control_file();
	write_file(in_scratch("PG_VERSION"), version, strlen(version));
	if (automatic != NULL)
		write_file(in_scratch(PG_AUTOCONF_FILENAME), automatic, strlen(automatic));
	output_fd = open(in_scratch("output"), O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	if (output_fd < 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not create file \"%s\": %m", in_scratch("output"))));
}

static void
put_quoted(StringInfo command, const char *prefix, const char *text)
{
	appendStringInfo(command, " %s'", prefix);
	for (; *text != '\0'; text++)
	{
		if (*text == '\'')
			appendStringInfoString(command, "'\\'");
		appendStringInfoChar(command, *text);
	}
	appendStringInfoChar(command, '\'');
}

/* A restart releases the server's shared memory, but a trial runs beside it. */
static void
put_own_memory(StringInfo command)
{
	char	   *maps = qdb_read_whole_file("/proc/self/maps", NULL);
	char	   *save = NULL;

	if (maps == NULL)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"/proc/self/maps\": %m")));
	for (const char *line = strtok_r(maps, "\n", &save); line != NULL; line = strtok_r(NULL, "\n", &save))
	{
		unsigned long from;
		unsigned long to;

		if (sscanf(line, "%lx-%lx", &from, &to) == 2 && from <= (uintptr_t) qdb_shared && (uintptr_t) qdb_shared < to)
			appendStringInfo(command, " " QDB_TRIAL_MEMORY "=%lu " QDB_TRIAL_HUGE_MEMORY "=%lu",
							 to - from, strstr(line, "/anon_hugepage") != NULL ? to - from : 0);
	}
}

static void
put_options(StringInfo command)
{
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		if (settings[i]->source == PGC_S_ARGV)
			put_quoted(command, "-c ", psprintf("%s=%s", settings[i]->name, qdb_setting_text(settings[i], NULL)));
	}
	put_quoted(command, "-D ", scratch);
	put_quoted(command, "-c data_directory=", scratch);
	put_quoted(command, "-c config_file=", ConfigFileName);
	put_quoted(command, "-c hba_file=", HbaFileName);
	put_quoted(command, "-c ident_file=", IdentFileName);

	/* The server still checks the values that these override. */
	appendStringInfoString(command, " -c lc_messages=C -c log_line_prefix= -c log_error_verbosity=default -c log_min_messages=log");
}

/* The shell removes the directory, so that none is left if the coordinator is killed. */
static void
start_server(const char *automatic, const char *workers)
{
	StringInfoData command;

	make_scratch(automatic);
	initStringInfo(&command);
	put_quoted(&command, "scratch=", scratch);
	appendStringInfoString(&command, "; trap 'rm -rf \"$scratch\"' EXIT; trap 'exit 1' TERM; ");
	appendStringInfo(&command, QDB_TRIAL_WORKERS "=%s", workers);
	put_quoted(&command, QDB_TRIAL_DIRECTORY "=", DataDir);
	put_own_memory(&command);
	put_quoted(&command, "", my_exec_path);
	put_options(&command);
	appendStringInfoString(&command, " -C shared_memory_size >/dev/null 2>\"$scratch/output\"");
	if (!qdb_start_job(&job, "quantadb trial", command.data))
		ereport(ERROR, (errcode(ERRCODE_SYSTEM_ERROR), errmsg("could not start a process: %m")));
	scratch[0] = '\0';
}

void
qdb_begin_trial(const char *automatic, int workers)
{
	const char *error = qdb_catch_error(start_server, automatic, psprintf("%d", workers));

	strlcpy(begin_error, error != NULL ? error : "", sizeof(begin_error));
	if (scratch[0] != '\0' && !rmtree(scratch, true))
		ereport(LOG, (errmsg("[cluster] could not remove directory \"%s\"", scratch)));
	scratch[0] = '\0';
	deadline_us = qdb_now_us() + TIMEOUT_SECONDS * INT64CONST(1000000);
	timed_out = false;
}

static QdbTrialResult
judge_output(int status, char **why)
{
	char	   *output = palloc0(MAX_OUTPUT + 1);
	bool		readable = read(output_fd, output, MAX_OUTPUT) >= 0;
	char		message[1024];

	if (readable && status == 0 && strstr(output, QDB_TRIAL_PASSED) != NULL)
		return QDB_TRIAL_STARTS;
	if (readable && status == 0)
		*why = pstrdup("\"shared_preload_libraries\" does not load this release of quantadb");
	else if (readable && !timed_out && qdb_find_trial_error(output, message, sizeof(message)))
		*why = pstrdup(message);
	else
	{
		*why = timed_out ? psprintf("it took more than %d seconds", TIMEOUT_SECONDS) : wait_result_to_str(status);
		return QDB_TRIAL_UNKNOWN;
	}
	return QDB_TRIAL_FAILS;
}

QdbTrialResult
qdb_poll_trial(char **why)
{
	QdbTrialResult result = QDB_TRIAL_UNKNOWN;
	int			status;

	if (begin_error[0] != '\0')
		*why = pstrdup(begin_error);
	else if (qdb_job_has_ended(&job, &status))
		result = judge_output(status, why);
	else
	{
		if (!timed_out && qdb_now_us() > deadline_us)
		{
			timed_out = true;
			qdb_stop_job(&job);
		}
		return QDB_TRIAL_RUNNING;
	}
	if (output_fd >= 0)
		close(output_fd);
	output_fd = -1;
	return result;
}
