/*-------------------------------------------------------------------------
 *
 * values.c
 *		Record the sequence values, UUIDs and clock readings of a transaction, and reuse them in its
 *		replay.
 *
 * Without this, the replay of INSERT ... RETURNING id would always differ.  Built-in functions have no
 * hook, so the calls are redirected in the initialized expressions of a query.  The plan is not changed.
 *
 * A call that is not found this way, such as one in a PL/pgSQL expression or in JIT-compiled code, generates
 * a new value in the replay.  If the value is returned or stored, the replay differs and fails, so old and new
 * values are never mixed.  nextval() also leaves its value in the session, and an advisory lock or a notification
 * is not a row.  Therefore every call of these must be found.  Calls of set_config() are redirected only to learn
 * after which requests the settings have to be compared.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/replay/replay.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_sequence.h"
#include "catalog/pg_type.h"
#include "commands/sequence.h"
#include "executor/execExpr.h"
#include "jit/jit.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "server/executor.h"
#include "server/handlers.h"
#include "server/session/state.h"
#include "storage/bufmgr.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/uuid.h"

#include "base/statement/functions.h"

#define MAX_VALUES_BYTES	(QDB_NOTE_MAX_BYTES / 2)	/* per request */
#define MAX_VALUES_ROWS		1000	/* of a VALUES list that is examined */

/* Only backends read this struct, and the members of a cluster have the same byte order. */
typedef struct Generated
{
	Oid			function;		/* InvalidOid once it has been reused */
	Oid			sequence;		/* this and the next three only for nextval */
	Oid			file;			/* changes if the sequence is restarted */
	TimeLineID	timeline;
	XLogRecPtr	lsn;			/* the value was reserved no later than this */
	union
	{
		int64		number;
		pg_uuid_t	uuid;
	};
} Generated;

StaticAssertDecl(sizeof(Generated) == QDB_GENERATED_SIZE, "a recorded value must not contain padding");

static StringInfoData recorded; /* in the current request */
static bool incomplete = false;
static int	nmissing = 0;		/* calls that must be found, and were not */
static bool has_calls = false;	/* the query that is starting has some */

/* The values of the request that is being replayed, from the first one not yet reused. */
static Generated *offered = NULL;
static int	noffered = 0;

/* This transaction has reused a sequence value, and currval() does not have it. */
static bool has_reused = false;

/* This request has set a parameter to a value that the client may not have chosen. */
static bool has_set = false;

/* The transaction's calls of set_config() that were not found, and so may run in any request. */
static int	nhidden_setters = 0;

/* ---- the values of a request ---- */

static void
record(const Generated *value)
{
	incomplete |= recorded.len >= MAX_VALUES_BYTES;
	if (!qdb_transaction_is_replayable() || incomplete)
		return;
	if (recorded.data == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		initStringInfo(&recorded);
		MemoryContextSwitchTo(context);
	}
	appendBinaryStringInfo(&recorded, (const char *) value, sizeof(*value));
}

/* Each value is returned at most once. */
static bool
take_offered(Oid function, Oid sequence, Generated *value)
{
	for (; noffered > 0 && !OidIsValid(offered->function); noffered--)
		offered++;
	for (int i = 0; i < noffered; i++)
	{
		if (offered[i].function != function || offered[i].sequence != sequence)
			continue;
		*value = offered[i];
		offered[i].function = InvalidOid;
		return true;
	}
	return false;
}

/* Returns why the request cannot be replayed, or NULL. */
const char *
qdb_recorded_values(QdbBytes *values)
{
	values->data = (const uint8 *) recorded.data;
	values->length = recorded.len;
	if (nmissing != 0)
		return "The transaction has called nextval(), pg_notify() or an advisory lock function outside a select list.";
	return incomplete ? "The transaction has generated too many values, or has used an unlogged sequence." : NULL;
}

/* The current memory context must last until qdb_reset_values. */
void
qdb_offer_values(QdbBytes values)
{
	noffered = values.length / sizeof(Generated);
	if (noffered > 0)
		offered = memcpy(palloc(values.length), values.data, values.length);
}

