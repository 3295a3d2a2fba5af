/*-------------------------------------------------------------------------
 *
 * safeguards.h
 *		What every step of the operator must preserve.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_OPERATOR_SAFEGUARDS_H
#define QDB_CORE_OPERATOR_SAFEGUARDS_H

#include "core/operator/seen.h"

/* Any of these pods may have a vote.  The number goes down only when the members have shown otherwise. */
extern int	qdb_pods_to_keep(const QdbSeen *seen);

/* The ID of the cluster that last had a primary, "unknown" if none was recorded, or "" if there was no cluster. */
extern const char *qdb_existing_cluster(const QdbSeen *seen);

/* Must pods that find neither data nor a backup refuse to create an empty cluster? */
extern bool qdb_needs_guard(const QdbSeen *seen);

#endif							/* QDB_CORE_OPERATOR_SAFEGUARDS_H */
