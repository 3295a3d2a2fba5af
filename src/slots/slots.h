/*-------------------------------------------------------------------------
 *
 * slots.h
 *		Replication slots that survive a failover, and quorum waits for their consumers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SLOTS_H
#define QDB_SLOTS_H

#include "base/base.h"

/* Make decoding and walsenders wait for the quorum.  Call after the resource managers are registered. */
extern void qdb_install_slot_quorum_wait(void);

/* Make subscriptions report only what a quorum has.  Call after qdb_install_receiver. */
extern void qdb_install_slot_reports(void);

/* Keep copies of the primary's slots on every other member. */
extern void qdb_install_slot_copies(void);

/* Creating or dropping a slot waits for a quorum. */
extern void qdb_install_slot_announcements(void);

/* Callbacks, described in base/callbacks.h. */
extern void qdb_slots_tick(int64 now);
extern bool qdb_slots_logged(int64 since_us);
extern XLogRecPtr qdb_slots_need(const char *path);
extern void qdb_slots_keep(const char *old_cluster_id);
extern void qdb_lose_slots_of_copy(void);
extern void qdb_drop_slot_copies(void);

/*
 * Raise settings that are too low to start with the copied slots.  Any server calls this before
 * shared memory is sized.  The postmaster calls it again whenever it has created shared memory.
 */
extern void qdb_raise_for_slots(bool member);

/* Raise the limits of slots and origins in a crash restart too.  Call before qdb_apply_register. */
extern void qdb_register_slot_limit(void);

/* Has this standby room for a copy of each slot?  If not, why gets QDB_REASON_SIZE bytes. */
extern bool qdb_slots_fit(char *why);

/* Raise the limit of replication origins, at the start of any server, because it may be a restored backup. */
extern void qdb_raise_for_origins(bool member);

/* Make a member's replay wait if it has no room for an origin. */
extern void qdb_install_origin_wait(void);

/* False while replay waits so.  Then why gets QDB_REASON_SIZE bytes. */
extern bool qdb_origins_fit(char *why);

/* The end of the WAL that a quorum is known to have, or 0 if unknown.  Cheap to call. */
extern XLogRecPtr qdb_known_quorum(void);

/* Wait until a quorum has the WAL up to lsn.  The wait can be interrupted like a query. */
extern void qdb_await_quorum(XLogRecPtr lsn);

#endif							/* QDB_SLOTS_H */
