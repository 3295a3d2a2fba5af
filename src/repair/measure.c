/*-------------------------------------------------------------------------
 *
 * measure.c
 *		Measure the relations for each checkpoint, and check the blocks that they have lost.
 *
 * Lost blocks are handed to suspects.c, which repairs them, requests a clone, or learns that the other members lack
 * them too.  Those of a relation are forgotten after a round in which all its suspects were decided.
 *
 * Process: quantadb pages.  It works in short steps, so that it can repair pages in between.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "miscadmin.h"
#include "utils/memutils.h"

#include "base/settings/limit_change.h"

#define FILES_PER_STEP		256
#define STEP_US				INT64CONST(20000)
#define SUSPECTS_AT_ONCE	32
#define URGENT_RETRY_US		INT64CONST(200000)
#define RETRY_US			INT64CONST(10000000)

typedef struct Round
{
	MemoryContext context;
	QdbLengths *lengths;		/* NULL between rounds */
	QdbRedoPoints redo;
	uint32		measured;		/* the number of entries that are done */
	uint32		checked;
	BlockNumber block;			/* the next one of the entry that is being checked */
	bool		is_urgent;		/* it checks only what keeps sessions out */
	bool	   *is_undecided;	/* for each entry; NULL while they are measured */
} Round;

static Round this_round;

static bool
follows_cluster(void)
{
	return qdb_shared->node_state == QDB_NODE_PRIMARY || qdb_shared->node_state == QDB_NODE_REPLICA;
}

static bool
measurement_is_due(void)
{
	const QdbSharedRepair *shared = qdb_shared_repair;

	return shared->unexplained == 0 && follows_cluster() &&
		(shared->wants_lengths || GetRedoRecPtr() > shared->measured_redo);
}

/* Also called by the coordinator. */
bool
qdb_lengths_need_worker(void)
{
	const QdbSharedRepair *shared = qdb_shared_repair;

	return qdb_shared->damage.clone_reason[0] == '\0' &&
		(measurement_is_due() ||
		 (shared->has_lost_blocks && (shared->unexplained != 0 || follows_cluster()) &&
		  qdb_now_us() >= shared->next_check_us));
}

