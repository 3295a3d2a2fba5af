/*-------------------------------------------------------------------------
 *
 * operations.h
 *		The replicated state of cluster-wide configuration, restarts and other operations.
 *
 * QdbState contains these structs, so this file cannot include state.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STATE_OPERATIONS_H
#define QDB_CORE_STATE_OPERATIONS_H

#include <stdbool.h>
#include <stdint.h>

#define QDB_CONFIG_DIGEST_SIZE	32	/* SHA-256 */

/*
 * Names the text of the cluster's configuration (core/config/cluster_config.h).  The
 * digest is zero if there is none, or if a recovery has made it unknown.
 */
typedef struct QdbConfigVersion
{
	uint64_t	number;
	uint8_t		digest[QDB_CONFIG_DIGEST_SIZE];
} QdbConfigVersion;

/* The rolling restart in progress, or the result of the last one (core/config/restart.h). */
typedef struct QdbRestart
{
	uint64_t	number;			/* 0: there was none */
	bool		active;
	bool		pending_only;	/* members without a pending change are
								 * skipped */
	uint8_t		passes;			/* begun; no member restarts before the first */
	bool		progressed;		/* a member is done in this pass */
	uint64_t	lowering_epoch; /* whose primary recorded lower limits, or 0 */
	uint64_t	replay_lsn;		/* then a standby must replay up to here first */
	uint64_t	member;			/* that has the turn, or 0 */
	int64_t		started_us;		/* identifies its old postmaster */
	uint64_t	awaited[32];	/* members yet to restart; 0 unused */
	char		error[256];
} QdbRestart;

/* The last reclone, adoption or dissolution.  core/state/overlap.h tells whether it is still in progress. */
typedef struct QdbOperationRecord
{
	uint64_t	member;			/* that runs it; 0 if there is no record */
	int64_t		since_us;		/* Unix time; also identifies the record */
	uint64_t	next_member_id; /* of the state at that time */
} QdbOperationRecord;

#define QDB_NRECORDS	3

typedef struct QdbOperations
{
	QdbConfigVersion config;
	QdbRestart	restart;
	QdbOperationRecord records[QDB_NRECORDS];	/* from level 4 on */
} QdbOperations;

struct QdbWalker;

/* In state_codec.c. */
extern void qdb_walk_config_version(struct QdbWalker *w, QdbConfigVersion *version);

#endif							/* QDB_CORE_STATE_OPERATIONS_H */
