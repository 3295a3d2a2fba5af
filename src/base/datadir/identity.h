/*-------------------------------------------------------------------------
 *
 * identity.h
 *		A node's persistent identity, election promise and rewind count.
 *
 * They are stored in $PGDATA/quantadb.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_IDENTITY_H
#define QDB_BASE_DATADIR_IDENTITY_H

#include "postgres.h"

#include "base/datadir/durable_file.h"
#include "core/state/state.h"

#define QDB_IDENTITY_COPY		QDB_DIR "/identity.copy"
#define QDB_DIFFERS_FILE		QDB_DIR "/differs"	/* compare/mark.c */

typedef struct QdbIdentity
{
	char		cluster_id[QDB_CLUSTER_ID_SIZE];
	uint64		member;			/* Raft id */
	uint64		system_identifier;
	uint64		inode;			/* of $PGDATA */
	uint64		incarnation;
	uint64		boot;			/* incremented and fsynced at every postmaster
								 * start and crash restart */
	char		name[QDB_NAME_SIZE];
	bool		witness;		/* stores the cluster's WAL but no tables */
	bool		router;			/* with witness: stores no WAL either */
} QdbIdentity;

/*
 * Reads the identity.  Returns false if this server is not a member.  If the
 * quantadb directory came from a copy of another data directory or from a
 * restored backup, it is renamed to quantadb.stranger.N and ignored.
 */
extern bool qdb_identity_load(QdbIdentity *identity);

/*
 * If the newest identity that was set aside came with a copy of a member, and
 * the server still has that cluster's data, returns the ID of that cluster.
 * Otherwise returns "", also after quantadb_leave() or a point-in-time recovery.
 */
extern const char *qdb_parent_cluster_id(void);

/* Is there a backup_label that neither a clone nor a rewind has written? */
extern bool qdb_has_foreign_label(void);

/*
 * A node that joins by cloning is known to the cluster before it has the data.
 * Its identity is stored as pending until the data directory has the cluster's
 * system identifier; qdb_identity_load then makes it the identity.
 */
extern bool qdb_pending_load(QdbIdentity *identity);
extern bool qdb_pending_store(const QdbIdentity *identity); /* logs failures */
extern bool qdb_pending_remove(void);

/*
 * A removed node keeps its identity until it joins again, and with it all the
 * protections against writing.  A marker file records that it no longer takes
 * part in the cluster.
 */
extern bool qdb_removed_load(const QdbIdentity *identity);
extern bool qdb_removed_store(const QdbIdentity *identity); /* logs failures */
extern void qdb_identity_store(const QdbIdentity *identity);	/* ereport(ERROR) on
																 * failure */

/* The same marker, for a node whose cluster was superseded (I18). */
typedef struct QdbSuperseded
{
	char		successor[QDB_CLUSTER_ID_SIZE];
	bool		overlap;		/* of timeline numbers: a rewind is unsafe */
} QdbSuperseded;

extern bool qdb_superseded_load(const QdbIdentity *identity, QdbSuperseded *superseded);
extern bool qdb_superseded_store(const QdbIdentity *identity, const QdbSuperseded *superseded); /* logs failures */

/*
 * Records that this server leaves its cluster.  At the next start it is no
 * longer a member, and runs as a primary or as a standby.  Logs a failure and
 * returns false.
 */
extern bool qdb_store_left_marker(bool as_primary);

/* Returns the epoch of the stored promise.  Only a removed node may have none; then 0. */
extern uint64 qdb_promise_load(void);
extern void qdb_promise_require(void);	/* FATAL if both copies are lost */
extern bool qdb_promise_store(uint64 epoch);	/* logs failures */

/* These rewrite a file that is damaged, missing or older than the given value (I31). */
extern void qdb_promise_scrub(uint64 epoch);
extern void qdb_identity_scrub(const QdbIdentity *identity);

/* Only for a node that moves to another cluster, in which it has no vote yet. */
extern bool qdb_promise_reset(void);	/* logs failures */

/*
 * The number of rewinds started toward an epoch.  It survives the crash
 * restarts that apply them, so that the number of attempts can be limited.
 */
extern uint32 qdb_rewinds_load(uint64 epoch);
extern bool qdb_rewinds_store(uint64 epoch, uint32 n);	/* logs failures */

#endif							/* QDB_BASE_DATADIR_IDENTITY_H */
