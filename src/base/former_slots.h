/*-------------------------------------------------------------------------
 *
 * former_slots.h
 *		The replication slots that new members used while they were standbys.
 *
 * Such a slot would retain WAL on every member for ever.  The joiner names it
 * only while it streams through it from the host of the member that it
 * contacts.  If that member is the primary, has the joiner's upstream port, and
 * finds the slot in use, the slot is the joiner's, because a slot has a single
 * holder.  It is dropped when the joiner streams as a member, unless another
 * walsender has taken it by then.
 *
 * Only a primary that has run quantadb_adopt() or quantadb_dissolve() does this,
 * because a program written for an earlier release drops the slot itself.  If
 * the primary restarts between the join and the drop, the slot stays.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_FORMER_SLOTS_H
#define QDB_BASE_FORMER_SLOTS_H

#include "base/base.h"
#include "core/wire/join.h"

/* On the joiner.  The name is empty unless it streams through a slot from that host. */
extern void qdb_find_upstream_slot(const char *host, QdbJoinSlot *slot);

/* Makes this node drop former slots from now on.  A failure is only a warning. */
extern void qdb_enable_former_slots(void);

/* In the coordinator of the contacted member.  Returns true if the slot will be dropped. */
extern bool qdb_note_former_slot(uint64 member, const QdbJoinSlot *slot);

/* In the streamer, for a member that is streaming.  Can raise errors. */
extern void qdb_drop_former_slot(uint64 member);

#endif							/* QDB_BASE_FORMER_SLOTS_H */
