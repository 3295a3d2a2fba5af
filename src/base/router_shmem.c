/*-------------------------------------------------------------------------
 *
 * router_shmem.c
 *		The memory that the router shares with the server.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router_shmem.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

typedef struct Board
{
	pg_atomic_uint64 counts[QDB_ROUTER_NCOUNTS];
	pg_atomic_uint64 epoch;		/* of position */
	pg_atomic_uint64 position;
	pg_atomic_uint32 edition;	/* odd while news is written */
	QdbRouterState news;
} Board;

static Board *board;
static int	file;				/* only for its lock, which ends with its
								 * owner */
static int	bell;

void
qdb_make_router_shmem(void)
{
	if ((board = mmap(NULL, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0)) == MAP_FAILED ||
		(file = memfd_create("quantadb router", MFD_CLOEXEC)) < 0 ||
		(bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
		ereport(FATAL, (errmsg("[router] could not create shared memory: %m")));
	for (int i = 0; i < QDB_ROUTER_NCOUNTS; i++)
		pg_atomic_init_u64(&board->counts[i], 0);
	pg_atomic_init_u64(&board->epoch, 0);
	pg_atomic_init_u64(&board->position, 0);
	pg_atomic_init_u32(&board->edition, 1);
}

void
qdb_publish_router_state(const QdbRouterState *news)
{
	pg_atomic_fetch_or_u32(&board->edition, 1);
	board->news = *news;
	pg_atomic_fetch_add_u32(&board->edition, 1);
	(void) eventfd_write(bell, 1);
}

bool
qdb_read_router_state(QdbRouterState *news)
{
	eventfd_t	rings;
	uint32		edition;

	(void) eventfd_read(bell, &rings);
	edition = pg_atomic_read_u32(&board->edition);
	pg_read_barrier();
	*news = board->news;
	pg_read_barrier();
	return edition % 2 == 0 && edition == pg_atomic_read_u32(&board->edition);
}

void
qdb_post_position(uint64 epoch, uint64 position)
{
	if (pg_atomic_read_u64(&board->epoch) != epoch)
		pg_atomic_exchange_u64(&board->epoch, 0);
	pg_atomic_exchange_u64(&board->position, position);
	pg_atomic_write_u64(&board->epoch, epoch);
}

uint64
qdb_posted_position(uint64 epoch)
{
	uint64		position;

	if (pg_atomic_read_u64(&board->epoch) != epoch)
		return 0;
	pg_read_barrier();
	position = pg_atomic_read_u64(&board->position);
	pg_read_barrier();
	return pg_atomic_read_u64(&board->epoch) == epoch ? position : 0;
}

int
qdb_router_shmem_fd(void)
{
	return bell;
}

bool
qdb_claim_router_shmem(void)
{
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(file, F_SETLK, &lock) == 0;
}

pid_t
qdb_router_pid(void)
{
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(file, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK ? lock.l_pid : 0;
}

pg_atomic_uint64 *
qdb_router_count(QdbRouterCount count)
{
	return &board->counts[count];
}
