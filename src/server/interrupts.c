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

static void (*own_handler) (void) = NULL;
static MemoryContext messages = NULL;
static bool armed = false;

static void arm(void *unused);

/* The child cannot be replaced here, because the reset would go on to delete its replacement. */
static void
fire(void *unused)
{
	static MemoryContextCallback after_children = {.func = arm};

	armed = false;
	MemoryContextRegisterResetCallback(messages, &after_children);
	own_handler();
}

static void
arm(void *unused)
{
	static MemoryContextCallback at_deletion = {.func = fire};

	MemoryContextRegisterResetCallback(AllocSetContextCreate(messages, "quantadb interrupts", ALLOCSET_SMALL_SIZES),
									   &at_deletion);
	armed = true;
}

bool
qdb_handle_interrupts(void (*handler) (void))
{
	if (armed)
		return true;
	own_handler = handler;

	/* The first call creates the context. */
	ProcessParallelMessages();
	for (MemoryContext child = TopMemoryContext->firstchild; child != NULL; child = child->nextchild)
	{
		if (strcmp(child->name, CONTEXT_NAME) == 0)
			messages = child;
	}
	if (messages != NULL)
		arm(NULL);
	return armed;
}

void
qdb_interrupt_backend(pid_t pid)
{
	(void) SendProcSignal(pid, PROCSIG_PARALLEL_MESSAGE, ANY_BACKEND);
}
