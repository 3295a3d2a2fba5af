/*-------------------------------------------------------------------------
 *
 * carry.h
 *		Rules for carrying LISTEN channels and advisory locks over a switchover.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_CARRY_H
#define QDB_CORE_ROUTER_CARRY_H

#include "core/router/route.h"

#define QDB_CARRIED_PINS	(QDB_PIN_LISTEN | QDB_PIN_LOCK)

/* Does the session have pins, and can all of them be carried? */
extern bool qdb_pins_are_carried(uint16_t pins);

/* Formats the reason of a RELEASE's journal entry. */
extern void qdb_describe_release(char *text, size_t size, const char *reason, uint32_t ncarried);

/* Returns the number of sessions that the primary of the previous epoch has sent to that of the current one. */
extern uint32_t qdb_carried_sessions(const QdbState *state);

/* How long a new primary waits for them. */
extern int64_t qdb_carry_limit_us(int grace_ms);

/*
 * Must the router give up a session that left its backend age_us ago?  A lock holder must be told
 * before another session can acquire its lock.
 */
extern bool qdb_carry_has_expired(uint16_t pins, int64_t age_us, int grace_ms, int router_timeout_ms);

#endif							/* QDB_CORE_ROUTER_CARRY_H */
