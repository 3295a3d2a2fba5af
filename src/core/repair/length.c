/*-------------------------------------------------------------------------
 *
 * length.c
 *		Decide whether the file of a relation has lost its end.
 *
 *-------------------------------------------------------------------------
 */
#include "core/repair/length.h"

static uint32_t
least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

int
qdb_length_compare(const void *a, const void *b)
{
	const QdbLength *x = a;
	const QdbLength *y = b;

	if (x->tablespace != y->tablespace)
		return x->tablespace < y->tablespace ? -1 : 1;
	if (x->database != y->database)
		return x->database < y->database ? -1 : 1;
	return (x->relation > y->relation) - (x->relation < y->relation);
}

void
qdb_add_lost_blocks(QdbLength *length, uint32_t from, uint32_t upto, bool is_unexplained)
{
	if (from >= upto)
		return;
	length->lost_from = qdb_has_lost_blocks(length) ? least(length->lost_from, from) : from;
	if (upto > length->lost_upto)
		length->lost_upto = upto;
	length->is_unexplained |= is_unexplained;
}

void
qdb_extend_length(QdbLength *length, uint32_t blocks)
{
	if (blocks > length->blocks)
		length->blocks = blocks;
}

void
qdb_shorten_length(QdbLength *length, uint32_t blocks)
{
	length->blocks = least(length->blocks, blocks);
	length->earlier = least(length->earlier, blocks);
}

static uint32_t
durable_blocks(const QdbLength *length, const QdbRedoPoints *redo)
{
	return redo->measured <= redo->completed ? length->blocks : length->earlier;
}

void
qdb_check_length(QdbLength *length, uint32_t blocks, const QdbRedoPoints *redo)
{
	/* Recovery does not see what was dropped between older lengths and its redo point. */
	qdb_add_lost_blocks(length, blocks, durable_blocks(length, redo), redo->measured >= redo->completed);
	qdb_shorten_length(length, blocks);
}

void
qdb_renew_length(QdbLength *length, uint32_t blocks, const QdbRedoPoints *redo)
{
	qdb_add_lost_blocks(length, blocks, length->blocks, false);
	length->earlier = least(durable_blocks(length, redo), blocks);

	/* No checkpoint has begun that would sync the growth. */
	length->blocks = redo->begun > redo->measured ? blocks : least(length->blocks, blocks);
}

void
qdb_explain_blocks(QdbLength *length, uint32_t from)
{
	length->lost_upto = least(length->lost_upto, from);
	if (!qdb_has_lost_blocks(length))
		length->lost_from = length->lost_upto = length->is_unexplained = 0;
}
