/*-------------------------------------------------------------------------
 *
 * ahead.h
 *		Receive and acknowledge WAL while replay is behind (I33).
 *
 * PostgreSQL starts a walreceiver only when replay has read all local WAL (postgres.md 119).  Until then, a worker
 * takes its place on a voter.  ahead_schedule.c starts that worker and hands the stream back to the walreceiver.
 * ahead_worker.c runs it, over the walreceiver's transport, and ahead_write.c stores what it receives.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_AHEAD_H
#define QDB_WAL_AHEAD_H

#include "base/base.h"

/* ---- ahead_schedule.c ---- */

/* In the walreceiver, before each attempt to connect.  Exits, or returns when the worker has exited. */
extern void qdb_take_over_stream(bool has_source);

/* ---- ahead_write.c: these raise errors ---- */

/* Writes and flushes checked WAL. */
extern void qdb_store_ahead(TimeLineID timeline, XLogRecPtr start, const char *bytes, size_t length);

/* The timeline has ended. */
extern void qdb_close_ahead_segment(void);

/* ---- ahead_worker.c ---- */
extern PGDLLEXPORT void qdb_ahead_main(Datum arg);

#endif							/* QDB_WAL_AHEAD_H */
