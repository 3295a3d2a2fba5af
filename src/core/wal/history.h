/*-------------------------------------------------------------------------
 *
 * history.h
 *		Check the text of a timeline history file against the grants.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_HISTORY_H
#define QDB_WAL_HISTORY_H

#include "core/state/state.h"

/* A member has no recovery target, so PostgreSQL gives this reason for each of its promotions. */
#define QDB_HISTORY_REASON	"no recovery target specified"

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
