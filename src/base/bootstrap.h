/*-------------------------------------------------------------------------
 *
 * bootstrap.h
 *		What the engine knows about the declarative bootstrap.
 *
 * The feature (bootstrap/feature.c) publishes the list of voters and a status.  The engine reads them to refuse writes
 * until the cluster has formed, to find and describe members, and to treat copies of a member.  Without the feature,
 * the list is empty.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_BOOTSTRAP_H
#define QDB_BASE_BOOTSTRAP_H

#include "base/base.h"
#include "core/bootstrap/voter_list.h"

/* In the feature's shared memory. */
typedef struct QdbBootstrapStatus
{
	LWLock	   *lock;			/* also for the feature's own state */
	bool		forming;		/* this server has entered a new cluster */
	char		host[QDB_HOST_SIZE];	/* for quantadb.advertise_host, or "" */
	char		why[QDB_REASON_SIZE];
} QdbBootstrapStatus;

/* The feature sets these.  The first is NULL without it. */
extern QdbBootstrapStatus *qdb_bootstrap_status;
extern QdbVoters qdb_voters;

/* The current value of quantadb.voters.  The result is valid until the next reload. */
extern const QdbVoters *qdb_listed_voters(void);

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

/*
 * May this server join with lower limits than the cluster's (base/settings/limits.c)?  It
 * raises them in the restart that applies its clone, as any member would.  A
 * standby may join without a clone, and its replay would then pause.
 */
extern bool qdb_adopts_limits(void);

/* Apply the status's host in a process that started before it was set. */
extern void qdb_apply_listed_host(void);
extern void qdb_apply_host(const char *host);	/* takes no lock */

/* Set in the bootstrap worker, which may write while others may not. */
extern bool qdb_am_bootstrap_worker;

#endif							/* QDB_BASE_BOOTSTRAP_H */
