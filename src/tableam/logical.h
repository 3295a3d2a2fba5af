/*-------------------------------------------------------------------------
 *
 * logical.h
 *		How changes of our tables are told to logical decoding.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_TABLEAM_LOGICAL_H
#define QDB_TABLEAM_LOGICAL_H

#include "postgres.h"

#include "access/htup_details.h"
#include "utils/relcache.h"

#include "server/server.h"

#define QDB_LOGICAL_PREFIX		"quantadb change"

/* Of a tuple's header decoding wants what follows the transactions and the place. */
#define QDB_TUPLE_SKIPPED		offsetof(HeapTupleHeaderData, t_infomask2)

typedef enum QdbLogicalKind
{
	QDB_LOGICAL_INSERT = 1,
	QDB_LOGICAL_UPDATE,
	QDB_LOGICAL_DELETE,
	QDB_LOGICAL_SPECULATIVE,	/* an insertion of ON CONFLICT, which ... */
	QDB_LOGICAL_CONFIRM,		/* ... stays */
	QDB_LOGICAL_RETRACT			/* ... or goes */
} QdbLogicalKind;

/* In WAL, after the message's prefix; the new row and the old one's identity follow. */
typedef struct QdbLogicalChange
{
	uint8		kind;			/* QdbLogicalKind */
	RelFileLocator locator;
	uint32		new_len;		/* 0: none */
	uint32		old_len;
} QdbLogicalChange;

/*
 * Before the change's own record, which the caller writes next.  Rows as they are on pages; NULL:
 * none.  Toasted values of the new row are in the toast table already.
 */
extern void qdb_report_change(Relation rel, QdbLogicalKind kind, const uint8 *new, Size new_len,
							  const uint8 *old, Size old_len);

#endif							/* QDB_TABLEAM_LOGICAL_H */
