/*-------------------------------------------------------------------------
 *
 * level.h
 *		What all members can read: clusters of several versions.
 *
 * During an upgrade members of two versions run in one cluster.  A command that one of
 * them does not know would change the state of some and not of others.  So each
 * version that adds something to the replicated state has a level, and the state
 * has one too: only what belongs to the state's level is applied, by anybody.  The
 * leader raises it when a command needs it and all members have said in their
 * heartbeats that they know it (cluster/peers/level.c).
 *
 * The rows of commands.h and of the table in state_settings.c say what needs which
 * level.  Whoever lets an old command do something else adds a line to
 * qdb_command_level, and tests state->level where the old behaviour has to stay until then.  test/unit/test_level.c holds all of it
 * to what 0.1.0 does.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LEVEL_H
#define QDB_CORE_LEVEL_H

#include "core/state.h"

#define QDB_LEVEL_FIRST			1	/* 0.1.0, which says nothing of levels */
#define QDB_LEVEL				2	/* 0.2.0 and 0.3.0 */

/* The least level of the state under which this command is applied. */
extern uint32_t qdb_command_level(const QdbCommand *command);

/*
 * A server of 0.1.0 has an odd incarnation.  One of a later version makes itself an even one
 * when it joins, because a JOIN that says more could not be read by members of 0.1.0.
 */
extern uint64_t qdb_joining_incarnation(uint64_t random);
extern bool qdb_joins_from_first(uint64_t incarnation);

#endif							/* QDB_CORE_LEVEL_H */
