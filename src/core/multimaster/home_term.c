/*-------------------------------------------------------------------------
 *
 * home_term.c
 *		What a region does with a change of a home table.
 *
 *-------------------------------------------------------------------------
 */
#include "core/multimaster/home_term.h"

#include <string.h>

/* The term, and then the transaction ID with its most significant byte first. */
void
qdb_encode_home_stamp(const QdbHomeStamp *stamp, uint8_t *bytes)
{
	memcpy(bytes, stamp->term, QDB_TERM_LENGTH);
	for (int i = 0; i < 8; i++)
		bytes[QDB_TERM_LENGTH + i] = (uint8_t) (stamp->xid >> (56 - 8 * i));
}

bool
qdb_decode_home_stamp(const uint8_t *bytes, size_t length, QdbHomeStamp *stamp)
{
	if (length != QDB_STAMP_BYTES)
		return false;
	memcpy(stamp->term, bytes, QDB_TERM_LENGTH);
	stamp->term[QDB_TERM_LENGTH] = '\0';
	stamp->xid = 0;
	for (int i = 0; i < 8; i++)
		stamp->xid = stamp->xid << 8 | bytes[QDB_TERM_LENGTH + i];
	return strspn(stamp->term, "0123456789abcdef-") == QDB_TERM_LENGTH;
}

/* A region passes a term of its era only after the last change of that term, or by a copy. */
QdbHomeVerdict
qdb_judge_home_change(const QdbMirrorView *mirror, const char *term)
{
	int			order = strcmp(term, mirror->term);

	if (order > 0)
		return QDB_HOME_AWAIT_MOVE;
	if (order < 0)
		return strncmp(term, mirror->term, QDB_ERA_LENGTH) == 0 ? QDB_HOME_SKIP : QDB_HOME_LOST;
	if (mirror->copy_due)
		return mirror->copying ? QDB_HOME_AWAIT_COPY : QDB_HOME_SKIP;
	return mirror->included ? QDB_HOME_SKIP : QDB_HOME_APPLY;
}
