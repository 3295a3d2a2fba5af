/*-------------------------------------------------------------------------
 *
 * join.c
 *		Encode and decode JOIN and JOIN_RESULT.
 *
 * JOIN is the one message that somebody without a certificate can send.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wire/join.h"

#include "core/wire/walk.h"

#define OPTION_REPLACE	1
#define OPTION_SLOT		2

static void
walk_options(QdbWalker *w, QdbJoin *join)
{
	uint8_t		options = 0;

	if (w->writing)
		options = (join->replace ? OPTION_REPLACE : 0) | (join->slot.name[0] != '\0' ? OPTION_SLOT : 0);
	if (w->writing ? options == 0 : w->reader.pos >= w->reader.size)
		return;
	qdb_walk_u8(w, &options);
	w->bad |= options == 0 || options > (OPTION_REPLACE | OPTION_SLOT);
	if (!w->writing)
		join->replace = (options & OPTION_REPLACE) != 0;
	if ((options & OPTION_SLOT) == 0)
		return;
	qdb_walk_text(w, join->slot.name, sizeof(join->slot.name));
	qdb_walk_u16(w, &join->slot.port);
	w->bad |= join->slot.name[0] == '\0';
}

static void
walk_join(QdbWalker *w, void *fields)
{
	QdbJoin    *join = fields;
	QdbMember  *member = &join->member;

	qdb_walk_u32(w, &join->command_format);
	qdb_walk_u32(w, &join->state_format);
	qdb_walk_u64(w, &join->token_id);
	qdb_walk_bytes(w, join->secret, sizeof(join->secret));
	qdb_walk_u64(w, &join->system_identifier);
	qdb_walk_bool(w, &join->in_recovery);
	qdb_walk_u64(w, &member->incarnation);
	qdb_walk_text(w, member->name, sizeof(member->name));
	qdb_walk_text(w, member->host, sizeof(member->host));
	qdb_walk_u16(w, &member->sql_port);
	qdb_walk_u16(w, &member->raft_port);
	qdb_walk_u16(w, &member->replication_port);
	qdb_walk_u16(w, &member->http_port);
	qdb_walk_i32(w, &member->priority);
	for (int i = 0; i < QDB_NLIMITS; i++)
		qdb_walk_i32(w, &join->limits[i]);
	walk_options(w, join);
}

bool
qdb_join_encode(const QdbJoin *join, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_join, join, buf, len);
}

bool
qdb_join_decode(const uint8_t *buf, uint32_t len, QdbJoin *join)
{
	return qdb_decode(walk_join, buf, len, join, sizeof(*join));
}

/* A refusal has no certificate, and 0.5.0 accepts no further field.  So the code is a text in that place. */
static void
walk_code(QdbWalker *w, uint8_t *code)
{
	char		text[2] = {(char) *code};

	qdb_walk_text(w, text, sizeof(text));
	if (!w->writing)
		*code = (uint8_t) text[0];
}

static void
walk_join_result(QdbWalker *w, void *fields)
{
	QdbJoinResult *result = fields;
	uint32_t	length = (uint32_t) result->state_length;

	qdb_walk_u64(w, &result->member);
	qdb_walk_text(w, result->why, sizeof(result->why));
	if (result->member == 0)
		walk_code(w, &result->code);
	else
		qdb_walk_text(w, result->cert, sizeof(result->cert));
	qdb_walk_text(w, result->ca, sizeof(result->ca));
	qdb_walk_rest(w, &result->state, &length);
	if (!w->writing)
		result->state_length = length;
	/* A member gets the state, and only a member. */
	w->bad |= (result->member != 0) != (length > 0);
}

bool
qdb_join_result_encode(const QdbJoinResult *result, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_join_result, result, buf, len);
}

bool
qdb_join_result_decode(const uint8_t *buf, uint32_t len, QdbJoinResult *result)
{
	return qdb_decode(walk_join_result, buf, len, result, sizeof(*result));
}
