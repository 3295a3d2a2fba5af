/*-------------------------------------------------------------------------
 *
 * failure_detector.h
 *		How evenly a member is heard, and how long a silence of it may last.
 *
 * Where frames come evenly, a silence says more than where the network or the
 * processors hold them up now and then.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_FAILURE_DETECTOR_H
#define QDB_CORE_FAILURE_DETECTOR_H

#include <stdint.h>

/*
 * The longest silence of the last minutes, the older the less of it, once a frame has
 * ended one more.  0 before: this is the first frame.
 */
extern int64_t qdb_longest_silence(int64_t longest_us, int64_t silence_us);

/* The silence that is taken for a loss: failover_timeout, or down to three fifths of it. */
extern uint32_t qdb_patience_ms(int64_t longest_us, uint32_t failover_ms);

#endif							/* QDB_CORE_FAILURE_DETECTOR_H */
