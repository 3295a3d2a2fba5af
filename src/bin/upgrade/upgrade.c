/*-------------------------------------------------------------------------
 *
 * upgrade.c
 *		quantadb upgrade: this node's part in a major upgrade.
 *
 * The command runs on every data node.  The runs do not talk to each other:
 * each one reads the phase from its own server, and reports to it.  The cluster
 * decides (core/upgrade/upgrade.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>

#include "bin/upgrade/internal.h"

#define FIRST_TARGET		17	/* others are not tested */
#define LAST_TARGET			18
#define DEFAULT_PAUSE_MS	60000
#define POLL_MS				50
#define REQUEST_MS			30000
#define WORK_MS				3600000
#define UNREACHABLE_MS		120000

/* The two restarts and the election, which a rehearsal does not include. */
#define RESTART_MS			3000

/* Nor does it send the package to the other nodes.  This is 1 Gbit/s. */
#define BYTES_PER_MS		125000

/* The cluster's upgrade, as this node's server knows it. */
typedef struct View
{
	PGresult   *result;
	const char *phase;
	const char *reason;
	const char *obstacle;
	const char *awaited;		/* names of the nodes that are not ready */
	const char *witnesses;
	const char *state;
	QdbWalEnd	end;
	long long	attempt;
	unsigned	timeline;
	unsigned	checksum;
	bool		is_source;
	bool		has_package;
} View;

static View view;
static QdbUpgradeProgress progress;
static long long attempt = 0;	/* that a failure here has to abort */
static bool owns_files = false;
static bool switching = false;

static const QdbCliOption options[] = {
	{"to", 0, "VERSION", "the new major version of PostgreSQL"},
	{"check", 0, NULL, "only rehearse, and estimate the pause"},
	{"max-pause", 0, "SECONDS", "continue with the old version after this time (default: 60)"},
	{"new-bindir", 0, "DIR", "directory of the new version's programs"},
	{"pgdata", 'D', "DIR", "data directory; needed only if the server is down"},
	{"stop-command", 0, "COMMAND", "stops the old server (default: pg_ctl)"},
	{"start-command", 0, "COMMAND", "starts the server of version %v (default: pg_ctl)"},
	{"error-file", 0, "FILE", "also write errors and hints to this file"},
	{NULL}
};

static void
abort_attempt(const char *reason)
{
	if (qdb_cli_query(REQUEST_MS, "SELECT quantadb_upgrade_abort(name || ': ' || $1) FROM quantadb_get_upgrade() AS u (name)"
					  " WHERE is_local AND attempt = $2 AND phase <> 'aborted'", reason, qdb_format("%lld", attempt), QDB_CLI_END) != NULL)
		qdb_cli_hint("The upgrade is aborted, and the cluster continues with PostgreSQL %d.", qdb_local.major);
	else
	{
		(void) qdb_cli_report_failure();
		qdb_cli_hint("The upgrade could not be aborted. Run this command again.");
	}
}

static void
clean_up_after_failure(const char *message)
{
	if (attempt != 0)
		abort_attempt(message);
	if (switching)
		qdb_cli_hint("The upgrade is decided. The cluster accepts no writes until a majority of the voters"
					 " runs PostgreSQL %d. Remove the cause, and run this command again.", qdb_local.target);
	(void) qdb_warn_if_unmanaged();

	/* I22: the report of staged files may still decide the upgrade. */
	if (owns_files && progress.step == QDB_NOT_STAGED)
		qdb_remove_upgrade_files();
}

static void
note_interrupt(int number)
{
	qdb_interrupted = true;
}

static bool
is_phase(const char *phase)
{
	return strcmp(view.phase, phase) == 0;
}

static bool
is_decided(void)
{
	return is_phase("switching") || is_phase("done");
}

static const char *
column(const char *name)
{
	return PQgetvalue(view.result, 0, PQfnumber(view.result, name));
}

