/*-------------------------------------------------------------------------
 *
 * measure.c
 *		Measure the relations for each checkpoint, and check the blocks that they have lost.
 *
 * Lost blocks are handed to suspects.c, which repairs them, requests a clone, or learns that the other members lack
 * them too.  They are forgotten only after a round in which every suspect was decided.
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
	bool		has_measured;
	uint64		undecided;		/* qdb_undecided_suspects() at the beginning */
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
	this_round = (Round) {this_round.context, lengths, redo,.undecided = qdb_undecided_suspects()};
	this_round.measured = measures ? 0 : lengths->count;
	this_round.has_measured = measures;
	this_round.is_urgent = shared->unexplained != 0;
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
	this_round.measured = lengths->count;
}

static bool
is_part_of_round(const QdbLength *length)
{
	return this_round.is_urgent ? length->is_unexplained : qdb_has_lost_blocks(length);
}

static bool
has_other_copies(void)
{
	return qdb_page_position().timeline == 0 || (qdb_shared_repair->peers & ~qdb_shared_repair->outdated) != 0;
}

static void
check_some(void)
{
	const QdbLength *length;
	QdbPageId	next;
	QdbSuspicion suspicion;

	while (this_round.checked < this_round.lengths->count &&
		   !is_part_of_round(&this_round.lengths->entries[this_round.checked]))
		this_round.checked++;
	if (this_round.checked == this_round.lengths->count)
		return;
	length = &this_round.lengths->entries[this_round.checked];
	next = qdb_block_of(length, Max(this_round.block, length->lost_from));

	/* A standby can replay a drop before the primary has removed the file (postgres.md 112). */
	suspicion = this_round.has_measured && RecoveryInProgress() ? QDB_SUSPECT_SCRUBBED : QDB_SUSPECT_LOST;
	if (has_other_copies() && qdb_check_pages(&next, suspicion) && next.block < length->lost_upto)
		this_round.block = next.block;
	else
	{
		this_round.checked++;
		this_round.block = 0;
	}
}

static void
forget_lost_blocks(void)
{
	bool		has_changed = qdb_shared_repair->uses_start_check || qdb_shared_repair->has_lost_blocks;

	for (uint32 i = 0; i < this_round.lengths->count; i++)
	{
		QdbLength  *length = &this_round.lengths->entries[i];
		QdbPageId	page = qdb_block_of(length, length->lost_from);

		if (length->is_unexplained && !has_other_copies())
			ereport(WARNING,
					(errcode(ERRCODE_DATA_CORRUPTED),
					 errmsg("[storage] %s was missing at the start", qdb_describe_page(&page)),
					 errdetail("No other member has a copy to compare it with. The relation may have lost rows.")));
		if (is_part_of_round(length))
			qdb_explain_blocks(length, 0);
	}
	if (has_changed)
		store();
}

/* Returns whether a round is running. */
bool
qdb_lengths_tick(void)
{
	bool		is_undecided;

	/* The lengths in the file may be newer; see qdb_confirm_lost_block(). */
	if (qdb_shared->damage.clone_reason[0] != '\0')
		this_round.lengths = NULL;
	if (this_round.lengths == NULL && qdb_lengths_need_worker())
		begin_round();
	if (this_round.lengths == NULL)
		return false;
	is_undecided = qdb_undecided_suspects() != this_round.undecided;
	if (this_round.measured < this_round.lengths->count)
		measure_some();
	else if (!is_undecided && this_round.checked < this_round.lengths->count)
	{
		if (qdb_count_fresh_suspects() >= SUSPECTS_AT_ONCE)
			return true;
		check_some();
	}
	else if (!is_undecided && qdb_count_fresh_suspects() > 0)
		return true;
	else
	{
		if (!is_undecided && !qdb_has_empty_suspects())
			forget_lost_blocks();
		this_round.lengths = NULL;
		return false;
	}
	SetLatch(MyLatch);
	return true;
}
