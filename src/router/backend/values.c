/*-------------------------------------------------------------------------
 *
 * values.c
 *		Record the sequence values, UUIDs and clock readings of a transaction, and reuse them in its
 *		replay.
 *
 * Without this, the replay of INSERT ... RETURNING id would always differ.  Built-in functions have no
 * hook, so the calls are redirected in the initialized expressions of a query.  The plan is not changed.
 * A call that is not found this way, such as one in a PL/pgSQL expression or in JIT-compiled code,
 * generates a new value.  That is correct too: the replay fails if the client has seen the old value.
 *
 * A sequence value belongs to this session on the next primary only if that primary has the WAL record
 * that reserved it.  Otherwise it will be given out again.  PostgreSQL does not even flush that record
 * before the next commit, so we wait until a quorum has it before the client can see the value.  One
 * record reserves 32 values.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/internal.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "commands/sequence.h"
#include "executor/execExpr.h"
#include "jit/jit.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "server/executor.h"
#include "storage/bufmgr.h"
#include "utils/acl.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/uuid.h"

#define MAX_VALUES_BYTES	(QDB_NOTE_MAX_BYTES / 2)	/* per request */
#define MAX_VALUES_ROWS		1000	/* of a VALUES list that is examined */
#define MAX_WAIT_US			INT64CONST(1000000)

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

StaticAssertDecl(sizeof(Generated) == 40, "a recorded value must not contain padding");

static StringInfoData recorded; /* in the current request */
static XLogRecPtr unsecured = InvalidXLogRecPtr;

/* The values of the request that is being replayed, from the first one not yet reused. */
static Generated *offered = NULL;
static int	noffered = 0;

/* The last sequence value that this transaction has reused. */
static Generated last_reused;

/* ---- the values of a request ---- */

static void
record(const Generated *value)
{
	if (!qdb_transaction_is_replayable() || recorded.len >= MAX_VALUES_BYTES)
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

QdbBytes
qdb_recorded_values(void)
{
	QdbBytes	values = {(const uint8 *) recorded.data, recorded.len};

	return values;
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
	recorded.len = noffered = 0;
	unsecured = InvalidXLogRecPtr;
}

/* ---- sequences ---- */

/* If the wait times out, a replay may fail.  A session that does not wait for commits does not wait here. */
void
qdb_secure_sequence_values(void)
{
	XLogRecPtr	lsn = unsecured;

	unsecured = InvalidXLogRecPtr;
	if (lsn != InvalidXLogRecPtr && synchronous_commit > SYNCHRONOUS_COMMIT_LOCAL_FLUSH)
		qdb_wait_for_quorum(lsn, MAX_WAIT_US);
}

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
		unsecured = Max(unsecured, value.lsn);
	}
	relation_close(relation, NoLock);
}

/* Takes the lock that nextval() takes.  A sequence that the transaction has created or restarted has another file now. */
static bool
is_still_reserved(const Generated *value, bool check_permissions)
{
	QdbCommitEnd reserved = {value->timeline, value->lsn};
	Relation	relation = relation_open(value->sequence, RowExclusiveLock);
	bool		same_file = relation->rd_rel->relfilenode == value->file;

	relation_close(relation, NoLock);
	return same_file && qdb_primary_has_position(&reserved) &&
		(!check_permissions || pg_class_aclcheck(value->sequence, GetUserId(), ACL_USAGE | ACL_UPDATE) == ACLCHECK_OK);
}

static int64
next_in_sequence(Oid sequence, bool check_permissions)
{
	Generated	value;

	if (take_offered(F_NEXTVAL, sequence, &value) && is_still_reserved(&value, check_permissions))
	{
		/* currval() and lastval() must not return an earlier value. */
		ResetSequenceCaches();
		last_reused = value;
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

/*
 * PostgreSQL's currval() or lastval() fails exactly if it has generated no value since we reused the last
 * one.  That one is then the answer, unless the call is about another sequence.
 */
static Datum
call_currval(PG_FUNCTION_ARGS)
{
	MemoryContext context = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	volatile Datum result = Int64GetDatum(last_reused.number);

	if (!qdb_has_reused_values() || IsInParallelMode())
		return fcinfo->flinfo->fn_addr(fcinfo);
	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(context);
	PG_TRY();
	{
		result = fcinfo->flinfo->fn_addr(fcinfo);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		ErrorData  *error;

		MemoryContextSwitchTo(context);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
		CurrentResourceOwner = owner;
		if (error->sqlerrcode != ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE)
			ReThrowError(error);
		if (PG_NARGS() > 0 && PG_GETARG_OID(0) != last_reused.sequence)
		{
			qdb_forbid_replay();
			ReThrowError(error);
		}
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
	CurrentResourceOwner = owner;
	return result;
}

bool
qdb_has_reused_values(void)
{
	return OidIsValid(last_reused.sequence);
}

void
qdb_forget_reused_values(void)
{
	last_reused.sequence = InvalidOid;
}

/* ---- UUIDs and the clock ---- */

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

/* A function in another language might also change the database, so its call cannot be skipped. */
static bool
is_uuid_generator(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Form_pg_proc proc;
	bool		generates;

	if (!HeapTupleIsValid(tuple))
		return false;
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	generates = proc->prorettype == UUIDOID && proc->provolatile == PROVOLATILE_VOLATILE &&
		(proc->prolang == INTERNALlanguageId || proc->prolang == ClanguageId);
	ReleaseSysCache(tuple);
	return generates;
}

/* ---- redirecting the calls ---- */

static void
redirect_call(ExprEvalStep *step)
{
	Oid			function = step->d.func.finfo->fn_oid;

	if (function == F_NEXTVAL)
		step->d.func.fn_addr = call_nextval;
	else if (function == F_CURRVAL || function == F_LASTVAL)
		step->d.func.fn_addr = call_currval;
	else if (function == F_CLOCK_TIMESTAMP || function == F_STATEMENT_TIMESTAMP)
		step->d.func.fn_addr = call_clock;
	else if (step->d.func.nargs == 0 && is_uuid_generator(function))
		step->d.func.fn_addr = call_uuid_generator;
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

static bool
redirect_in_plan(PlanState *plan, void *unused)
{
	if (plan->ps_ProjInfo != NULL)
		redirect_in_expression(&plan->ps_ProjInfo->pi_state);
	if (IsA(plan, ValuesScanState))
		redirect_in_rows((ValuesScanState *) plan);
	if (IsA(plan, ModifyTableState) && ((ModifyTableState *) plan)->mt_nrels > 0)
		redirect_in_merge((ModifyTableState *) plan);
	return planstate_tree_walker(plan, redirect_in_plan, NULL);
}

/* Called after ExecutorStart. */
void
qdb_redirect_generators(QueryDesc *query)
{
	MemoryContext context;

	if ((!qdb_transaction_is_replayable() && !qdb_has_reused_values()) || (query->estate->es_jit_flags & PGJIT_EXPR) != 0)
		return;
	context = MemoryContextSwitchTo(query->estate->es_query_cxt);
	(void) redirect_in_plan(query->planstate, NULL);
	MemoryContextSwitchTo(context);
}
