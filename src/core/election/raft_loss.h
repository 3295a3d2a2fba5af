/*-------------------------------------------------------------------------
 *
 * raft_loss.h
 *		What a node may conclude from Raft files that can be damaged (I31).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_RAFT_LOSS_H
#define QDB_CORE_RAFT_LOSS_H

#include <stdbool.h>
#include <stdint.h>

/* The last entry of a log; zeros for an empty log. */
typedef struct QdbRaftEnd
{
	uint64_t	term;
	uint64_t	index;
} QdbRaftEnd;

/* No log reaches this.  It stands for a loss whose extent is unknown. */
#define QDB_RAFT_UNKNOWN_END	((QdbRaftEnd) {UINT64_MAX, UINT64_MAX})

/* The most that a node may have told the others. */
typedef struct QdbRaftMark
{
	uint64_t	term;
	uint64_t	vote;
	QdbRaftEnd	end;
} QdbRaftMark;

/* What could not be read is zero. */
typedef struct QdbRaftFound
{
	bool		has_meta;
	bool		has_mark;
	bool		damaged;		/* log or snapshot, in a way that no crash
								 * explains */
	QdbRaftMark files;			/* from the metadata and the log */
	QdbRaftMark mark;
	QdbRaftEnd	lost;			/* recorded earlier, and not yet repaired */
} QdbRaftFound;

/* Is a at least as up to date as b, in the order of Raft's elections? */
extern bool qdb_raft_end_reaches(QdbRaftEnd a, QdbRaftEnd b);

/* The term and vote to start with, and the end that the log must regain; zeros if it has lost nothing. */
extern QdbRaftMark qdb_judge_raft_files(const QdbRaftFound *found);

/* The why_not of a node that has lost Raft state.  Members of 0.5.0 compare this text. */
#define QDB_RAFT_LOST_WHY	"its Raft log is damaged, and must be restored by a majority of the other voters"

#endif							/* QDB_CORE_RAFT_LOSS_H */
