/*-------------------------------------------------------------------------
 *
 * upgrade.h
 *		The rules of a major upgrade (I22, test/model/upgrade.pml).
 *
 * An upgrade is a two-phase commit in the Raft log, and the old servers run
 * until it is decided.  The primary ends its WAL and the cluster is frozen.
 * Each data node then stages the new catalogs beside its unchanged data.  The
 * command of the last node decides the upgrade, unless an abort precedes it.
 *
 * Timelines, WAL positions and the system identifier continue across an
 * upgrade, so members of both versions can run Raft together.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_UPGRADE_UPGRADE_H
#define QDB_CORE_UPGRADE_UPGRADE_H

#include "core/state/typed_command.h"

#define QDB_UPGRADE_READY_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(member, member.id) \
	FIELD(old_major, grant.parent_timeline) \
	FIELD(new_major, grant.timeline) \
	FIELD(max_pause_ms, grant.lease_ms)
QDB_TYPED_COMMAND(QdbCmdUpgradeReady, QDB_CMD_UPGRADE_READY, QDB_UPGRADE_READY_FIELDS,
				  qdb_pack_upgrade_ready, qdb_unpack_upgrade_ready);

#define QDB_UPGRADE_START_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(primary, member.id)
QDB_TYPED_COMMAND(QdbCmdUpgradeStart, QDB_CMD_UPGRADE_START, QDB_UPGRADE_START_FIELDS,
				  qdb_pack_upgrade_start, qdb_unpack_upgrade_start);

/* The command also has the fields of RELEASE. */
#define QDB_UPGRADE_FREEZE_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(end_lsn, report.end_lsn) /* of the primary's WAL */ \
	FIELD(carried, report.last_timeline) /* as in QdbCmdRelease */
QDB_TYPED_COMMAND(QdbCmdUpgradeFreeze, QDB_CMD_UPGRADE_FREEZE, QDB_UPGRADE_FREEZE_FIELDS,
				  qdb_pack_upgrade_freeze, qdb_unpack_upgrade_freeze);

#define QDB_UPGRADE_STAGED_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(member, member.id) \
	FIELD(checksum, grant.lease_ms) /* of the package */
QDB_TYPED_COMMAND(QdbCmdUpgradeStaged, QDB_CMD_UPGRADE_STAGED, QDB_UPGRADE_STAGED_FIELDS,
				  qdb_pack_upgrade_staged, qdb_unpack_upgrade_staged);

#define QDB_UPGRADE_ABORT_FIELDS(FIELD) \
	FIELD(attempt, number) \
	FIELD(member, member.id) /* or 0 */ \
	FIELD(reason, text)
QDB_TYPED_COMMAND(QdbCmdUpgradeAbort, QDB_CMD_UPGRADE_ABORT, QDB_UPGRADE_ABORT_FIELDS,
				  qdb_pack_upgrade_abort, qdb_unpack_upgrade_abort);

/*
 * The operation whose steps an attempt would forbid, as a reason, or NULL.  The
 * state accepts UPGRADE_READY regardless, so such an attempt is aborted afterward.
 */
extern const char *qdb_upgrade_conflict(const QdbState *state);

/* Why the cluster cannot begin or continue an upgrade now, or NULL. */
extern const char *qdb_upgrade_obstacle(const QdbState *state);

/* Does an upgrade in progress forbid this command? */
extern bool qdb_upgrade_forbids(const QdbState *state, const QdbCommand *command);

/* May a server of this major version report, follow a primary or become one? */
extern bool qdb_upgrade_admits(const QdbState *state, uint32_t major);

/* Are writes unavailable because of an upgrade? */
extern bool qdb_upgrade_pauses(const QdbState *state);

/* Why an attempt has to be aborted, or NULL.  paused_ms counts from the start of draining. */
extern const char *qdb_upgrade_overdue(const QdbState *state, int64_t paused_ms);

/* Does an attempt wait for rehearsals while a node that it needs is lost? */
extern bool qdb_upgrade_lacks_node(const QdbState *state);

/* Why an attempt that waits for rehearsals has to be aborted, or NULL.  lacking_ms is the duration of the above. */
extern const char *qdb_upgrade_abandoned(const QdbState *state, int64_t preparing_ms, int64_t lacking_ms);

/* Is this the first timeline after the last upgrade? */
extern bool qdb_upgrade_began_timeline(const QdbState *state, uint32_t timeline);

/* Is the member's bit set in QdbUpgrade.ready or staged? */
extern bool qdb_upgrade_has(const QdbState *state, uint32_t set, uint64_t member);

#endif							/* QDB_CORE_UPGRADE_UPGRADE_H */
