/*-------------------------------------------------------------------------
 *
 * holdup.h
 *		How a read on a standby and replay hold each other up.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_WAL_HOLDUP_H
#define QDB_BASE_WAL_HOLDUP_H

/* ---- the read waits ---- */

/* Set if the primary can answer instead, as with the route auto. */
extern bool qdb_is_impatient;

/* The sum of this backend's waits for replay.  Whoever reports it resets it. */
extern int64 qdb_replay_wait_us;

/* Has replay not been level with the primary for so long that an impatient read must not use this node? */
extern bool qdb_replay_is_stale(void);

/* How long a read waits for replay before it tries another server. */
extern int64 qdb_replay_patience_us(int64 unless_impatient_us);

/* ---- replay waits ---- */

extern bool qdb_holds_wanted_lock(void);
extern bool qdb_replay_awaits_snapshots(void);
extern bool qdb_had_oldest_snapshot(TransactionId xmin);

#endif							/* QDB_BASE_WAL_HOLDUP_H */
