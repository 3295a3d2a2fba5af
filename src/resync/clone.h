/*-------------------------------------------------------------------------
 *
 * clone.h
 *		Get all data anew, beside the running server.
 *
 * clone.c runs it, clone_source.c chooses and connects, clone_files.c receives files, clone_patch.c
 * the pages that differ in those that are here already; clone_plan.c receives WAL and writes the plan
 * that puts it all in place.  Everything here runs in the resync worker,
 * which may wait and raise errors.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RESYNC_CLONE_H
#define QDB_RESYNC_CLONE_H

#include "resync/fetch.h"
#include "resync/page_check.h"
#include "failover/stage.h"

#define QDB_CLONE_OLD			QDB_STAGE_DIR "/old"
#define QDB_CLONE_RELATIONS		QDB_STAGE_DIR "/clone.relations"
#define QDB_CLONE_GARBAGE		QDB_STAGE_DIR "/clone.garbage"
#define QDB_CLONE_PATCHES		QDB_STAGE_DIR "/patches"

/*
 * How far an interrupted clone has come; kept in QDB_CLONE_STATE.  It may go on from
 * another primary if nothing that is here can show what that one has not: pages come
 * from WAL that the source has flushed by reach, and so they are within the history of every
 * later primary once a quorum has it up to there.  Only then it is saved.
 */
typedef struct QdbCloneState
{
	uint64		system_identifier;	/* 0: nothing is there */
	TimeLineID	timeline;		/* of the redo point */
	XLogRecPtr	redo;
	XLogRecPtr	checkpoint;
	uint64		bytes_total;
	uint64		offset;			/* in QDB_CLONE_RELATIONS: all before is here */
	uint64		piece;			/* bytes of the entry there that are here too */
	uint64		bytes_done;		/* of all that is here */
	TimeLineID	reach_timeline;
	XLogRecPtr	reach;			/* what is here shows no later WAL */
} QdbCloneState;

typedef struct QdbCloneAddress
{
	uint64		member;
	uint16		port;
	char		host[QDB_HOST_SIZE];
} QdbCloneAddress;

typedef struct QdbClone
{
	QdbIdentity self;
	bool		joining;		/* no member yet: nothing here is to be kept */
	int64		begun_us;
	uint64		epoch;
	QdbCloneAddress holder;		/* of the seat */
	QdbCloneAddress source;		/* of the data: a replica, or the holder */
	uint64		spurned[QDB_MAX_MEMBERS];	/* replicas that failed in this
											 * epoch */
	uint32		nspurned;
	uint64		doubted[QDB_MAX_MEMBERS];	/* found damaged in this epoch */
	uint32		ndoubted;
	bool		met_damage;		/* this attempt has failed because of a source's disk */
	bool		undecided;		/* this attempt cannot tell which member is damaged */
	bool		holder_damaged; /* its disk has failed an attempt in this epoch */
	bool		exhausted;		/* the last attempt found damage on the last source */
	QdbFetch   *primary;		/* the holder: acks, quorum */
	QdbFetch   *fetch;			/* the source; the same connection where it is
								 * the holder */
	QdbFilesWelcome welcome;	/* the holder's */
	ControlFileData control;	/* the source's, before the first file */
	QdbManifestInfo info;
	QdbCloneState state;
	QdbPageCheck pages;
	bool		resumed;		/* relations before state.offset are here */
	bool		whole;			/* borrowing files has failed */
	bool		lacks_room;		/* for the whole copy that enables checksums */
	bool		borrows;		/* this attempt may */
	Oid			flushed;		/* the database whose buffers were written
								 * last */
	uint64		patched;		/* pages fetched for patches */
	bool		needed;			/* the quorum seems to wait for this voter */
	bool		fatal;			/* a failure that will not pass by itself */
	char		hint[QDB_REASON_SIZE];
	uint64		kept_bytes;		/* of the old data; see clone_keep.c */
	bool		keeps_all;		/* and that may be the last good copy */
	XLogRecPtr	oldest_wal;		/* start of the staged WAL */
	QdbSourcePosition end;		/* of the staged WAL */
	XLogRecPtr	min_recovery;	/* end of its last whole record */
} QdbClone;

