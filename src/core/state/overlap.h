/*-------------------------------------------------------------------------
 *
 * overlap.h
 *		Which long operations are in progress, and which of them may overlap (I24).
 *
 * The Raft leader admits the command that begins an operation.  It does so only
 * when it has applied its whole log, so it sees the state to which the command
 * will be applied.  No command is applied differently for this, and therefore
 * the exclusion also holds below level 4.
 *
 * An upgrade, a rolling restart and a swap keep their progress in the state.
 * A reclone, an adoption and a dissolution have only a QdbOperationRecord, which
 * needs level 4.  A record lapses by itself, so no lost owner can block others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STATE_OVERLAP_H
#define QDB_CORE_STATE_OVERLAP_H

#include "core/state/typed_command.h"

/* A person runs the steps of an adoption or a dissolution, and has this long for them. */
#define QDB_MANUAL_STEPS_SECONDS	3600

/* The numbers are stored in the log, and those of recorded operations index QdbOperations.records. */
typedef enum QdbOperation
{
	QDB_OP_RECLONE,
	QDB_OP_ADOPTION,
	QDB_OP_DISSOLUTION,
	QDB_OP_UPGRADE,
	QDB_OP_RESTART,
	QDB_OP_SWAP,
	QDB_OP_MEMBERS,
	QDB_OP_CONFIG,				/* a single command, so never in progress */
	QDB_OP_NONE
} QdbOperation;

/* What the Raft leader knows besides the state. */
typedef struct QdbAdmissionView
{
	int64_t		now_us;			/* Unix time */
	bool		settled;		/* it has applied its whole log */
	bool		member_works;	/* the command's member is the primary, or
								 * streams */
} QdbAdmissionView;

/* The name in the view quantadb_operations. */
extern const char *qdb_operation_name(QdbOperation operation);

extern bool qdb_operation_is_running(const QdbState *state, QdbOperation operation, int64_t now_us);

/* The member that a running operation concerns or depends on, or NULL. */
extern const QdbMember *qdb_operation_member(const QdbState *state, QdbOperation operation);

/* QDB_OK, or the result that names a running operation which excludes this one.  member would run it. */
extern QdbResult qdb_operation_conflict(const QdbState *state, QdbOperation operation, uint64_t member, int64_t now_us);

/* Is this the refusal of an operation because of another? */
extern bool qdb_is_operation_conflict(QdbResult result);
extern const char *qdb_conflict_hint(QdbResult result);

/*
 * May a member that does not stream be recloned although its record was refused
 * with this result?  Like an automatic clone, that takes nothing from the quorum.
 */
extern bool qdb_repair_may_proceed(const QdbState *state, QdbResult result);

/*
 * Returns QDB_OK if the leader may append the command now, QDB_STALE if it cannot
 * tell yet, and otherwise the conflict.
 */
extern QdbResult qdb_admit_command(const QdbState *state, const QdbCommand *command, const QdbAdmissionView *view);

/* Makes or clears a record.  If a cleared record gets a text, that goes into the journal. */
#define QDB_OPERATION_FIELDS(FIELD) \
	FIELD(operation, number) /* QdbOperation */ \
	FIELD(member, member.id) \
	FIELD(membership, membership) \
	FIELD(forget, flag) \
	FIELD(since_us, since_us) /* of the record to clear */
QDB_TYPED_COMMAND(QdbCmdOperation, QDB_CMD_OPERATION, QDB_OPERATION_FIELDS, qdb_pack_operation, qdb_unpack_operation);

/* The commands that make and clear a record. */
extern QdbCommand qdb_record_command(QdbOperation operation, uint64_t member, uint64_t membership);
extern QdbCommand qdb_forget_command(const QdbState *state, QdbOperation operation);

#endif							/* QDB_CORE_STATE_OVERLAP_H */
