/*-------------------------------------------------------------------------
 *
 * segments.h
 *		Read and check this node's WAL files along a timeline history.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_SEGMENTS_H
#define QDB_WAL_SEGMENTS_H

#include "base/datadir/wal_format.h"
#include "base/wal/history_file.h"

/* Reads within one file.  Returns the number of bytes; if they are too few, errno is set, to ENODATA at its end. */
extern size_t qdb_read_segment(TimeLineID timeline, XLogRecPtr start, void *buffer, size_t length);

/* Returns the timeline from whose file recovery reads this byte: the last one that begins in or before its segment. */
extern const QdbTimelinePart *qdb_file_timeline_at(const QdbHistory *history, XLogRecPtr position);
extern void qdb_segment_path(const QdbHistory *history, XLogRecPtr position, char path[MAXPGPATH]);

/* Is the file absent, and is that no sign of damage? */
extern bool qdb_segment_was_removed(const QdbHistory *history, XLogRecPtr position);

/* Returns the oldest position that recovery, a member, a slot or the archiver needs. */
extern XLogRecPtr qdb_needed_wal(void);

/* Returns the start of the oldest segment from which this node should have all WAL. */
extern XLogRecPtr qdb_oldest_wal(const QdbHistory *history);

/* Begins a check early enough to cover the record at "from", but not before the page "oldest". */
extern void qdb_begin_local_check(QdbWalCheck *check, const QdbHistory *history, XLogRecPtr from, XLogRecPtr oldest);

/* Sets the check's timeline, and returns the length of its next piece, which lies in one file and one timeline. */
extern uint32 qdb_next_piece(QdbWalCheck *check, const QdbHistory *history, XLogRecPtr limit);

/* Checks the records that begin before "upto".  "limit" is the end of a flush, and nothing after it is read. */
extern bool qdb_check_local_wal(QdbWalCheck *check, const QdbHistory *history, XLogRecPtr upto, XLogRecPtr limit);

#endif							/* QDB_WAL_SEGMENTS_H */
