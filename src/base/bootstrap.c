/*-------------------------------------------------------------------------
 *
 * bootstrap.c
 *		Read what the declarative bootstrap has published.
 *
 *-------------------------------------------------------------------------
 */
#include "base/bootstrap.h"

#include "access/xlog.h"
#include "utils/guc.h"

QdbBootstrapStatus *qdb_bootstrap_status = NULL;
QdbVoters	qdb_voters;
bool		qdb_am_bootstrap_worker = false;

const QdbVoters *
qdb_listed_voters(void)
{
	return &qdb_voters;
}

bool
qdb_awaits_cluster(void)
{
	return qdb_listed_voters()->n > 0 && qdb_host_addresses == NULL && !qdb_hosts_witness() &&
		(!qdb_shared->member || qdb_shared->removed);
}

/*
 * No lock is needed: "forming" is set before the server becomes a member, and
 * reading it late only delays the first write.
 */
bool
qdb_is_bootstrapping(void)
{
	if (qdb_shared == NULL || qdb_am_bootstrap_worker)
		return false;
	if (!qdb_shared->member)
		return qdb_awaits_cluster();
	pg_read_barrier();
	return qdb_bootstrap_status != NULL && qdb_bootstrap_status->forming && !qdb_shared->removed;
}

const char *
qdb_why_bootstrapping(void)
{
	static char why[QDB_REASON_SIZE];

	if (qdb_shared->joining)
		return "this server is still copying the cluster's data";
	LWLockAcquire(qdb_bootstrap_status->lock, LW_SHARED);
	strlcpy(why, qdb_bootstrap_status->why, sizeof(why));
	LWLockRelease(qdb_bootstrap_status->lock);
	return why[0] != '\0' ? why : "this server is starting";
}

bool
qdb_set_bootstrap_reason(const char *why)
{
	bool		changed;

	if (qdb_bootstrap_status == NULL)
		return true;
	LWLockAcquire(qdb_bootstrap_status->lock, LW_EXCLUSIVE);
	changed = strncmp(qdb_bootstrap_status->why, why, sizeof(qdb_bootstrap_status->why) - 1) != 0;
	strlcpy(qdb_bootstrap_status->why, why, sizeof(qdb_bootstrap_status->why));
	LWLockRelease(qdb_bootstrap_status->lock);
	return changed;
}

bool
qdb_adopts_limits(void)
{
	return qdb_listed_voters()->n > 0 && !RecoveryInProgress();
}

void
qdb_apply_listed_host(void)
{
	char		host[QDB_HOST_SIZE];

	if (qdb_bootstrap_status == NULL)
		return;
	LWLockAcquire(qdb_bootstrap_status->lock, LW_SHARED);
	strlcpy(host, qdb_bootstrap_status->host, sizeof(host));
	LWLockRelease(qdb_bootstrap_status->lock);
	qdb_apply_host(host);
}

void
qdb_apply_host(const char *host)
{
	if (host[0] != '\0' && strcmp(host, qdb_advertise_host) != 0)
		SetConfigOption("quantadb.advertise_host", host, PGC_POSTMASTER, PGC_S_OVERRIDE);
}
