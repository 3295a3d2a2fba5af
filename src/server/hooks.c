/*-------------------------------------------------------------------------
 *
 * hooks.c
 *		Link the subscribers of the server's hooks in the order of their layers.
 *
 * Each subscriber calls the next through its own pointer, so a call of a hook does not pass through this file.
 * Transaction callbacks, which do not call each other, are the exception.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"
#include "port/pg_bitutils.h"
#include "utils/memutils.h"

#include "server/hooks.h"

typedef void (*Function) (void);

typedef struct Subscriber
{
	struct Subscriber *older;
	Function   *hook;
	QdbLayer	layer;
	Function   *next;
} Subscriber;

static Subscriber *newest = NULL;
static XactCallback transaction_callbacks[QDB_NUM_LAYERS];
static uint64 transaction_layers = 0;	/* a bit for each one that is to be called */
static PQcommMethods outputs[QDB_NUM_OUTPUT_LAYERS];
static const PQcommMethods *next_outputs[QDB_NUM_OUTPUT_LAYERS];

/* Inserts a function after the closest of the outer layers, or at the head of the chain if there is none. */
static void
wrap(Function *hook, Function standard, QdbLayer layer, Function own, Function *next)
{
	Subscriber *added = MemoryContextAlloc(TopMemoryContext, sizeof(Subscriber));
	const Subscriber *outer = NULL;
	Function   *place;

	for (const Subscriber *other = newest; other != NULL; other = other->older)
	{
		if (other->hook == hook && other->layer == layer)
			elog(ERROR, "layer %d has already subscribed to this hook", (int) layer);
		if (other->hook == hook && other->layer < layer && (outer == NULL || other->layer > outer->layer))
			outer = other;
	}
	place = outer != NULL ? outer->next : hook;
	*next = *place != NULL ? *place : standard;
	*place = own;
	*added = (Subscriber) {newest, hook, layer, next};
	newest = added;
}

#define DEFINE_WRAP(name, type, hook, standard) \
	void \
	name(QdbLayer layer, type own, type *next) \
	{ \
		wrap((Function *) (hook), (Function) (standard), layer, (Function) own, (Function *) next); \
	} \
	extern int no_such_variable

DEFINE_WRAP(qdb_wrap_executor_start, ExecutorStart_hook_type, &ExecutorStart_hook, standard_ExecutorStart);
DEFINE_WRAP(qdb_wrap_executor_run, ExecutorRun_hook_type, &ExecutorRun_hook, standard_ExecutorRun);
DEFINE_WRAP(qdb_wrap_utility, ProcessUtility_hook_type, &ProcessUtility_hook, standard_ProcessUtility);
DEFINE_WRAP(qdb_wrap_planner, planner_hook_type, &planner_hook, standard_planner);
DEFINE_WRAP(qdb_wrap_analysis, post_parse_analyze_hook_type, &post_parse_analyze_hook, NULL);
DEFINE_WRAP(qdb_wrap_object_access, object_access_hook_type, &object_access_hook, NULL);
DEFINE_WRAP(qdb_wrap_function_lookup, needs_fmgr_hook_type, &needs_fmgr_hook, NULL);
DEFINE_WRAP(qdb_wrap_function_call, fmgr_hook_type, &fmgr_hook, NULL);
DEFINE_WRAP(qdb_wrap_login, ClientAuthentication_hook_type, &ClientAuthentication_hook, NULL);
DEFINE_WRAP(qdb_wrap_log, emit_log_hook_type, &emit_log_hook, NULL);

void
qdb_replace_log_hook(emit_log_hook_type hook)
{
	emit_log_hook = hook;
}

static void
on_transaction(XactEvent event, void *arg)
{
	StaticAssertStmt(QDB_NUM_LAYERS <= 64, "each layer needs a bit");
	for (uint64 left = transaction_layers; left != 0; left &= left - 1)
		transaction_callbacks[pg_rightmost_one_pos64(left)] (event, NULL);
}

void
qdb_add_transaction_callback(QdbLayer layer, XactCallback callback)
{
	static bool registered = false;

	if (transaction_callbacks[layer] != NULL && transaction_callbacks[layer] != callback)
		elog(ERROR, "layer %d already has a transaction callback", (int) layer);
	if (!registered)
		RegisterXactCallback(on_transaction, NULL);
	registered = true;
	transaction_callbacks[layer] = callback;
	transaction_layers |= UINT64CONST(1) << layer;
}

void
qdb_remove_transaction_callback(QdbLayer layer)
{
	transaction_layers &= ~(UINT64CONST(1) << layer);
}

/* Treats each member of a struct of pointers as a hook. */
static const void *
wrap_members(void *table, size_t size, QdbLayer layer, const void *own)
{
	const Function *functions = own;
	Function   *next = MemoryContextAllocZero(TopMemoryContext, size);

	for (size_t i = 0; i < size / sizeof(Function); i++)
	{
		if (functions[i] != NULL)
			wrap((Function *) table + i, NULL, layer, functions[i], &next[i]);
	}
	return next;
}

/* libpqwalreceiver refuses to load once the pointer is set, so it comes first.  Its later load does nothing. */
const WalReceiverFunctionsType *
qdb_wrap_receiver(QdbLayer layer, const WalReceiverFunctionsType *own)
{
	static WalReceiverFunctionsType functions;

	if (WalReceiverFunctions != &functions)
	{
		load_file("libpqwalreceiver", false);
		if (WalReceiverFunctions == NULL)
			elog(ERROR, "libpqwalreceiver didn't initialize correctly");
		functions = *WalReceiverFunctions;
		WalReceiverFunctions = &functions;
	}
	return wrap_members(&functions, sizeof(functions), layer, own);
}

const RmgrData *
qdb_wrap_rmgr(QdbLayer layer, RmgrId id, const RmgrData *own)
{
	return wrap_members(&RmgrTable[id], sizeof(RmgrData), layer, own);
}

static const char *
identify_nothing(uint8 info)
{
	return NULL;
}

static void
describe_nothing(StringInfo text, XLogReaderState *record)
{
}

void
qdb_replace_redo(void (*xlog) (XLogReaderState *record), void (*others) (XLogReaderState *record))
{
	for (int i = 0; i <= RM_MAX_ID; i++)
	{
		if (RmgrTable[i].rm_name == NULL)
		{
			RmgrTable[i].rm_name = "unknown";
			RmgrTable[i].rm_identify = identify_nothing;
			RmgrTable[i].rm_desc = describe_nothing;
		}
		RmgrTable[i].rm_startup = RmgrTable[i].rm_cleanup = NULL;
		RmgrTable[i].rm_redo = i == RM_XLOG_ID ? xlog : others;
	}
}

PQcommMethods *
qdb_wrap_output(QdbOutputLayer layer, const PQcommMethods **next)
{
	for (QdbOutputLayer outer = 0; outer <= layer; outer++)
		Assert(!qdb_output_is_outermost(outer));
	*next = next_outputs[layer] = PqCommMethods;
	outputs[layer] = *PqCommMethods;
	PqCommMethods = &outputs[layer];
	return &outputs[layer];
}

bool
qdb_output_is_outermost(QdbOutputLayer layer)
{
	return PqCommMethods == &outputs[layer];
}

void
qdb_unwrap_output(QdbOutputLayer layer)
{
	PqCommMethods = next_outputs[layer];
}
