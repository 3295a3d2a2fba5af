/*-------------------------------------------------------------------------
 *
 * repair.h
 *		Repair this member's WAL from the copies of other members.
 *
 * Equal positions on equal timelines hold equal bytes (I1), so any member can supply a range, even while there is no
 * primary.  Other processes only raise suspicions (repair.c).  The coordinator turns them into jobs
 * (repair_schedule.c).  A worker checks the job's range (repair_worker.c), fetches what is damaged (repair_fetch.c,
 * from serve_copy.c), and writes it (repair_write.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_REPAIR_H
#define QDB_WAL_REPAIR_H

#include "base/base.h"
#include "wal/segments.h"

typedef struct QdbWalJob
{
	TimeLineID	timeline;		/* whose history is followed */
	XLogRecPtr	from;
	XLogRecPtr	upto;
	XLogRecPtr	oldest;			/* nothing before this page is read */
	XLogRecPtr	limit;			/* this node had WAL up to here; nothing after it is read or written */
	uint64		epoch;			/* a later promise cancels the job */
	uint64		serial;
} QdbWalJob;

typedef enum QdbRepairOutcome
{
	QDB_REPAIR_PENDING,
	QDB_REPAIR_FAILED,
	QDB_REPAIR_NO_COPY,			/* every other member has answered, and none has a valid copy */
	QDB_REPAIR_SOUND
} QdbRepairOutcome;

/* Damage that was reported and is not yet repaired; at most one for each segment. */
typedef struct QdbWalDamage
{
	XLogRecPtr	from;			/* end of the last valid record; 0 if the entry is unused */
	XLogRecPtr	noticed;		/* the last byte that was checked */
	QdbRepairOutcome outcome;
	char		what[160];
} QdbWalDamage;

/* The receiver cannot get past a position, because the sender's WAL is damaged there. */
typedef struct QdbBlockedStream
{
	uint64		epoch;			/* 0: not blocked */
	XLogRecPtr	position;
	int64		since_us;
} QdbBlockedStream;

#define QDB_MAX_WAL_DAMAGES		8

/* Protected by qdb_shared->mutex. */
typedef struct QdbWalRepair
{
	uint64		serial;			/* of the only job that may write */
	bool		writing;
	bool		unread;			/* replay may be waiting for a stream of WAL that is here now */
	bool		replaceable;	/* this primary, by an automatic failover that loses no commit */
	QdbWalDamage result;		/* of that job */
	XLogRecPtr	reached;		/* by it, if the result is sound */
	QdbWalDamage damages[QDB_MAX_WAL_DAMAGES];
	XLogRecPtr	suspect_from;	/* 0: none */
	XLogRecPtr	suspect_upto;
	QdbBlockedStream blocked;
} QdbWalRepair;

/* ---- repair.c ---- */
extern QdbWalRepair *qdb_wal_repair;

/* Asks for a range of flushed WAL to be checked and repaired.  Returns false if it is useless to wait. */
extern bool qdb_suspect_wal(XLogRecPtr from, XLogRecPtr upto);

/* Is this the primary, and may a failover discard that byte? */
extern bool qdb_may_give_up_wal(XLogRecPtr position);

/* Reports the damage unless its segment is known to be damaged, and stores its outcome. */
extern void qdb_note_wal_damage(const QdbWalDamage *damage);

/* Reports the known damage in a range that has passed a check as repaired. */
extern void qdb_note_sound_wal(XLogRecPtr from, XLogRecPtr upto);

/* ---- repair_fetch.c ---- */
typedef struct QdbWalCopy
{
	XLogRecPtr	start;
	XLogRecPtr	end;
	char	   *bytes;			/* palloc'd */
	uint64		member;
} QdbWalCopy;

/* Gets at least one valid record that follows damaged->end.  Sets *copy if the result is QDB_REPAIR_SOUND. */
extern QdbRepairOutcome qdb_fetch_wal_copy(const QdbWalCheck *damaged, const QdbHistory *history, XLogRecPtr limit,
										   QdbWalCopy *copy);

/* ---- repair_write.c: these raise errors, and exit if the job was canceled ---- */
extern void qdb_exit_if_canceled(const QdbWalJob *job);
extern void qdb_store_wal_copy(const QdbWalJob *job, const QdbHistory *history, const QdbWalCopy *copy);

/* Gives a short file its full size, and returns true if it was short. */
extern bool qdb_extend_segment(const QdbWalJob *job, const char *path);

/* ---- repair_worker.c ---- */
extern PGDLLEXPORT void qdb_wal_repair_main(Datum arg);

#endif							/* QDB_WAL_REPAIR_H */
