/*-------------------------------------------------------------------------
 *
 * history.h
 *		Timeline histories: which timeline and file has a byte, and whether a file agrees with the grants.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_HISTORY_H
#define QDB_WAL_HISTORY_H

#include "core/state/state.h"

/* A member has no recovery target, so PostgreSQL gives this reason for each of its promotions. */
#define QDB_HISTORY_REASON	"no recovery target specified"

/* A timeline in a history, oldest first; the newest one has no end. */
typedef struct QdbTimelinePart
{
	uint32_t	timeline;
	uint64_t	begin;			/* LSN; 0 on the first */
	uint64_t	end;			/* UINT64_MAX on the newest; can precede "begin" on an abandoned one */
} QdbTimelinePart;

typedef struct QdbHistory
{
	QdbTimelinePart *parts;		/* the last one is the tip */
	int			nparts;
	bool		exists;			/* it was read from a file */
	bool		placeholder;	/* which only fills a gap in the numbers */
} QdbHistory;

/* A history without ancestors, which is stored in *part. */
extern QdbHistory qdb_sole_timeline(uint32_t timeline, QdbTimelinePart *part);

/* The history of a timeline as far back as the grants reach, which is stored in "parts". */
extern QdbHistory qdb_granted_history(const QdbState *state, uint32_t timeline,
									  QdbTimelinePart parts[QDB_MAX_GRANTS + 1]);

/* These return NULL if there is no such part. */
extern const QdbTimelinePart *qdb_history_tip(const QdbHistory *history);
extern const QdbTimelinePart *qdb_history_parent(const QdbHistory *history);
extern const QdbTimelinePart *qdb_history_find(const QdbHistory *history, uint32_t timeline);

/* The timeline on which the byte at this position was written.  The history must not be empty. */
extern const QdbTimelinePart *qdb_timeline_at(const QdbHistory *history, uint64_t position);

/* The history without the ancestors of this timeline, which shares its parts.  Empty if it lacks the timeline. */
extern QdbHistory qdb_history_from(const QdbHistory *history, uint32_t timeline);

/*
 * Lists the timelines whose file for the segment of this position has WAL of the history, newest first.  Pass NULL or
 * the previous result as "after".  The first one has all of that WAL; the others have it up to their end.
 */
extern const QdbTimelinePart *qdb_segment_holder(const QdbHistory *history, uint64_t position, uint32_t segment_size,
												 const QdbTimelinePart *after);

typedef enum QdbHistoryLine
{
	QDB_LINE_ENTRY,				/* an ancestor and its end */
	QDB_LINE_COMMENT,			/* or blank */
	QDB_LINE_MALFORMED
} QdbHistoryLine;

/* Accepts the lines of a history file that recovery accepts.  "used" can be NULL, and is where the reason begins. */
extern QdbHistoryLine qdb_parse_history_line(const char *line, uint32_t *timeline, uint64_t *end, int *used);

typedef enum QdbHistoryVerdict
{
	QDB_HISTORY_GOOD,			/* as far as the grants reach back */
	QDB_HISTORY_ALTERED,		/* only in text that recovery ignores */
	QDB_HISTORY_NO_ENTRIES,		/* only comments, as in a placeholder */
	QDB_HISTORY_MALFORMED,
	QDB_HISTORY_OTHER_ANCESTRY, /* an earlier switch contradicts its grant */
	QDB_HISTORY_OTHER_FORK		/* the last one does, as it can after a promotion by hand */
} QdbHistoryVerdict;

extern QdbHistoryVerdict qdb_judge_history(const QdbState *state, uint32_t timeline, const char *text, size_t length);

/* May a file from another member be stored?  tip: it is that of the sender's own timeline. */
extern bool qdb_history_is_acceptable(const QdbState *state, uint32_t timeline, bool tip,
									  const char *text, size_t length);

/* A history file begins with that of each ancestor.  Returns the length of that part, or 0. */
extern size_t qdb_history_prefix(const char *text, size_t length, uint32_t ancestor);

/*
 * A descendant that begins in or before a segment has a copy of its ancestor's bytes there.  Returns the newest such
 * timeline in the history of "last", or else "timeline".  The copy is valid up to *end, which lies past the position.
 */
extern uint32_t qdb_timeline_with_copy(const QdbState *state, uint32_t last, uint32_t timeline, uint64_t position,
									   uint32_t segment_size, uint64_t *end);

/* Did the grant begin its timeline with a promotion?  grant can be NULL. */
extern bool qdb_grant_has_parent(const QdbGrant *grant);

#endif							/* QDB_WAL_HISTORY_H */
