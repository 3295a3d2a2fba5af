/*-------------------------------------------------------------------------
 *
 * transfer.c
 *		Carry a session's LISTEN channels and advisory locks over a switchover.
 *
 * The old backend delays its LEAVE note until the switchover is irrevocable.  It then sends its last
 * notifications and a CARRY note, and keeps its locks until the server restarts.  The new backend
 * listens and locks again, and ends the session unless barrier.c confirms that no other session
 * could notify or lock first.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/carry/carry.h"

#include "access/xact.h"
#include "commands/async.h"
#include "executor/executor.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "server/process.h"
#include "storage/ipc.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"

static QdbNote leave_note;

/* ---- old primary ---- */

/* Appends the names as null-terminated strings. */
static void
pack_channels(StringInfo packed)
{
	LOCAL_FCINFO(call, 0);
	ReturnSetInfo rows = {.type = T_ReturnSetInfo,.econtext = CreateStandaloneExprContext(),.allowedModes = SFRM_ValuePerCall};
	FmgrInfo	function;

	fmgr_info(F_PG_LISTENING_CHANNELS, &function);
	InitFunctionCallInfoData(*call, &function, 0, InvalidOid, NULL, (Node *) &rows);
	for (;;)
	{
		Datum		name = FunctionCallInvoke(call);

		if (rows.isDone != ExprMultipleResult)
			break;
		appendStringInfoString(packed, TextDatumGetCString(name));
		appendStringInfoChar(packed, '\0');
	}
	FreeExprContext(rows.econtext, true);
}

/* Returns copies of this backend's entries for advisory locks in the shared lock table. */
static List *
list_advisory_locks(void)
{
	List	   *locks = NIL;

	for (int i = 0; i < NUM_LOCK_PARTITIONS; i++)
	{
		QdbSharedLink *link = NULL;
		PROCLOCK   *held;

		LWLockAcquire(LockHashPartitionLockByIndex(i), LW_SHARED);
		while ((held = qdb_shared_list_next(&MyProc->myProcLocks[i], link, PROCLOCK, procLink)) != NULL)
		{
			for (LOCKMODE mode = 1; mode <= MaxLockMode; mode++)
			{
				if (held->tag.myLock->tag.locktag_type == LOCKTAG_ADVISORY && (held->holdMask & LOCKBIT_ON(mode)) != 0)
				{
					LOCALLOCKTAG *lock = palloc(sizeof(LOCALLOCKTAG));

					lock->lock = held->tag.myLock->tag;
					lock->mode = mode;
					locks = lappend(locks, lock);
				}
			}
			link = &held->procLink;
		}
		LWLockRelease(LockHashPartitionLockByIndex(i));
	}
	return locks;
}

/*
 * Appends the key, mode and count of each lock.  Must be called outside a transaction, when all locks
 * belong to the session.  PostgreSQL reveals the count only to a caller that acquires the lock again.
 */
static void
pack_locks(StringInfo packed)
{
	ListCell   *cell;

	foreach(cell, list_advisory_locks())
	{
		const LOCALLOCKTAG *lock = lfirst(cell);
		LOCALLOCK  *local;

		if (qdb_try_session_lock(&lock->lock, lock->mode, &local) == LOCKACQUIRE_NOT_AVAIL)
			elog(ERROR, "could not acquire an advisory lock that the session holds");
		pq_sendint32(packed, lock->lock.locktag_field2);
		pq_sendint32(packed, lock->lock.locktag_field3);
		pq_sendint16(packed, lock->lock.locktag_field4);
		pq_sendbyte(packed, lock->mode);
		pq_sendint64(packed, local->nLocks - 1);
		(void) LockRelease(&lock->lock, lock->mode, true);
	}
}