static void
take_view(PGresult *result)
{
	PQclear(view.result);
	view.result = result;
	view.phase = column("phase");
	view.reason = column("reason");
	view.obstacle = column("obstacle");
	view.awaited = column("awaited");
	view.witnesses = column("witnesses");
	view.state = column("state");
	view.end.lsn = column("end_lsn");
	view.end.timeline = strtoul(column("end_timeline"), NULL, 10);
	view.attempt = atoll(column("attempt"));
	view.timeline = strtoul(column("next_timeline"), NULL, 10);
	view.checksum = strtoul(column("checksum"), NULL, 10);
	view.is_source = column("is_source")[0] == 't';
	view.has_package = column("has_package")[0] == 't';
}

/* The server restarts during an upgrade, and then needs a moment to learn the state again. */
static void
look(void)
{
	int64_t		deadline = qdb_cli_now_ms() + UNREACHABLE_MS;

	for (;;)
	{
		PGresult   *result = qdb_cli_query(QDB_CLI_QUERY_MS,
										   "WITH u AS (SELECT * FROM quantadb_get_upgrade()) SELECT u.*, (SELECT state FROM quantadb_status()),"
										   " (SELECT string_agg(node, ', ') FROM u WHERE progress = 'awaited') AS awaited,"
										   " (SELECT string_agg(node, ', ') FROM u WHERE is_witness) AS witnesses,"
										   " EXISTS (SELECT FROM u WHERE progress = 'staged') AS has_package"
										   " FROM u WHERE is_local AND attempt >= $1", qdb_format("%lld", progress.attempt), QDB_CLI_END);

		qdb_check_interrupt();
		if (PQntuples(result) == 1)
		{
			take_view(result);
			return;
		}
		if (qdb_cli_now_ms() > deadline)
		{
			(void) qdb_require_result(result);
			qdb_upgrade_fail("Start a majority of the voters.", "this node does not know the current state of the cluster");
		}
		PQclear(result);
		qdb_cli_sleep(POLL_MS);
	}
}

static bool
is_aborted(void)
{
	return view.attempt > progress.attempt || is_phase("aborted");
}

/* Look again, and exit if the attempt has been aborted. */
static void
follow(int64_t delay_ms)
{
	qdb_cli_sleep(delay_ms);
	look();
	if (!is_aborted())
		return;
	attempt = 0;
	progress.step = QDB_NOT_STAGED;
	qdb_upgrade_fail(qdb_format("The cluster continues with PostgreSQL %d.", qdb_local.major), "the upgrade was aborted: %s",
					 view.attempt == progress.attempt && view.reason[0] != '\0' ? view.reason : "see quantadb_journal");
}

/* Returns whether the request succeeded.  A refusal is followed by a new look, because the phase may have changed. */
static bool
request(int64_t timeout_ms, const char *sql)
{
	PGresult   *result = qdb_cli_query(timeout_ms, sql, QDB_CLI_END);
	bool		succeeded = result != NULL && (PQntuples(result) == 0 || PQgetvalue(result, 0, 0)[0] != 'f');

	if (result == NULL && qdb_cli_was_refused())
	{
		char	   *phase = qdb_format("%s", view.phase);

		follow(0);
		if (is_phase(phase))
			(void) qdb_require_result(NULL);
	}
	PQclear(result);
	return succeeded;
}

static void
checkpoint(void)
{
	PQclear(qdb_require_result(qdb_cli_query(WORK_MS, "CHECKPOINT", QDB_CLI_END)));
}

static bool
has_commands(void)
{
	return qdb_cli_option("stop-command") != NULL;
}

/* Everything that the pause will do, on the live server.  Returns the pause to expect. */
static int64_t
rehearse(int64_t max_pause_ms)
{
	QdbNames	tables;
	int64_t		began;
	int64_t		pause_ms;

	if (view.obstacle[0] != '\0')
		qdb_upgrade_fail(NULL, "cannot upgrade the cluster because %s", view.obstacle);
	if (strcmp(view.state, "primary") != 0 && strcmp(view.state, "replica") != 0)
		qdb_upgrade_fail("See \"quantadb status\".", "this node is neither the primary nor a streaming replica");
	qdb_inspect_cluster();
	tables = qdb_inspect_databases();
	qdb_await_consumers(max_pause_ms);
	qdb_await_archiver(max_pause_ms);
	qdb_cli_say("Rehearsing the upgrade from PostgreSQL %d to %d on a copy of the catalogs.", qdb_local.major, qdb_local.target);
	qdb_prepare_new_cluster();
	checkpoint();
	began = qdb_cli_now_ms();
	qdb_convert_catalogs(&tables, NULL, view.timeline);
	qdb_write_package(&tables);
	qdb_stage_package();
	qdb_link_tables(true);
	qdb_sync_stage();
	qdb_check_new_configuration();
	pause_ms = qdb_cli_now_ms() - began + qdb_package_bytes() / BYTES_PER_MS + (has_commands() ? 2 : 1) * RESTART_MS;
	qdb_remove_stage();
	qdb_show_findings();
	qdb_cli_say("The rehearsal succeeded. Writes would pause for about %.0f s.", pause_ms / 1000.0);
	if (view.witnesses[0] != '\0' && !qdb_is_in_image())
		qdb_cli_say("Also run this command on the host of each witness: %s.", view.witnesses);
	return pause_ms;
}

