/*-------------------------------------------------------------------------
 *
 * login_trigger.c
 *		Undo what a login trigger has done to a session that has moved.
 *
 * The trigger runs in every backend, but the client has logged in only once.  Whatever the session still has from
 * that time is restored with its other state.  The exception is the trigger's prepared statements, which the
 * router does not know.  They stay, unless the session has deallocated them.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/state.h"

#include "catalog/namespace.h"
#include "commands/async.h"
#include "commands/prepare.h"
#include "commands/sequence.h"
#include "common/hashfn.h"
#include "storage/lock.h"
#include "utils/memutils.h"
#include "utils/portal.h"
#include "utils/snapmgr.h"

static bool is_undone = false;
static List *prepared = NIL;	/* names */
static List *deallocated = NIL; /* hashes of names, which need no quoting */

static int
hash_name(const char *name)
{
	return (int) (string_hash(name, NAMEDATALEN) & PG_INT32_MAX);
}

/* Called after PREPARE or DEALLOCATE.  An empty name stands for all statements. */
void
qdb_track_login_statement(const char *name, bool exists)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	ListCell   *cell;

	if (exists && !is_undone && !qdb_is_serving())
		prepared = lappend(prepared, pstrdup(name));
	foreach(cell, !exists && qdb_is_serving() ? prepared : NIL)
	{
		if (name[0] == '\0' || strcmp(name, lfirst(cell)) == 0)
			deallocated = list_append_unique_int(deallocated, hash_name(lfirst(cell)));
	}
	MemoryContextSwitchTo(context);
}

/* No hook sees the name in a Close message.  Returns true if it was one of ours. */
bool
qdb_find_closed_login_statement(void)
{
	int			known = list_length(deallocated);
	ListCell   *cell;

	foreach(cell, prepared)
	{
		if (FetchPreparedStatement(lfirst(cell), false) == NULL)
			qdb_track_login_statement(lfirst(cell), false);
	}
	return list_length(deallocated) > known;
}

void
qdb_pack_login_statements(StringInfo packed)
{
	ListCell   *cell;

	foreach(cell, deallocated)
	{
		appendStringInfo(packed, "%c%d\n", QDB_EXTRA_DEALLOCATED, lfirst_int(cell));
	}
}

void
qdb_drop_login_statement(int hash)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	ListCell   *cell;

	deallocated = lappend_int(deallocated, hash);
	MemoryContextSwitchTo(context);
	foreach(cell, prepared)
	{
		if (hash_name(lfirst(cell)) == hash)
			DropPreparedStatement(lfirst(cell), false);
	}
}

/* A session that can move has given all of these up, or brings its own channels and locks. */
static void
release_pinned_state(void)
{
	Oid			schema;
	Oid			toast;

	PortalHashTableDeleteAll();
	Async_UnlistenAll();
	LockReleaseSession(USER_LOCKMETHOD);
	GetTempNamespaceState(&schema, &toast);
	if (OidIsValid(schema))
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		ResetTempTableNamespace();
		PopActiveSnapshot();
	}
	qdb_recheck_pins();
}

void
qdb_drop_login_objects(void)
{
	ResetSequenceCaches();
	if (qdb_has_pins())
		release_pinned_state();
	is_undone = true;
}