static QdbLengths *
load(bool with_new_relations)
{
	MemoryContext caller;
	QdbLengths *lengths;

	if (this_round.context == NULL)
		this_round.context = AllocSetContextCreate(TopMemoryContext, "quantadb lengths", ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(this_round.context);
	caller = MemoryContextSwitchTo(this_round.context);
	lengths = with_new_relations ? qdb_add_new_relations(qdb_current_lengths()) : qdb_current_lengths();
	MemoryContextSwitchTo(caller);
	return lengths;
}

static void
leave_undecided(const QdbPageId *page)
{
	QdbLength	key = {page->relation.tablespace, page->relation.database, page->relation.relation};
	const QdbLength *length;

	if (this_round.is_undecided != NULL && this_round.lengths != NULL && page->relation.fork == MAIN_FORKNUM &&
		(length = qdb_find_length(this_round.lengths, &key)) != NULL)
		this_round.is_undecided[length - this_round.lengths->entries] = true;
}

static void
begin_checks(void)
{
	this_round.measured = this_round.lengths->count;
	this_round.is_undecided = MemoryContextAllocZero(this_round.context, this_round.lengths->count * sizeof(bool));
	qdb_watch_undecided(leave_undecided);
}

static void
begin_round(void)
{
	QdbSharedRepair *shared = qdb_shared_repair;
	bool		measures = measurement_is_due();
	QdbRedoPoints redo = {.begun = GetRedoRecPtr(),.completed = qdb_control_file()->checkPointCopy.redo};
	QdbLengths *lengths;

	/* A round that fails is not repeated at once. */
	if (!measures || !shared->has_lost_blocks)
		shared->next_check_us = qdb_now_us() + (shared->unexplained != 0 ? URGENT_RETRY_US : RETRY_US);
	if (measures)
	{
		shared->wants_lengths = false;
		shared->measured_redo = Max(shared->measured_redo, redo.begun);
	}
	lengths = load(measures);
	redo.measured = lengths->redo;
	this_round = (Round) {this_round.context, lengths, redo};
	this_round.is_urgent = shared->unexplained != 0;
	if (!measures || lengths->count == 0)
		begin_checks();
}

static void
store(void)
{
	qdb_store_lengths(this_round.lengths);
	qdb_publish_lengths(this_round.lengths);
}

static void
measure_some(void)
{
	QdbLengths *lengths = this_round.lengths;
	int64		until_us = qdb_now_us() + STEP_US;

	for (int i = 0; i < FILES_PER_STEP && this_round.measured < lengths->count; i++)
	{
		qdb_measure_again(&lengths->entries[this_round.measured++], &this_round.redo, false);
		if (qdb_now_us() > until_us)
			break;
	}
	if (this_round.measured < lengths->count)
		return;
	lengths->redo = Max(lengths->redo, this_round.redo.begun);
	store();
	begin_checks();
}

static bool
is_part_of_round(const QdbLength *length)
{
	return this_round.is_urgent ? length->is_unexplained : qdb_has_lost_blocks(length);
}

static bool
has_other_copies(void)
{
	return qdb_page_position().timeline == 0 || qdb_shared_repair->peers != 0;
}

static void
check_some(void)
{
	const QdbLength *length;
	QdbPageId	next;

	while (this_round.checked < this_round.lengths->count &&
		   !is_part_of_round(&this_round.lengths->entries[this_round.checked]))
		this_round.checked++;
	if (this_round.checked == this_round.lengths->count)
		return;
	length = &this_round.lengths->entries[this_round.checked];
	next = qdb_block_of(length, Max(this_round.block, length->lost_from));

	/* Without another member, a file that became shorter while the server ran looks like a truncated one. */
	if ((this_round.is_urgent || has_other_copies()) && !this_round.is_undecided[this_round.checked] &&
		qdb_check_pages(&next, QDB_SUSPECT_LOST) && next.block < length->lost_upto)
		this_round.block = next.block;
	else
	{
		this_round.checked++;
		this_round.block = 0;
	}
}

/* Returns whether an entry has changed. */
static bool
forget_decided_blocks(void)
{
	bool		has_changed = false;

	for (uint32 i = 0; i < this_round.lengths->count; i++)
	{
		QdbLength  *length = &this_round.lengths->entries[i];
		QdbPageId	first = qdb_block_of(length, 0);

		if (!is_part_of_round(length) || this_round.is_undecided[i] || qdb_has_empty_suspect_in(&first))
			continue;
		qdb_explain_blocks(length, 0);
		has_changed = true;
	}
	return has_changed;
}

/* Likewise. */
static bool
give_up_lost_blocks(void)
{
	bool		has_changed = false;

	for (uint32 i = 0; i < this_round.lengths->count; i++)
	{
		QdbLength  *length = &this_round.lengths->entries[i];

		if (!length->is_unexplained || !qdb_invalidate_lost_blocks(length))
			continue;
		qdb_explain_blocks(length, 0);
		has_changed = true;
	}
	return has_changed;
}

static void
end_round(void)
{
	bool		has_changed = forget_decided_blocks();

	if (this_round.is_urgent && (!has_other_copies() || qdb_all_lack_same_blocks(this_round.lengths)))
		has_changed |= give_up_lost_blocks();
	if (has_changed || (qdb_shared_repair->uses_start_check && qdb_shared_repair->unexplained == 0))
		store();
	this_round.lengths = NULL;
}

/* Returns whether a round is running. */
bool
qdb_lengths_tick(void)
{
	/* The lengths in the file may be newer; see qdb_confirm_lost_block(). */
	if (qdb_shared->damage.clone_reason[0] != '\0')
		this_round.lengths = NULL;
	if (this_round.lengths == NULL && qdb_lengths_need_worker())
		begin_round();
	if (this_round.lengths == NULL)
		return false;
	if (this_round.measured < this_round.lengths->count)
		measure_some();
	else if (this_round.checked < this_round.lengths->count)
	{
		if (qdb_count_fresh_suspects() >= SUSPECTS_AT_ONCE)
			return true;
		check_some();
	}
	else if (qdb_count_fresh_suspects() > 0)
		return true;
	else
	{
		end_round();
		return false;
	}
	SetLatch(MyLatch);
	return true;
}