void
qdb_reset_values(void)
{
	recorded.len = noffered = nmissing = 0;
	incomplete = has_set = false;
}

/* ---- sequences ---- */

static void
record_sequence_value(Oid sequence, int64 number)
{
	Relation	relation = relation_open(sequence, NoLock);
	Generated	value = {F_NEXTVAL, sequence, relation->rd_rel->relfilenode, GetWALInsertionTimeLine(),.number = number};

	if (RelationIsPermanent(relation))
	{
		Buffer		buffer = ReadBuffer(relation, 0);

		LockBuffer(buffer, BUFFER_LOCK_SHARE);
		value.lsn = BufferGetLSNAtomic(buffer);
		UnlockReleaseBuffer(buffer);
		record(&value);
	}
	else
		incomplete = true;
	relation_close(relation, NoLock);
}

/*
 * PostgreSQL does not flush the WAL record that reserves a value, so this server may be about to give the value
 * out again.  No other session has drawn from the sequence here (window.c), and we advance it past the value.
 */
static bool
reserve_again(const Generated *value)
{
	HeapTuple	tuple = SearchSysCache1(SEQRELID, ObjectIdGetDatum(value->sequence));
	FormData_pg_sequence options;
	int64		drawn;

	if (!HeapTupleIsValid(tuple))
		return false;
	options = *(Form_pg_sequence) GETSTRUCT(tuple);
	ReleaseSysCache(tuple);
	if (options.seqcycle)
		return false;
	do
	{
		CHECK_FOR_INTERRUPTS();
		drawn = nextval_internal(value->sequence, false);
	} while (options.seqincrement > 0 ? drawn < value->number : drawn > value->number);
	return true;
}

/* Takes the lock that nextval() takes.  A sequence that has been restarted has another file. */
static bool
may_reuse(const Generated *value, bool check_permissions)
{
	QdbCommitEnd reserved = {value->timeline, value->lsn};
	Relation	relation = relation_open(value->sequence, RowExclusiveLock);
	bool		same_file = relation->rd_rel->relfilenode == value->file;

	relation_close(relation, NoLock);
	return same_file && (!check_permissions || pg_class_aclcheck(value->sequence, GetUserId(), ACL_USAGE | ACL_UPDATE) == ACLCHECK_OK) &&
		(qdb_primary_has_position(&reserved) || reserve_again(value));
}

static int64
next_in_sequence(Oid sequence, bool check_permissions)
{
	Generated	value;

	if (qdb_is_replaying())
	{
		if (!take_offered(F_NEXTVAL, sequence, &value) || !may_reuse(&value, check_permissions))
			qdb_forbid_replay("A sequence value could not be reused.");	/* does not return */
		if (!qdb_set_current_value(sequence, value.number))
		{
			has_reused = true;
			qdb_lose_all_values();
		}
		return value.number;
	}
	value.number = nextval_internal(sequence, check_permissions);
	if (qdb_transaction_is_replayable())
		record_sequence_value(sequence, value.number);
	return value.number;
}

static Datum
call_nextval(PG_FUNCTION_ARGS)
{
	PG_RETURN_INT64(next_in_sequence(PG_GETARG_OID(0), true));
}

static void
next_identity(ExprState *state, ExprEvalStep *step, ExprContext *context)
{
	int64		number = next_in_sequence((Oid) (uintptr_t) step->d.cparam.paramarg, false);
	Oid			type = step->d.cparam.paramtype;

	*step->resvalue = type == INT2OID ? Int16GetDatum((int16) number) : type == INT4OID ? Int32GetDatum((int32) number) : Int64GetDatum(number);
	*step->resnull = false;
}

/* Called before a function is executed. */
void
qdb_check_current_value(Oid function)
{
	if (has_reused && (function == F_CURRVAL || function == F_LASTVAL))
	{
		qdb_forbid_replay("The transaction has used a value of currval() or lastval() that was lost.");
		ereport(qdb_refusal_level(),
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("the current values of sequences were lost when the session moved to another server"),
				 errhint("Retry the transaction.")));
	}
}

void
qdb_forget_reused_values(void)
{
	has_reused = false;
	nhidden_setters = 0;
}