static void
join_attempt(int64_t max_pause_ms)
{
	long long	number;

	look();
	number = view.attempt + (is_phase("none") || is_phase("aborted") || is_phase("done"));
	if (number > view.attempt || is_phase("preparing"))
	{
		const char *sql = qdb_format("SELECT quantadb_upgrade_ready(%lld::bigint, %d::int, %lld::int)",
									 number, qdb_local.target, (long long) max_pause_ms);

		PQclear(qdb_require_result(qdb_cli_query(REQUEST_MS, sql, QDB_CLI_END)));
	}
	attempt = progress.attempt = number;
}

/* The checkpoint shortens the two recoveries in the pause.  The rehearsal may have been long ago. */
static void
await_freeze(int64_t max_pause_ms)
{
	char	   *announced = "";

	for (follow(0); is_phase("preparing") || is_phase("draining"); follow(POLL_MS))
	{
		if (view.awaited[0] != '\0' && strcmp(view.awaited, announced) != 0)
			qdb_cli_say("Waiting for \"quantadb upgrade\" on %s.", announced = qdb_format("%s", view.awaited));
		if (is_phase("preparing") && view.awaited[0] == '\0' && strcmp(view.state, "primary") == 0)
		{
			if (view.obstacle[0] != '\0')
				qdb_upgrade_fail(NULL, "cannot upgrade the cluster because %s", view.obstacle);
			qdb_inspect_cluster();
			(void) qdb_inspect_databases();
			qdb_await_consumers(max_pause_ms);
			qdb_await_archiver(max_pause_ms);
			checkpoint();
			(void) request(REQUEST_MS, qdb_format("SELECT quantadb_upgrade_start(%lld::bigint)", attempt));
		}
	}
}

static void
flush_tables(void)
{
	while (!request(WORK_MS, qdb_format("SELECT quantadb_upgrade_flush(%lld::bigint)", progress.attempt)))
		follow(POLL_MS);
}

static void
obtain_package(void)
{
	if (view.is_source)
	{
		QdbNames	tables = qdb_inspect_databases();

		qdb_cli_say("Running pg_upgrade.");
		qdb_convert_catalogs(&tables, &view.end, view.timeline);
		qdb_write_package(&tables);
		progress.checksum = qdb_package_checksum();
		return;
	}
	qdb_cli_say("Waiting for the new catalogs.");
	while (!view.has_package || !request(WORK_MS, "SELECT quantadb_upgrade_fetch()"))
		follow(POLL_MS);
	progress.checksum = qdb_package_checksum();
	if (progress.checksum != view.checksum)
		qdb_upgrade_fail(NULL, "incorrect checksum in file \"%s\"", QDB_UPGRADE_PACKAGE);
}

/*
 * A frozen cluster has no primary to lose, and the upgrade can still be aborted.
 * The other nodes fetch the package only after its source has reported.
 */
static void
try_commands(void)
{
	const char *failure;

	qdb_cli_say("Trying the commands with PostgreSQL %d.", qdb_local.major);
	failure = qdb_try_server_control();
	look();
	if (failure != NULL)
		qdb_upgrade_fail("Correct --stop-command and --start-command. They run as this user, without a terminal.", "%s", failure);
	flush_tables();
}

