/*-------------------------------------------------------------------------
 *
 * election.h
 *		Election of the primary, leases, switchovers, and whether this node is fit to be primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_ELECTION_H
#define QDB_CLUSTER_ELECTION_H

#include "cluster/internal.h"

/* ---- lease.c ---- */
/* Epoch of the lease that this node asks for now; 0 none. */
extern uint64 qdb_lease_request(void);

/* Does it ask for a lease, and not only who follows? */
extern bool qdb_lease_is_wanted(void);

/* A peer asks: true when this node follows it; binding: and has promised to (I9). */
extern bool qdb_lease_grant(QdbPeer *peer, uint64 epoch, bool binding);

/* A peer granted what was asked for at sent_us. */
extern void qdb_lease_take(QdbPeer *peer, uint64 epoch, int64 sent_us, bool binding);

/* Recomputes lease_until and the fence. */
extern void qdb_lease_turn(void);

/* A grant given by this node may still be alive: no report yet (I9). */
extern bool qdb_lease_blocks_report(void);

/* ---- role.c, seat.c ---- */
extern void qdb_role_turn(void);

/* The holder's steps, QDB_STEP_PROMOTE and what follows it; grant is ours. */
extern void qdb_seat_turn(QdbNodeStep step, const QdbGrant *grant);

/* The one after a promotion; each turn. */
extern void qdb_hasten_checkpoint(void);

/* Whether new sessions wait for this node's seat; each turn, after the fence is known. */
extern void qdb_arrivals_turn(void);

/* ---- local_state.c ---- */
/* What keeps this node from following or holding a seat; "" when nothing does. */
extern void qdb_set_problem(const char *problem);
extern const char *qdb_problem(void);

/* Refuses writes from now on; sticky. */
extern void qdb_fence_seat(void);

/* This node's scanned end of WAL, of the promised epoch; NULL: not known (the problem says why). */
extern const QdbEndOfWal *qdb_own_end_of_wal(void);
extern void qdb_forget_end_of_wal(void);

/* The next question for it does not wait for the pause between two scans. */
extern void qdb_scan_at_once(void);

/* As far as a scan has come that still holds; 0 none. */
extern XLogRecPtr qdb_scanned_end(void);

/* Where the receiver shall connect, under this epoch; donor: to somebody without the seat. */
extern void qdb_set_target(const QdbMember *member, uint64 epoch, bool donor);
extern void qdb_clear_target(void);

/* Nowhere, if it is a donor now. */
extern void qdb_drop_donor(void);

/* Ends queries that hold up replay, now and then. */
extern void qdb_clear_replay(void);

/* ---- donation.c ---- */
extern void qdb_give_donation(const QdbState *state, const QdbEndOfWal *end);

/* True while WAL is coming: no scan, no report. */
extern bool qdb_take_donation(const QdbState *state);
extern void qdb_end_donation(void);

/* ---- leader.c ---- */
extern void qdb_leader_turn(void);

/* What this node sees of the cluster; decisions are the leader's, judgements anyone's. */
extern void qdb_build_view(QdbLeaderView *view);

/* ---- promotion.c ---- */
extern void qdb_start_promote(int slot, const QdbRequest *request);
extern void qdb_promotion_turn(void);
extern void qdb_promotion_given_up(const char *why);

/* ---- freeze.c ---- */
/* WAL ends at *end and nothing more becomes durable; false: not yet, try again. */
extern bool qdb_freeze_wal(XLogRecPtr *end);
extern void qdb_thaw_wal(void);
extern void qdb_end_writers(void);

/* ---- health.c ---- */
extern void qdb_health_turn(void);

/* Why this node is too sick for a seat; "" when it is not. */
extern const char *qdb_sickness(void);

/* It does not answer now: a crash cycle would wait for it. */
extern bool qdb_postmaster_hangs(void);

/* ---- service.c ---- */

/* sickness: why clients cannot work on this node, or "". */
extern void qdb_service_tick(const char *sickness);

/* ---- databases.c ---- */
extern void qdb_databases_tick(void);

/* Which database clients could not use here, and why; "": they could use all. */
extern const char *qdb_reservation(void);

/* ---- handover.c ---- */
extern void qdb_handover_turn(void);
extern void qdb_give_seat_up(const char *why, bool stuck);

/* The seat is given up, and this node waits with its demotion. */
extern bool qdb_handover_lingers(void);

/* SIGTERM: says goodbye, gives the seat back; does not return. */
pg_noreturn extern void qdb_shut_down(void);

#endif							/* QDB_CLUSTER_ELECTION_H */