/* Returns false if the session cannot be carried. */
static bool
send_carry_note(void)
{
	QdbNote		note = {.kind = QDB_NOTE_CARRY,.carry = {.epoch = qdb_route_hello->epoch,.pins = qdb_pins_to_carry()}};
	StringInfoData channels;
	StringInfoData locks;

	initStringInfo(&channels);
	initStringInfo(&locks);
	if (note.carry.pins & QDB_PIN_LISTEN)
	{
		if (!qdb_notifications_are_sealed())
			return false;
		pack_channels(&channels);
		notifyInterruptPending = true;
		ProcessNotifyInterrupt(false);
	}
	if (note.carry.pins & QDB_PIN_LOCK)
		pack_locks(&locks);
	if (channels.len + locks.len > QDB_NOTE_MAX_BYTES / 2)
		return false;
	note.carry.channels.data = (uint8 *) channels.data;
	note.carry.channels.length = channels.len;
	note.carry.locks.data = (uint8 *) locks.data;
	note.carry.locks.length = locks.len;
	qdb_put_note(NULL, &note);
	return true;
}

/*
 * A before_shmem_exit callback.  It is registered last, so it runs before PostgreSQL stops listening
 * and releases the session's locks.
 */
static void
depart(int code, Datum arg)
{
	bool		carried;

	AbortOutOfAnyTransaction();
	carried = qdb_await_departure() && send_carry_note();
	qdb_put_note(NULL, &leave_note);
	qdb_discard_output();
	if (pq_flush() != 0 || !carried)
		return;
	qdb_mark_departed();

	/* The demotion must not wait for this process as it does for sessions. */
	MyProc->roleId = InvalidOid;
	qdb_await_demotion();
}

/*
 * Called within error reporting, when the session must leave this server.  If this returns true, the
 * backend exits, and sends the note then.
 */
bool
qdb_defer_leave(const QdbNote *leave)
{
	if (proc_exit_inprogress || qdb_pins_to_carry() == 0 || !qdb_session_is_carried() || !qdb_switchover_may_carry())
		return false;
	leave_note = *leave;
	before_shmem_exit(depart, 0);
	ProcDiePending = InterruptPending = true;
	SetLatch(MyLatch);
	return true;
}

/* ---- new primary ---- */

pg_noreturn static void
refuse_carry(uint16 pins, const char *why)
{
	ereport(FATAL, (errcode(ERRCODE_CONNECTION_FAILURE),
					errmsg("could not move the session to another server because it has %s", qdb_pin_text(pins)),
					errdetail("%s", why), errhint("Reconnect and re-create the session state.")));
	pg_unreachable();
}

static void
check_in_time(const QdbNote *note)
{
	if (!qdb_expects_carried(note->carry.epoch))
		refuse_carry(note->carry.pins, "The session did not reach the new primary in time.");
}

static void
unpack_locks(QdbBytes bytes)
{
	StringInfoData packed = {.data = (char *) unconstify(uint8 *, bytes.data),.len = bytes.length};

	while (packed.cursor < packed.len)
	{
		uint32		key1 = pq_getmsgint(&packed, 4);
		uint32		key2 = pq_getmsgint(&packed, 4);
		uint16		kind = pq_getmsgint(&packed, 2);
		LOCKMODE	mode = pq_getmsgbyte(&packed);
		LOCKTAG		tag;

		SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, key1, key2, kind);
		for (int64 count = pq_getmsgint64(&packed); count > 0; count--)
		{
			if (LockAcquire(&tag, mode, true, true) == LOCKACQUIRE_NOT_AVAIL)
				refuse_carry(QDB_PIN_LOCK, "Another session holds the lock on the new primary.");
		}
	}
}

/* Must be called outside a transaction. */
void
qdb_restore_carried(const QdbNote *note)
{
	QdbBytes	channels = note->carry.channels;
	const char *channel;

	check_in_time(note);
	StartTransactionCommand();
	unpack_locks(note->carry.locks);
	while ((channel = qdb_take_string(&channels)) != NULL)
		Async_Listen(channel);
	CommitTransactionCommand();
	check_in_time(note);
	qdb_restore_pins(note->carry.pins);
	qdb_count_arrival();
}
