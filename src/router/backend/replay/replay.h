/*-------------------------------------------------------------------------
 *
 * replay.h
 *		The replay of open transactions.  docs/internals/protocol.md explains why a replay is exact.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_REPLAY_REPLAY_H
#define QDB_ROUTER_BACKEND_REPLAY_REPLAY_H

#include "router/backend/carry/carry.h"
#include "router/backend/receipt/receipt.h"

/* ---- transcript.c: the first two install qdb_replay, and the third removes it ---- */
extern void qdb_replay_begin_block(void);
extern void qdb_start_replay(uint32 nrequests);
extern void qdb_report_transcript(char status);
extern void qdb_set_transaction_start(TimestampTz start);

/* ---- replayable.c ---- */

extern bool qdb_is_plain_read(const PlannedStmt *plan);
extern bool qdb_has_open_cursor(void);

/* ---- changes.c: its callback does nothing unless qdb_replay is set ---- */
extern void qdb_watch_changes(void);

/* ---- window.c ---- */
extern void qdb_window_shmem(bool starts);
extern void qdb_take_announcement(const QdbAnnouncement *announcement);
extern bool qdb_is_overtaken(QdbReplayKind kind);
extern TransactionId qdb_first_xid_of_epoch(void);
extern bool qdb_publish_replayed_xid(void);
extern void qdb_leave_window(bool resends);

/* ---- queue.c ---- */
extern void qdb_queue_shmem(bool starts);
extern void qdb_join_queue(uint64 sent);
extern bool qdb_queue_has_time(void);
extern void qdb_await_turn(void);
extern void qdb_leave_queue(void);

/* The rest is for this directory only.  Others reach it through qdb_replay. */

/* ---- replayable.c ---- */
extern bool qdb_is_plain_function(Oid function);
extern void qdb_check_query_replay(const PlannedStmt *plan);
extern void qdb_check_triggers_replay(const TriggerDesc *triggers);
extern void qdb_check_started_query_replay(const QueryDesc *query, bool writes);
extern void qdb_check_utility_replay(const Node *node, bool top_level);
extern void qdb_check_function_replay(Oid function);
extern bool qdb_has_unlogged_lock(void);
extern void qdb_reset_replayable(void);

/* ---- changes.c ---- */
extern int	qdb_observe_changes(const EState *estate);
extern void qdb_observe_partition(Relation rel);
extern void qdb_check_partition(Relation rel, bool routing_is_watched);
extern void qdb_stop_observing(int outer);
extern void qdb_digest_change(const void *bytes, size_t length);
extern void qdb_digest_table_locks(const PlannedStmt *plan);
extern void qdb_digest_notification(const char *channel, const char *payload);
extern const char *qdb_get_changes_digest(uint64 *result);
extern void qdb_reset_changes(void);

/* ---- partitions.c ---- */
extern void qdb_watch_routing(const QueryDesc *query);
extern void qdb_end_observed_run(const EState *estate, int outer);

/* ---- values.c ---- */
extern bool qdb_expect_call(Oid function);
extern void qdb_redirect_calls(QueryDesc *query, bool writes);
extern void qdb_check_current_value(Oid function);
extern void qdb_note_hidden_setting(void);
extern bool qdb_has_hidden_settings(void);
extern const char *qdb_recorded_values(QdbBytes *values);
extern void qdb_offer_values(QdbBytes values);
extern void qdb_reset_values(void);
extern void qdb_forget_reused_values(void);

/* ---- linger.c ---- */
extern void qdb_set_linger(bool replayable);
extern bool qdb_must_linger(void);
extern void qdb_linger(void);

#endif							/* QDB_ROUTER_BACKEND_REPLAY_REPLAY_H */
