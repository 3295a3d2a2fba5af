/*-------------------------------------------------------------------------
 *
 * signal.c
 *		Make pg_cancel_backend() and pg_terminate_backend() reach a session that has moved.
 *
 * Some drivers cancel a statement from a second connection, using the process ID that the first one
 * got at login.  Built-in functions have no hook, so the call is redirected in the initialized
 * expression.  Only queries without FROM are changed, because an ID from pg_stat_activity needs no
 * translation.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include "executor/execExpr.h"
#include "miscadmin.h"
#include "server/executor.h"
#include "storage/procarray.h"

static void
translate_pid(FunctionCallInfo fcinfo)
{
	pid_t		given = PG_GETARG_INT32(0);
	pid_t		moved;
	int			matches;

	if (given == MyProcPid || (matches = qdb_find_moved_session(given, &moved)) == 0)
		return;
	if (matches > 1 || (moved != given && BackendPidGetProc(given) != NULL))
		ereport(ERROR, (errcode(ERRCODE_AMBIGUOUS_PARAMETER),
						errmsg("process ID %d is ambiguous", (int) given),
						errdetail("A session had this process ID before it moved to this server, and another session has the same ID."),
						errhint("Select the process from pg_stat_activity in the query that calls the function.")));
	fcinfo->args[0].value = Int32GetDatum(moved);
}

/* A constant argument is initialized only once, so restore it after the call. */
static Datum
signal_session(PG_FUNCTION_ARGS)
{
	Datum		given = PG_GETARG_DATUM(0);
	Datum		result;

	translate_pid(fcinfo);
	result = fcinfo->flinfo->fn_addr(fcinfo);
	fcinfo->args[0].value = given;
	return result;
}

bool
qdb_is_signal_function(Oid function)
{
	return function == F_PG_CANCEL_BACKEND || function == F_PG_TERMINATE_BACKEND;
}

/* Called after ExecutorStart for a query that calls one of these functions. */
void
qdb_redirect_signals(PlanState *plan)
{
	ExprState  *state;

	if (!IsA(plan, ResultState) || outerPlanState(plan) != NULL || plan->ps_ProjInfo == NULL)
		return;
	state = &plan->ps_ProjInfo->pi_state;
	for (int i = 0; i < state->steps_len; i++)
	{
		ExprEvalStep *step = &state->steps[i];

		if (qdb_is_strict_call(ExecEvalStepOp(state, step)) && qdb_is_signal_function(step->d.func.finfo->fn_oid))
			step->d.func.fn_addr = signal_session;
	}
}
