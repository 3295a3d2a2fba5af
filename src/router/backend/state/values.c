/*-------------------------------------------------------------------------
 *
 * values.c
 *		The values of currval() and lastval() of a session that gives up its backend, or takes over a shared one.
 *
 * Restoring them takes a transaction and a lock, and few requests use them.  So a shared backend only holds them, until
 * a function is about to read them.  Cached values are restored at once, because no hook precedes every use of those.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/state.h"

#include "access/xact.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "server/client.h"
#include "server/session/state.h"

/* While this is set, PostgreSQL has only what nextval() has returned since the switch. */
static bool is_holding = false;
static StringInfoData held;
static Oid	held_last;

static void
restore_held(bool keeps_cache)
{
	qdb_unpack_sequence_values((const uint8 *) held.data, held.len, held_last, keeps_cache);
	is_holding = false;
}

void
qdb_adopt_values(QdbBytes values, Oid last, bool keeps_cache)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	if (held.data == NULL)
		initStringInfo(&held);
	MemoryContextSwitchTo(context);
	ResetSequenceCaches();
	resetStringInfo(&held);
	appendBinaryStringInfo(&held, (const char *) values.data, values.length);
	held_last = last;
	is_holding = true;
	if (!qdb_has_cached_values(values.data, values.length))
		return;
	StartTransactionCommand();
	qdb_lift_transaction_timeout();
	restore_held(keeps_cache);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

/* Called before a function is executed. */
void
qdb_provide_values(Oid function)
{
	if (is_holding && (function == F_CURRVAL || function == F_LASTVAL || function == F_SETVAL_REGCLASS_INT8 ||
					   function == F_SETVAL_REGCLASS_INT8_BOOL))
		restore_held(false);
}

/* Called after DISCARD SEQUENCES. */
void
qdb_discard_values(void)
{
	is_holding = false;
}

bool
qdb_values_may_have_changed(void)
{
	return (!is_holding && held.len > 0) || qdb_has_sequence_values();
}

/*
 * Uses a transaction of its own, and returns the code of its error, or 0.  The client's next request is waiting, so
 * this does not wait for locks.
 */
static int
find_last_sequence(uint32 *last)
{
	MemoryContext context = CurrentMemoryContext;
	uint32		interrupts_held = InterruptHoldoffCount;
	uint32		cancels_held = QueryCancelHoldoffCount;
	int			lock_timeout = LockTimeout;
	bool		exits = ExitOnAnyError;
	volatile int code = 0;

	StartTransactionCommand();
	XactIsoLevel = XACT_READ_COMMITTED;
	qdb_lift_transaction_timeout();
	PG_TRY();
	{
		ExitOnAnyError = false;
		QueryCancelHoldoffCount = 0;
		LockTimeout = 1;
		PushActiveSnapshot(GetTransactionSnapshot());
		*last = qdb_last_sequence();
		PopActiveSnapshot();
		CHECK_FOR_INTERRUPTS();
	}
	PG_CATCH();
	{
		code = geterrcode();
		MemoryContextSwitchTo(context);
		FlushErrorState();
	}
	PG_END_TRY();
	ExitOnAnyError = exits;
	LockTimeout = lock_timeout;
	InterruptHoldoffCount = interrupts_held;
	QueryCancelHoldoffCount = cancels_held;
	if (code == 0)
		CommitTransactionCommand();
	else
		AbortCurrentTransaction();
	MemoryContextSwitchTo(context);
	return code;
}

bool
qdb_describe_values(QdbParting *parting)
{
	List	   *drawn = qdb_list_drawn_sequences();
	StringInfoData packed;
	int			code = 0;

	initStringInfo(&packed);
	qdb_pack_sequence_values(&packed);
	if (is_holding)
		qdb_add_earlier_values(&packed, (const uint8 *) held.data, held.len);
	parting->sequences = (QdbBytes) {(const uint8 *) packed.data, packed.len};
	parting->last_sequence = InvalidOid;
	if (packed.len > QDB_NOTE_MAX_BYTES / 2)
	{
		parting->sequences.length = 0;
		return false;
	}
	if (is_holding && list_length(drawn) <= 1)
		parting->last_sequence = drawn != NIL ? linitial_oid(drawn) : held_last;
	else if (drawn != NIL)
		code = find_last_sequence(&parting->last_sequence);
	return code == 0 || code == ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE;
}