/* Fails the fetch for good. */
extern bool qdb_clone_refuse(QdbClone *clone, const char *hint, const char *fmt,...) pg_attribute_printf(3, 4);

extern void qdb_clone_progress(QdbClone *clone, uint64 done);
extern void qdb_clone_save(const QdbCloneState *state);

extern void qdb_clone_set_phase(QdbClonePhase phase, const char *reason, const char *hint, int sqlstate);

/* quorum: until one has lsn; otherwise until the source has. */
extern bool qdb_clone_await(QdbClone *clone, bool quorum, XLogRecPtr lsn);

/* clone_source.c */
/* False if there is no primary to clone from, or a better source may still connect. */
extern bool qdb_clone_find_source(QdbClone *clone);

/* Holder and source; false with *why.  Disconnect is due in any case. */
extern bool qdb_clone_connect(QdbClone *clone, char *why);

/* Why the attempt failed; a replica that it is the fault of is not asked again. */
extern void qdb_clone_blame(QdbClone *clone, char *why);
extern bool qdb_clone_has_doubted(const QdbClone *clone, uint64 member);

/* Fails the attempt because this file is damaged or missing on the source. */
extern bool qdb_clone_fail_file(QdbClone *clone, const char *path);

/* If the source is a replica: frees the primary's worker, and continues after a request that the primary refused. */
extern bool qdb_clone_reconnect_primary(QdbClone *clone);
extern void qdb_clone_disconnect(QdbClone *clone);

/* clone_files.c: folders, tablespaces, relations, other files. */
extern bool qdb_clone_files(QdbClone *clone);

/* The list of relations from an offset on, until visit says false.  length: of the entry in the list. */
typedef bool (*QdbRelationVisit) (QdbClone *clone, const QdbManifestEntry *entry, uint32 length, void *arg);
extern bool qdb_clone_visit_relations(QdbClone *clone, uint64 offset, QdbRelationVisit visit, void *arg);

/* clone_patch.c */
extern bool qdb_clone_may_borrow(const QdbClone *clone);

/* Returns the bytes of room that this saves at best; 0: it is not borrowed. */
extern uint64 qdb_clone_borrow(const QdbManifestEntry *entry);
extern bool qdb_clone_has_borrowed(const QdbManifestEntry *entry);
extern bool qdb_clone_compare(QdbClone *clone, const QdbManifestEntry *entry);

/* *changed: pages were fetched, and need the WAL up to now. */
extern bool qdb_clone_compare_changed(QdbClone *clone, bool *changed);
extern void qdb_clone_plan_patches(QdbClone *clone, QdbStage *stage);

/* Returns false if the file is not borrowed.  path has MAXPGPATH bytes. */
extern bool qdb_clone_find_patch(const QdbRelationName *name, char *path);

/* clone_keep.c: stages what the clone would destroy although WAL does not explain it.  Raises errors. */
extern bool qdb_clone_keep_old_data(QdbClone *clone);

/* clone_kept.c.  Returns what the journal is to say about it, or "". */
extern const char *qdb_clone_plan_kept(const QdbClone *clone, QdbStage *stage);

/* clone_lost.c: returns the directory with the saved WAL, which the caller makes durable, or "". */
extern const char *qdb_clone_save_lost(const QdbClone *clone);

/* clone_plan.c */
extern bool qdb_clone_wal(QdbClone *clone);

/* Also stages the WAL from this position up to what qdb_clone_wal has fetched. */
extern bool qdb_clone_older_wal(QdbClone *clone, XLogRecPtr from);
extern bool qdb_clone_check_older_wal(QdbClone *clone);
extern bool qdb_clone_control(QdbClone *clone);

/* Refuses the clone if its plan could not be applied.  The server would not start after that. */
extern bool qdb_clone_check_renames(QdbClone *clone);
extern QdbStage *qdb_clone_plan(QdbClone *clone);

/*
 * Clones under whoever holds the seat until all is staged and committed, with bounded
 * retries, and begins the crash cycle: does not return when it works.  Logs why
 * it was given up.  joining: self is of a node that is no member yet.
 */
extern void qdb_clone_run(const QdbIdentity *self, bool joining);

#endif							/* QDB_RESYNC_CLONE_H */
