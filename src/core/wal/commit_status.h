/*-------------------------------------------------------------------------
 *
 * commit_status.h
 *		Decide which copy of a page of pg_xact is damaged.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_COMMIT_STATUS_H
#define QDB_CORE_COMMIT_STATUS_H

#include <stdbool.h>
#include <stdint.h>

/* One member's copy of the page. */
typedef struct QdbStatusCopy
{
	const uint8_t *page;		/* zeros if the member lacks it */
	uint32_t	oldest;			/* the status is final from this transaction */
	uint32_t	horizon;		/* up to this one, which is excluded */
} QdbStatusCopy;

typedef enum QdbStatusVerdict
{
	QDB_STATUS_USABLE,
	QDB_STATUS_DAMAGED,
	QDB_STATUS_UNDECIDED
} QdbStatusVerdict;

/*
 * Judges the source's copy by a second one.  If they differ, the third decides.  The page has "size" bytes and
 * begins with transaction "first".  Unless the copy is usable, *xid is a transaction on which they differ.
 */
extern QdbStatusVerdict qdb_judge_status_page(const QdbStatusCopy *source, const QdbStatusCopy *second,
											  const QdbStatusCopy *third, uint32_t size, uint32_t first,
											  uint32_t *xid);

#endif							/* QDB_CORE_COMMIT_STATUS_H */
