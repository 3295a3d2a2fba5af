/*-------------------------------------------------------------------------
 *
 * pool.h
 *		Where the sessions of the main router are: on which server, or released.
 *
 * As in shmem.h, the postmaster maps this memory once, and it has no locks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROUTER_POOL_H
#define QDB_BASE_ROUTER_POOL_H

#include "postgres.h"

#include "datatype/timestamp.h"

/* A session without a backend.  The names are in the encoding that the client used. */
typedef struct QdbReleased
{
	int64		id;				/* of this release */
	int32		client_pid;		/* the process ID that the client knows */
	bool		superuser;		/* its user was one when the backend started */
	TimestampTz idle_since;
	char		user[NAMEDATALEN];
	char		database[NAMEDATALEN];
	char		application_name[NAMEDATALEN];
	char		address[48];
} QdbReleased;

typedef enum QdbTermination
{
	QDB_TERMINATION_DONE,
	QDB_TERMINATION_NOT_FOUND,
	QDB_TERMINATION_DENIED		/* only a superuser can end a superuser's
								 * session */
} QdbTermination;

/*
 * Set in the backend of a routed read-only session, and called when a read has waited long for replay.  Returns
 * only if the router could not resend the request.
 */
extern void (*qdb_read_elsewhere) (void);

/* Set in the backend on a replica of a session with the route auto, and called while it waits for a table's lock. */
extern void (*qdb_wait_elsewhere) (void);

/*
 * router/backend/split/commits.c sets these in the postmaster.  The first is called just before a commit record is
 * written, and the second at the end of each transaction.  Two more transaction callbacks would cost each commit more
 * instructions than test/bench/commit_counts.pl allows.
 */
extern void (*qdb_announce_commit) (void);
extern void (*qdb_withdraw_commit) (bool committed);

/* Called before a transaction with such locks commits or is prepared.  It reads the catalogs, so it can wait. */
extern void (*qdb_log_exclusive_locks) (void);

/* session/reads.c sets this.  Raises an error if a strict session must not be shown this primary's catalog. */
extern void (*qdb_check_catalog_read) (void);

/* The backend is inspecting or restoring its session for the router.  That is not a read, and must not wait. */
extern bool qdb_in_router_work;

/* The backend has logged in before, and is now authenticating another client of the same user and database. */
extern bool qdb_login_repeats;

extern void qdb_make_pool_shmem(void);

/* For the router. */
extern void qdb_reset_pool_shmem(void);
extern bool qdb_can_publish_released(void);
extern int64 qdb_publish_released(const QdbReleased *session);	/* returns its ID */
extern bool qdb_withdraw_released(int64 id);	/* false if it was terminated */
extern void qdb_post_released_activity(int64 id, TimestampTz time);
extern bool qdb_released_is_terminated(int64 id);
extern uint32 qdb_count_terminations(void);
extern void qdb_publish_node_sessions(uint32 slot, uint64 member, uint32 sessions);

/* For other processes.  *cursor starts at 0. */
extern bool qdb_next_released(uint32 *cursor, QdbReleased *session);
extern QdbTermination qdb_terminate_released(int64 id, bool as_superuser);
extern uint32 qdb_node_sessions(uint64 member);

#endif							/* QDB_BASE_ROUTER_POOL_H */
