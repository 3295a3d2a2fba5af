/*-------------------------------------------------------------------------
 *
 * hooks.h
 *		The server's hooks that have several subscribers, and the order of those.
 *
 * Only hooks.c assigns these hooks.  A subscriber names its layer, and receives the function to call next.
 * The server calls the outermost layer.  The order in which subscribers register has no effect.
 *
 * A hook with one subscriber is assigned by that subscriber.  docs/internals/postgres.md lists all owners.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_HOOKS_H
#define QDB_SERVER_HOOKS_H

#include "access/xact.h"
#include "access/xlog_internal.h"
#include "catalog/objectaccess.h"
#include "executor/executor.h"
#include "fmgr.h"
#include "libpq/auth.h"
#include "libpq/libpq.h"
#include "optimizer/planner.h"
#include "parser/analyze.h"
#include "replication/walreceiver.h"
#include "tcop/utility.h"

/*
 * Outermost first.  Executor and utility hooks and transaction callbacks begin their work in this order.  Most
 * other subscribers call the next one first, and so do their work in the reverse order.
 */
typedef enum QdbLayer
{
	/* These two register during a login, and so enclose all preloaded libraries. */
	QDB_LAYER_SHARED_BACKEND,
	QDB_LAYER_ROUTED_SESSION,

	/* Libraries that are preloaded after QuantaDB come here. */

	/* Masks a message before any other log hook can copy it. */
	QDB_LAYER_SECRETS,

	/* Checks the router before a login can wait for an election. */
	QDB_LAYER_ROUTER,

	/* Decodes a change only after the quorum wait has returned. */
	QDB_LAYER_TABLEAM,

	/* Holds a transaction back before the fence looks at it. */
	QDB_LAYER_UNLOGGED,

	/* Slows a writer before the fence looks at it, and before the time of its commit is taken. */
	QDB_LAYER_BACKLOG,

	/* The fence.  What it refuses must reach neither Citus nor the window. */
	QDB_LAYER_SESSION,

	/* Copies a query before Citus can change it. */
	QDB_LAYER_INDEXES,
	QDB_LAYER_SLEEP,
	QDB_LAYER_NONTRANSACTIONAL,
	QDB_LAYER_CITUS,

	/* Holds a statement back before Citus can send it to a worker. */
	QDB_LAYER_REPLAY_WINDOW,
	QDB_LAYER_RECALL,
	QDB_LAYER_SLOT_ANNOUNCEMENTS,
	QDB_LAYER_STANDBY_WAIT,
	QDB_LAYER_SLOT_QUORUM_WAIT,
	QDB_LAYER_PEER_SUBSCRIPTIONS,
	QDB_LAYER_SHARED_DDL,
	QDB_LAYER_SLOT_REPORTS,

	/* Sees a commit only when it has passed the fence.  In redo, it only observes. */
	QDB_LAYER_STATISTICS,

	/* Ends a walreceiver that would wait forever.  Its log hook may not return, so it runs last. */
	QDB_LAYER_HALT,

	/* Passes nothing on for a member's stream, so it has to be the last. */
	QDB_LAYER_RECEIVER,

	/* Waits before any part of the record is replayed. */
	QDB_LAYER_ORIGIN_WAIT,

	/* Holds a login back before the session reads a table.  In redo, it only observes. */
	QDB_LAYER_SHORT_FILES,

	/* Changes the visibility map after a row lock has been replayed. */
	QDB_LAYER_FROZEN_BITS,

	/* Waits for a restartpoint when all others have seen the checkpoint record. */
	QDB_LAYER_DATABASE_COPY,

	/* Only observes checkpoint records. */
	QDB_LAYER_PAGE_IMAGES,

	/* Corrects the images of a record before they are restored.  Its log hook only observes. */
	QDB_LAYER_COMMIT_STATUS,

	/* The other wrappers of redo.  No two of them wrap the same callback. */
	QDB_LAYER_RECOVERY,

	/* Extends a file when repair/overwrite.c has seen its old length. */
	QDB_LAYER_REPLAY_SPEED,

	/* The order of these log hooks does not matter. */
	QDB_LAYER_PAGE_REPAIR,
	QDB_LAYER_FAILURE_WATCH,
	QDB_LAYER_FULL_DISK,

	/* Copies a message before a witness marks it.  The sessions of a witness's host use the second layer too. */
	QDB_LAYER_REPORT,
	QDB_LAYER_GUEST,

	/* Then come the libraries that are preloaded earlier, such as Citus. */
	QDB_NUM_LAYERS
} QdbLayer;