static void
stage(void)
{
	qdb_cli_say("Writes are paused.");
	flush_tables();
	while (!request(WORK_MS, "SELECT quantadb_upgrade_receipts()"))
		follow(POLL_MS);
	obtain_package();
	follow(0);
	if (has_commands())
		try_commands();
	qdb_stage_package();
	qdb_compare_statuses();
	qdb_link_tables(false);
	qdb_sync_stage();

	/* The files may have been edited since the rehearsal. */
	qdb_check_new_configuration();
	progress.step = QDB_STAGED;
	qdb_store_progress(&progress);
}

/* Returns when the cluster has decided on the new version. */
static void
await_decision(void)
{
	bool		reported = false;

	for (follow(0); !is_decided(); follow(POLL_MS))
	{
		if (!reported && is_phase("frozen"))
			reported = request(REQUEST_MS, qdb_format("SELECT quantadb_upgrade_staged(%lld::bigint, %u::bigint)",
													  attempt, progress.checksum));
	}
	attempt = 0;
}

static QdbExit
finish(void)
{
	bool		announced = false;
	int64_t		began = qdb_cli_now_ms();

	switching = true;
	qdb_switch_files(&progress);
	if (!qdb_is_run_by_entrypoint())
	{
		qdb_cli_say("Starting PostgreSQL %d.", qdb_local.target);
		qdb_start_new_server();
	}
	else if (qdb_server_process(".") == 0)
		return QDB_EXIT_OK;
	for (look(); !is_phase("done") || (strcmp(view.state, "primary") != 0 && strcmp(view.state, "replica") != 0); look())
	{
		if (!announced && qdb_cli_now_ms() - began > REQUEST_MS)
		{
			qdb_cli_say("Waiting for a primary. A majority of the voters must run the new version; see \"quantadb status\".");
			announced = true;
		}
		qdb_cli_sleep(POLL_MS);
	}
	switching = false;
	qdb_remove_upgrade_files();
	qdb_cli_say("This node runs PostgreSQL %d, as %s.", qdb_local.target, strcmp(view.state, "primary") == 0 ? "the primary" : "a replica");
	if (qdb_is_run_by_entrypoint())
		return QDB_EXIT_OK;
	if (view.witnesses[0] != '\0')
		qdb_cli_say("Unless you already have, run this command on the host of each witness: %s.", view.witnesses);
	qdb_cli_say("Take a new base backup, update your extensions, and run \"vacuumdb --all --analyze-only\" on the primary.");
	return qdb_warn_if_unmanaged() ? QDB_EXIT_DEGRADED : QDB_EXIT_OK;
}

static void
parse_arguments(void)
{
	const char *target = qdb_cli_option("to");
	const char *error_file = qdb_cli_option("error-file");

	if (error_file != NULL && !qdb_cli_copy_errors(error_file))
	{
		qdb_cli_error("could not create file \"%s\": %s", error_file, strerror(errno));
		exit(QDB_EXIT_UNKNOWN);
	}
	qdb_local.max_pause_ms = qdb_cli_duration("max-pause", DEFAULT_PAUSE_MS);
	for (int major = FIRST_TARGET; major <= LAST_TARGET && target != NULL; major++)
	{
		if (strcmp(target, qdb_format("%d", major)) == 0)
			qdb_local.target = major;
	}
	if (qdb_local.target == 0)
	{
		qdb_cli_error("%s", target == NULL ? "option --to is required" : qdb_format("cannot upgrade to version \"%s\"", target));
		qdb_cli_hint("This version of QuantaDB supports --to %d and --to %d. Other versions have not been tested.", FIRST_TARGET, LAST_TARGET);
		exit(QDB_EXIT_UNKNOWN);
	}
	if ((qdb_cli_option("stop-command") == NULL) != (qdb_cli_option("start-command") == NULL))
	{
		qdb_cli_error("options --stop-command and --start-command must be used together");
		exit(QDB_EXIT_UNKNOWN);
	}
}

/* Queries must work without a primary, and take as long as they need. */
static void
set_up_process(void)
{
	struct sigaction action = {.sa_handler = note_interrupt,.sa_flags = SA_RESTART | SA_RESETHAND};
	const char *given = getenv("PGOPTIONS");

	setenv("PGOPTIONS", qdb_format("%s -c quantadb.read_consistency=eventual -c statement_timeout=0", given != NULL ? given : ""), 1);
	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);

	/* The loss of the terminal must not leave the cluster paused. */
	signal(SIGHUP, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
}

