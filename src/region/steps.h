/*-------------------------------------------------------------------------
 *
 * steps.h
 *		What the files share that swap and recover regions in the coordinator.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_REGION_STEPS_H
#define QDB_REGION_STEPS_H

#include "cluster/membership/membership.h"
#include "core/region/succession.h"

#define QDB_FORMER_KEY		QDB_PRIVATE_KEYS_DIR "/former.key"

/* ---- survey.c ---- */
extern void qdb_start_region_recovery(int slot, const QdbRequest *request);
extern void qdb_succession_tick(void);
extern void qdb_receive_succession(QdbPeer *peer, const QdbFrame *frame);

/* ---- founder.c ---- */

/*
 * Create the successor, and fill in the outcome of the call.  If Raft is closed
 * afterwards, the caller must send the outcome and call qdb_restart_recovered().
 */
extern void qdb_found_successor(QdbState *state, QdbSuccession *succession, QdbSuccessionMessage *outcome);
extern void qdb_finish_succession(void);

/* ---- successor.c ---- */

/* Are the certificates issued by the cluster itself? */
extern bool qdb_uses_own_ca(void);

/* Commit this node to the successor.  On failure, returns false and sets why (QDB_REASON_SIZE bytes). */
extern bool qdb_begin_succession(QdbSuccession *succession, const QdbState *former, char *why);

/* NULL if there is none.  The caller can shorten its list, and store it again. */
extern QdbSuccession *qdb_own_succession(void);
extern bool qdb_store_succession(void); /* logs failures */
extern void qdb_end_succession(void);
extern bool qdb_take_successor_certificates(const QdbNotice *notice, bool install);

/* At startup, before Raft is opened.  Does not return if this node has yet to follow its region. */
extern void qdb_resume_succession(void);

/* Does not return. */
extern void qdb_move_to_successor(void);

/* ---- notice.c ---- */

/* If so, this node is about to leave its cluster, and must not answer a survey. */
extern bool qdb_has_taken_notice(void);
extern bool qdb_send_succession(QdbChannel *channel, const QdbSuccessionMessage *message);
extern void qdb_notice_tick(void);
extern void qdb_receive_notice(QdbStranger *stranger, const QdbFrame *frame);
extern void qdb_take_relayed_notice(const QdbPeer *peer, const QdbSuccessionMessage *message);

/* ---- offer.c ---- */
extern void qdb_offer_tick(void);

/* ---- swap.c ---- */
extern void qdb_start_swap(int slot, const QdbRequest *request);
extern void qdb_swap_tick(void);
extern void qdb_end_swap_requests(void);

/* For feature.c. */
extern const struct QdbCoordinatorPart qdb_region_part;

#endif							/* QDB_REGION_STEPS_H */
