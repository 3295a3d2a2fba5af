/*-------------------------------------------------------------------------
 *
 * failure_detector.c
 *		Adaptive failure detector: derive a peer's timeout from its longest
 *		recent heartbeat gap.
 *
 * If frames arrive regularly, a gap is stronger evidence of a failure than if
 * network or CPU load often delays them.
 *
 */
#include "core/election/failover.h"

#define FORGET_US	INT64_C(60000000)
#define UNKNOWN_US	INT64_C(170000) /* gap assumed for a new peer */

int64_t
qdb_longest_gap(int64_t longest_us, int64_t silence_us)
{
	if (longest_us == 0)
		return UNKNOWN_US;
	if (silence_us < 0)
		silence_us = 0;
	else if (silence_us > FORGET_US)
		silence_us = FORGET_US;
	longest_us -= longest_us * silence_us / FORGET_US;
	return silence_us > longest_us ? silence_us : longest_us;
}

uint32_t
qdb_failure_timeout_ms(int64_t longest_us, uint32_t failover_ms)
{
	int64_t		least = failover_ms * INT64_C(3) / 5;
	int64_t		ms = longest_us * 3 / 1000;

	if (longest_us == 0 || ms > failover_ms)
		return failover_ms;
	return (uint32_t) (ms > least ? ms : least);
}
