/* wal.h - streamer, receiver transport, quorum release */
#ifndef QDB_WAL_H
#define QDB_WAL_H

#include "access/xlogdefs.h"

#include "core/state/state.h"

/*
 * Loads libpqwalreceiver and puts our table in front of its own; connections
 * that are not for a member's stream (logical ones) go on to libpq's.
 */
extern void qdb_install_receiver(void);

/* Makes walsenders publish the positions of standbys for which commits wait. */
extern void qdb_install_standby_wait(void);

/* Ends the walreceiver's connection; true once none is held (I2). */
extern bool qdb_park_receiver(void);

/* See QdbEffects. */
extern void qdb_ahead_tick(const QdbState *state);

/*
 * On a server that is or becomes a member: puts our archive module before what the user
 * has configured.  What archive_library names in the configuration is read once, here.
 */
extern void qdb_install_archive(void);

/* ---- the repair of damaged WAL (repair.h) ---- */
extern void qdb_wal_repair_shmem_request(void);
extern void qdb_wal_repair_shmem_startup(void);

/* See QdbEffects. */
extern void qdb_wal_repair_tick(const QdbState *state);
extern bool qdb_stop_wal_repair(void);

/* ---- switched.c ---- */

/* begin is the position of the segment's first byte.  Returns false after logging a failure. */
extern bool qdb_clear_after_switch(const char *path, XLogRecPtr begin);

#endif							/* QDB_WAL_H */