static void
take_lock(void)
{
	int			fd = open("quantadb/upgrade.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0640);

	if (fd < 0)
		qdb_fail_on_file("create file", "quantadb/upgrade.lock");
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		qdb_upgrade_fail(NULL, "\"quantadb upgrade\" is already running on this node");
}

/* From the rehearsal to the staged files.  Returns false for --check. */
static bool
prepare(int64_t max_pause_ms)
{
	bool		paused = is_phase("draining") || is_phase("frozen");
	bool		check = qdb_cli_option("check") != NULL;

	if (paused && check)
		qdb_upgrade_fail(NULL, "an upgrade is in progress");
	progress = (QdbUpgradeProgress)
	{
		QDB_NOT_STAGED
	};
	qdb_remove_upgrade_files();
	qdb_make_directory(QDB_UPGRADE_DIR);
	qdb_check_server_control();
	if (!paused)
	{
		int64_t		pause_ms = rehearse(max_pause_ms);

		if (check)
		{
			qdb_remove_upgrade_files();
			return false;
		}
		if (pause_ms > max_pause_ms)
			qdb_upgrade_fail(qdb_is_in_image() ? "Raise quantadb.upgrade_max_pause." : "Specify a greater --max-pause.",
							 "the pause would exceed %.1f s", max_pause_ms / 1000.0);
	}
	qdb_prepare_new_cluster();
	join_attempt(max_pause_ms);
	await_freeze(max_pause_ms);
	stage();
	return true;
}

static void
refuse_check(void)
{
	if (qdb_cli_option("check") != NULL)
		qdb_upgrade_fail("Run this command without --check.", "an earlier upgrade was interrupted on this node");
}

/* An earlier run has staged the files, and the configuration may have changed since. */
static void
resume(void)
{
	refuse_check();
	qdb_check_server_control();
	if (is_decided())
		return;
	attempt = progress.attempt;
	if (has_commands())
		try_commands();
	qdb_prepare_new_cluster();
	qdb_check_new_configuration();
}

static QdbExit
run_upgrade(int count, char **arguments)
{
	qdb_failure_cleanup = clean_up_after_failure;
	parse_arguments();
	set_up_process();
	qdb_find_new_programs();
	qdb_find_data_directory();
	take_lock();
	if (qdb_local.witness_host != NULL)
		return qdb_upgrade_witness();
	progress = qdb_read_progress();
	owns_files = true;
	if (progress.step > QDB_STAGED)
		refuse_check();
	if (progress.step > QDB_RETIRING || (progress.step == QDB_RETIRING && qdb_server_process(".") == 0))
		return finish();
	if (qdb_server_process(".") == 0)
		qdb_upgrade_fail("Start it with the version of PostgreSQL that it last ran, and run this command again.",
						 "the server in \"%s\" is not running", qdb_local.directory);
	qdb_inspect_server();
	if (qdb_local.major == qdb_local.target)
	{
		qdb_remove_upgrade_files();
		qdb_cli_say("This node already runs PostgreSQL %d.", qdb_local.target);
		return QDB_EXIT_OK;
	}
	look();
	if (progress.step == QDB_NOT_STAGED && is_decided() && atoi(column("target")) > qdb_local.major)
		qdb_upgrade_fail("Replace this member with a new server.", "the cluster was upgraded, but this node no longer has the staged files");
	if (progress.step != QDB_NOT_STAGED && !is_aborted())
		resume();
	else if (!prepare(qdb_local.max_pause_ms))
		return QDB_EXIT_OK;
	attempt = progress.attempt;
	await_decision();
	switching = true;
	qdb_cli_say("The upgrade is decided. Stopping PostgreSQL %d.", qdb_local.major);
	flush_tables();
	qdb_stop_old_server();
	return finish();
}

const QdbCliCommand qdb_cli_upgrade = {
	.name = "upgrade",
	.help = "upgrade to a new major version of PostgreSQL",
	.options = options,
	.run = run_upgrade
};
