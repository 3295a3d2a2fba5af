/*-------------------------------------------------------------------------
 *
 * pool.c
 *		Where the sessions of the main router are: on which server, or released.
 *
 * A terminating process and the router both change the state of an entry atomically.  So either the session
 * ends without sending another request to a backend, or that process learns that the session is no longer released.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router/pool.h"

#include <sys/mman.h>

#include "port/atomics.h"

#include "core/state/state.h"

/* Above the maximum of quantadb.router_max_connections.  Only the pages in use occupy memory. */
#define CAPACITY	102400
#define TERMINATED	(UINT64CONST(1) << 63)

typedef struct Entry
{
	pg_atomic_uint64 state;		/* the ID, possibly with TERMINATED; 0 if free */
	uint32		next_free;		/* as first_free */
	QdbReleased session;
} Entry;

typedef struct PoolShmem
{
	pg_atomic_uint64 members[QDB_MAX_MEMBERS];
	pg_atomic_uint32 sessions[QDB_MAX_MEMBERS];
	pg_atomic_uint32 terminations;
	pg_atomic_uint32 nentries;	/* the others have never been used */
	uint32		first_free;		/* index plus one, or 0 */
	int64		releases;		/* also those of earlier routers */
	Entry		entries[CAPACITY];
} PoolShmem;

void		(*qdb_read_elsewhere) (void) = NULL;
void		(*qdb_wait_elsewhere) (void) = NULL;
void		(*qdb_check_catalog_read) (void) = NULL;
void		(*qdb_log_exclusive_locks) (void) = NULL;
void		(*qdb_announce_commit) (void) = NULL;
void		(*qdb_withdraw_commit) (bool committed) = NULL;
bool		qdb_in_router_work = false;
bool		qdb_login_repeats = false;

static PoolShmem *shmem = NULL;

/* A router whose postmaster has exited keeps its segment, which no other process writes to any more. */
void
qdb_make_pool_shmem(void)
{
	if (shmem != NULL)
		return;
	shmem = mmap(NULL, sizeof(PoolShmem), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (shmem == MAP_FAILED)
		ereport(FATAL, (errmsg("[router] could not create shared memory: %m")));
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		pg_atomic_init_u64(&shmem->members[i], 0);
		pg_atomic_init_u32(&shmem->sessions[i], 0);
	}
	pg_atomic_init_u32(&shmem->terminations, 0);
	pg_atomic_init_u32(&shmem->nentries, 0);
}

void
qdb_reset_pool_shmem(void)
{
	pg_atomic_write_u32(&shmem->nentries, 0);
	shmem->first_free = 0;
}

bool
qdb_can_publish_released(void)
{
	return shmem->first_free != 0 || pg_atomic_read_u32(&shmem->nentries) < CAPACITY;
}

int64
qdb_publish_released(const QdbReleased *session)
{
	uint32		index = shmem->first_free != 0 ? shmem->first_free - 1 : pg_atomic_read_u32(&shmem->nentries);
	Entry	   *entry = &shmem->entries[index];

	if (shmem->first_free != 0)
		shmem->first_free = entry->next_free;
	else
	{
		pg_atomic_init_u64(&entry->state, 0);
		pg_atomic_fetch_add_u32(&shmem->nentries, 1);
	}
	entry->session = *session;
	entry->session.id = ++shmem->releases * CAPACITY + index;
	pg_atomic_exchange_u64(&entry->state, entry->session.id);
	return entry->session.id;
}

bool
qdb_withdraw_released(int64 id)
{
	Entry	   *entry = &shmem->entries[id % CAPACITY];

	entry->next_free = shmem->first_free;
	shmem->first_free = id % CAPACITY + 1;
	return (pg_atomic_exchange_u64(&entry->state, 0) & TERMINATED) == 0;
}

void
qdb_post_released_activity(int64 id, TimestampTz time)
{
	shmem->entries[id % CAPACITY].session.idle_since = time;
}

bool
qdb_released_is_terminated(int64 id)
{
	return (pg_atomic_read_u64(&shmem->entries[id % CAPACITY].state) & TERMINATED) != 0;
}

uint32
qdb_count_terminations(void)
{
	uint32		count = pg_atomic_read_u32(&shmem->terminations);

	pg_read_barrier();
	return count;
}

bool
qdb_next_released(uint32 *cursor, QdbReleased *session)
{
	while (*cursor < pg_atomic_read_u32(&shmem->nentries))
	{
		Entry	   *entry = &shmem->entries[(*cursor)++];
		uint64		state = pg_atomic_read_u64(&entry->state);

		pg_read_barrier();
		*session = entry->session;
		pg_read_barrier();
		if (state != 0 && (state & TERMINATED) == 0 && state == pg_atomic_read_u64(&entry->state))
			return true;
	}
	return false;
}

/* An ID is never used twice, so the exchange fails if the entry has changed since it was read. */
QdbTermination
qdb_terminate_released(int64 id, bool as_superuser)
{
	uint64		expected = id;
	uint32		cursor = id % CAPACITY;
	QdbReleased session;

	if (id <= 0 || !qdb_next_released(&cursor, &session) || session.id != id)
		return QDB_TERMINATION_NOT_FOUND;
	if (session.superuser && !as_superuser)
		return QDB_TERMINATION_DENIED;
	if (!pg_atomic_compare_exchange_u64(&shmem->entries[id % CAPACITY].state, &expected, id | TERMINATED))
		return QDB_TERMINATION_NOT_FOUND;
	pg_atomic_fetch_add_u32(&shmem->terminations, 1);
	return QDB_TERMINATION_DONE;
}

void
qdb_publish_node_sessions(uint32 slot, uint64 member, uint32 sessions)
{
	pg_atomic_write_u64(&shmem->members[slot], member);
	pg_atomic_write_u32(&shmem->sessions[slot], sessions);
}

uint32
qdb_node_sessions(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (pg_atomic_read_u64(&shmem->members[i]) == member)
			return pg_atomic_read_u32(&shmem->sessions[i]);
	}
	return 0;
}
