/*-------------------------------------------------------------------------
 *
 * backup.h
 *		What the files of scheduled backups share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BACKUP_BACKUP_H
#define QDB_BACKUP_BACKUP_H

#include "core/backup/backup.h"
#include "core/backup/errand.h"

extern char *qdb_backup_command;	/* empty: no backups */
extern int	qdb_backup_interval_s;	/* 0: only on request */
extern char *qdb_backup_time;	/* "HH:MM", or empty */
extern int	qdb_backup_timeout_s;	/* 0: none */
extern char *qdb_verify_command;	/* empty: backups are not verified */
extern int	qdb_verify_interval_s;	/* 0: never */

/* Protected by qdb_shared->mutex. */
typedef struct QdbSharedBackup
{
	bool		requested;		/* by quantadb_backup(), and not yet started */
	bool		running;		/* or its result is being recorded */
	uint64		copies_begun;	/* see database_copies.c */
	uint64		copies_ended;
} QdbSharedBackup;

extern QdbSharedBackup *qdb_shared_backup;

/* ---- coordinator.c ---- */
extern void qdb_backup_tick(void);
extern const char *qdb_backup_why_not_idle(void);

/* ---- database_copies.c ---- */
extern void qdb_count_database_copies(void);

/* ---- standby.c ---- */
extern bool qdb_standby_streams(uint64 member);

/* Returns NULL if no other member with data is fit.  The member with the ID "failed" comes last. */
extern const QdbMember *qdb_choose_backup_standby(bool (*is_fit) (uint64 member), uint64 failed);

/* ---- verify.c ---- */

/* A running verification is stopped unless "primary" is set.  None begins unless "may_start" is. */
extern void qdb_verify_tick(bool primary, bool may_start);
extern bool qdb_is_verifying(void);

/* Without a readable file, nothing counts as verified. */
extern QdbVerified qdb_load_verified(void);

/* The same in the coordinator, which reads the file only once. */
extern QdbVerified qdb_last_verified(void);

/* Handles QDB_FRAME_VERIFY, on the primary and on a standby. */
struct QdbPeer;
struct QdbFrame;
extern void qdb_receive_errand(struct QdbPeer *peer, const struct QdbFrame *frame);

/* ---- store_check.c ---- */
extern void qdb_store_check_tick(void);

/* Returns the output of this standby's last test of the store if that failed, or else NULL. */
extern const char *qdb_store_fault(void);

/* ---- errand.c ---- */

/* Does nothing if the member is unreachable, or would not know the frame. */
extern void qdb_send_errand(uint64 member, const QdbErrand *errand);

/* Starts the command, unless it runs or has ended for this ID. */
extern QdbErrand qdb_answer_errand(uint64 id);
extern void qdb_errand_tick(void);
extern bool qdb_runs_errand(void);

#endif							/* QDB_BACKUP_BACKUP_H */