/* These set *next to the server's standard function if there is no other subscriber. */
extern void qdb_wrap_executor_start(QdbLayer layer, ExecutorStart_hook_type own, ExecutorStart_hook_type *next);
extern void qdb_wrap_executor_run(QdbLayer layer, ExecutorRun_hook_type own, ExecutorRun_hook_type *next);
extern void qdb_wrap_utility(QdbLayer layer, ProcessUtility_hook_type own, ProcessUtility_hook_type *next);
extern void qdb_wrap_planner(QdbLayer layer, planner_hook_type own, planner_hook_type *next);

/* These can set *next to NULL. */
extern void qdb_wrap_analysis(QdbLayer layer, post_parse_analyze_hook_type own, post_parse_analyze_hook_type *next);
extern void qdb_wrap_object_access(QdbLayer layer, object_access_hook_type own, object_access_hook_type *next);
extern void qdb_wrap_function_lookup(QdbLayer layer, needs_fmgr_hook_type own, needs_fmgr_hook_type *next);
extern void qdb_wrap_function_call(QdbLayer layer, fmgr_hook_type own, fmgr_hook_type *next);
extern void qdb_wrap_login(QdbLayer layer, ClientAuthentication_hook_type own, ClientAuthentication_hook_type *next);
extern void qdb_wrap_log(QdbLayer layer, emit_log_hook_type own, emit_log_hook_type *next);

/* Makes this function, or none, the outermost.  The process must not call qdb_wrap_log() afterward. */
extern void qdb_replace_log_hook(emit_log_hook_type hook);

/* Can be repeated, also in a session.  One that calls RegisterXactCallback() instead precedes all libraries. */
extern void qdb_add_transaction_callback(QdbLayer layer, XactCallback callback);
extern void qdb_remove_transaction_callback(QdbLayer layer);

/* last_callback.c: runs after all others.  Must not be called from a transaction callback. */
extern void qdb_register_last_callback(XactCallback callback);

/* These wrap the members that are set in "own".  The same members of the result are the next functions. */
extern const WalReceiverFunctionsType *qdb_wrap_receiver(QdbLayer layer, const WalReceiverFunctionsType *own);
extern const RmgrData *qdb_wrap_rmgr(QdbLayer layer, RmgrId id, const RmgrData *own);

/* Replaces redo, whoever has subscribed to it, even of resource managers that are not loaded. */
extern void qdb_replace_redo(void (*xlog) (XLogReaderState *record), void (*others) (XLogReaderState *record));

/* The wrappers of PqCommMethods, outermost first.  They come and go, and each is added outside all present ones. */
typedef enum QdbOutputLayer
{
	/* At a commit.  The router must see the error, not the replaced message. */
	QDB_OUTPUT_REMOTE_COMMIT,

	/* At the login of a walsender, as ordered by QdbLayer. */
	QDB_OUTPUT_STANDBY_WAIT,
	QDB_OUTPUT_SLOT_QUORUM_WAIT,

	/* In the postmaster, because it must see a connection's first message. */
	QDB_OUTPUT_ROUTER,
	QDB_NUM_OUTPUT_LAYERS
} QdbOutputLayer;

/* Installs and returns a copy of *next, in which the caller replaces methods. */
extern PQcommMethods *qdb_wrap_output(QdbOutputLayer layer, const PQcommMethods **next);
extern bool qdb_output_is_outermost(QdbOutputLayer layer);

/* Also removes the wrappers outside this one. */
extern void qdb_unwrap_output(QdbOutputLayer layer);

#endif							/* QDB_SERVER_HOOKS_H */