/* ---- settings and notifications ---- */

void
qdb_note_hidden_setting(void)
{
	has_set = true;
}

bool
qdb_has_hidden_settings(void)
{
	return has_set || nhidden_setters > 0;
}

static Datum
call_set_config(PG_FUNCTION_ARGS)
{
	qdb_note_hidden_setting();
	return fcinfo->flinfo->fn_addr(fcinfo);
}

static Datum
call_notify(PG_FUNCTION_ARGS)
{
	Datum		result = fcinfo->flinfo->fn_addr(fcinfo);

	qdb_digest_notification(PG_ARGISNULL(0) ? NULL : TextDatumGetCString(PG_GETARG_DATUM(0)),
							PG_ARGISNULL(1) ? NULL : TextDatumGetCString(PG_GETARG_DATUM(1)));
	return result;
}

/* ---- UUIDs, the clock and advisory locks ---- */

static Datum
call_uuid_generator(PG_FUNCTION_ARGS)
{
	Generated	value = {fcinfo->flinfo->fn_oid};
	Datum		result;

	if (take_offered(value.function, InvalidOid, &value))
		PG_RETURN_POINTER(memcpy(palloc(sizeof(value.uuid)), &value.uuid, sizeof(value.uuid)));
	result = fcinfo->flinfo->fn_addr(fcinfo);
	if (!fcinfo->isnull)
	{
		value.uuid = *DatumGetUUIDP(result);
		record(&value);
	}
	return result;
}

static Datum
call_clock(PG_FUNCTION_ARGS)
{
	Generated	value = {fcinfo->flinfo->fn_oid};

	if (!take_offered(value.function, InvalidOid, &value))
	{
		value.number = DatumGetInt64(fcinfo->flinfo->fn_addr(fcinfo));
		record(&value);
	}
	PG_RETURN_INT64(value.number);
}

/* The result of a lock function is void, or whether it got the lock. */
static Datum
call_lock(PG_FUNCTION_ARGS)
{
	Datum		result = fcinfo->flinfo->fn_addr(fcinfo);
	const int64 fields[] = {
		fcinfo->flinfo->fn_oid, PG_NARGS() == 1 ? PG_GETARG_INT64(0) : PG_GETARG_INT32(0), PG_NARGS() == 1 ? 0 : PG_GETARG_INT32(1), DatumGetBool(result)
	};

	qdb_digest_change(fields, sizeof(fields));
	return result;
}

/* A function in another language might also change the database, so its call cannot be skipped. */
static bool
is_uuid_generator(Oid function)
{
	QdbFunction class = qdb_classify_function(function);

	return class.result_type == UUIDOID && class.nargs == 0 && class.volatility == PROVOLATILE_VOLATILE &&
		(class.language == QDB_LANGUAGE_INTERNAL || class.language == QDB_LANGUAGE_C);
}

/* ---- redirecting the calls ---- */

/* Returns NULL if calls of the function are not redirected. */
static PGFunction
replacement(Oid function, bool may_generate_uuid)
{
	if (function == F_NEXTVAL)
		return call_nextval;
	if (function == F_CLOCK_TIMESTAMP || function == F_STATEMENT_TIMESTAMP)
		return call_clock;
	if (qdb_is_transaction_lock(function))
		return call_lock;
	if (function == F_SET_CONFIG)
		return call_set_config;
	if (function == F_PG_NOTIFY)
		return call_notify;
	return may_generate_uuid && is_uuid_generator(function) ? call_uuid_generator : NULL;
}

static void
count_missing(PGFunction call, int change)
{
	if (call == call_nextval || call == call_lock || call == call_notify)
		nmissing += change;
	else if (call == call_set_config)
		nhidden_setters += change;
}

/* Called when an expression with a call of the function is initialized.  Returns false if a replay cannot repeat it. */
bool
qdb_expect_call(Oid function)
{
	PGFunction	call = replacement(function, true);

	if (call == call_nextval)
		qdb_replay->will_write();
	count_missing(call, 1);
	has_calls = true;
	return call != NULL;
}

