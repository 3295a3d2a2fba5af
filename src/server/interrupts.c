/*-------------------------------------------------------------------------
 *
 * interrupts.c
 *		Run a function within CHECK_FOR_INTERRUPTS() of a backend, at the request of another process.
 *
 * The server has no hook there.  But it resets a memory context whenever it looks for messages of parallel
 * workers, and a reset deletes the context's children and calls their callbacks (postgres.md 130).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/parallel.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "storage/procsignal.h"
#include "utils/memutils.h"

#include "server/interrupts.h"

#if PG_VERSION_NUM >= 180000
#define CONTEXT_NAME	"ProcessParallelMessages"
#else
#define CONTEXT_NAME	"HandleParallelMessages"
#define ProcessParallelMessages	HandleParallelMessages
#endif

#define ANY_BACKEND		(-1)

/* The backend on a replica of a session with the route auto has five. */
#define MAX_HANDLERS	16

static void (*handlers[MAX_HANDLERS]) (void);
static int	nhandlers = 0;
static MemoryContext messages = NULL;

static void arm(void *unused);

/*
 * The child cannot be replaced here, because the reset would go on to delete its replacement.  After an error, the
 * next reset replaces it, and the server resets the context twice each time.
 */
static void
fire(void *unused)
{
	static MemoryContextCallback after_children = {.func = arm};

	MemoryContextRegisterResetCallback(messages, &after_children);
	for (int i = 0; i < nhandlers; i++)
		handlers[i] ();
}

static void
arm(void *unused)
{
	static MemoryContextCallback at_deletion = {.func = fire};

	MemoryContextRegisterResetCallback(AllocSetContextCreate(messages, "quantadb interrupts", ALLOCSET_SMALL_SIZES),
									   &at_deletion);
}

static bool
find_context(void)
{
	/* The first call creates the context. */
	ProcessParallelMessages();
	for (MemoryContext child = TopMemoryContext->firstchild; child != NULL; child = child->nextchild)
	{
		if (strcmp(child->name, CONTEXT_NAME) == 0)
			messages = child;
	}
	return messages != NULL;
}

bool
qdb_handle_interrupts(void (*handler) (void))
{
	for (int i = 0; i < nhandlers; i++)
	{
		if (handlers[i] == handler)
			return true;
	}
	if (nhandlers == MAX_HANDLERS)
		elog(ERROR, "too many handlers for interrupts");
	if (nhandlers == 0)
	{
		if (!find_context())
			return false;
		arm(NULL);
	}
	handlers[nhandlers++] = handler;
	return true;
}

/* From PostgreSQL 19 on, the server's function leaves the latch to its caller. */
void
qdb_interrupt_self(void)
{
	HandleParallelMessageInterrupt();
	SetLatch(MyLatch);
}

void
qdb_interrupt_backend(pid_t pid)
{
	(void) SendProcSignal(pid, PROCSIG_PARALLEL_MESSAGE, ANY_BACKEND);
}

void
qdb_interrupt_proc(int index)
{
	const volatile PGPROC *proc = &ProcGlobal->allProcs[index];
	pid_t		pid = proc->pid;
#if PG_VERSION_NUM >= 170000
	int			slot = index;
#else
	int			slot = proc->backendId;
#endif

	if (pid != 0)
		(void) SendProcSignal(pid, PROCSIG_PARALLEL_MESSAGE, slot);
}
