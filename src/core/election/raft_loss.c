/*-------------------------------------------------------------------------
 *
 * raft_loss.c
 *		What a node may conclude from Raft files that can be damaged (I31).
 *
 * The mark is synced after the log and the metadata, and before any message that
 * depends on them.  A crash can therefore leave it behind them, but never ahead.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/raft_loss.h"

#include "core/rules.h"

bool
qdb_raft_end_reaches(QdbRaftEnd a, QdbRaftEnd b)
{
	return a.term != b.term ? a.term > b.term : a.index >= b.index;
}

QdbRaftMark
qdb_judge_raft_files(const QdbRaftFound *found)
{
	const QdbRaftMark *mark = &found->mark;
	QdbRaftMark result = {found->files.term, found->files.vote, found->lost};

	if (QDB_KEEPS(QDB_RULE_RAFT_TERM, mark->term > result.term || (mark->term == result.term && result.vote == 0)))
	{
		result.term = mark->term;
		result.vote = mark->vote;
	}
	if (QDB_KEEPS(QDB_RULE_RAFT_MARK, qdb_raft_end_reaches(mark->end, result.end)))
		result.end = mark->end;

	/* Releases before 0.5.0 wrote no mark, so intact files are believed without one. */
	if (!found->has_mark && (!found->has_meta || found->damaged))
		result.end = QDB_RAFT_UNKNOWN_END;

	/* A term is synced before its entries, so both copies of it are outdated. */
	if (found->files.end.term > result.term)
	{
		result.term = found->files.end.term;
		result.vote = 0;
		result.end = QDB_RAFT_UNKNOWN_END;
	}
	if (qdb_raft_end_reaches(found->files.end, result.end))
		result.end.term = result.end.index = 0;
	return result;
}
