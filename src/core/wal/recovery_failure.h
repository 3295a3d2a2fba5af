/*-------------------------------------------------------------------------
 *
 * recovery_failure.h
 *		Decide whether a clone can cure a failure of recovery.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_RECOVERY_FAILURE_H
#define QDB_WAL_RECOVERY_FAILURE_H

#include <stdbool.h>
#include <stdint.h>

/* message is the untranslated format string. */
extern bool qdb_failure_is_damage(const char *sqlstate, const char *message);

/* The time to wait before something is tried again that has failed so many times. */
extern int64_t qdb_failure_delay_us(int failures);

#endif							/* QDB_WAL_RECOVERY_FAILURE_H */
