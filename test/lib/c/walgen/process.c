/*
 * process.c
 *		Run an operation as if in a process of its own, which can end at any point.
 *
 * A fork() of the backend costs several times as much as a case.  We instead restore all static variables of the
 * module afterwards, and release the memory and files that the operation has left.
 */
#include "walgen.h"

#include <link.h>
#include <poll.h>
#include <unistd.h>

#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/fd.h"
#include "utils/memutils.h"

#define MAX_DESCRIPTORS	64

bool		under_test;

static sigjmp_buf exit_point;
static volatile uintptr_t *statics; /* not for memcpy(), because a sanitizer guards the gaps */
static size_t nstatics;

static int
find_statics(struct dl_phdr_info *object, size_t size, void *arg)
{
	for (int i = 0; i < object->dlpi_phnum; i++)
	{
		uintptr_t	start = object->dlpi_addr + object->dlpi_phdr[i].p_vaddr;

		if (object->dlpi_phdr[i].p_type == PT_LOAD && (uintptr_t) &statics - start < object->dlpi_phdr[i].p_memsz)
		{
			statics = (uintptr_t *) start;
			nstatics = object->dlpi_phdr[i].p_memsz / sizeof(uintptr_t);
		}
	}
	return statics != NULL;
}

static uint64
open_descriptors(void)
{
	struct pollfd fds[MAX_DESCRIPTORS];
	uint64		mask = 0;

	closeAllVfds();
	for (int fd = 0; fd < MAX_DESCRIPTORS; fd++)
		fds[fd] = (struct pollfd) {.fd = fd};
	if (poll(fds, MAX_DESCRIPTORS, 0) < 0)
		elog(ERROR, "could not list descriptors: %m");
	for (int fd = 0; fd < MAX_DESCRIPTORS; fd++)
		mask |= (uint64) (fds[fd].revents != POLLNVAL) << fd;
	return mask;
}

void
end_process(void)
{
	siglongjmp(exit_point, 1);
}

/* An error that the code under test does not catch arrives here as FATAL. */
static void
take_message(ErrorData *error)
{
	error->output_to_server = verbose;
	error->output_to_client = false;
	if (error->elevel < ERROR)
		return;
	strlcpy(node->why, error->message, sizeof(node->why));
	end_process();
}

static void
run_as_member(bool (*operation) (void))
{
	static WalRcvData receiver;
	WalRcvData *server_receiver = WalRcv;
	char	   *server_directory = DataDir;
	sigjmp_buf *handler = PG_exception_stack;

	WalRcv = &receiver;
	DataDir = ".";
	PG_exception_stack = NULL;
	ExitOnAnyError = false;
	emit_log_hook = take_message;
	if (sigsetjmp(exit_point, 0) == 0)
	{
		become_member();
		under_test = true;
		node->done = operation();
	}
	under_test = false;
	emit_log_hook = NULL;
	ExitOnAnyError = true;
	PG_exception_stack = handler;
	DataDir = server_directory;
	WalRcv = server_receiver;
}

/* Returns false if the operation fails, raises an error or is killed. */
bool
run_process(bool (*operation) (void))
{
	MemoryContext top = TopMemoryContext;
	MemoryContext context = AllocSetContextCreate(top, "process", ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(context);
	uint64		inherited = open_descriptors();
	uintptr_t  *saved;

	if (statics == NULL && dl_iterate_phdr(find_statics, NULL) == 0)
		elog(ERROR, "could not find the static variables");
	saved = palloc(nstatics * sizeof(uintptr_t));
	for (size_t i = 0; i < nstatics; i++)
		saved[i] = statics[i];

	node->done = false;
	TopMemoryContext = context;
	run_as_member(operation);
	TopMemoryContext = top;
	MemoryContextSwitchTo(old);
	FlushErrorState();

	AtEOXact_Files(false);
	close_directories();
	for (uint64 left = open_descriptors() & ~inherited; left != 0; left &= left - 1)
		close(__builtin_ctzll(left));

	/* The read-only part of the segment never differs. */
	for (size_t i = 0; i < nstatics; i++)
		if (statics[i] != saved[i])
			statics[i] = saved[i];
	MemoryContextDelete(context);
	return node->done;
}
