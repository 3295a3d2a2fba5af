/*-------------------------------------------------------------------------
 *
 * ready.h
 *		Checks made by quantadb_init() and quantadb_join() before a server
 *		becomes a member.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_READY_H
#define QDB_READY_H

/* Throws an error if a setting, worker, port or certificate is unsuitable. */
extern void qdb_require_ready(void);

/* The subset needed to host a witness: workers, ports and certificates. */
extern void qdb_require_reachable(void);

/* Throws an error if a joining server advertises a loopback address to a remote peer. */
extern void qdb_require_common_address(const char *peer);

#endif							/* QDB_READY_H */
