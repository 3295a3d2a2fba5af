/*-------------------------------------------------------------------------
 *
 * slots.h
 *		What consumers outside of the cluster get, and how their slots outlive a primary.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SLOTS_H
#define QDB_SLOTS_H

#include "base/base.h"

/* In _PG_init, after the resource managers: decoding and stock walsenders wait for the quorum. */
extern void qdb_install_slot_quorum_wait(void);

/* After qdb_install_receiver. */
extern void qdb_install_slot_reports(void);

/* Copies of the primary's slots on every other member. */
extern void qdb_install_slot_copies(void);

/* Creating or dropping a slot waits for a quorum. */
extern void qdb_install_slot_announcements(void);

/* effects.h. */
extern void qdb_slots_tick(int64 now);
extern bool qdb_slots_logged(int64 since_us);
extern XLogRecPtr qdb_slots_need(const char *path);
extern void qdb_slots_keep(const char *old_cluster_id);

/*
 * In the postmaster of a member, before shared memory is sized and in each crash cycle: the
 * copies of slots would keep a server with lower settings from starting.
 */
extern void qdb_raise_for_slots(void);

/* gate.c: up to where a quorum is known to have WAL; 0: not known.  It may be called often. */
extern XLogRecPtr qdb_known_quorum(void);

/* On the primary: returns when a quorum has it.  Errors are those of an interrupted query. */
extern void qdb_await_quorum(XLogRecPtr lsn);

#endif							/* QDB_SLOTS_H */
