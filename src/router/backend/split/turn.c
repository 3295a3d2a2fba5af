/*-------------------------------------------------------------------------
 *
 * turn.c
 *		Bring a backend of a session with the route auto up to date when it gets its turn.
 *
 * A TURN note comes as an item of statements/supply.c, between two requests, and has no response.  An error would be
 * taken for the response to the next request, so each one ends the process.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "server/client.h"
#include "storage/proc.h"
#include "utils/backend_status.h"
#include "utils/inval.h"
#include "utils/timestamp.h"

#include "base/epoch_record.h"
#include "base/router/pool.h"
#include "base/wal/holdup.h"
#include "core/router/split.h"

/* The longest that a replica waits for replay. */
#define PATIENCE_US		INT64CONST(1000000)

/* For this long after a TURN note, the primary assumes that the router has readers on replicas. */
#define READERS_US		INT64CONST(1000000)

static const QdbNote nowhere = {.kind = QDB_NOTE_POSITION};

static XLogRecPtr sent_lsn = InvalidXLogRecPtr;
static TimeLineID floor_timeline = 0;
static bool misses_floor = false;	/* the wait for it was canceled */
static int64 has_readers_until_us = 0;
static bool shows_command = false;	/* replicas must replay all WAL of this
									 * request */
static bool has_lost_handler = true;	/* that of recall.c for cancel requests */

/* A wait for the commits before this position has ended early, by a timeout or a cancel request. */
static XLogRecPtr missed_lsn = InvalidXLogRecPtr;
static bool has_timed_out = false;

/* ---- on a replica ---- */

static void
abandon_block(void)
{
	if (!IsTransactionOrTransactionBlock())
		return;
	AbortOutOfAnyTransaction();
	qdb_report_transcript('I');
	qdb_become_idle();
	pgstat_report_activity(STATE_IDLE, NULL);
}

/*
 * This server's clock must also reach the time of the last commit.  Otherwise a row's time could be later than now().
 *
 * A canceled request must fail here, at its first query.  If it were left to the primary, the router would have to
 * fail its BEGIN too, and so end the session.
 */
static void
await_floor(QdbCommitEnd floor)
{
	QdbCommitEnd replayed;
	TimestampTz committed = 0;
	int64		behind_us;
	int64		began_us;

	floor_timeline = floor.timeline;
	for (;;)
	{
		replayed.lsn = GetXLogReplayRecPtr(&replayed.timeline);
		misses_floor = !qdb_has_reached(replayed, floor);
		if (!misses_floor && committed == 0)
			committed = GetLatestXTime();
		behind_us = Max(committed - GetCurrentTimestamp(), 0);
		misses_floor |= behind_us > 0;
		if (!misses_floor || qdb_has_kept_cancel())
			break;
		if (qdb_replay_wait_us + behind_us >= qdb_replay_patience_us(PATIENCE_US))
			qdb_give_up_reading();
		began_us = qdb_now_us();
		qdb_nap_between_requests();
		qdb_replay_wait_us += qdb_now_us() - began_us;
	}

	/* In a block, PostgreSQL would do this only when it takes a new lock. */
	if (IsTransactionState())
		AcceptInvalidationMessages();
}

static void
replace_settings(QdbBytes settings)
{
	StartTransactionCommand();
	qdb_lift_transaction_timeout();
	qdb_reset_settings();
	qdb_unpack_settings(settings, false);
	qdb_choose_read_level();
	CommitTransactionCommand();
}

/* ---- on the primary ---- */

/* After a cancel request or a timeout, statements fail before they read, and the router sends the position again. */
static void
await_commits(QdbCommitEnd shown)
{
	int64		deadline_us = StatementTimeout > 0 ? qdb_now_us() + StatementTimeout * INT64CONST(1000) : PG_INT64_MAX;

	missed_lsn = InvalidXLogRecPtr;
	if (shown.timeline != GetWALInsertionTimeLine())
		return;
	while (qdb_hides_commit_before(shown.lsn))
	{
		has_timed_out = qdb_now_us() >= deadline_us;
		if (has_timed_out || qdb_has_kept_cancel())
		{
			missed_lsn = shown.lsn;
			return;
		}
		qdb_nap_between_requests();
	}
}

/* This outlasts the request, because the router may already have sent the next one of a pipeline. */
static void
check_missed_commits(void)
{
	if (missed_lsn == InvalidXLogRecPtr)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_QUERY_CANCELED),
			 has_timed_out ? errmsg("canceling statement due to statement timeout") :
			 errmsg("canceling statement due to user request"),
			 errdetail("The session was waiting for a commit that a replica has already shown.")));
}

/* During a request here, the session has nothing on a replica. */
void
qdb_prepare_to_read(void)
{
	if (!qdb_session_splits || qdb_in_router_work)
		return;
	qdb_end_exposure();
	check_missed_commits();
	qdb_take_missing_locks();
}

/* A request such as BEGIN succeeds all the same, so the router needs to be told. */
static void
report_missed_commits(void)
{
	if (qdb_hides_commit_before(missed_lsn))
		qdb_put_note(NULL, &nowhere);
	else
		missed_lsn = InvalidXLogRecPtr;
}

