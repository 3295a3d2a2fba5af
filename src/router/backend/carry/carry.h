/*-------------------------------------------------------------------------
 *
 * carry.h
 *		LISTEN channels and advisory locks in a switchover.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_CARRY_CARRY_H
#define QDB_ROUTER_BACKEND_CARRY_CARRY_H

#include "router/backend/state/state.h"

/* ---- transfer.c ---- */
extern bool qdb_defer_leave(const QdbNote *leave);
extern void qdb_restore_carried(const QdbNote *note);

/* ---- barrier.c ---- */
extern void qdb_carry_shmem(bool starts);
extern void qdb_install_carry_barrier(void);
extern bool qdb_switchover_may_carry(void);
extern bool qdb_await_departure(void);
extern bool qdb_notifications_are_sealed(void);
extern void qdb_await_demotion(void);
extern bool qdb_expects_carried(uint64 former_epoch);
extern bool qdb_has_carried_sessions(void);
extern void qdb_count_arrival(void);

#endif							/* QDB_ROUTER_BACKEND_CARRY_CARRY_H */
