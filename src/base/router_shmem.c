/*-------------------------------------------------------------------------
 *
 * router_shmem.c
 *		Memory shared between the router and the server.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router_shmem.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

typedef struct RouterShmem
{
	pg_atomic_uint64 counts[QDB_ROUTER_NCOUNTS];
	pg_atomic_uint64 epoch;		/* the epoch that position belongs to */
	pg_atomic_uint64 position;
	pg_atomic_uint32 change_count;	/* odd while state is being written */
	pg_atomic_uint32 grace_ended;
	QdbRouterState state;
} RouterShmem;

static RouterShmem *shmem;
static int	lock_fd;			/* used only for its fcntl lock, which is
								 * released when the router exits */
static int	wakeup_fd;

void
qdb_make_router_shmem(void)
{
	if ((shmem = mmap(NULL, sizeof(RouterShmem), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0)) == MAP_FAILED ||
		(lock_fd = memfd_create("quantadb router", MFD_CLOEXEC)) < 0 ||
		(wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
		ereport(FATAL, (errmsg("[router] could not create shared memory: %m")));
	for (int i = 0; i < QDB_ROUTER_NCOUNTS; i++)
		pg_atomic_init_u64(&shmem->counts[i], 0);
	pg_atomic_init_u64(&shmem->epoch, 0);
	pg_atomic_init_u64(&shmem->position, 0);
	pg_atomic_init_u32(&shmem->change_count, 1);
	pg_atomic_init_u32(&shmem->grace_ended, 0);
}

void
qdb_publish_router_state(const QdbRouterState *state)
{
	pg_atomic_fetch_or_u32(&shmem->change_count, 1);
	shmem->state = *state;
	pg_atomic_fetch_add_u32(&shmem->change_count, 1);
	(void) eventfd_write(wakeup_fd, 1);
}

bool
qdb_read_router_state(QdbRouterState *state)
{
	eventfd_t	wakeups;

	(void) eventfd_read(wakeup_fd, &wakeups);
	return qdb_copy_router_state(state);
}

uint32
qdb_router_state_version(void)
{
	return pg_atomic_read_u32(&shmem->change_count);
}

bool
qdb_copy_router_state(QdbRouterState *state)
{
	uint32		change_count = qdb_router_state_version();

	pg_read_barrier();
	*state = shmem->state;
	pg_read_barrier();
	return change_count % 2 == 0 && change_count == pg_atomic_read_u32(&shmem->change_count);
}

void
qdb_post_position(uint64 epoch, uint64 position)
{
	if (pg_atomic_read_u64(&shmem->epoch) != epoch)
		pg_atomic_exchange_u64(&shmem->epoch, 0);
	pg_atomic_exchange_u64(&shmem->position, position);
	pg_atomic_write_u64(&shmem->epoch, epoch);
}

uint64
qdb_posted_position(uint64 epoch)
{
	uint64		position;

	if (pg_atomic_read_u64(&shmem->epoch) != epoch)
		return 0;
	pg_read_barrier();
	position = pg_atomic_read_u64(&shmem->position);
	pg_read_barrier();
	return pg_atomic_read_u64(&shmem->epoch) == epoch ? position : 0;
}

int
qdb_router_shmem_fd(void)
{
	return wakeup_fd;
}

bool
qdb_claim_router_shmem(void)
{
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(lock_fd, F_SETLK, &lock) == 0;
}

pid_t
qdb_router_pid(void)
{
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(lock_fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
}

pg_atomic_uint64 *
qdb_router_count(QdbRouterCount count)
{
	return &shmem->counts[count];
}

void
qdb_end_shutdown_grace(void)
{
	pg_atomic_write_u32(&shmem->grace_ended, 1);
}

bool
qdb_shutdown_grace_ended(void)
{
	return pg_atomic_read_u32(&shmem->grace_ended) != 0;
}
