/*-------------------------------------------------------------------------
 *
 * restart.h
 *		Decide the steps of a rolling restart (QdbRestart in operations.h).
 *
 * A standby takes the turn through Raft when all members are working, restarts,
 * and gives the turn back when it has caught up.  The primary switches over when
 * it is the last one, and then does the same.  A member that does not come back
 * keeps the turn, even after a cancellation, so no other member stops (I20).
 *
 * A standby cannot start with lower limits than its WAL records (postgres.md 34).
 * To lower them, the primary first records the new values, although it still
 * runs with the old ones.  Exactly one standby then restarts, and takes over at
 * once, so that only one node ever replays WAL that may exceed its limits.  A
 * raised limit needs the opposite order, and therefore gets an earlier pass.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_RESTART_H
#define QDB_CORE_CONFIG_RESTART_H

#include "core/state/typed_command.h"

/* Each failover during a lowering costs a pass. */
#define QDB_MAX_RESTART_PASSES	4

/* The steps of QDB_CMD_RESTART, and the fields that each uses besides number. */
#define QDB_RESTART_BEGIN	"begin" /* pending_only */
#define QDB_RESTART_PASS	"pass"	/* epoch, pass; replay_lsn if it lowers
									 * limits */
#define QDB_RESTART_TAKE	"take"	/* member, epoch, pass, started_us */
#define QDB_RESTART_DONE	"done"	/* member, pass, started_us */
#define QDB_RESTART_YIELD	"yield" /* member, epoch, has_ended */
#define QDB_RESTART_END		"end"	/* error, or empty */

/* The step QDB_RESTART_BEGIN, in which the flag has another meaning. */
#define QDB_RESTART_BEGIN_FIELDS(FIELD) \
	FIELD(number, number) \
	FIELD(step, value) \
	FIELD(epoch, epoch) \
	FIELD(pass, membership) \
	FIELD(pending_only, flag)
QDB_TYPED_COMMAND(QdbCmdRestartBegin, QDB_CMD_RESTART, QDB_RESTART_BEGIN_FIELDS,
				  qdb_pack_restart_begin, qdb_unpack_restart_begin);

/* The other steps. */
#define QDB_RESTART_FIELDS(FIELD) \
	FIELD(number, number) \
	FIELD(step, value) \
	FIELD(epoch, epoch) \
	FIELD(pass, membership) \
	FIELD(member, member.id) \
	FIELD(started_us, since_us) /* of the member's postmaster */ \
	FIELD(replay_lsn, report.end_lsn) \
	FIELD(has_ended, flag) \
	FIELD(error, text)
QDB_TYPED_COMMAND(QdbCmdRestart, QDB_CMD_RESTART, QDB_RESTART_FIELDS, qdb_pack_restart, qdb_unpack_restart);

/* What a member knows about itself and the others. */
typedef struct QdbRestartView
{
	uint64_t	self;
	int64_t		started_us;		/* of its postmaster */
	bool		primary;
	bool		eligible;		/* could become primary */
	bool		caught_up;
	bool		pending;		/* a restart would change a parameter */
	bool		lowers;			/* it would lower a limit, and raise none */
	uint64_t	replayed;		/* UINT64_MAX if replay is paused for a limit */
	size_t		nworking;
	uint64_t	working[QDB_MAX_MEMBERS];	/* the primary, and who streams */
} QdbRestartView;

typedef enum QdbRestartStep
{
	QDB_RESTART_STEP_NONE,
	QDB_RESTART_STEP_PASS,
	QDB_RESTART_STEP_LOWER,		/* record the limits, then begin a pass */
	QDB_RESTART_STEP_TAKE,		/* restart once that is committed */
	QDB_RESTART_STEP_DONE,
	QDB_RESTART_STEP_YIELD,		/* give the turn back without finishing it */
	QDB_RESTART_STEP_SWITCH_OVER,
	QDB_RESTART_STEP_END,
	QDB_RESTART_STEP_GIVE_UP
} QdbRestartStep;

extern QdbRestartStep qdb_restart_step(const QdbState *state, const QdbRestartView *view);

/* Has this member yet to restart in the current pass? */
extern bool qdb_awaits_restart(const QdbState *state, uint64_t member);

/* The member that has the turn, or NULL. */
extern const QdbMember *qdb_restarting_member(const QdbState *state);

/* Has the current primary begun a pass that lowers limits? */
extern bool qdb_is_lowering_limits(const QdbState *state);

/* Returns true if no member may stop now, with the reason in why (QDB_REASON_SIZE bytes). */
extern bool qdb_restart_must_wait(const QdbState *state, const uint64_t *working, size_t n, char *why);

extern QdbCommand qdb_begin_restart_command(const QdbState *state, bool pending_only);

/* For the other steps.  The fields that depend on the sender are left to the caller. */
extern QdbCmdRestart qdb_restart_step_args(const QdbState *state, const char *step);

/* Is this RESTART command the beginning of a restart that the state does not know yet? */
extern bool qdb_begins_new_restart(const QdbState *state, const QdbCommand *command);

#endif							/* QDB_CORE_CONFIG_RESTART_H */
