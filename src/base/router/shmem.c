/*-------------------------------------------------------------------------
 *
 * shmem.c
 *		Memory shared between the router and the server.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router/shmem.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>

#include "base/router/pool.h"
#include "base/router/queue.h"
#include "base/shared.h"

#define READ_ATTEMPTS	100
#define ROUTER_STUCK_US	(5 * USECS_PER_SEC)

typedef struct RouterSlot
{
	pg_atomic_uint64 counts[QDB_ROUTER_NCOUNTS];
	pg_atomic_uint64 epoch;		/* the epoch that position belongs to */
	pg_atomic_uint64 position;
	pg_atomic_uint64 beat_us;
	pg_atomic_uint32 change_count;	/* odd while status is being written */
	QdbLinkStatus status;
} RouterSlot;

typedef struct RouterShmem
{
	RouterSlot	slots[1 + QDB_MAX_LINKS];
	pg_atomic_uint32 change_count;	/* odd while state is being written */
	pg_atomic_uint32 grace_ended;
	pg_atomic_uint64 coordinator_due_us;
	pg_atomic_uint64 member_due_us[QDB_MAX_MEMBERS];
	pg_atomic_uint64 dismissal; /* the stage in the upper half, and the sessions */
	QdbRouterHold hold;
	QdbRouterState state;
} RouterShmem;

int			qdb_router_drain_delay_ms = 10000;

static RouterShmem *shmem;
static RouterSlot *own;			/* that of the main router, except in the
								 * router of a cluster link */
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
	for (own = shmem->slots; own < shmem->slots + lengthof(shmem->slots); own++)
	{
		for (int i = 0; i < QDB_ROUTER_NCOUNTS; i++)
			pg_atomic_init_u64(&own->counts[i], 0);
		pg_atomic_init_u64(&own->epoch, 0);
		pg_atomic_init_u64(&own->position, 0);
		pg_atomic_init_u64(&own->beat_us, 0);
		pg_atomic_init_u32(&own->change_count, 0);
	}
	own = &shmem->slots[QDB_MAIN_ROUTER];
	pg_atomic_init_u32(&shmem->change_count, 1);
	pg_atomic_init_u32(&shmem->grace_ended, 0);
	pg_atomic_init_u64(&shmem->coordinator_due_us, 0);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		pg_atomic_init_u64(&shmem->member_due_us[i], 0);
	pg_atomic_init_u64(&shmem->dismissal, 0);
	qdb_make_pool_shmem();
	qdb_make_queue_shmem();
	pg_atomic_init_u32(&shmem->hold.watching, 0);
	pg_atomic_init_u64(&shmem->hold.wanted, 0);
	pg_atomic_init_u32(&shmem->hold.asleep, 0);
	pg_atomic_init_u64(&shmem->hold.granted, 0);
	pg_atomic_init_u64(&shmem->hold.active_us, 0);
	pg_atomic_init_u64(&shmem->hold.login_us, 0);
	pg_atomic_init_u32(&shmem->hold.obstacle, QDB_ROUTER_IS_IDLE);
}

void
qdb_post_dismissal(QdbDismissalStage stage, uint32 sessions)
{
	pg_atomic_write_u64(&shmem->dismissal, (uint64) stage << 32 | sessions);
}

QdbDismissalStage
qdb_posted_dismissal(uint32 *sessions)
{
	uint64		posted = pg_atomic_read_u64(&shmem->dismissal);

	*sessions = (uint32) posted;
	return qdb_router_pid() != 0 ? (QdbDismissalStage) (posted >> 32) : QDB_DISMISSAL_NONE;
}

QdbRouterHold *
qdb_router_hold(void)
{
	return &shmem->hold;
}

void
qdb_want_router_hold(uint64 hold)
{
	if (pg_atomic_exchange_u64(&shmem->hold.wanted, hold) != hold)
		(void) eventfd_write(wakeup_fd, 1);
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
	if (pg_atomic_read_u64(&own->epoch) != epoch)
		pg_atomic_exchange_u64(&own->epoch, 0);
	pg_atomic_exchange_u64(&own->position, position);
	pg_atomic_write_u64(&own->epoch, epoch);
}

