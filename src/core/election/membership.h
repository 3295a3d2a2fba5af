/*-------------------------------------------------------------------------
 *
 * membership.h
 *		What somebody who asks for another role, or for a removal, gets.
 *		Also the commands that replace a member or record its region.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_MEMBERSHIP_H
#define QDB_CORE_MEMBERSHIP_H

#include "core/state/typed_command.h"

/*
 * The next command towards what was asked for: QDB_OK and *command; QDB_UNCHANGED:
 * there is nothing (more) to do; else a refusal, with why and a hint.  The command
 * carries the membership number that it was made for, so it fits no later one (I13).
 * warning is filled where the number of voters will be even.  why, hint and warning
 * have QDB_REASON_SIZE bytes.
 */
typedef struct QdbMemberWish
{
	uint64_t	member;
	bool		remove;
	int			role;			/* QDB_ROLE_VOTER or QDB_ROLE_REPLICA */
	bool		connected;		/* it is here: it hands its vote back before
								 * it goes */
	uint32_t	unreachable;	/* number of other voters that are not
								 * connected */
	uint32_t	not_streaming;	/* number of other voters that are connected,
								 * but acknowledge no commits */
} QdbMemberWish;

extern QdbResult qdb_plan_wish(const QdbState *state, const QdbMemberWish *wish, QdbCommand *command,
							   char *why, char *hint, char *warning);

/* Is it as it was asked for, and the change that it took closed? */
extern bool qdb_wish_is_done(const QdbState *state, const QdbMemberWish *wish);

#define QDB_MEMBER_REGION_FIELDS(FIELD) \
	FIELD(member, member) /* only id and incarnation are read */ \
	FIELD(region, value) /* or empty */
QDB_TYPED_COMMAND(QdbCmdMemberRegion, QDB_CMD_MEMBER_REGION, QDB_MEMBER_REGION_FIELDS,
				  qdb_pack_member_region, qdb_unpack_member_region);

/* Makes a joiner's command a MEMBER_REPLACE of this member, or a MEMBER_ADD if the ID is 0. */
static inline void
qdb_set_replaced_member(QdbCommand *command, uint64_t id)
{
	command->type = id != 0 ? QDB_CMD_MEMBER_REPLACE : QDB_CMD_MEMBER_ADD;
	command->number = id;
}

/* Returns 0 for any command but MEMBER_REPLACE. */
static inline uint64_t
qdb_replaced_member(const QdbCommand *command)
{
	return command->type == QDB_CMD_MEMBER_REPLACE ? command->number : 0;
}

#endif							/* QDB_CORE_MEMBERSHIP_H */
