/*-------------------------------------------------------------------------
 *
 * facts.h
 *		What decisions need to know of past events.
 *
 * The journal is for people: its texts can change, and it forgets.  Decisions therefore read QdbState.facts.  From
 * QDB_FACTS_LEVEL on, each event updates them from the fields of its command, and snapshots store them.
 *
 * Below that level, members of 0.5.0 can take part, and a snapshot has no room for them.  So that all members agree,
 * the facts are then always what the journal still shows (facts_of_journal.c).  Proposers fill in the fields and the
 * texts at every level.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STATE_FACTS_H
#define QDB_CORE_STATE_FACTS_H

#include "core/state/typed_command.h"

#define QDB_FACTS_LEVEL		7

/* UPGRADE_FREEZE is applied as a RELEASE too, so these fields must mean nothing else there. */
#define QDB_RELEASE_FIELDS(FIELD) \
	FIELD(carried, report.last_timeline) /* sessions that move with LISTEN or advisory locks */ \
	FIELD(step_downs, report.member) /* in a row for the trouble, with this one; 0: it has another cause */ \
	FIELD(trouble, report.boot) /* QdbTrouble */
QDB_TYPED_COMMAND(QdbCmdRelease, QDB_CMD_RELEASE, QDB_RELEASE_FIELDS, qdb_pack_release, qdb_unpack_release);

#define QDB_HANDOVER_FIELDS(FIELD) \
	FIELD(epoch, epoch) \
	FIELD(target, member.id) \
	FIELD(by_drain, grant.opened) /* the primary asks for this MOVE because it is drained */ \
	FIELD(reason, text)
QDB_TYPED_COMMAND(QdbCmdHandover, QDB_CMD_MOVE, QDB_HANDOVER_FIELDS, qdb_pack_handover, qdb_unpack_handover);

/* The command has added this entry to the journal.  The entry's reason is not read. */
extern void qdb_add_facts(QdbFacts *facts, const QdbJournalEntry *entry, const QdbCommand *command);

/* For a state below QDB_FACTS_LEVEL. */
extern void qdb_read_facts_of_journal(QdbState *state);

#endif							/* QDB_CORE_STATE_FACTS_H */
