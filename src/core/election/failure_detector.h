/*-------------------------------------------------------------------------
 *
 * failure_detector.h
 *		Adaptive failure detector: derive a peer's timeout from its longest
 *		recent heartbeat gap.
 *
 * If frames arrive regularly, a gap is stronger evidence of a failure than if
 * network or CPU load often delays them.
 *
 */
#ifndef QDB_CORE_ELECTION_FAILURE_DETECTOR_H
#define QDB_CORE_ELECTION_FAILURE_DETECTOR_H

#include <stdint.h>

/*
 * Update the longest recent gap when a frame arrives after silence_us.  Older
 * gaps decay over a few minutes.  longest_us is 0 for the first frame.
 */
extern int64_t qdb_longest_gap(int64_t longest_us, int64_t silence_us);

/* The gap that counts as a failure: between three fifths of failover_timeout and all of it. */
extern uint32_t qdb_failure_timeout_ms(int64_t longest_us, uint32_t failover_ms);

#endif							/* QDB_CORE_ELECTION_FAILURE_DETECTOR_H */
