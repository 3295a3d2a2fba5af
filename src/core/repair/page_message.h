/*-------------------------------------------------------------------------
 *
 * page_message.h
 *		The frame QDB_FRAME_PAGE, with which a member asks the others for one page.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REPAIR_PAGE_MESSAGE_H
#define QDB_CORE_REPAIR_PAGE_MESSAGE_H

#include "core/wire/transfer.h"

#define QDB_PAGE_BYTES			8192
#define QDB_PAGE_HEADER_BYTES	24
#define QDB_PAGE_MESSAGE_BYTES	(39 + QDB_PAGE_BYTES)

/* In a request.  The answer then names a position up to which it has all changes; see zero_page.h. */
#define QDB_ANY_POSITION		0

typedef struct QdbPageId
{
	QdbRelationName relation;	/* its segment is 0 */
	uint32_t	block;
} QdbPageId;

typedef enum QdbPageMessageKind
{
	QDB_PAGE_REQUEST,
	QDB_PAGE_COPY,
	QDB_PAGE_EMPTY,				/* not in the sender's files */
	QDB_PAGE_ZERO,
	QDB_PAGE_EMPTY_FILE,		/* the sender has the file, without any page */
	QDB_PAGE_UNUSABLE,			/* the sender's page cannot replace another */
	QDB_PAGE_NOT_YET,			/* for example, the sender's replay is behind */

	/* "serial" is a digest of the sender's lost blocks, and "position" is 1 in a reply.  0.5.0 ignores it. */
	QDB_PAGE_LOSSES = 20,
	QDB_PAGE_HEADER				/* in place of a copy, for QDB_ANY_POSITION; 0.5.0 sends the copy */
} QdbPageMessageKind;

typedef struct QdbPageMessage
{
	uint8_t		kind;			/* QdbPageMessageKind */
	uint64_t	serial;			/* the answer repeats it */
	QdbPageId	page;
	uint32_t	timeline;

	/* A request needs all changes up to here.  An answer has no later one. */
	uint64_t	position;
	uint8_t		bytes[QDB_PAGE_BYTES];	/* only of a copy or a header */
} QdbPageMessage;

extern bool qdb_page_message_encode(const QdbPageMessage *message, uint8_t *buf, uint32_t *len);
extern bool qdb_page_message_decode(const uint8_t *buf, uint32_t len, QdbPageMessage *message);

/* Orders QdbPageIds by tablespace, database, relation, fork and block. */
extern int	qdb_page_id_compare(const void *a, const void *b);

#endif							/* QDB_CORE_REPAIR_PAGE_MESSAGE_H */
