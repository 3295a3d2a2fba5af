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
 * A delete in a home table also takes the ON DELETE action in our local tables.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "catalog/pg_inherits.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

#include "multimaster/engine.h"

static bool acting = false;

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

/*
 * An action can cascade, and the AFTER triggers of all tables that it reaches run as one role.
 * Are those tables local, and do their owners already have the privileges of that role?
 */
static bool
may_act(Oid relid, Oid role, List **seen)
{
	ListCell   *cell;
	bool		safe = true;

	if (list_member_oid(*seen, relid))
		return true;
	check_stack_depth();
	*seen = lappend_oid(*seen, relid);
	foreach(cell, find_all_inheritors(relid, RowShareLock, NULL))
	{
		Relation	rel = table_open(lfirst_oid(cell), NoLock);

		safe = safe && has_privs_of_role(rel->rd_rel->relowner, role);
		for (int i = 0; safe && rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
		{
			const Trigger *trigger = &rel->trigdesc->triggers[i];

			if (RI_FKey_trigger_type(trigger->tgfoid) == RI_TRIGGER_PK)
				safe = may_act(trigger->tgconstrrelid, role, seen);
			else
				safe = strcmp(trigger->tgname, "quantadb_capture") != 0;
		}
		table_close(rel, NoLock);
	}
	return safe;
}

/* Only this region writes a local table, so its triggers and further foreign keys have to fire here. */
static void
act(PGFunction action, Relation rel, Trigger *trigger, TupleTableSlot *slot)
{
	Relation	child = table_open(trigger->tgconstrrelid, RowShareLock);
	Oid			owner = child->rd_rel->relowner;
	int			replication_role = SessionReplicationRole;
	List	   *seen = NIL;
	QdbSavedUser saved;

	table_close(child, NoLock);
	if (!may_act(trigger->tgconstrrelid, owner, &seen))
		return;
	qdb_become_user(owner, &saved);
	/* Setting the parameter would discard all plans for each row. */
	SessionReplicationRole = SESSION_REPLICATION_ROLE_ORIGIN;
	acting = true;
	PG_TRY();
	{
		EState	   *estate = CreateExecutorState();

		AfterTriggerBeginQuery();
		fire(action, TRIGGER_EVENT_DELETE, rel, trigger, slot);
		AfterTriggerEndQuery(estate);
		ExecCloseResultRelations(estate);
		ExecResetTupleTable(estate->es_tupleTable, false);
		FreeExecutorState(estate);
	}
	PG_FINALLY();
	{
		SessionReplicationRole = replication_role;
		acting = false;
	}
	PG_END_TRY();
	qdb_restore_user(&saved);
}

/* A write to a shared table would not be sent then. */
bool
qdb_acts_on_local_table(void)
{
	return acting;
}

/* Take the ON DELETE actions that are safe.  qdb_check_local_references() finds the rows that remain. */
void
qdb_act_on_local_references(const QdbSharedTable *table, const QdbRow *deleted)
{
	Relation	rel = table_open(table->relid, NoLock);
	TupleTableSlot *slot = slot_of_row(table, rel, deleted);
	const TriggerDesc *triggers = CopyTriggerDesc(rel->trigdesc);

	for (int i = 0; i < triggers->numtriggers; i++)
	{
		Trigger    *trigger = &triggers->triggers[i];
		PGFunction	action = trigger->tgfoid == F_RI_FKEY_CASCADE_DEL ? RI_FKey_cascade_del :
			trigger->tgfoid == F_RI_FKEY_SETNULL_DEL ? RI_FKey_setnull_del :
			trigger->tgfoid == F_RI_FKEY_SETDEFAULT_DEL ? RI_FKey_setdefault_del : NULL;

		if (action != NULL && list_member_oid(table->local_references, trigger->tgoid))
			act(action, rel, trigger, slot);
	}
	ExecDropSingleTupleTableSlot(slot);
	table_close(rel, NoLock);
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
