/*-------------------------------------------------------------------------
 *
 * references.c
 *		Check the foreign keys that a peer could not check for us.
 *
 * Foreign keys are not enforced for a peer's changes, because the peer has done
 * that.  It does not know our local tables, though, nor which rows of third regions
 * have arrived here.  So we call PostgreSQL's own trigger functions for the foreign
 * keys concerned.  The caller has become the table's owner.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

#include "multimaster/engine.h"

static TupleTableSlot *
slot_of_row(const QdbSharedTable *table, Relation rel, const QdbRow *row)
{
	TupleTableSlot *slot = ExecStoreAllNullTuple(MakeSingleTupleTableSlot(RelationGetDescr(rel), &TTSOpsVirtual));

	for (int i = 0; row != NULL && i < table->ncolumns; i++)
	{
		slot->tts_values[table->columns[i].attnum - 1] = row->values[i];
		slot->tts_isnull[table->columns[i].attnum - 1] = row->nulls[i];
	}
	return slot;
}

static void
fire(PGFunction function, TriggerEvent operation, Relation rel, Trigger *trigger, TupleTableSlot *slot)
{
	TriggerData event = {
		.type = T_TriggerData,.tg_event = operation | TRIGGER_EVENT_ROW | TRIGGER_EVENT_AFTER,
		.tg_relation = rel,.tg_trigger = trigger,.tg_trigslot = slot
	};

	LOCAL_FCINFO(call, 0);
	InitFunctionCallInfoData(*call, NULL, 0, InvalidOid, (Node *) &event, NULL);
	(void) function(call);
}

/* Returns whether the change concerns one of the triggers, and fires those if "check" is set. */
static bool
visit_references(const QdbSharedTable *table, const List *triggers, const QdbRow *old, const QdbRow *new, bool check)
{
	Relation	rel;
	TupleTableSlot *old_slot;
	TupleTableSlot *new_slot;
	bool		found = false;

	if (triggers == NIL)
		return false;
	rel = table_open(table->relid, NoLock);
	old_slot = slot_of_row(table, rel, old);
	new_slot = slot_of_row(table, rel, new);
	for (int i = 0; i < rel->trigdesc->numtriggers; i++)
	{
		Trigger		trigger = rel->trigdesc->triggers[i];

		if (!list_member_oid(triggers, trigger.tgoid) ||
			!RI_FKey_pk_upd_check_required(&trigger, rel, old_slot, new != NULL ? new_slot : NULL))
			continue;
		found = true;
		if (check)
			fire(RI_FKey_noaction_del, TRIGGER_EVENT_DELETE, rel, &trigger, old_slot);
	}
	ExecDropSingleTupleTableSlot(old_slot);
	ExecDropSingleTupleTableSlot(new_slot);
	table_close(rel, NoLock);
	return found;
}

/* Could the foreign key of one of these triggers be violated by the change?  "new" is NULL for a delete. */
bool
qdb_removes_referenced_values(const QdbSharedTable *table, const List *triggers, const QdbRow *old, const QdbRow *new)
{
	return visit_references(table, triggers, old, new, false);
}

/* Raise an error if a row that the peer need not know references values that its change has removed. */
void
qdb_check_local_references(const QdbSharedTable *table, const QdbRow *old, const QdbRow *new)
{
	(void) visit_references(table, table->local_references, old, new, true);
}

/* Raise an error if the current row with this key references a row of a home table that is not here. */
void
qdb_check_parents(QdbSharedTable *table, const QdbRow *key)
{
	Relation	rel = table_open(table->relid, NoLock);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());

	if (qdb_find_row(table, rel, key, snapshot, slot))
	{
		for (int i = 0; i < rel->trigdesc->numtriggers; i++)
		{
			Trigger		trigger = rel->trigdesc->triggers[i];

			if (list_member_oid(table->parent_checks, trigger.tgoid))
				fire(RI_FKey_check_ins, TRIGGER_EVENT_INSERT, rel, &trigger, slot);
		}
	}
	ExecDropSingleTupleTableSlot(slot);
	UnregisterSnapshot(snapshot);
	table_close(rel, NoLock);
}
