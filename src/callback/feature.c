/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Run quantadb.role_change_command when this node's role changes.
 *
 * Nothing waits for the command.  Nor is there a queue: one call runs at a time, and a call whose role is out of
 * date is terminated and followed by one with the current role.  A new coordinator knows nothing of earlier calls,
 * so it begins with one.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "utils/guc.h"
#include "utils/memutils.h"

#include "base/datadir/datadir.h"
#include "base/job.h"
#include "cluster/part.h"
#include "core/problems/list.h"

#define POLL_MS				50
#define FIRST_RETRY_US		INT64CONST(5000000)
#define MAX_DOUBLINGS		6
#define AWAIT_NAME_US		INT64CONST(5000000)

static char *command = NULL;
static int	timeout_ms = 30000;

static QdbJob job = {.exclusive = true,.captures = true};

/* The last call that was started. */
static struct
{
	const char *role;			/* NULL if there was none */
	char	   *command;
	int64		started_us;
	bool		lacked_name;	/* of the cluster */
	bool		superseded;
	bool		timed_out;
}			call;

/* Failures since the last success. */
static int	failures = 0;
static char failure[QDB_REASON_SIZE];
static int64 retry_us;

static void
define_settings(void)
{
	DefineCustomStringVariable("quantadb.role_change_command", "Sets the shell command that is run when this node's role changes.",
							   "The arguments on_role_change, the role, the cluster name and the node name are appended.",
							   &command, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
	DefineCustomIntVariable("quantadb.role_change_timeout", "Sets the time after which quantadb.role_change_command is stopped and counts as failed.",
							NULL, &timeout_ms, 30000, 100, 3600 * 1000, PGC_SIGHUP, GUC_UNIT_MS, NULL, NULL, NULL);
}

/*
 * NULL if there is nothing to tell.  That includes a server that was never seen as a member, because it may be a
 * restored copy on the machine of one.
 */
static const char *
current_role(void)
{
	if (command[strspn(command, " \t\r\n")] == '\0' || qdb_is_witness())
		return NULL;
	if (qdb_shared->member && !qdb_shared->removed)
		return qdb_may_write() ? "primary" : "replica";
	return qdb_shared->removed || call.role != NULL ? "none" : NULL;
}

static bool
lacks_name(const QdbState *state, const char *role)
{
	return state->cluster_name[0] == '\0' && strcmp(role, "none") != 0;
}

static bool
is_up_to_date(const char *role)
{
	return role != NULL && call.role != NULL && !call.superseded && strcmp(role, call.role) == 0 &&
		strcmp(command, call.command) == 0 && !(call.lacked_name && !lacks_name(qdb_co.state, role));
}

/* The output can have secrets, so only the log gets it. */
static void
note_failure(const char *why, const char *output)
{
	retry_us = qdb_co.now_us + (FIRST_RETRY_US << Min(failures, MAX_DOUBLINGS));
	failures = Min(failures + 1, MAX_DOUBLINGS);
	snprintf(failure, sizeof(failure), "role %s: %s", call.role, why);
	ereport(WARNING,
			(errmsg("[cluster] quantadb.role_change_command failed for %s", failure),
			 output[0] != '\0' ? errdetail_internal("Its output ends with: %s", output) : 0));
}

static void
start_call(const char *role)
{
	QdbState   *state = qdb_copy_state();
	const char *arguments[] = {"on_role_change", role, state->cluster_name, pstrdup(qdb_shared->identity.name), NULL};

	/* After a start, the state is empty until a majority is reachable.  A new member has no stored one either. */
	qdb_show_known(state);
	if (lacks_name(state, role) && qdb_co.now_us - qdb_co.started_us < AWAIT_NAME_US)
		return;
	call.lacked_name = lacks_name(state, role);
	if (call.command != NULL)
		pfree(call.command);
	call.command = MemoryContextStrdup(TopMemoryContext, command);
	call.role = role;
	call.started_us = qdb_co.now_us;
	call.superseded = call.timed_out = false;
	job.arguments = arguments;
	if (!qdb_start_job(&job, "quantadb callback", psprintf("%s \"$@\"", command)))
		note_failure(psprintf("could not start a process: %m"), "");
	job.arguments = NULL;
}

static void
watch_call(const char *role)
{
	int			status;

	if (!qdb_job_has_ended(&job, &status))
	{
		call.superseded = !is_up_to_date(role);
		call.timed_out |= qdb_co.now_us - call.started_us > timeout_ms * INT64CONST(1000);
		if (call.superseded || call.timed_out)
			qdb_stop_job(&job);
	}
	else if (call.superseded)
		ereport(LOG, (errmsg("[cluster] stopped the outdated call of quantadb.role_change_command for role %s", call.role)));
	else if (call.timed_out)
		note_failure("it did not finish within quantadb.role_change_timeout", job.output);
	else if (status != 0)
		note_failure(wait_result_to_str(status), job.output);
	else
	{
		failures = 0;
		ereport(LOG, (errmsg("[cluster] quantadb.role_change_command succeeded for role %s", call.role)));
	}
}

static int
poll_command(void)
{
	const char *role = current_role();

	if (job.supervisor != 0)
		watch_call(role);
	if (job.supervisor != 0)
		return POLL_MS;
	if (role == NULL)
	{
		call.role = NULL;
		failures = 0;
	}
	else if (!is_up_to_date(role) || (failures > 0 && qdb_co.now_us >= retry_us))
		start_call(role);
	return job.supervisor != 0 ? POLL_MS : INT_MAX;
}

static void
own_problems(QdbProblemList *list)
{
	if (failures > 0)
		qdb_add_problem(list, QDB_PROBLEM_ROLE_COMMAND_FAILED, qdb_co.self.member, failure,
						"quantadb.role_change_command has failed on node %s", qdb_co.self.name);
}

static const QdbCoordinatorPart coordinator_part = {.poll = poll_command};

const QdbFeature qdb_callback_feature = {
	.define_settings = define_settings,
	.coordinator = &coordinator_part,
	.own_problems = own_problems,
};
