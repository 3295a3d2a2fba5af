/* ready.h - may this server become a member?  For quantadb_init() and quantadb_join(). */
#ifndef QDB_READY_H
#define QDB_READY_H

/* Raises an error that names the cause: a setting, a worker, a port or a certificate. */
extern void qdb_require_ready(void);

/* The part of that which the host of a witness needs: workers, ports and certificates. */
extern void qdb_require_reachable(void);

/* For a joiner: error where only this machine can reach it, and the peer is another one. */
extern void qdb_require_common_address(const char *peer);

#endif							/* QDB_READY_H */
