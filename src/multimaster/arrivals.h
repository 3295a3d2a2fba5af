/*-------------------------------------------------------------------------
 *
 * arrivals.h
 *		When a write of another region last became visible in each table.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_ARRIVALS_H
#define QDB_MULTIMASTER_ARRIVALS_H

#include "datatype/timestamp.h"

extern void qdb_arrivals_shmem_request(void);
extern void qdb_arrivals_shmem_startup(void);

/* No transaction has begun later.  A step of the clock and its correction need a call between them to be noticed. */
extern TimestampTz qdb_highest_wall_time(void);

/* The current transaction applies a peer's write to this table. */
extern void qdb_note_arrival(Oid relid);

#endif							/* QDB_MULTIMASTER_ARRIVALS_H */
