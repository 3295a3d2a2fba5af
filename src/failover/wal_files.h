/*-------------------------------------------------------------------------
 *
 * wal_files.h
 *		Files below pg_wal and signal files, touched without ereport(ERROR).
 *
 * All functions report failure by their result after a LOG line, so they may
 * run in the postmaster's crash cycle and below library callbacks.  The
 * current directory is the data directory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_FILES_H
#define QDB_WAL_FILES_H

#include "postgres.h"

#include "access/xlogdefs.h"
#include "base/base.h"
#include "base/datadir/file.h"
#include "base/wal/history_file.h"
#include "core/state/state.h"

extern bool qdb_fsync_path(const char *path, bool is_directory);

/* Create or replace atomically, durable on return. */
extern bool qdb_place_file(const char *path, const char *content);

/*
 * A segment or history file leaves pg_wal; the caller fsyncs that directory.  To unlink one of
 * 16 MB takes milliseconds, of which a failover would wait for as many as wait to be
 * used again, so they go to QDB_DISCARDED_DIR, and the resync worker removes that.  A missing
 * file is fine.
 */
extern bool qdb_discard_wal(const char *path);

/* Unlink; the caller fsyncs the directory.  A missing file is fine. */
extern bool qdb_remove_file(const char *path);

/*
 * Makes the names in pg_wal durable: whatever qdb_remove_file removed, or somebody renamed
 * and noted, since the last time this succeeded in this process.
 */
extern bool qdb_sync_wal_folder(void);
extern void qdb_note_wal_folder(void);

/* Copies a segment with zeroes from this offset on; sync: durable on return. */
extern bool qdb_copy_cut(const char *from, const char *to, uint32 keep, bool sync);

/* Does the history file of the grant's timeline say what the grant says? */
extern bool qdb_history_fits(const QdbGrant *grant, char *why);

/* Does this history of the grant's timeline name another fork?  A missing file or a placeholder names none. */
extern bool qdb_history_contradicts(const QdbHistory *history, const QdbGrant *grant);

/* Calls visit for each segment (history false) and history file in pg_wal. */
typedef bool (*QdbWalFileVisit) (const char *path, TimeLineID timeline, XLogSegNo segno,
								 bool history, void *arg);
extern bool qdb_visit_wal_files(QdbWalFileVisit visit, void *arg);

/*
 * Removes the placeholders above the newest real history file.  Those below one stay:
 * findNewestTimeLine stops at the first gap, so without them a restarted server would
 * not see its own newest timeline.
 */
extern bool qdb_sweep_placeholders(void);

/* torn.c: repairs or renames the first segments of timelines whose records do not reach the switch point. */
extern bool qdb_drop_torn_segments(void);

/* Do valid records lead up to the switch point in this first segment of a timeline?  Throws on a read error. */
extern bool qdb_segment_reaches(TimeLineID timeline, XLogRecPtr fork);

/* recovery_point.c: before each recovery, when the WAL is durable.  A read error is FATAL. */
extern void qdb_set_recovery_point(void);

/* rewrite_segment.c: what can be read of the last segment is on the disk then; false: logged. */
extern bool qdb_write_wal_again(void);

/* wal_loss.c: before each recovery. */
extern void qdb_accept_wal_loss(void);

/* derived_files.c: before each recovery. */
extern void qdb_drop_outdated_files(void);

/* Creates an empty file, if it is not there. */
extern bool qdb_touch(const char *path);

/* standby.signal is there, and will be after the machine's death (I15). */
extern bool qdb_secure_boot(void);

#endif							/* QDB_WAL_FILES_H */
