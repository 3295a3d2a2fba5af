/*-------------------------------------------------------------------------
 *
 * session.c
 *		Session state that PostgreSQL keeps private.
 *
 * Its hash tables are static variables, but each has a memory context that bears its name.  The entries for
 * sequences are a private struct, so they are used only in the versions whose layout we know.
 *
 *-------------------------------------------------------------------------
 */
#include "server/session.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "commands/prepare.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "server/settings.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "utils/fmgrprotos.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#define KNOWS_SEQUENCE_ENTRY	(PG_VERSION_NUM < 190000)
#define SEQUENCE_TABLE			"Sequence values"

/* An entry of that table. */
typedef struct SequenceEntry
{
	Oid			sequence;
	Oid			file;			/* PostgreSQL discards the cache if it changes */
	LocalTransactionId locked_in;
	bool		has_current;
	int64		current;
	int64		cached_until;
	int64		step;			/* set only if values are cached */
} SequenceEntry;

/* Only backends read this struct, and the members of a cluster have the same byte order. */
typedef struct PackedSequence
{
	Oid			sequence;
	Oid			file;
	int64		current;
	int64		cached_until;
	int64		step;
} PackedSequence;

/* The identifier of a table's context is the copy of its name that follows the opaque struct. */
static ptrdiff_t
name_offset(void)
{
	HASHCTL		control = {.keysize = sizeof(Oid),.entrysize = sizeof(Oid)};
	static ptrdiff_t offset = 0;
	HTAB	   *sample;

	if (offset != 0)
		return offset;
	sample = hash_create("quantadb sample", 1, &control, HASH_ELEM | HASH_BLOBS);
	offset = GetMemoryChunkContext(sample)->ident - (const char *) sample;
	hash_destroy(sample);
	return offset;
}

/* Returns NULL if the table has not been created. */
static HTAB *
find_table(const char *name)
{
	for (MemoryContext context = TopMemoryContext->firstchild; context != NULL; context = context->nextchild)
	{
		if (context->ident != NULL && strcmp(context->name, "dynahash") == 0 && strcmp(context->ident, name) == 0)
			return (HTAB *) (unconstify(char *, context->ident) - name_offset());
	}
	return NULL;
}

static pg_noinline List *
list_entries(const char *name)
{
	HTAB	   *table = find_table(name);
	HASH_SEQ_STATUS scan;
	List	   *entries = NIL;
	void	   *entry;

	if (table == NULL)
		return NIL;
	hash_seq_init(&scan, table);
	while ((entry = hash_seq_search(&scan)) != NULL)
		entries = lappend(entries, entry);
	return entries;
}

Oid
qdb_default_role(void)
{
	const struct config_generic *setting = qdb_find_setting("role");

#if PG_VERSION_NUM >= 190000
	return qdb_role_of_extra(setting->reset_extra);
#else
	return qdb_role_of_extra(((const struct config_string *) setting)->reset_extra);
#endif
}

/* An entry begins with its name. */
List *
qdb_list_prepared_names(void)
{
	return list_entries("Prepared Queries");
}

bool
qdb_has_sequence_values(void)
{
	return find_table(SEQUENCE_TABLE) != NULL;
}

/* In every version, an entry begins with its key. */
List *
qdb_list_drawn_sequences(void)
{
	List	   *sequences = NIL;
	ListCell   *cell;

	foreach(cell, list_entries(SEQUENCE_TABLE))
	{
		const SequenceEntry *entry = lfirst(cell);

		if (!KNOWS_SEQUENCE_ENTRY || entry->has_current)
			sequences = lappend_oid(sequences, entry->sequence);
	}
	return sequences;
}

/* currval() creates the entry before it finds that there is no value. */
bool
qdb_may_have_missed_value(Oid sequence)
{
	HTAB	   *table = find_table(SEQUENCE_TABLE);
	const SequenceEntry *entry = table != NULL ? hash_search(table, &sequence, HASH_FIND, NULL) : NULL;

	return entry != NULL && (!KNOWS_SEQUENCE_ENTRY || !entry->has_current);
}

