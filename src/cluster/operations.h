/*-------------------------------------------------------------------------
 *
 * operations.h
 *		The coordinator's part in operations on all members.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_OPERATIONS_H
#define QDB_CLUSTER_OPERATIONS_H

#include "cluster/internal.h"
#include "core/config/cluster_config.h"
#include "core/state/overlap.h"

/* ---- admission.c ---- */

/* On the Raft leader; see qdb_admit_command(). */
extern QdbResult qdb_admit_proposal(const QdbCommand *command);

/* Refuses the request, and returns true, if this member's state shows a conflict. */
extern bool qdb_refuse_overlap(int slot, QdbOperation operation);

/* Records the operation, begins it if it is a reclone, and answers the request. */
extern void qdb_begin_operation(int slot, QdbOperation operation, uint64 membership);
extern void qdb_admission_tick(void);

/* ---- requests.c ---- */
extern void qdb_answer_proposal_request(int slot, bool known, QdbResult result);

/* ---- config/sync.c ---- */

/* Call before qdb_role_turn(), so that a member that has the text stays eligible. */
extern void qdb_config_sync_tick(void);

/* Handles SIGHUP, and remembers whether the files had errors. */
extern void qdb_reload_config_files(void);
extern bool qdb_reload_has_failed(void);

/* Why this member has not installed the cluster's configuration, or "" if it has. */
extern const char *qdb_config_lag(void);

/* Has it installed this version or a later one, and reloaded? */
extern bool qdb_config_is_in_effect(uint64 number);

/* A message to this member itself is handled at once.  text may be NULL. */
extern void qdb_send_config_message(uint64 member, QdbConfigMessageKind kind, const QdbConfigVersion *version, const char *text);
extern void qdb_receive_config_message(QdbPeer *peer, const QdbFrame *frame);

/* Stores a proposal and accepts it, unless there is a reason to refuse it. */
extern void qdb_answer_proposal(uint64 sender, const char *text, const char *why);

/* ---- config/trial_coordinator.c ---- */
extern void qdb_config_trial_tick(void);

/* Ends with a call of qdb_answer_proposal(), unless a later proposal displaces this one. */
extern void qdb_try_proposal(uint64 sender, const char *text);

/* Requests a trial of the files as they are.  The last result stays valid until it has ended. */
extern void qdb_try_own_files(void);
extern bool qdb_is_trying_own_files(void);
extern bool qdb_own_files_fail(void);

/* ---- config/change.c ---- */
extern void qdb_start_config_change(int slot, const QdbRequest *request);
extern void qdb_config_change_tick(void);
extern void qdb_note_config_answer(uint64 member, QdbConfigMessageKind kind, const QdbConfigVersion *version, const char *text);

/* ---- restart.c ---- */
extern void qdb_restart_tick(void);

/* This member's limits, or on the primary the possibly lower ones that standbys need. */
extern void qdb_advertised_limits(int32 *limits);

#endif							/* QDB_CLUSTER_OPERATIONS_H */
