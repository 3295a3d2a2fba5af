/*-------------------------------------------------------------------------
 *
 * zero_page.c
 *		Decide whether a page of zeros that is being read has lost its contents.
 *
 *-------------------------------------------------------------------------
 */
#include "core/repair/zero_page.h"

#include "core/repair/page_repair.h"

#define SECOND_ANSWER_US	50000	/* the first member may have lost the same page */
#define CATCH_UP_US			500000

void
qdb_add_zero_answer(QdbZeroAnswers *answers, uint64_t position, uint32_t member, const QdbPageMessage *answer,
					uint64_t lsn, int64_t waited_us)
{
	bool		has_page = answer->kind == QDB_PAGE_HEADER || answer->kind == QDB_PAGE_COPY;
	bool		has_contents = has_page && lsn > QDB_MAX_UNLOGGED_LSN;

	if (answer->kind == QDB_PAGE_NOT_YET)
	{
		answers->not_yet |= member;
		return;
	}
	answers->answered |= member;
	answers->old_copies &= ~member;
	if (answer->kind == QDB_PAGE_UNUSABLE)
		return;
	if (answer->position < position)
	{
		if (has_contents)
			answers->old_copies |= member;
		if (has_contents && answer->position > answers->old_copy_at)
			answers->old_copy_at = answer->position;
	}
	else if (has_contents)
	{
		answers->has_copy |= lsn <= position;
		answers->has_newer |= lsn > position;
	}
	else if (!answers->is_empty)
	{
		answers->is_empty = true;
		answers->empty_after_us = waited_us;
	}
}

bool
qdb_awaits_zero_answer(const QdbZeroAnswers *answers, QdbZeroMembers *members, int64_t waited_us)
{
	uint32_t	missing = members->expected & ~answers->answered;

	/* Such a member may only have yet to replay a truncation. */
	uint32_t	doubtful = answers->is_empty ? 0 : members->expected & answers->old_copies;

	if (answers->has_copy)
		return false;
	if (waited_us >= QDB_ZERO_SILENCE_US ||
		(answers->is_empty && waited_us >= answers->empty_after_us + SECOND_ANSWER_US))
		members->silent |= missing;
	if (waited_us >= CATCH_UP_US)
	{
		members->silent |= missing & answers->not_yet;
		members->behind |= doubtful;
	}
	return (missing & ~members->silent) != 0 || (doubtful & ~members->behind) != 0;
}

bool
qdb_zero_page_is_settled(const QdbZeroAnswers *answers, uint32_t expected)
{
	return answers->has_copy || ((answers->is_empty || answers->has_newer) && (expected & ~answers->answered) == 0);
}

bool
qdb_zero_page_is_lost(const QdbZeroAnswers *answers, const QdbZeroEvidence *evidence)
{
	if (answers->has_copy || answers->is_empty)
		return answers->has_copy;

	/* If the relation had been truncated and extended since the old copy, a page next to the gap would be newer. */
	return evidence->is_all_visible || (answers->old_copies != 0 && evidence->neighbor_lsn <= answers->old_copy_at);
}
