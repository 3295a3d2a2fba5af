/* failover.h - boot, end of WAL, promote, demote */
#ifndef QDB_FAILOVER_H
#define QDB_FAILOVER_H

#include "base/base.h"
#include "core/wal/plan.h"

/*
 * In _PG_init of the postmaster: reads the identity, owns settings, and for a
 * member (true) creates and fsyncs standby.signal before recovery starts.
 */
extern bool qdb_boot_prepare(void);

/* The same before each recovery, from shmem_startup.  Also prepares pg_wal. */
extern void qdb_boot_as_standby(void);
extern void qdb_boot_as_former_member(void);

/* The functions of QdbEffects; see there. */
extern bool qdb_end_of_wal(const QdbState *state, QdbEndOfWal *end, char *why);
extern bool qdb_end_of_wal_again(const QdbState *state, QdbEndOfWal *end, char *why);
extern bool qdb_early_end_of_wal(const QdbState *state, QdbEndOfWal *end, char *why);
extern QdbWalMark qdb_readable_end(const QdbState *state);
extern bool qdb_replayed_namesake(const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end);
extern bool qdb_promote(const QdbState *state, const QdbGrant *grant, char *why);
extern bool qdb_is_promoting(void);

/* In _PG_init. */
extern void qdb_install_promotion(void);
extern void qdb_install_long_recovery(void);
extern void qdb_install_prepared(void);
extern void qdb_install_page_images(void);
extern int	qdb_promotion_done(const QdbGrant *grant, char *why);
extern void qdb_demote(const char *reason);
extern void qdb_dismiss_sessions(void);
extern bool qdb_sessions_left(void);

/* Before a crash cycle: ends all sessions (sessions.c). */
extern void qdb_end_sessions(void);
extern int	qdb_match_history(const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end, char *why);
extern bool qdb_drop_foreign_histories(void);
extern void qdb_end_blocking_queries(void);
extern bool qdb_limits_demanded(char *why);

/* In _PG_init of a server that pg_upgrade starts: FATAL on a member. */
extern void qdb_boot_for_upgrade(void);

/* In _PG_init of a member: raises what is below what the control file demands. */
extern void qdb_raise_to_demand(void);

/* In _PG_init: as many walsenders and slots as members have. */
extern void qdb_raise_for_members(void);

/*
 * In shmem_startup of the postmaster: a server that has become a member since its start
 * gets what members have in its next crash cycle.
 */
extern void qdb_register_limits(void);

/* Creates a placeholder for each timeline in [from, to) that has no history file.  Logs a failure. */
extern bool qdb_place_placeholders(TimeLineID from, TimeLineID to);

/* ---- copy.c ---- */

/* In _PG_init of a non-member, and before each of its recoveries.  They do nothing except on a copy. */
extern void qdb_configure_copy(void);
extern void qdb_boot_as_copy(void);

/* Functions of QdbEffects. */
extern void qdb_end_of_copy(TimeLineID *timeline, XLogRecPtr *end);
extern void qdb_end_recovery_of_copy(void);

/* ---- full_disk.c ---- */

/* In _PG_init: replay waits where the disk is full. */
extern void qdb_install_full_disk(void);

/*
 * On a full disk only: removes WAL before this position that replay does not need, nor with for_members another
 * member, without waiting for the next restartpoint.
 */
extern void qdb_remove_old_wal(XLogRecPtr needed, bool for_members);

/* ---- histories.c ---- */

/* In the postmaster, before each recovery.  Returns false if the copy may not cover all files that it needs. */
extern bool qdb_restore_histories(void);

/* Repairs the files that a report, a trim or a promotion depends on.  Returns false if one is not reliable. */
extern bool qdb_check_histories(const QdbState *state, char *why);

/* Repairs all recent files from time to time, and can restart recovery.  Returns why a clone is needed, or NULL. */
extern const char *qdb_histories_tick(const QdbState *state);

/* ---- hold.c ---- */

/*
 * Pause replay for the currently promised epoch.  Returns false if the startup
 * process has not paused yet; call again later.  After a true result, the
 * replay position does not change until qdb_release_replay() or a crash
 * restart.
 */
extern bool qdb_hold_replay(void);
extern void qdb_release_replay(void);

/* True if our pause is in effect or pending.  It must not be lifted then. */
extern bool qdb_holds_replay(void);

/* ---- resume.c ---- */

/* In the coordinator, once local WAL is known to be a prefix of the grant's. */
extern void qdb_prepare_first_segment(const QdbGrant *grant, const QdbEndOfWal *end);

/* A function of QdbEffects. */
extern XLogRecPtr qdb_resume_position(TimeLineID timeline, XLogRecPtr segment_start, QdbWalMark verified);

/* ---- unsent.c ---- */

/* Should this node wait before it reports that end of WAL?  If so, sets why. */
extern bool qdb_defers_report(const QdbState *state, const QdbEndOfWal *end, char *why);

/* ---- witness.c ---- */

/* After qdb_own_settings, on a witness. */
extern void qdb_own_witness_settings(void);

/* In shmem_startup of a witness, before startup is forked. */
extern void qdb_replay_nothing(void);

/* ---- tablespace.c ---- */

/*
 * Fallback location, inside the data directory.  It cannot be in pg_tblspc,
 * where recovery accepts only symbolic links, nor in the extension's own
 * directory, which an administrator may remove to leave the cluster.
 */
#define QDB_TABLESPACES_DIR	"quantadb_tablespaces"

/* In _PG_init: a member never fails to replay CREATE TABLESPACE. */
extern void qdb_install_tablespaces(void);

/*
 * In a member's postmaster, before anything examines the relations: FATAL if a tablespace is not mounted.  Replay or
 * a repair would fill the directory below the mount point, and a later mount would bring back outdated pages.
 */
extern void qdb_require_tablespaces(void);

/*
 * The same before a plan is applied, for the tablespaces that it changes.  Its steps would create their files below
 * the mount point, and the real ones would never be rewound.
 */
extern void qdb_require_plan_tablespaces(const QdbPlanHeader *header, const uint8 *steps);

/*
 * Chooses and makes the folder (MAXPGPATH bytes) of a tablespace that is new here; logs where it
 * is another one than the location.
 */
extern void qdb_place_tablespace(Oid oid, const char *location, char *chosen);

/* Empty, or not there. */
extern bool qdb_is_empty_directory(const char *path);

/* A name below the location that nobody else uses. */
extern void qdb_own_tablespace_dir(const char *location, uint64 member, char *path);

/* ---- storage.c ---- */

/* Does the data directory use fscrypt or dm-crypt? */
extern bool qdb_data_is_encrypted(void);

/* qdb_why_exposed() for a tablespace's location on this machine. */
extern const char *qdb_why_location_is_exposed(const char *location);

#endif							/* QDB_FAILOVER_H */
