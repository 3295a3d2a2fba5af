/*-------------------------------------------------------------------------
 *
 * level.h
 *		Cluster versions ("levels"), for clusters whose members run different
 *		releases.
 *
 * During an upgrade, members of two releases run in one cluster.  A command
 * that one release does not know would change the state on some members but
 * not on others.  Each release that extends the replicated state therefore has
 * a level, and so does the state.  No member applies a command above the
 * state's level.  The leader raises the level when a command needs it and all
 * members have reported support for it in their heartbeats
 * (cluster/peers/level.c).
 *
 * Members below QDB_OLDEST_LEVEL are refused, so no code provides for them.
 * The state can still be below that level: it begins there when the log is
 * applied again, and it stays there until every member has reported.
 *
 * commands.h and the table in state_settings.c list the required levels.  To
 * change what an existing command does, add a case to qdb_command_level, and
 * test state->level wherever the old behavior must remain until the level is
 * raised.  test/unit/test_level.c checks the old commands against 0.1.0.
 *
 */
#ifndef QDB_CORE_STATE_LEVEL_H
#define QDB_CORE_STATE_LEVEL_H

#include "core/state/typed_command.h"

#define QDB_LEVEL_FIRST			1	/* 0.1.0, which does not report a level */
#define QDB_OLDEST_LEVEL		6
#define QDB_OLDEST_RELEASE		"0.5.0"
#define QDB_LEVEL				7
#define QDB_LEVEL_RELEASE		"0.6.0" /* the first one with QDB_LEVEL */

#define QDB_LEVEL_FIELDS(FIELD) \
	FIELD(level, number) \
	FIELD(next_member_id, member.id) /* when the leader checked the members */
QDB_TYPED_COMMAND(QdbCmdLevel, QDB_CMD_LEVEL, QDB_LEVEL_FIELDS, qdb_pack_level, qdb_unpack_level);

/* The lowest cluster level at which this command is applied. */
extern uint32_t qdb_command_level(const QdbCommand *command);

/* Why a member of this level cannot take part, or NULL.  Level 0 is not known yet, and passes. */
extern const char *qdb_why_too_old(const QdbState *state, uint32_t level);

/*
 * A joining server tells its level in the last bits of its incarnation, because
 * a member of 0.5.0 could not parse a longer JOIN message.  Without them, it
 * counts as QDB_OLDEST_LEVEL.  The incarnation is even, since MEMBER_ADD takes
 * an odd one for a server of 0.1.0, and refuses it above the first level.
 */
extern uint64_t qdb_joining_incarnation(uint64_t random);
extern uint32_t qdb_joining_level(uint64_t incarnation);
extern bool qdb_joins_from_first(uint64_t incarnation);

#endif							/* QDB_CORE_STATE_LEVEL_H */