bool
qdb_pack_sequence_values(StringInfo packed)
{
	ListCell   *cell;

	if (!KNOWS_SEQUENCE_ENTRY)
		return false;
	foreach(cell, list_entries(SEQUENCE_TABLE))
	{
		const SequenceEntry *entry = lfirst(cell);
		PackedSequence one = {entry->sequence, entry->file, entry->current, entry->cached_until};

		if (!entry->has_current)
			continue;
		if (entry->current != entry->cached_until)
			one.step = entry->step;
		appendBinaryStringInfo(packed, (char *) &one, sizeof(one));
	}
	return true;
}

/* A session needs no privilege on the sequence of an identity column.  An abort restores the user. */
static Datum
call_as_superuser(PGFunction function, Oid sequence)
{
	LOCAL_FCINFO(call, 1);
	Oid			user;
	int			restrictions;
	Datum		result;

	InitFunctionCallInfoData(*call, NULL, 1, InvalidOid, NULL, NULL);
	call->args[0].value = ObjectIdGetDatum(sequence);
	call->args[0].isnull = false;
	GetUserIdAndSecContext(&user, &restrictions);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, restrictions | SECURITY_LOCAL_USERID_CHANGE);
	result = function(call);
	SetUserIdAndSecContext(user, restrictions);
	return result;
}

/* For the time of one call of lastval(), the current value of each sequence is its OID. */
Oid
qdb_last_sequence(void)
{
	List	   *entries = list_entries(SEQUENCE_TABLE);
	int			n = list_length(entries);
	int64	   *saved = palloc(n * sizeof(int64));
	volatile Oid last;

	for (int i = 0; i < n; i++)
	{
		SequenceEntry *entry = list_nth(entries, i);

		saved[i] = entry->current;
		entry->current = entry->sequence;
	}
	PG_TRY();
	{
		last = (Oid) DatumGetInt64(call_as_superuser(lastval, InvalidOid));
	}
	PG_FINALLY();
	{
		for (int i = 0; i < n; i++)
			((SequenceEntry *) list_nth(entries, i))->current = saved[i];
	}
	PG_END_TRY();
	return last;
}

/* Returns false if the sequence has been dropped. */
static bool
create_entry(Oid sequence)
{
	LockRelationOid(sequence, RowExclusiveLock);
	if (!SearchSysCacheExists1(SEQRELID, ObjectIdGetDatum(sequence)))
		return false;
	(void) call_as_superuser(pg_sequence_last_value, sequence);
	return true;
}

/* nextval() does not touch the sequence while it has a cached value, so we give it one. */
static SequenceEntry *
make_last(Oid sequence)
{
	SequenceEntry *entry = hash_search(find_table(SEQUENCE_TABLE), &sequence, HASH_FIND, NULL);
	bool		read_only = XactReadOnly;

	entry->has_current = true;
	entry->current = 0;
	entry->cached_until = entry->step = 1;
	XactReadOnly = false;
	(void) nextval_internal(sequence, false);
	XactReadOnly = read_only;
	return entry;
}

bool
qdb_set_current_value(Oid sequence, int64 value)
{
	SequenceEntry *entry;

	if (!KNOWS_SEQUENCE_ENTRY || !create_entry(sequence))
	{
		ResetSequenceCaches();
		return false;
	}
	entry = make_last(sequence);
	entry->current = entry->cached_until = value;
	return true;
}

void
qdb_unpack_sequence_values(const uint8 *packed, uint32 length, Oid last, bool keeps_cache)
{
	if (length > 0 && !KNOWS_SEQUENCE_ENTRY)
		return;					/* after a major upgrade, as after a failover */
	if (OidIsValid(last) && create_entry(last))
		(void) make_last(last);
	for (uint32 done = 0; done + sizeof(PackedSequence) <= length; done += sizeof(PackedSequence))
	{
		PackedSequence one;
		SequenceEntry *entry;

		memcpy(&one, packed + done, sizeof(one));
		if (!qdb_has_sequence_values() && !create_entry(one.sequence))
			continue;
		entry = hash_search(find_table(SEQUENCE_TABLE), &one.sequence, HASH_ENTER, NULL);
		entry->file = one.file;
		entry->locked_in = InvalidLocalTransactionId;
		entry->has_current = true;
		entry->current = one.current;
		entry->cached_until = keeps_cache ? one.cached_until : one.current;
		entry->step = one.step;
	}
}
