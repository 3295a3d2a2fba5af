/*-------------------------------------------------------------------------
 *
 * witness.h
 *		Run a witness alongside the databases of an ordinary server.
 *
 * A PostgreSQL server can only receive, validate and remove WAL with its own
 * system identifier.  The server that joins as a witness, the "host",
 * therefore stays unchanged and runs a second, minimal server, the "guest", in
 * a subdirectory of its data directory.  The guest is the cluster member: a
 * standby that replays nothing (failover/witness.c).  It uses the host's name,
 * ports, certificates and log.  A background worker of the host, the "keeper",
 * starts and stops it with the host.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WITNESS_H
#define QDB_WITNESS_H

#include "base/base.h"

#define QDB_GUEST_DIR		"quantadb_witness"	/* in the host's $PGDATA */
#define QDB_GUEST_HBA		QDB_GUEST_DIR "/pg_hba.conf"
#define QDB_GUEST_CONFIG	QDB_GUEST_DIR "/postgresql.conf"

/*
 * Base backups omit the contents of any directory with this name, at any
 * depth.  That keeps another cluster's WAL and keys out of the host's backups.
 */
#define QDB_GUEST_DATA		QDB_GUEST_DIR "/pg_replslot"
#define QDB_GUEST_PARTIAL	QDB_GUEST_DIR "/partial"	/* during creation or
														 * removal */

/*
 * This environment variable marks a server as a guest.  Its value is the
 * host's listen_addresses.
 */
#define QDB_GUEST_VARIABLE	"QUANTADB_GUEST"
#define QDB_GUEST_COLLECTED	"QUANTADB_GUEST_COLLECTED"	/* set if stderr goes to
														 * the host's logging
														 * collector */
#define QDB_GUEST_SOCKET	3	/* receives the join request, sends
								 * QdbGuestReport */
#define QDB_GUEST_LOCK		4	/* lock on QDB_GUEST_DIR, held while any guest
								 * process runs */

/* ---- host.c ---- */
extern void qdb_register_keeper(void);	/* _PG_init */
extern void qdb_find_guest(void);	/* shmem_startup */

/*
 * Called in a backend; waits for the guest to become a member.  "request" is
 * join.peer_and_token of QDB_REQ_JOIN, possibly with QDB_JOIN_REPLACE.
 */
extern void qdb_host_witness(const char *request, int segment_size);

/* ---- blank.c ---- */
extern void qdb_protect_blank_host(void);	/* _PG_init */

/* ---- config.c ---- */

/*
 * Write the configuration from this process's settings.  On failure, logs the
 * error, leaves the file unchanged and returns false.
 */
extern bool qdb_write_guest_config(void);

/* ---- guest.c: called in _PG_init; no-ops except in a guest ---- */
extern void qdb_guest_begin(void);
extern void qdb_guest_prepare(bool member);

/* ---- upgrade.c ---- */

/* In the guest: shut down if the cluster has decided on the version that is prepared. */
extern void qdb_guest_follow_upgrade(void);

/* In the keeper.  The switch needs the lock, and does nothing unless it is due. */
extern bool qdb_guest_switch_is_due(void);
extern void qdb_switch_guest(void);

/* The directory of the programs for the guest's major version; NULL if they are the host's. */
extern char *qdb_guest_bindir(void);

extern PGDLLEXPORT void qdb_keeper_main(Datum arg);
extern PGDLLEXPORT void qdb_guest_main(Datum arg);

#endif							/* QDB_WITNESS_H */
