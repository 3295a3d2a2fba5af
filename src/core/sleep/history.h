/*-------------------------------------------------------------------------
 *
 * history.h
 *		What the replicated state says about the sleeps of a cluster.
 *
 * The router member adds their events as plain notes, and QdbFacts keeps what follows from them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SLEEP_HISTORY_H
#define QDB_CORE_SLEEP_HISTORY_H

#include "core/state/facts.h"

/* From this cluster level on, the election of an ordinary wake adds no entries. */
#define QDB_QUIET_WAKE_LEVEL	5

/* The value of an OPEN_EPOCH command if the primary has returned from a sleep. */
#define QDB_WAKE_ELECTION		"wake"

/* The newest of the three events, or "". */
extern const char *qdb_last_sleep_event(const QdbState *state);

/* Was the cluster stopped in that epoch, with no end or failure of its wake recorded since? */
extern bool qdb_slept_in(const QdbState *state, uint64_t epoch);

/* Is the election of the current epoch one that the journal leaves out? */
extern bool qdb_election_is_quiet(const QdbState *state);

/* Must the primary keep running, because the wakes were too short for autovacuum to begin? */
extern bool qdb_autovacuum_is_owed(const QdbState *state, int64_t naptime_us, int64_t unix_us);

#endif							/* QDB_CORE_SLEEP_HISTORY_H */
