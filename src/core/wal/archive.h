/*-------------------------------------------------------------------------
 *
 * archive.h
 *		What may go into the cluster's WAL archive, and when.
 *
 * The archive is one for all members.  Only the seat's holder writes to it, its gate
 * open and its lease alive, and nothing but WAL that a quorum has: so whatever lies there is
 * in the history of every later primary, and two primaries write the same bytes under
 * the same name.
 *
 * A primary that is shutting down needs no lease, and may have released its seat: the others
 * may be shutting down too.  It still archives only what a quorum had in its epoch.
 * Nor does a primary that is fenced for a major upgrade need one, because no successor could archive its WAL.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ARCHIVE_H
#define QDB_CORE_ARCHIVE_H

#include "core/state/state.h"

typedef enum QdbArchiveKind
{
	QDB_ARCHIVE_SEGMENT,
	QDB_ARCHIVE_PARTIAL,		/* last segment of a timeline, up to its end */
	QDB_ARCHIVE_HISTORY,
	QDB_ARCHIVE_LABEL			/* of a base backup */
} QdbArchiveKind;

typedef struct QdbArchiveFile
{
	QdbArchiveKind kind;
	uint32_t	timeline;
	uint64_t	begin;			/* LSNs; of segments and labels */
	uint64_t	end;
	uint64_t	history_end;	/* of its timeline in this server's own
								 * history, 0: not in it; where
								 * qdb_archive_asks_history */
} QdbArchiveFile;

typedef struct QdbArchiveView
{
	uint64_t	open_epoch;		/* of this boot's seat; 0: gate closed, or no
								 * live lease */
	uint64_t	quorum_epoch;
	uint64_t	quorum_lsn;
	uint64_t	archived;		/* all segments that end up to here are there */
	bool		stopping;		/* then open_epoch needs no lease */
} QdbArchiveView;

typedef enum QdbArchiveVerdict
{
	QDB_ARCHIVE_WAIT,			/* not now, or not by this node */
	QDB_ARCHIVE_NOW,
	QDB_ARCHIVE_NEVER			/* it is there, or was taken back */
} QdbArchiveVerdict;

/* Reads a name as in pg_wal/archive_status; false: nothing that is archived. */
extern bool qdb_archive_file_parse(const char *name, uint64_t segment_size, QdbArchiveFile *file);

/*
 * The state keeps the newest grants only.  When it may have dropped some, a timeline that is
 * older than all of them need not be from before the cluster: the server's own history says
 * how far it counts, or that it leads nowhere.
 */
extern bool qdb_archive_asks_history(const QdbState *state, const QdbArchiveFile *file);

/* Is the archive now the business of a primary after that epoch? */
extern bool qdb_archive_has_successor(const QdbState *state, uint64_t epoch, uint64_t quorum_lsn);

/* Is the primary of that epoch ending its WAL for a major upgrade? */
extern bool qdb_archives_for_upgrade(const QdbState *state, uint64_t epoch);

/* The grant under which this node may archive, or NULL. */
extern const QdbGrant *qdb_archiving_grant(const QdbState *state, const QdbArchiveView *view);

/*
 * ids are the primary and the members that stream from it; those after the first nstaying are
 * shutting down.  If that ends the quorum, returns the end of the last segment that it has
 * confirmed any part of.  Otherwise returns 0.
 */
extern uint64_t qdb_last_quorum_lsn(const QdbState *state, const uint64_t *ids, size_t nstaying, size_t n,
									uint64_t quorum_lsn, uint64_t segment_size);

extern QdbArchiveVerdict qdb_judge_archive(const QdbState *state, const QdbArchiveView *view,
										   const QdbArchiveFile *file);

/*
 * Numbers below a timeline that lead nowhere, since no holder has opened them: a
 * recovery that looks for the newest timeline stops at the first missing history file.
 */
extern bool qdb_archive_is_gap(const QdbState *state, uint32_t timeline, uint32_t number);

/* The same for a number whose timeline was opened, and then left behind by a forced promotion. */
extern bool qdb_archive_is_abandoned(const QdbState *state, uint32_t timeline, uint32_t number);

/*
 * The archive is complete up to "lsn" in the history of "timeline".  Returns up to where it is then complete in
 * the history of the newest grant.  That is less if a promotion has discarded archived WAL.
 */
extern uint64_t qdb_archived_in_history(const QdbState *state, uint64_t lsn, uint32_t timeline);

#endif							/* QDB_CORE_ARCHIVE_H */
