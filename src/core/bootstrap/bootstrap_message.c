/*-------------------------------------------------------------------------
 *
 * bootstrap_message.c
 *		Encode and decode the messages of POST /bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#include "core/bootstrap/bootstrap_message.h"

#include "core/wire/walk.h"

static void
walk_round(QdbWalker *w, QdbRound *round)
{
	qdb_walk_u64(w, &round->number);
	qdb_walk_u64(w, &round->founder);
}

static void
walk_directory(QdbWalker *w, QdbDirectory *directory)
{
	qdb_walk_u8(w, &directory->kind);
	qdb_walk_u8(w, &directory->policy);
	qdb_walk_u64(w, &directory->start);
	qdb_walk_u64(w, &directory->list);
	qdb_walk_text(w, directory->address.host, sizeof(directory->address.host));
	qdb_walk_u16(w, &directory->address.port);
	qdb_walk_bool(w, &directory->address_configured);
	walk_round(w, &directory->promised);
	qdb_walk_text(w, directory->cluster_id, sizeof(directory->cluster_id));
	qdb_walk_u64(w, &directory->system_identifier);
	qdb_walk_u32(w, &directory->timeline);
	qdb_walk_u64(w, &directory->end_lsn);

	/* One byte serves both, because no directory can have both. */
	qdb_walk_bool(w, directory->kind == QDB_DIRECTORY_BLANK ? &directory->permits : &directory->admits);
	qdb_walk_text(w, directory->parent_id, sizeof(directory->parent_id));
	w->bad |= directory->kind > QDB_DIRECTORY_REMOVED || directory->policy > QDB_FOUND_NEVER;
}

static void
walk_request(QdbWalker *w, void *fields)
{
	QdbBootstrapRequest *request = fields;

	qdb_walk_format(w, QDB_BOOTSTRAP_FORMAT);
	qdb_walk_u8(w, &request->action);
	qdb_walk_u64(w, &request->nonce);
	qdb_walk_text(w, request->cluster_name, sizeof(request->cluster_name));
	walk_directory(w, &request->sender);
	qdb_walk_u64(w, &request->receiver_start);
	qdb_walk_i64(w, &request->receiver_clock_us);
	walk_round(w, &request->round);
	qdb_walk_u8(w, &request->role);
	qdb_walk_u64(w, &request->serial);
	w->bad |= request->action < QDB_ASK_DESCRIBE || request->action > QDB_ASK_ADMIT ||
		request->role > QDB_ROLE_ROUTER;
}

static void
walk_answer(QdbWalker *w, void *fields)
{
	QdbBootstrapAnswer *answer = fields;

	qdb_walk_format(w, QDB_BOOTSTRAP_FORMAT);
	qdb_walk_text(w, answer->cluster_name, sizeof(answer->cluster_name));
	walk_directory(w, &answer->directory);
	qdb_walk_i64(w, &answer->clock_us);
	qdb_walk_bytes(w, answer->ca_hash, sizeof(answer->ca_hash));
}

bool
qdb_encode_bootstrap_request(const QdbBootstrapRequest *request, uint8_t *buf, uint32_t *length)
{
	return qdb_encode(walk_request, request, buf, length);
}

bool
qdb_encode_bootstrap_answer(const QdbBootstrapAnswer *answer, uint8_t *buf, uint32_t *length)
{
	return qdb_encode(walk_answer, answer, buf, length);
}

bool
qdb_decode_bootstrap_request(const uint8_t *buf, uint32_t length, QdbBootstrapRequest *request)
{
	return qdb_decode(walk_request, buf, length, request, sizeof(*request));
}

bool
qdb_decode_bootstrap_answer(const uint8_t *buf, uint32_t length, QdbBootstrapAnswer *answer)
{
	return qdb_decode(walk_answer, buf, length, answer, sizeof(*answer));
}
