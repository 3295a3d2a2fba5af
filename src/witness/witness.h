/*-------------------------------------------------------------------------
 *
 * witness.h
 *		A witness lives beside the databases of an ordinary server.
 *
 * PostgreSQL receives, checks and removes the WAL of one system only, its own.  So the server that joins as
 * a witness, the host, stays what it is and runs a second, tiny one in a folder of its data directory.
 * That guest is the member: a standby that replays nothing (failover/witness.c).  It has the host's name,
 * ports, certificates and log, and starts and stops with it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WITNESS_H
#define QDB_WITNESS_H

#include "base/base.h"

#define QDB_GUEST_DIR		"quantadb_witness"	/* below the host's $PGDATA */
#define QDB_GUEST_HBA		QDB_GUEST_DIR "/pg_hba.conf"
#define QDB_GUEST_CONFIG	QDB_GUEST_DIR "/postgresql.conf"

/* Base backups leave out what a folder of this name holds, at any depth: here another cluster's WAL and keys. */
#define QDB_GUEST_DATA		QDB_GUEST_DIR "/pg_replslot"
#define QDB_GUEST_PARTIAL	QDB_GUEST_DIR "/partial"	/* while it is made or
														 * removed */

/* A server that finds this variable in its environment is a guest.  It holds the host's listen_addresses. */
#define QDB_GUEST_VARIABLE	"QUANTADB_GUEST"
#define QDB_GUEST_COLLECTED	"QUANTADB_GUEST_COLLECTED"	/* set if stderr leads
														 * to the host's logging
														 * collector */
#define QDB_GUEST_SOCKET	3	/* a request to join comes in, QdbGuestReport
								 * goes out */
#define QDB_GUEST_LOCK		4	/* of QDB_GUEST_DIR, as long as one of its
								 * processes lives */

/* ---- host.c ---- */
extern void qdb_register_keeper(void);	/* _PG_init */
extern void qdb_find_guest(void);	/* shmem_startup */

/* Backend: returns when the guest is a member.  request: the text of QDB_REQ_JOIN. */
extern void qdb_host_witness(const char *request, int segment_size);

/* ---- config.c ---- */

/* From the settings of this process; false: logged, and the files are as before. */
extern bool qdb_write_guest_config(void);

/* ---- guest.c; both in _PG_init, and nothing on any other server ---- */
extern void qdb_guest_begin(void);
extern void qdb_guest_prepare(bool member);

extern PGDLLEXPORT void qdb_keeper_main(Datum arg);
extern PGDLLEXPORT void qdb_guest_main(Datum arg);

#endif							/* QDB_WITNESS_H */
