/*-------------------------------------------------------------------------
 *
 * state.c
 *		Session state that PostgreSQL keeps private.
 *
 * The entries for sequences are a private struct, which is the same in all supported versions.
 *
 *-------------------------------------------------------------------------
 */
#include "server/session/state.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "commands/prepare.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "server/settings.h"
#include "server/session/tables.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "utils/fmgrprotos.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

/* An entry of the table of sequence values. */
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

/* Returns NULL if the table has not been created. */
static HTAB *
sequence_table(void)
{
	static MemoryContext mark = NULL;

	return qdb_find_transient_table("Sequence values", &mark);
}

static pg_noinline List *
list_entries(HTAB *table)
{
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
	return list_entries(qdb_find_table(TopMemoryContext, "Prepared Queries"));
}

bool
qdb_has_sequence_values(void)
{
	return sequence_table() != NULL;
}

List *
qdb_list_drawn_sequences(void)
{
	List	   *sequences = NIL;
	ListCell   *cell;

	foreach(cell, list_entries(sequence_table()))
	{
		const SequenceEntry *entry = lfirst(cell);

		if (entry->has_current)
			sequences = lappend_oid(sequences, entry->sequence);
	}
	return sequences;
}

/* currval() creates the entry before it finds that there is no value. */
bool
qdb_may_have_missed_value(Oid sequence)
{
	HTAB	   *table = sequence_table();
	const SequenceEntry *entry = table != NULL ? hash_search(table, &sequence, HASH_FIND, NULL) : NULL;

	return entry != NULL && !entry->has_current;
}

void
qdb_pack_sequence_values(StringInfo packed)
{
	ListCell   *cell;

	foreach(cell, list_entries(sequence_table()))
	{
		const SequenceEntry *entry = lfirst(cell);
		PackedSequence one = {entry->sequence, entry->file, entry->current, entry->cached_until};

		if (!entry->has_current)
			continue;
		if (entry->current != entry->cached_until)
			one.step = entry->step;
		appendBinaryStringInfo(packed, (char *) &one, sizeof(one));
	}
}

/* Consumes one from the front of the packed values.  Returns false at their end. */
static bool
take_packed(const uint8 **packed, uint32 *length, PackedSequence *one)
{
	if (*length < sizeof(*one))
		return false;
	memcpy(one, *packed, sizeof(*one));
	*packed += sizeof(*one);
	*length -= sizeof(*one);
	return true;
}

void
qdb_add_earlier_values(StringInfo packed, const uint8 *earlier, uint32 length)
{
	List	   *drawn = qdb_list_drawn_sequences();
	PackedSequence one;

	while (take_packed(&earlier, &length, &one))
	{
		if (!list_member_oid(drawn, one.sequence))
			appendBinaryStringInfo(packed, (char *) &one, sizeof(one));
	}
}

bool
qdb_has_cached_values(const uint8 *packed, uint32 length)
{
	PackedSequence one;

	while (take_packed(&packed, &length, &one))
	{
		if (one.current != one.cached_until)
			return true;
	}
	return false;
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
	List	   *entries = list_entries(sequence_table());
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
	SequenceEntry *entry = hash_search(sequence_table(), &sequence, HASH_FIND, NULL);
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

	if (!create_entry(sequence))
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
	List	   *drawn = qdb_list_drawn_sequences();
	PackedSequence one;

	if (drawn == NIL && OidIsValid(last) && create_entry(last))
		(void) make_last(last);
	while (take_packed(&packed, &length, &one))
	{
		SequenceEntry *entry;

		if (list_member_oid(drawn, one.sequence) || (!qdb_has_sequence_values() && !create_entry(one.sequence)))
			continue;
		entry = hash_search(sequence_table(), &one.sequence, HASH_ENTER, NULL);
		entry->file = one.file;
		entry->locked_in = InvalidLocalTransactionId;
		entry->has_current = true;
		entry->current = one.current;
		entry->cached_until = keeps_cache ? one.cached_until : one.current;
		entry->step = one.step;
	}
}
