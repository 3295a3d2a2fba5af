/*-------------------------------------------------------------------------
 *
 * steps.h
 *		What the files share that run in the coordinator.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CONFIG_STEPS_H
#define QDB_CONFIG_STEPS_H

#include "cluster/internal.h"
#include "core/config/cluster_config.h"

/* ---- sync.c ---- */
extern void qdb_config_sync_tick(void);
extern void qdb_note_reload(bool files_are_valid);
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

/* ---- trial_coordinator.c ---- */
extern void qdb_config_trial_tick(void);

/* Ends with a call of qdb_answer_proposal(), unless a later proposal displaces this one. */
extern void qdb_try_proposal(uint64 sender, const char *text);

/* Requests a trial of the files as they are.  The last result stays valid until it has ended. */
extern void qdb_try_own_files(void);
extern bool qdb_is_trying_own_files(void);
extern bool qdb_own_files_fail(void);

/* ---- change.c ---- */
extern void qdb_start_config_change(int slot, const QdbRequest *request);
extern void qdb_config_change_tick(void);
extern void qdb_note_config_answer(uint64 member, QdbConfigMessageKind kind, const QdbConfigVersion *version, const char *text);

/* ---- restart.c ---- */
extern void qdb_restart_tick(void);

/* ---- exchange.c ---- */
extern void qdb_config_tick(void);
extern void qdb_receive_config(QdbPeer *peer, const QdbFrame *frame);

/* ---- file_watch.c ---- */
extern bool qdb_reloads_changed_files;

/*
 * Called in each iteration of the coordinator's loop; never blocks.  Returns
 * the maximum number of milliseconds until the next call.
 */
extern int	qdb_file_watch_tick(void);

/* For feature.c. */
extern const struct QdbCoordinatorPart qdb_config_part;

#endif							/* QDB_CONFIG_STEPS_H */
