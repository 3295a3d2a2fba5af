/*-------------------------------------------------------------------------
 *
 * refusal.h
 *		Why a member refuses a stream, a file or a joiner.
 *
 * The text is for people, and the code for the receiver's decisions.  Members of 0.5.0 send no code, and search the
 * texts that they get.  So the words in refusal.c must stay while such a member can take part.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WIRE_REFUSAL_H
#define QDB_CORE_WIRE_REFUSAL_H

#include "core/state/state.h"

/* Below this cluster level, STREAM_REFUSED has no code, because 0.5.0 would reject the frame. */
#define QDB_STREAM_CODE_LEVEL	7

/* The numbers are sent.  One that the receiver does not know has no effect. */
typedef enum QdbRefusalCode
{
	QDB_REFUSED_NO_CODE = 0,
	QDB_REFUSED_WAL_REMOVED,	/* only a clone helps */
	QDB_REFUSED_WAL_DAMAGED,	/* the sender is repairing it */
	QDB_REFUSED_DATA_DAMAGED,	/* another source may succeed */
	QDB_REFUSED_LOW_LIMIT,		/* a parameter of the joiner is too small */
	QDB_REFUSED_CLUSTER_FULL,
	QDB_REFUSED_BAD_TOKEN
} QdbRefusalCode;

typedef struct QdbRefusal
{
	uint8_t		code;			/* QdbRefusalCode */
	char		text[QDB_REASON_SIZE];
} QdbRefusal;

/* Fills in the refusal.  Returns false, so that a function can fail with it. */
extern bool qdb_set_refusal(QdbRefusal *refusal, QdbRefusalCode code, const char *format,...)
			__attribute__((format(printf, 3, 4)));

/* The code of a refusal that was received, from any release. */
extern QdbRefusalCode qdb_refusal_code(uint8_t code, const char *text);

#endif							/* QDB_CORE_WIRE_REFUSAL_H */