/* The session's own commit, and those of others that it has seen, may not have waited for a quorum. */
static XLogRecPtr
visible_end(void)
{
	XLogRecPtr	end = qdb_last_unconfirmed_commit();
	XLogRecPtr	confirmed = pg_atomic_read_u64(&qdb_shared->quorum.lsn);

	/* Replay cannot reach a position within a record before the rest has been flushed (postgres.md 106). */
	if (confirmed % XLOG_BLCKSZ == 0 && confirmed > sent_lsn)
		XLogFlush(qdb_insert_end());
	if (end <= confirmed)
		return confirmed;

	/* All readers of the router would otherwise wait for the WAL writer. */
	if (qdb_now_us() < has_readers_until_us)
		XLogFlush(end);
	return end;
}

/* A block must not begin on a replica that lacks a lock which a command has been granted here. */
static QdbCommitEnd
position_for_router(void)
{
	XLogRecPtr	locks = qdb_end_of_announced_locks();
	QdbCommitEnd position = {GetWALInsertionTimeLine(), visible_end()};

	if (locks > position.lsn)
	{
		XLogFlush(locks);
		position.lsn = locks;
	}
	return position;
}

/* A replica gets only WAL that has been flushed. */
static void
take_turn_on_primary(const QdbTurn *turn)
{
	if (turn->kind == QDB_TURN_REST)
	{
		qdb_begin_rest(has_lost_handler);
		has_lost_handler = false;
		XLogFlush(qdb_last_unconfirmed_commit());
		return;
	}
	if (turn->kind == QDB_TURN_RESUME)
	{
		qdb_end_rest();
		qdb_give_way((char) turn->status, &turn->reading);
	}
	qdb_end_exposure();
	await_commits(turn->floor);
}

/* ---- on both ---- */

static void
take_turn(QdbBytes body)
{
	QdbNote		note;
	const QdbTurn *turn = &note.turn;

	if (!qdb_note_decode(body.data, body.length, &note) ||
		(note.kind != QDB_NOTE_TURN && (note.kind != QDB_NOTE_STAND_IN || qdb_is_reader)))
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
	qdb_in_router_work = true;
	if (!qdb_is_reader)
		has_readers_until_us = qdb_now_us() + READERS_US;
	if (note.kind == QDB_NOTE_TURN && turn->kind == QDB_TURN_RESUME)
		qdb_renew_supply(turn->drops_statements, turn->lacks_statements);
	qdb_begin_naps(note.kind == QDB_NOTE_TURN);
	if (note.kind == QDB_NOTE_STAND_IN)
		qdb_take_stand_in_note(&note.stand_in, position_for_router);
	else if (!qdb_is_reader)
		take_turn_on_primary(turn);
	else if (turn->kind == QDB_TURN_REST)
		abandon_block();
	else
	{
		await_floor(turn->floor);
		if (turn->settings.length > 0)
			replace_settings(turn->settings);
	}
	has_lost_handler |= qdb_end_naps();

	/* A canceled request reads nothing, so it need not wait before its query is analyzed either. */
	qdb_in_router_work = qdb_is_reader && qdb_has_kept_cancel();
	if (!qdb_is_reader)
		qdb_pass_on_signals();
}

static void
send_position(XLogRecPtr lsn)
{
	QdbNote		note = {.kind = QDB_NOTE_POSITION,.position = {GetWALInsertionTimeLine(), lsn}};

	sent_lsn = lsn;
	qdb_put_note(NULL, &note);
}

/* In a move, the previous backend has exited, so a quorum has a commit of the request in doubt. */
void
qdb_accept_split(void)
{
	if (!qdb_session_splits)
		return;
	qdb_expect_turns(take_turn);
	if (qdb_route_hello->epoch != 0)
	{
		XLogFlush(qdb_last_unconfirmed_commit());
		send_position(visible_end());
		qdb_accept_recalls();
	}
	else
	{
		qdb_become_reader();
		qdb_put_note(NULL, &nowhere);
	}
}

/* Other sessions notice an exclusive lock and the estimates of VACUUM without a commit. */
void
qdb_split_after_utility(NodeTag kind)
{
	shows_command |= kind == T_VacuumStmt ||
		(kind != T_TransactionStmt && (MyXactFlags & XACT_FLAGS_ACQUIREDACCESSEXCLUSIVELOCK) != 0);
}

static void
report_position(void)
{
	XLogRecPtr	lsn = position_for_router().lsn;
	XLogRecPtr	written = Max(XactLastRecEnd, XactLastCommitEnd);

	if (shows_command)
	{
		XLogFlush(written);
		lsn = Max(lsn, written);
		shows_command = false;
	}
	if (lsn > sent_lsn)
		send_position(lsn);
}

/* A REST note stops the idle timer, installs our handler, and flushes the commits that visible_end() has not. */
static bool
needs_rest(void)
{
	return IdleSessionTimeout > 0 || has_lost_handler || qdb_now_us() >= has_readers_until_us;
}

/* A router of release 0.5.0 would not tell the primary of a block, so a replica vouches for none. */
void
qdb_report_split(char status)
{
	if (qdb_is_reader)
		qdb_report_reading(status, status == 'T' && !qdb_router_follows ? 0 : floor_timeline);
	else
	{
		qdb_release_kept_locks();
		qdb_report_checks(status, needs_rest());
		report_position();
	}
	if (missed_lsn != InvalidXLogRecPtr)
		report_missed_commits();

	/* The router believes that we have its floor, so we vouch for no further response until it sends another. */
	if (misses_floor)
		floor_timeline = 0;
}
