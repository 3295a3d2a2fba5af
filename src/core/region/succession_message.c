/*-------------------------------------------------------------------------
 *
 * succession_message.c
 *		Encode and decode the messages and the file of a succession.
 *
 *-------------------------------------------------------------------------
 */
#include "core/region/succession.h"

#include <string.h>

#include "core/wire/walk.h"

#define FILE_FORMAT		1
#define CRC_BYTES		4

/* It is written to the identity file and to the log. */
static void
walk_cluster_id(QdbWalker *w, char *id)
{
	qdb_walk_text(w, id, QDB_CLUSTER_ID_SIZE);
	if (strspn(id, "0123456789abcdef-") != QDB_CLUSTER_ID_SIZE - 1)
		w->bad = true;
}

static void
walk_ids(QdbWalker *w, uint32_t *count, uint64_t *ids)
{
	uint32_t	n = qdb_walk_short_count(w, count, QDB_MAX_MEMBERS);

	for (uint32_t i = 0; i < n; i++)
		qdb_walk_u64(w, &ids[i]);
}

static void
walk_notice(QdbWalker *w, QdbNotice *notice)
{
	walk_cluster_id(w, notice->former_id);
	walk_cluster_id(w, notice->cluster_id);
	qdb_walk_u64(w, &notice->issuer);
	qdb_walk_u64(w, &notice->incarnation);
	qdb_walk_u32(w, &notice->last_skipped);
	walk_ids(w, &notice->nmembers, notice->members);
	qdb_walk_text(w, notice->cert, sizeof(notice->cert));
	qdb_walk_text(w, notice->ca, sizeof(notice->ca));
}

static void
walk_message(QdbWalker *w, void *fields)
{
	QdbSuccessionMessage *message = fields;

	qdb_walk_u8(w, &message->kind);
	qdb_walk_u64(w, &message->number);
	switch (message->kind)
	{
		case QDB_SUCCESSION_SURVEY:
			break;
		case QDB_SUCCESSION_POSITION:
			qdb_walk_bool(w, &message->survivor.has_majority);
			qdb_walk_i32(w, &message->survivor.priority);
			qdb_walk_u64(w, &message->survivor.epoch);
			qdb_walk_u64(w, &message->survivor.end_lsn);
			break;
		case QDB_SUCCESSION_FORWARD:
			qdb_walk_text(w, message->cluster_name, sizeof(message->cluster_name));
			qdb_walk_text(w, message->region, sizeof(message->region));
			qdb_walk_bool(w, &message->force);
			w->bad |= message->cluster_name[0] == '\0';
			break;
		case QDB_SUCCESSION_OUTCOME:
			qdb_walk_bool(w, &message->ok);
			qdb_walk_text(w, message->text, sizeof(message->text));
			qdb_walk_text(w, message->hint, sizeof(message->hint));
			break;
		case QDB_SUCCESSION_NOTICE:
			walk_notice(w, &message->notice);
			break;
		case QDB_SUCCESSION_VERDICT:
			qdb_walk_u8(w, &message->verdict);
			w->bad |= message->verdict >= QDB_NOTICE_NVERDICTS;
			break;
		default:
			w->bad = true;
	}
}

bool
qdb_succession_message_encode(const QdbSuccessionMessage *message, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_message, message, buf, len);
}

bool
qdb_succession_message_decode(const uint8_t *buf, uint32_t len, QdbSuccessionMessage *message)
{
	return qdb_decode(walk_message, buf, len, message, sizeof(*message));
}

static void
walk_succession(QdbWalker *w, void *fields)
{
	QdbSuccession *succession = fields;
	uint32_t	format = FILE_FORMAT;
	uint32_t	n;

	qdb_walk_u32(w, &format);
	w->bad |= format != FILE_FORMAT;
	walk_notice(w, &succession->notice);
	qdb_walk_bytes(w, succession->former_ca_hash, sizeof(succession->former_ca_hash));
	qdb_walk_bool(w, &succession->founder);
	qdb_walk_text(w, succession->cluster_name, sizeof(succession->cluster_name));
	qdb_walk_text(w, succession->region, sizeof(succession->region));
	walk_ids(w, &succession->nanswered, succession->answered);
	n = qdb_walk_short_count(w, &succession->npending, QDB_MAX_MEMBERS);
	for (uint32_t i = 0; i < n; i++)
	{
		QdbFormerMember *node = &succession->pending[i];

		qdb_walk_u64(w, &node->id);
		qdb_walk_u64(w, &node->incarnation);
		qdb_walk_text(w, node->name, sizeof(node->name));
		qdb_walk_text(w, node->host, sizeof(node->host));
		qdb_walk_u16(w, &node->raft_port);
	}
}

bool
qdb_succession_encode(const QdbSuccession *succession, uint8_t *buf, uint32_t *len)
{
	QdbWriter	w = {.buf = buf,.size = *len};

	if (!qdb_encode(walk_succession, succession, buf, len))
		return false;
	w.used = *len;
	qdb_put_u32(&w, qdb_crc32c(0, buf, *len));
	return qdb_writer_done(&w, len);
}

bool
qdb_succession_decode(const uint8_t *buf, uint32_t len, QdbSuccession *succession)
{
	QdbReader	r = {.buf = buf,.size = len};

	if (len < CRC_BYTES)
		return false;
	r.pos = len - CRC_BYTES;
	return qdb_get_u32(&r) == qdb_crc32c(0, buf, len - CRC_BYTES) &&
		qdb_decode(walk_succession, buf, len - CRC_BYTES, succession, sizeof(*succession));
}
