/*-------------------------------------------------------------------------
 *
 * logical.h
 *		Format of the changes that our tables log for logical decoding.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_TABLEAM_LOGICAL_H
#define QDB_TABLEAM_LOGICAL_H

#include "postgres.h"

#include "access/htup_details.h"
#include "access/xlog.h"
#include "catalog/catalog.h"
#include "utils/rel.h"

#include "server/server.h"

#define QDB_LOGICAL_PREFIX		"quantadb change"

/* Decoding needs the part of the tuple header after the XIDs and t_ctid. */
#define QDB_TUPLE_SKIPPED		offsetof(HeapTupleHeaderData, t_infomask2)

typedef enum QdbLogicalKind
{
	QDB_LOGICAL_INSERT = 1,
	QDB_LOGICAL_UPDATE,
	QDB_LOGICAL_DELETE,
	QDB_LOGICAL_SPECULATIVE,	/* speculative insertion for ON CONFLICT */
	QDB_LOGICAL_CONFIRM,		/* the speculative insertion succeeded */
	QDB_LOGICAL_RETRACT			/* the speculative insertion was aborted */
} QdbLogicalKind;

/*
 * Stored in WAL after the message prefix, and followed by the new row and the
 * replica identity of the old row.
 */
typedef struct QdbLogicalChange
{
	uint8		kind;			/* QdbLogicalKind */
	RelFileLocator locator;
	uint32		new_len;		/* 0 if there is no new row */
	uint32		old_len;
} QdbLogicalChange;

extern void qdb_log_change(Relation rel, QdbLogicalKind kind, const uint8 *new, Size new_len,
						   const uint8 *old, Size old_len);

/*
 * Call this before writing the change's own WAL record.  The rows are in
 * on-page format, or NULL if absent.  Toasted values of the new row must
 * already be in the TOAST table.
 */
static inline void
qdb_report_change(Relation rel, QdbLogicalKind kind, const uint8 *new, Size new_len, const uint8 *old, Size old_len)
{
	if (RelationIsLogicallyLogged(rel))
		qdb_log_change(rel, kind, new, new_len, old, old_len);
}

#endif							/* QDB_TABLEAM_LOGICAL_H */
