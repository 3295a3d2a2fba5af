/*-------------------------------------------------------------------------
 *
 * bootstrap.h
 *		This server's state in the declarative bootstrap.
 *
 * The bootstrap worker (bootstrap/worker.c) acts for this server, and the HTTP
 * worker (bootstrap/http.c) answers the workers of other servers.  The functions
 * here serialize the two, so that a server never promises a round while it is
 * becoming a member (I17).  The promise and the server's entry in the list are
 * stored in the file quantadb/bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_BOOTSTRAP_H
#define QDB_BASE_BOOTSTRAP_H

#include "base/base.h"
#include "base/settings/bootstrap_settings.h"

extern void qdb_bootstrap_shmem_request(void);
extern void qdb_bootstrap_shmem_startup(void);	/* after the identity is
												 * loaded */

/* Is quantadb.voters set on a server that is not a member and hosts none? */
extern bool qdb_awaits_cluster(void);

/*
 * Must clients' writes be refused because the cluster does not exist yet, or is
 * still forming?  Cheap enough for each statement.
 */
extern bool qdb_is_bootstrapping(void);

/* Says what qdb_is_bootstrapping() waits for, in static memory. */
extern const char *qdb_why_bootstrapping(void);

/* Returns false if the reason is the same as before. */
extern bool qdb_set_bootstrap_reason(const char *why);

/* The worker publishes what it found in the data directory. */
extern void qdb_publish_directory(const QdbDirectory *contents);

/* Describe this server.  The caller fills in "admits". */
extern void qdb_describe_self(QdbDirectory *self);

/* Promise the round if that is allowed.  qdb_describe_self() shows the result. */
extern void qdb_promise_round(const QdbDirectory *founder, const QdbRound *round);

/*
 * Begin to create the cluster, if qdb_may_found() allows it, or to join one.
 * The round's number is 0 for a cluster that has formed.  The server then
 * answers as a member until qdb_abandon_round().
 */
extern bool qdb_begin_founding(const QdbVoters *voters, const QdbDirectory *answers, const QdbRound *round);
extern void qdb_begin_listed_join(const QdbRound *round);
extern void qdb_abandon_round(void);

/*
 * Called by the coordinator of a member.  Ends the forming phase if the state
 * says so, and returns true while it lasts.
 */
extern bool qdb_check_forming(const QdbState *state);

/* Store the host of this server's entry as the default of quantadb.advertise_host. */
extern void qdb_store_listed_host(const char *host);

/* Apply that default in a process that started before it was stored. */
extern void qdb_apply_listed_host(void);

/* Called by the worker when it starts.  Returns false if there is one already. */
extern bool qdb_become_bootstrap_worker(void);
extern bool qdb_bootstrap_worker_exists(void);

/* Set in the bootstrap worker, which may write while others may not. */
extern bool qdb_am_bootstrap_worker;

#endif							/* QDB_BASE_BOOTSTRAP_H */
