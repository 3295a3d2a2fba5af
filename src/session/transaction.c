/*-------------------------------------------------------------------------
 *
 * transaction.c
 *		The callbacks at the end of a transaction: the fence and the steps of a commit, in their order.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"

#include "session/hooks.h"
#include "base/feature.h"
#include "base/router/pool.h"
#include "base/status.h"
#include "server/hooks.h"

static const QdbSessionCallbacks *callbacks = NULL; /* unless a feature has them */

/* Of the transaction that commits now, if it writes; else 0. */
static int64 commit_began_us = 0;

static void
end_transaction(bool committed)
{
	qdb_withdraw_commit(committed);
	qdb_settle_read_only(committed);
	qdb_forget_snapshot(qdb_enclosing_command == QDB_IN_CODE_COMMAND && qdb_message_has_waited());
	commit_began_us = 0;
	qdb_end_reads();
	if (qdb_watches_catalog)
		qdb_expect_statement();
	qdb_forget_sequences();
}

static void
on_transaction(XactEvent event, void *arg)
{
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
		case XACT_EVENT_PRE_PREPARE:
			qdb_note_login_commit();
			qdb_check_commit_while_bootstrapping();
			if (qdb_shared != NULL && !qdb_shared->member)
				qdb_check_commit_while_joining();
			if (qdb_shared == NULL || !qdb_shared->member)
				return;
			commit_began_us = TransactionIdIsValid(GetTopTransactionIdIfAny()) ? qdb_now_us() : 0;
			CHECK_FOR_INTERRUPTS();
			qdb_check_commit();
			qdb_check_collations_of_apply();
			if (callbacks != NULL)
				callbacks->before_commit();
			break;
		case XACT_EVENT_COMMIT:
			qdb_release_signals();
			if (commit_began_us != 0)
				qdb_observe(&qdb_shared->counters.commits, qdb_now_us() - commit_began_us);
			end_transaction(true);
			if (callbacks != NULL)
				callbacks->after_commit();
			break;
		case XACT_EVENT_PREPARE:
		case XACT_EVENT_ABORT:
			if (callbacks != NULL)
				callbacks->after_prepare_or_abort();
			qdb_release_signals();
			end_transaction(event == XACT_EVENT_PREPARE);
			if (event == XACT_EVENT_ABORT)
				qdb_flush_abort();
			break;
		default:
			break;				/* parallel workers wait for no quorum */
	}
}

/*
 * PostgreSQL would empty and drop temporary tables after the last callback (postgres.md 148).  It can wait for a lock
 * there, which must neither ignore a cancel request nor follow the announcement of the commit.  Without the flag, it
 * finds no more work.
 */
static void
run_on_commit_actions(void)
{
	/* Citus may just have committed on a worker. */
	if (callbacks != NULL)
		qdb_hold_signals();
	PreCommit_on_commit_actions();
	MyXactFlags &= ~XACT_FLAGS_ACCESSEDTEMPNAMESPACE;
}

/*
 * Runs after the callbacks of all other libraries.  Citus prepares on its workers in its callback, which
 * must remain cancelable, and only there assigns the xid of its decision.
 */
static void
before_commit_record(XactEvent event, void *arg)
{
	if (callbacks != NULL)
		callbacks->after_callbacks(event);
	if ((event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE) || qdb_shared == NULL || !qdb_shared->member)
		return;
	if ((MyXactFlags & XACT_FLAGS_ACQUIREDACCESSEXCLUSIVELOCK) != 0)
		qdb_log_exclusive_locks();
	if (commit_began_us == 0 && TransactionIdIsValid(GetTopTransactionIdIfAny()))
	{
		commit_began_us = qdb_now_us();
		qdb_check_commit();
	}
	if (event == XACT_EVENT_PRE_COMMIT)
		run_on_commit_actions();
	/* Later steps can still assign an xid (NOTIFY), so always hold. */
	qdb_hold_signals();
	if (event == XACT_EVENT_PRE_COMMIT)
		qdb_wait_for_sequences();
	if (event == XACT_EVENT_PRE_COMMIT && commit_began_us != 0)
		qdb_announce_commit();
	/* Replicas shall say at once what they have applied. */
	if (synchronous_commit == SYNCHRONOUS_COMMIT_REMOTE_APPLY)
		pg_atomic_write_u64(&qdb_shared->replay.wanted_us, (uint64) qdb_now_us());
}

void
qdb_watch_transactions(const QdbSessionCallbacks *of_feature)
{
	callbacks = of_feature;
	qdb_add_transaction_callback(QDB_LAYER_SESSION, on_transaction);
	qdb_register_last_callback(before_commit_record);
}
