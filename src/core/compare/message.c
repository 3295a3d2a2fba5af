/*-------------------------------------------------------------------------
 *
 * message.c
 *		Encode and decode the requests of quantadb_verify(), and their answers.
 *
 *-------------------------------------------------------------------------
 */
#include "core/compare/message.h"

#include "core/wire/walk.h"

/* Also stands for the way in which pages are digested. */
#define FORMAT		1

static void
walk_item(QdbWalker *w, QdbCompareItem *item)
{
	qdb_walk_u32(w, &item->oid);
	qdb_walk_u32(w, &item->tablespace);
	qdb_walk_u32(w, &item->database);
	qdb_walk_u32(w, &item->file);
	qdb_walk_u32(w, &item->block);
	qdb_walk_u8(w, &item->format);
	qdb_walk_u8(w, &item->presence);
	qdb_walk_u8(w, &item->sample.state);
	qdb_walk_u64(w, &item->sample.lsn);
	qdb_walk_u64(w, &item->sample.digest);
	w->bad |= item->format >= QDB_NPAGE_FORMATS || item->presence >= QDB_NPRESENCES ||
		item->sample.state >= QDB_NSAMPLE_STATES;
}

static void
walk_message(QdbWalker *w, void *fields)
{
	QdbCompareMessage *message = fields;
	uint32_t	nitems;

	qdb_walk_format(w, FORMAT);
	qdb_walk_bool(w, &message->is_answer);
	qdb_walk_bool(w, &message->failed);
	qdb_walk_u8(w, &message->task);
	qdb_walk_u64(w, &message->id);
	qdb_walk_u64(w, &message->epoch);
	qdb_walk_u64(w, &message->seed);
	qdb_walk_u64(w, &message->argument);
	qdb_walk_u32(w, &message->database);
	qdb_walk_u64(w, &message->position);
	qdb_walk_u32(w, &message->replay_wait_ms);
	qdb_walk_u32(w, &message->oldest_xid);
	qdb_walk_u32(w, &message->next_xid);
	qdb_walk_text(w, message->text, sizeof(message->text));
	nitems = qdb_walk_count(w, &message->nitems, QDB_COMPARE_BATCH);
	for (uint32_t i = 0; i < nitems; i++)
		walk_item(w, &message->items[i]);
	w->bad |= message->task >= QDB_NCOMPARE_TASKS;
}

bool
qdb_compare_encode(const QdbCompareMessage *message, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_message, message, buf, len);
}

bool
qdb_compare_decode(const uint8_t *buf, uint32_t len, QdbCompareMessage *message)
{
	return qdb_decode(walk_message, buf, len, message, sizeof(*message));
}
