/*-------------------------------------------------------------------------
 *
 * process.h
 *		Processes: what they wait in, their lists in shared memory, their locks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_PROCESS_H
#define QDB_SERVER_PROCESS_H

#include "server/server.h"

/* Whether stderr is the pipe of a logging collector; only newer servers have it in a header. */
extern PGDLLIMPORT bool redirection_done;

#include "storage/latch.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/backend_status.h"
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

/* A set that lives as long as the process or until it is freed. */
static inline WaitEventSet *
qdb_create_wait_set(int nevents)
{
#if PG_VERSION_NUM >= 170000
	return CreateWaitEventSet(NULL, nevents);
#else
	return CreateWaitEventSet(TopMemoryContext, nevents);
#endif
}

/* NULL: it has gone. */
static inline PGPROC *
qdb_proc_of(VirtualTransactionId vxid)
{
#if PG_VERSION_NUM >= 170000
	return ProcNumberGetProc(vxid.procNumber);
#else
	return BackendIdGetProc(vxid.backendId);
#endif
}

/* A client's, replication connections included. */
static inline bool
qdb_is_session(const PGPROC *proc)
{
#if PG_VERSION_NUM >= 180000
	/* To 18 a replication connection is no regular backend. */
	return OidIsValid(proc->roleId) && (proc->procgloballist == &ProcGlobal->freeProcs ||
										proc->procgloballist == &ProcGlobal->walsenderFreeProcs);
#else
	return !proc->isBackgroundWorker && OidIsValid(proc->roleId);
#endif
}

/*
 * The kernel gives nobody such a pid or a greater one (PID_MAX_LIMIT): for entries of what
 * is no process.
 */
#define QDB_NO_PID				4194304

/* One of the MaxBackends entries that pg_stat_activity shows; in a process that has one itself. */
static inline PgBackendStatus *
qdb_status_entry(int i)
{
#if PG_VERSION_NUM >= 170000
	return MyBEEntry - MyProcNumber + i;
#else
	return MyBEEntry - (MyBackendId - 1) + i;
#endif
}

/* From 17 on an entry belongs to a PGPROC, whose process will write it. */
static inline bool
qdb_status_entry_is_free(int i)
{
#if PG_VERSION_NUM >= 170000
	return GetPGProcByNumber(i)->pid == 0;
#else
	return true;
#endif
}

/* The nth of pgstat_fetch_stat_numbackends(), from 1 on; NULL: it has gone. */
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
 * Lists in shared memory: those of commits that wait, and of locks.  With link NULL
 * qdb_shared_list_next gives the first.  A link that was deleted says so itself, which
 * the server relies on.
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

#endif							/* QDB_SERVER_PROCESS_H */
