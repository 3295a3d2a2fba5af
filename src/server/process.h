/*-------------------------------------------------------------------------
 *
 * process.h
 *		Version compatibility for processes, wait events, shared lists and
 *		locks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_PROCESS_H
#define QDB_SERVER_PROCESS_H

#include "server/server.h"

/*
 * True if stderr is the logging collector's pipe.  Only newer servers declare
 * this in a header.
 */
extern PGDLLIMPORT bool redirection_done;

#include "storage/latch.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/backend_status.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#if PG_VERSION_NUM >= 180000
#include "storage/waiteventset.h"
#endif
#if PG_VERSION_NUM < 170000
#include "storage/sinvaladt.h"
#endif

#if PG_VERSION_NUM >= 170000
typedef ResourceOwner QdbWaitSetOwner;
#else
typedef MemoryContext QdbWaitSetOwner;
#endif

/* Create a set that lasts until it is freed or the process exits. */
static inline WaitEventSet *
qdb_create_wait_set(int nevents)
{
#if PG_VERSION_NUM >= 170000
	return CreateWaitEventSet(NULL, nevents);
#else
	return CreateWaitEventSet(TopMemoryContext, nevents);
#endif
}

/* Returns NULL if the process has exited. */
static inline PGPROC *
qdb_proc_of(VirtualTransactionId vxid)
{
#if PG_VERSION_NUM >= 170000
	return ProcNumberGetProc(vxid.procNumber);
#else
	return BackendIdGetProc(vxid.backendId);
#endif
}

/* Is this a client session?  Includes replication connections. */
static inline bool
qdb_is_session(const PGPROC *proc)
{
#if PG_VERSION_NUM >= 180000
	/* In 18, a replication connection is not a regular backend. */
	return OidIsValid(proc->roleId) && (proc->procgloballist == &ProcGlobal->freeProcs ||
										proc->procgloballist == &ProcGlobal->walsenderFreeProcs);
#else
	return !proc->isBackgroundWorker && OidIsValid(proc->roleId);
#endif
}

/* Acquire a session-level lock without waiting, and return its local entry. */
static inline LockAcquireResult
qdb_try_session_lock(const LOCKTAG *tag, LOCKMODE mode, LOCALLOCK **local)
{
#if PG_VERSION_NUM >= 180000
	return LockAcquireExtended(tag, mode, true, true, true, local, false);
#else
	return LockAcquireExtended(tag, mode, true, true, true, local);
#endif
}

/* Like ConditionalLockRelationOid(), but a full lock table is no error either. */
static inline bool
qdb_try_relation_lock(const LOCKTAG *tag, LOCKMODE mode)
{
	LOCALLOCK  *local;
#if PG_VERSION_NUM >= 180000
	LockAcquireResult result = LockAcquireExtended(tag, mode, false, true, false, &local, false);
#else
	LockAcquireResult result = LockAcquireExtended(tag, mode, false, true, false, &local);
#endif

	if (result == LOCKACQUIRE_NOT_AVAIL)
		return false;
	AcceptInvalidationMessages();
	MarkLockClear(local);
	return true;
}

/*
 * The kernel never assigns this PID or a greater one (PID_MAX_LIMIT).  Used
 * for entries that have no process.
 */
#define QDB_NO_PID				4194304

/*
 * Return one of the MaxBackends entries behind pg_stat_activity.  The calling
 * process must have an entry itself.
 */
static inline PgBackendStatus *
qdb_status_entry(int i)
{
#if PG_VERSION_NUM >= 170000
	return MyBEEntry - MyProcNumber + i;
#else
	return MyBEEntry - (MyBackendId - 1) + i;
#endif
}

/* Since 17, each entry belongs to a PGPROC, whose process will overwrite it. */
static inline bool
qdb_status_entry_is_free(int i)
{
#if PG_VERSION_NUM >= 170000
	return GetPGProcByNumber(i)->pid == 0;
#else
	return true;
#endif
}

/*
 * Return entry n, from 1 to pgstat_fetch_stat_numbackends(), or NULL if the
 * backend has exited.
 */
static inline const PgBackendStatus *
qdb_nth_backend(int n)
{
#if PG_VERSION_NUM >= 160000
	const LocalPgBackendStatus *local = pgstat_get_local_beentry_by_index(n);
#else
	const LocalPgBackendStatus *local = pgstat_fetch_stat_local_beentry(n);
#endif

	return local != NULL ? &local->backendStatus : NULL;
}

/*
 * Shared memory lists, as used for synchronous commit waiters and locks.
 * qdb_shared_list_next returns the first element if "link" is NULL.  A deleted
 * link is marked as detached, which the server relies on.
 */
#if PG_VERSION_NUM >= 160000
typedef dlist_head QdbSharedList;
typedef dlist_node QdbSharedLink;

#define qdb_shared_list_next(list, link, type, member) \
	((link) == NULL ? \
	 (dlist_is_empty(list) ? NULL : dlist_head_element(type, member, list)) : \
	 (dlist_has_next(list, link) ? dlist_container(type, member, dlist_next_node(list, link)) : NULL))
#define qdb_shared_list_delete(link)	dlist_delete_thoroughly(link)
#else
typedef SHM_QUEUE QdbSharedList;
typedef SHM_QUEUE QdbSharedLink;

#define qdb_shared_list_next(list, link, type, member) \
	((type *) SHMQueueNext(list, (link) == NULL ? (list) : (link), offsetof(type, member)))
#define qdb_shared_list_delete(link)	SHMQueueDelete(link)
#endif

static inline bool
qdb_lock_is_awaited(const LOCK *lock)
{
#if PG_VERSION_NUM >= 160000
	return !dclist_is_empty(&lock->waitProcs);
#else
	return lock->waitProcs.size > 0;
#endif
}

/* The number of elements in PGPROC.fpRelId. */
#if PG_VERSION_NUM >= 180000
#define qdb_fast_path_slots()	FastPathLockSlotsPerBackend()
#else
#define qdb_fast_path_slots()	FP_LOCK_SLOTS_PER_BACKEND
#endif

#endif							/* QDB_SERVER_PROCESS_H */
