/*-------------------------------------------------------------------------
 *
 * queue.c
 *		Pass requests from the main router to a backend of its node, and their responses back, without system calls.
 *
 * test/model/pool.pml is a model of this protocol.
 *
 *-------------------------------------------------------------------------
 */
#include "base/router/queue.h"

#include <sys/eventfd.h>
#include <sys/mman.h>

#include "port/atomics.h"
#include "port/pg_crc32c.h"

#include "core/router/sharing.h"

#define STATE_BITS	33

typedef struct Cell
{
	_Alignas(64) uint32 length;
	pg_crc32c	checksum;
	uint8		bytes[QDB_CELL_BYTES];
} Cell;

typedef struct Run
{
	pg_atomic_uint64 word;
	Cell		cells[QDB_RUN_DEPTH];
} Run;

typedef struct Queue
{
	pg_atomic_uint32 router_sleeps;
	Run			runs[QDB_MAX_RUNS];
} Queue;

static Queue *queue = NULL;
static int	wakeup_fd = -1;

/* Only the pages in use occupy memory. */
void
qdb_make_queue_shmem(void)
{
	if (queue != NULL)
		return;
	queue = mmap(NULL, sizeof(Queue), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (queue == MAP_FAILED || (wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
		ereport(FATAL, (errmsg("[router] could not create shared memory: %m")));
}

/* ---- the word ---- */

static uint64
pack_word(QdbRunName run, QdbRunState state)
{
	uint64		bits = (uint64) state.is_closed << 32 | (uint32) state.submitted << 16 | state.answered;
	uint64		check = (run.seed ^ bits) * UINT64CONST(0x9e3779b97f4a7c15);

	return (check >> STATE_BITS << STATE_BITS) | bits;
}

bool
qdb_read_run(QdbRunName run, QdbRunState *state)
{
	uint64		word = pg_atomic_read_u64(&queue->runs[run.number].word);

	pg_read_barrier();
	*state = (QdbRunState) {.submitted = word >> 16,.answered = word,.is_closed = word >> 32 & 1};
	return word == pack_word(run, *state);
}

static bool
replace_word(QdbRunName run, QdbRunState old, QdbRunState new)
{
	uint64		expected = pack_word(run, old);

	return pg_atomic_compare_exchange_u64(&queue->runs[run.number].word, &expected, pack_word(run, new));
}

void
qdb_open_run(QdbRunName run)
{
	(void) pg_atomic_exchange_u64(&queue->runs[run.number].word, pack_word(run, (QdbRunState) {.submitted = 1}));
}

bool
qdb_close_run(QdbRunName run, QdbRunState *state)
{
	while (qdb_read_run(run, state))
	{
		QdbRunState old = *state;

		state->is_closed = true;
		if (old.is_closed || replace_word(run, old, *state))
			return true;
	}
	return false;
}

/* ---- the cells ---- */

static pg_crc32c
checksum_of(QdbRunName run, uint16 job, bool is_response, const uint8 *bytes, uint32 length)
{
	const uint64 seed = run.seed + (uint64) job * QDB_LEASE_STEP + is_response;
	pg_crc32c	crc;

	INIT_CRC32C(crc);
	COMP_CRC32C(crc, &seed, sizeof(seed));
	COMP_CRC32C(crc, bytes, length);
	return crc;
}

static Cell *
cell_of(QdbRunName run, uint16 job)
{
	return &queue->runs[run.number].cells[job % QDB_RUN_DEPTH];
}

static void
write_cell(QdbRunName run, uint16 job, bool is_response, QdbBytes bytes)
{
	Cell	   *cell = cell_of(run, job);

	Assert(bytes.length <= QDB_CELL_BYTES);
	cell->length = bytes.length;
	cell->checksum = checksum_of(run, job, is_response, bytes.data, bytes.length);
	memcpy(cell->bytes, bytes.data, bytes.length);
}

bool
qdb_read_cell(QdbRunName run, uint16 job, bool is_response, uint8 *bytes, uint32 *length)
{
	const volatile Cell *cell = cell_of(run, job);

	if ((*length = cell->length) > QDB_CELL_BYTES)
		return false;
	memcpy(bytes, cell_of(run, job)->bytes, *length);
	return cell->checksum == checksum_of(run, job, is_response, bytes, *length);
}

bool
qdb_submit_job(QdbRunName run, uint16 job, QdbBytes request)
{
	QdbRunState state;

	write_cell(run, job, false, request);
	while (qdb_read_run(run, &state) && !state.is_closed && state.submitted == job)
	{
		if (replace_word(run, state, (QdbRunState) {job + 1, state.answered}))
			return true;
	}
	return false;
}

/*
 * If the router closes the run between our first look and our write, the cell may belong to another run by then.  That
 * one finds it damaged, which is safe.
 */
bool
qdb_answer_job(QdbRunName run, uint16 job, QdbBytes response, QdbRunState *state)
{
	QdbRunState old;

	if (!qdb_read_run(run, &old) || old.is_closed)
		return false;
	write_cell(run, job, true, response);
	while (qdb_read_run(run, &old) && !old.is_closed && old.answered == job)
	{
		*state = (QdbRunState) {old.submitted, job + 1, old.submitted == job + 1};
		if (replace_word(run, old, *state))
			return true;
	}
	return false;
}

/* ---- waking the router ---- */

int
qdb_queue_fd(void)
{
	return wakeup_fd;
}

void
qdb_post_router_sleep(bool sleeps)
{
	(void) pg_atomic_exchange_u32(&queue->router_sleeps, sleeps);
}

/* A router that has runs also has a timer, so a failure only delays it. */
void
qdb_wake_router(void)
{
	if (pg_atomic_exchange_u32(&queue->router_sleeps, false))
		(void) eventfd_write(wakeup_fd, 1);
}
