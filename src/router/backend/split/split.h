/*-------------------------------------------------------------------------
 *
 * split.h
 *		The backends of a session with the route auto.  docs/internals/protocol.md has the argument for I34.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_SPLIT_SPLIT_H
#define QDB_ROUTER_BACKEND_SPLIT_SPLIT_H

#include "router/backend/replay/replay.h"
#include "router/backend/share/share.h"

/* ---- commits.c: in all sessions ---- */

extern void qdb_commits_shmem(bool starts);
extern void qdb_watch_commits(void);

/* The result and a quorum position that is read afterward cover all commits that this backend has seen. */
extern XLogRecPtr qdb_last_unconfirmed_commit(void);

/* Could a replica at this position show a commit that a snapshot here would not? */
extern bool qdb_hides_commit_before(XLogRecPtr position);
extern bool qdb_was_changed_since(Oid relation, XLogRecPtr position);

/* ---- announce.c: in all sessions ---- */

extern void qdb_announcements_shmem(bool starts);
extern void qdb_announce_commands(void);

/* For this database.  The position must be read afterward. */
extern QdbChecks qdb_announced_checks(void);
extern XLogRecPtr qdb_end_of_announced_locks(void);

/* ---- nap.c ---- */

extern void qdb_begin_naps(bool keeps_cancel);
extern void qdb_nap_between_requests(void);

/* Returns true if it has put the server's own handler for cancel requests back. */
extern bool qdb_end_naps(void);

/* ---- stand_in.c: in the backend on the primary ---- */

/* The router has offered QDB_FEATURE_STAND_IN. */
extern bool qdb_router_follows;

extern void qdb_stand_in(const QdbStandIn *stand_in);
extern bool qdb_admit_response(const QdbStandIn *check);
extern void qdb_forbid_stand_in_replay(void);
extern int64 qdb_request_runs_since(void);	/* 0 unless one is known to run on a replica */
extern void qdb_give_way(char status, const QdbReading *reading);
extern void qdb_take_missing_locks(void);
extern void qdb_release_kept_locks(void);

/* ---- recall.c: in the backend on the primary ---- */

extern void qdb_accept_recalls(void);
extern void qdb_begin_rest(bool has_lost_handler);
extern void qdb_end_rest(void);
extern void qdb_take_stand_in_note(const QdbStandIn *stand_in, QdbCommitEnd (*get_position) (void));
extern void qdb_pass_on_signals(void);
extern void qdb_report_checks(char status, bool needs_rest);

/* ---- progress.c: in the backend on a replica ---- */

extern void qdb_watch_progress(void);
extern void qdb_note_progress(const PlannedStmt *plan);
extern QdbBytes qdb_finish_progress(char status);

/* ---- portal.c ---- */

/* On a replica.  Returns false if the block must not stay there. */
extern bool qdb_pack_portal(QdbBytes *bytes);

/* On the primary, in the block. */
extern void qdb_restore_portal(QdbBytes packed);

/* ---- reader.c: in the backend on a replica ---- */

/* Set once the login is complete, so a login trigger is not restricted. */
extern bool qdb_is_reader;

extern void qdb_become_reader(void);
extern void qdb_choose_read_level(void);

/* Both leave the request to the primary.  After the second, the router also avoids this server for a while. */
pg_noreturn extern void qdb_exit_reader(void);
pg_noreturn extern void qdb_give_up_reading(void);

/* These raise an error unless the primary would do the same.  The result is the command to execute. */
extern void qdb_check_reader_query(const PlannedStmt *plan);
extern void qdb_check_reader_workers(const PlannedStmt *plan);
extern void qdb_check_reader_function(Oid function);
extern PlannedStmt *qdb_check_reader_utility(PlannedStmt *pstmt, bool top_level);

/* "timeline" is that of the router's last floor. */
extern void qdb_report_reading(char status, TimeLineID timeline);

/* ---- yield.c: in the backend on a replica ---- */

extern void qdb_set_up_yielding(void (*exit_reader) (void));
extern bool qdb_holds_up_replay(void);
extern void qdb_yield_while_running(void);

/* Called at the end of a request in a block, with the position of the record that replay has begun. */
extern void qdb_yield_while_idle(XLogRecPtr record);

/* ---- turn.c ---- */

/* Called before WELCOME, in any session. */
extern void qdb_accept_split(void);
extern void qdb_split_after_utility(NodeTag kind);

/* Called before anything is read.  Finishes what the turn had to leave to a statement, which may fail. */
extern void qdb_prepare_to_read(void);

/* Called at the end of each request. */
extern void qdb_report_split(char status);

#endif							/* QDB_ROUTER_BACKEND_SPLIT_SPLIT_H */
