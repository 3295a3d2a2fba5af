/*-------------------------------------------------------------------------
 *
 * lending.c
 *		Keep the prepared statements of a shared backend between leases, and lend them to any session that has the same
 *		one.
 *
 * Two statements are the same if their texts and shapes are, so one whose result type is older than some DDL is another
 * statement.  PostgreSQL and share/plans.c invalidate a kept statement like any other.  A statement that a session
 * prepares here is not kept, because it was analyzed under settings that the session may have had only for that time.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/statements/statements.h"

#include "common/hashfn.h"
#include "common/string.h"
#include "lib/ilist.h"
#include "port/pg_bswap.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "core/router/sharing.h"
#include "server/session/prepared.h"

#define MAX_KEPT		500
#define MAX_TEXT_BYTES	(64 * 1024)

/* What identifies a statement.  The head is the part of the shape before the time. */
typedef struct Identity
{
	QdbBytes	head;
	QdbBytes	rest;
	QdbBytes	text;
} Identity;

/* It is allocated in the memory of its statement. */
struct QdbKept
{
	uint64		hash;
	Identity	identity;
	CachedPlanSource *source;
	bool		from_sql;
	bool		is_lent;
	char		name[NAMEDATALEN];	/* under which it was last lent */
	dlist_node	node;
	MemoryContextCallback on_drop;
};

typedef struct Slot
{
	uint64		hash;
	QdbKept    *kept;
} Slot;

static HTAB *slots = NULL;
static dlist_head lent = DLIST_STATIC_INIT(lent);
static dlist_head resting = DLIST_STATIC_INIT(resting); /* the most recently used first */

/* Sets *name unless the text has it.  Returns false for a name that would have to be converted. */
static bool
identify(QdbBytes shape, QdbBytes body, bool from_sql, Identity *identity, const char **name)
{
	const uint32 rest = QDB_SHAPE_TIME_OFFSET + sizeof(TimestampTz);

	if (shape.length < rest || (!from_sql && ((*name = qdb_take_string(&body)) == NULL || !pg_is_ascii(*name))))
		return false;
	*identity = (Identity) {{shape.data, QDB_SHAPE_TIME_OFFSET}, {shape.data + rest, shape.length - rest}, body};
	return body.length <= MAX_TEXT_BYTES;
}

static uint64
hash_of(const Identity *identity)
{
	return hash_bytes_extended(identity->text.data, identity->text.length,
							   hash_bytes(identity->rest.data, identity->rest.length));
}

static bool
is_equal(QdbBytes a, QdbBytes b)
{
	return a.length == b.length && memcmp(a.data, b.data, a.length) == 0;
}

QdbKept *
qdb_find_kept(QdbBytes shape, QdbBytes body, bool from_sql, const char **name)
{
	Identity	wanted;
	uint64		hash;
	const Slot *slot;
	QdbKept    *kept;

	if (slots == NULL || !identify(shape, body, from_sql, &wanted, name))
		return NULL;
	hash = hash_of(&wanted);
	if ((slot = hash_search(slots, &hash, HASH_FIND, NULL)) == NULL)
		return NULL;
	kept = slot->kept;
	if (kept->is_lent || kept->from_sql != from_sql || !is_equal(kept->identity.head, wanted.head) ||
		!is_equal(kept->identity.rest, wanted.rest) || !is_equal(kept->identity.text, wanted.text))
		return NULL;
	if (from_sql)
		*name = kept->name;
	return kept;
}

void
qdb_lend(QdbKept *kept, QdbBytes shape, const char *name)
{
	uint64		time;

	if (name != kept->name)
		strlcpy(kept->name, name, sizeof(kept->name));
	memcpy(&time, shape.data + QDB_SHAPE_TIME_OFFSET, sizeof(time));
	qdb_store_again(kept->name, kept->source, kept->from_sql)->prepare_time = pg_ntoh64(time);
	dlist_move_head(&lent, &kept->node);
	kept->is_lent = true;
}

/* A session can deallocate a statement that it has been lent. */
static void
forget(void *arg)
{
	QdbKept    *kept = arg;

	dlist_delete(&kept->node);
	(void) hash_search(slots, &kept->hash, HASH_REMOVE, NULL);
}

static QdbBytes
copy_bytes(MemoryContext context, QdbBytes bytes)
{
	return (QdbBytes) {memcpy(MemoryContextAlloc(context, bytes.length), bytes.data, bytes.length), bytes.length};
}

/* An EXECUTE needs the statement that it names too, which supply.c obtains when it creates the EXECUTE. */
void
qdb_keep(QdbBytes shape, QdbBytes body, bool from_sql, const QdbShaped *statement)
{
	HASHCTL		control = {.keysize = sizeof(uint64),.entrysize = sizeof(Slot)};
	MemoryContext context = statement->source->context;
	const char *name;
	Identity	identity;
	uint64		hash;
	QdbKept    *kept;

	if (!identify(shape, body, from_sql, &identity, &name) || statement->source->commandTag == CMDTAG_EXECUTE ||
		qdb_mentions_clock(statement->source->query_string))
		return;
	if (slots == NULL)
		slots = hash_create("quantadb kept statements", 64, &control, HASH_ELEM | HASH_BLOBS);
	hash = hash_of(&identity);
	if (hash_search(slots, &hash, HASH_FIND, NULL) != NULL)
		return;
	kept = MemoryContextAlloc(context, sizeof(QdbKept));
	*kept = (QdbKept) {
		.hash = hash,.source = statement->source,.from_sql = from_sql,.is_lent = true,.on_drop = {forget, kept},
		.identity = {copy_bytes(context, identity.head), copy_bytes(context, identity.rest),
		copy_bytes(context, identity.text)}
	};
	strlcpy(kept->name, statement->name, sizeof(kept->name));
	((Slot *) hash_search(slots, &hash, HASH_ENTER, NULL))->kept = kept;
	dlist_push_head(&lent, &kept->node);
	MemoryContextRegisterResetCallback(context, &kept->on_drop);
}

void
qdb_take_statements_back(void)
{
	while (!dlist_is_empty(&lent))
	{
		QdbKept    *kept = dlist_head_element(QdbKept, node, &lent);

		qdb_unstore(kept->name, kept->source);
		dlist_move_head(&resting, &kept->node);
		kept->is_lent = false;
	}
	if (qdb_has_prepared_statements())
		DropAllPreparedStatements();
	while (slots != NULL && hash_get_num_entries(slots) > MAX_KEPT)
		DropCachedPlan(dlist_tail_element(QdbKept, node, &resting)->source);
}
