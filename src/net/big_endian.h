/*-------------------------------------------------------------------------
 *
 * big_endian.h
 *		The integers in PostgreSQL's replication messages, which are not aligned.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_BIG_ENDIAN_H
#define QDB_NET_BIG_ENDIAN_H

#include "port/pg_bswap.h"

static inline uint64
qdb_get_int64(const void *from)
{
	uint64		value;

	memcpy(&value, from, sizeof(value));
	return pg_ntoh64(value);
}

/* Returns the position after the integer. */
static inline uint8 *
qdb_put_int64(void *to, uint64 value)
{
	value = pg_hton64(value);
	memcpy(to, &value, sizeof(value));
	return (uint8 *) to + sizeof(value);
}

#endif							/* QDB_NET_BIG_ENDIAN_H */
