/*-------------------------------------------------------------------------
 *
 * carry.c
 *		Rules for carrying LISTEN channels and advisory locks over a switchover.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/carry.h"

#include <stdio.h>

#define MIN_LIMIT_MS	1000

bool
qdb_pins_are_carried(uint16_t pins)
{
	return pins != 0 && (pins & ~QDB_CARRIED_PINS) == 0;
}

void
qdb_describe_release(char *text, size_t size, const char *reason, uint32_t ncarried)
{
	if (ncarried == 0)
		snprintf(text, size, "%s", reason);
	else
		snprintf(text, size, "%s; sessions moving with LISTEN or advisory locks: %u", reason, (unsigned int) ncarried);
}

uint32_t
qdb_carried_sessions(const QdbState *state)
{
	return state->facts.carried_epoch + 1 == state->epoch ? state->facts.carried : 0;
}

int64_t
qdb_carry_limit_us(int grace_ms)
{
	return (int64_t) (grace_ms > MIN_LIMIT_MS ? grace_ms : MIN_LIMIT_MS) * 1000;
}

bool
qdb_carry_has_expired(uint16_t pins, int64_t age_us, int grace_ms, int router_timeout_ms)
{
	return age_us > (int64_t) router_timeout_ms * 1000 || ((pins & QDB_PIN_LOCK) != 0 && age_us > qdb_carry_limit_us(grace_ms));
}
