/*-------------------------------------------------------------------------
 *
 * user_slots.h
 *		Which replication slots belong to users, and what they retain.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MONITOR_USER_SLOTS_H
#define QDB_BASE_MONITOR_USER_SLOTS_H

#include "base/base.h"

typedef struct QdbSlotUsage
{
	NameData	name;
	bool		logical;
	bool		lost;
	bool		active;
	int64		kept_bytes;		/* -1 if the slot retains no WAL */
} QdbSlotUsage;

/* Is this an internal slot of QuantaDB or PostgreSQL, as opposed to a user slot? */
extern bool qdb_is_own_slot(const char *name);

/* Persistent slots other than QuantaDB's own, in a palloc'd array.  Returns their number. */
extern int	qdb_read_user_slots(QdbSlotUsage **usage);

#endif							/* QDB_BASE_MONITOR_USER_SLOTS_H */
