/*-------------------------------------------------------------------------
 *
 * page_message.c
 *		Encode and decode the requests for pages, and their answers.
 *
 *-------------------------------------------------------------------------
 */
#include "core/repair/page_message.h"

#include "core/wire/walk.h"

#define FORMAT		1

static void
walk_message(QdbWalker *w, void *fields)
{
	QdbPageMessage *message = fields;
	QdbRelationName *relation = &message->page.relation;

	qdb_walk_format(w, FORMAT);
	qdb_walk_u8(w, &message->kind);
	qdb_walk_u64(w, &message->serial);
	qdb_walk_u32(w, &relation->tablespace);
	qdb_walk_u32(w, &relation->database);
	qdb_walk_u32(w, &relation->relation);
	qdb_walk_u8(w, &relation->fork);
	qdb_walk_u32(w, &message->page.block);
	qdb_walk_u32(w, &message->timeline);
	qdb_walk_u64(w, &message->position);
	if (message->kind == QDB_PAGE_COPY)
		qdb_walk_bytes(w, message->bytes, sizeof(message->bytes));
	else if (message->kind == QDB_PAGE_HEADER)
		qdb_walk_bytes(w, message->bytes, QDB_PAGE_HEADER_BYTES);
	else
		w->bad |= message->kind > QDB_PAGE_NOT_YET && message->kind != QDB_PAGE_LOSSES;
	w->bad |= message->timeline == 0 || !qdb_relation_name_ok(relation);
}

bool
qdb_page_message_encode(const QdbPageMessage *message, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_message, message, buf, len);
}

bool
qdb_page_message_decode(const uint8_t *buf, uint32_t len, QdbPageMessage *message)
{
	return qdb_decode(walk_message, buf, len, message, sizeof(*message));
}

int
qdb_page_id_compare(const void *a, const void *b)
{
	const QdbPageId *x = a;
	const QdbPageId *y = b;
	const uint32_t keys[][2] = {
		{x->relation.tablespace, y->relation.tablespace},
		{x->relation.database, y->relation.database},
		{x->relation.relation, y->relation.relation},
		{x->relation.fork, y->relation.fork},
		{x->block, y->block}
	};

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
	{
		if (keys[i][0] != keys[i][1])
			return keys[i][0] < keys[i][1] ? -1 : 1;
	}
	return 0;
}
