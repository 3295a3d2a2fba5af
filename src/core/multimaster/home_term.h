/*-------------------------------------------------------------------------
 *
 * home_term.h
 *		What a region does with a change of a home table.
 *
 * A term identifies one period in which one region may write the table.  It is a
 * text of fixed width, "ERA-ID-MOVES", and terms are ordered like their bytes.  A
 * move that loses nothing increments MOVES.  A forced move increments ERA and draws
 * a new ID, so two forced moves never produce the same term.  The empty term means
 * that the home has not shared the table yet.
 *
 * test/model/home.pml is a model of the protocol.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_MULTIMASTER_HOME_TERM_H
#define QDB_CORE_MULTIMASTER_HOME_TERM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define QDB_TERM_LENGTH		24	/* 000001-1a2b3c4d-00000000 */
#define QDB_ERA_LENGTH		15	/* with the ID */
#define QDB_STAMP_BYTES		(QDB_TERM_LENGTH + 8)

/* Sent with each change. */
typedef struct QdbHomeStamp
{
	char		term[QDB_TERM_LENGTH + 1];
	uint64_t	xid;			/* of the transaction at the home */
} QdbHomeStamp;

/* The receiver's copy of the table. */
typedef struct QdbMirrorView
{
	const char *term;
	bool		copy_due;		/* it is to be replaced by the home's */
	bool		copying;		/* that has begun */
	bool		included;		/* the last copy's snapshot saw the change */
} QdbMirrorView;

typedef enum QdbHomeVerdict
{
	QDB_HOME_APPLY,
	QDB_HOME_SKIP,				/* a copy has the change, or will have it */
	QDB_HOME_AWAIT_MOVE,		/* the previous home's changes come first */
	QDB_HOME_AWAIT_COPY,		/* the running copy may lack the change */
	QDB_HOME_LOST				/* a forced move has cut it off */
} QdbHomeVerdict;

extern void qdb_encode_home_stamp(const QdbHomeStamp *stamp, uint8_t *bytes);
extern bool qdb_decode_home_stamp(const uint8_t *bytes, size_t length, QdbHomeStamp *stamp);
extern QdbHomeVerdict qdb_judge_home_change(const QdbMirrorView *mirror, const char *term);

#endif							/* QDB_CORE_MULTIMASTER_HOME_TERM_H */