uint64
qdb_posted_position(uint64 epoch)
{
	uint64		position;

	if (pg_atomic_read_u64(&own->epoch) != epoch)
		return 0;
	pg_read_barrier();
	position = pg_atomic_read_u64(&own->position);
	pg_read_barrier();
	return pg_atomic_read_u64(&own->epoch) == epoch ? position : 0;
}

void
qdb_post_coordinator_due(int64 due_us)
{
	pg_atomic_write_u64(&shmem->coordinator_due_us, due_us);
}

void
qdb_post_member_due(int slot, int64 due_us)
{
	pg_atomic_write_u64(&shmem->member_due_us[slot], due_us);
}

int64
qdb_coordinator_due_us(void)
{
	return pg_atomic_read_u64(&shmem->coordinator_due_us);
}

int64
qdb_member_due_us(int slot)
{
	return pg_atomic_read_u64(&shmem->member_due_us[slot]);
}

int
qdb_router_shmem_fd(void)
{
	return wakeup_fd;
}

bool
qdb_claim_router_shmem(int number)
{
	struct flock lock = {.l_type = F_WRLCK,.l_start = number,.l_len = 1};

	if (fcntl(lock_fd, F_SETLK, &lock) != 0)
		return false;
	own = &shmem->slots[number];
	qdb_post_router_beat(qdb_now_us());
	return true;
}

static pid_t
pid_of(int number)
{
	struct flock lock = {.l_type = F_WRLCK,.l_start = number,.l_len = 1};

	return fcntl(lock_fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
}

pid_t
qdb_router_pid(void)
{
	return pid_of(QDB_MAIN_ROUTER);
}

pid_t
qdb_link_router_pid(int slot)
{
	return pid_of(slot + 1);
}

void
qdb_post_router_beat(int64 now_us)
{
	pg_atomic_write_u64(&own->beat_us, now_us);
}

int64
qdb_router_beat(int number)
{
	return pg_atomic_read_u64(&shmem->slots[number].beat_us);
}

const char *
qdb_router_fault(int64 watched_us)
{
	RouterSlot *router = &shmem->slots[QDB_MAIN_ROUTER];
	int64		beat_us = qdb_router_beat(QDB_MAIN_ROUTER);

	if (qdb_router_pid() == 0 || pg_atomic_read_u64(&router->counts[QDB_ROUTER_LISTENS]) == 0)
		return "is not listening";
	return qdb_now_us() - Max(beat_us, watched_us) >= ROUTER_STUCK_US ? "is not responding" : NULL;
}

void
qdb_publish_link_status(const QdbLinkStatus *status)
{
	pg_atomic_fetch_or_u32(&own->change_count, 1);
	own->status = *status;
	pg_atomic_fetch_add_u32(&own->change_count, 1);
}

void
qdb_read_link_status(const QdbState *state, int slot, QdbLinkStatus *status)
{
	RouterSlot *router = &shmem->slots[slot + 1];
	pid_t		pid = qdb_link_router_pid(slot);
	bool		runs = pid != 0;

	if (runs && qdb_now_us() - (int64) pg_atomic_read_u64(&router->beat_us) >= ROUTER_STUCK_US)
	{
		memset(status, 0, sizeof(*status));
		snprintf(status->why_not, sizeof(status->why_not),
				 "The router process of the link (PID %d) is not responding.", (int) pid);
		return;
	}
	for (int i = 0; runs && i < READ_ATTEMPTS; i++)
	{
		uint32		change_count = pg_atomic_read_u32(&router->change_count);

		pg_read_barrier();
		*status = router->status;
		pg_read_barrier();
		if (change_count % 2 != 0 || change_count != pg_atomic_read_u32(&router->change_count))
			continue;
		if (status->revision == state->links.links[slot].revision)
			return;
		break;
	}
	memset(status, 0, sizeof(*status));
	strlcpy(status->why_not, runs ? "The link is starting." : "The router process of the link is not running.", sizeof(status->why_not));
}

pg_atomic_uint64 *
qdb_router_count(QdbRouterCount count)
{
	return &own->counts[count];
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