static void
redirect_call(ExprEvalStep *step)
{
	PGFunction	call = replacement(step->d.func.finfo->fn_oid, step->d.func.nargs == 0);

	if (call == NULL || step->d.func.fn_addr == call)
		return;
	step->d.func.fn_addr = call;
	count_missing(call, -1);
}

/*
 * Turns the step for an identity column into a callback.  The interpreter replaces each opcode with the
 * address of its code, so we let it translate an expression of our own.
 */
static void
redirect_identity(ExprEvalStep *step)
{
	ExprEvalStep steps[] = {{.opcode = EEOP_PARAM_CALLBACK}, {.opcode = QDB_EEOP_DONE}};
	ExprState	translated = {.type = T_ExprState,.steps = steps,.steps_len = lengthof(steps)};
	Oid			sequence = step->d.nextvalueexpr.seqid;
	Oid			type = step->d.nextvalueexpr.seqtypid;

	ExecReadyInterpretedExpr(&translated);
	step->opcode = steps[0].opcode;
	step->d.cparam.paramfunc = next_identity;
	step->d.cparam.paramarg = (void *) (uintptr_t) sequence;
	step->d.cparam.paramtype = type;
}

static void
redirect_in_expression(ExprState *state)
{
	for (int i = 0; i < state->steps_len; i++)
	{
		ExprEvalOp	opcode = ExecEvalStepOp(state, &state->steps[i]);

		if (opcode >= EEOP_FUNCEXPR && opcode <= EEOP_FUNCEXPR_STRICT_FUSAGE)
			redirect_call(&state->steps[i]);
		else if (opcode == EEOP_NEXTVALUEEXPR)
			redirect_identity(&state->steps[i]);
	}
}

/* The executor initializes a row of VALUES when it reaches it, unless that has been done already. */
static void
redirect_in_rows(ValuesScanState *scan)
{
	for (int i = 0; i < Min(scan->array_len, MAX_VALUES_ROWS); i++)
	{
		ListCell   *cell;

		if (scan->exprstatelists[i] == NIL && contain_mutable_functions((Node *) scan->exprlists[i]))
			scan->exprstatelists[i] = ExecInitExprList(scan->exprlists[i], &scan->ss.ps);
		foreach(cell, scan->exprstatelists[i])
		{
			redirect_in_expression(lfirst(cell));
		}
	}
}

static void
redirect_in_merge(ModifyTableState *modify)
{
	ListCell   *cell;

	foreach(cell, qdb_merge_insert_actions(modify->resultRelInfo))
	{
		ProjectionInfo *projection = lfirst_node(MergeActionState, cell)->mas_proj;

		if (projection != NULL)
			redirect_in_expression(&projection->pi_state);
	}
}

static void
redirect_in_returning(const ModifyTableState *modify)
{
	for (int i = 0; i < modify->mt_nrels; i++)
	{
		if (modify->resultRelInfo[i].ri_projectReturning != NULL)
			redirect_in_expression(&modify->resultRelInfo[i].ri_projectReturning->pi_state);
	}
}

static bool
redirect_in_plan(PlanState *plan, void *unused)
{
	if (plan->ps_ProjInfo != NULL)
		redirect_in_expression(&plan->ps_ProjInfo->pi_state);
	if (IsA(plan, ValuesScanState))
		redirect_in_rows((ValuesScanState *) plan);
	if (IsA(plan, ModifyTableState) && ((ModifyTableState *) plan)->mt_nrels > 0)
	{
		redirect_in_merge((ModifyTableState *) plan);
		redirect_in_returning((ModifyTableState *) plan);
	}
	return planstate_tree_walker(plan, redirect_in_plan, NULL);
}

/* Called after ExecutorStart.  No hook reports identity columns and VALUES lists, so every write is searched. */
void
qdb_redirect_calls(QueryDesc *query, bool writes)
{
	MemoryContext context;

	if ((!has_calls && !writes) || (query->estate->es_jit_flags & PGJIT_EXPR) != 0)
		return;
	context = MemoryContextSwitchTo(query->estate->es_query_cxt);
	(void) redirect_in_plan(query->planstate, NULL);
	has_calls = false;
	MemoryContextSwitchTo(context);
}
