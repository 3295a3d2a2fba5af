/*-------------------------------------------------------------------------
 *
 * crc32c.c
 *		The server's CRC-32C, which has instructions for Arm and other processors.
 *
 * qdb_crc32c() keeps its own loop for x86-64, which is faster than that of PostgreSQL 15.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "port/pg_crc32c.h"

#include "core/wire/frame.h"

uint32_t
qdb_server_crc32c(uint32_t crc, const void *data, size_t len)
{
	/* FIN_CRC32C is its own inverse, and turns 0 into the initial value. */
	FIN_CRC32C(crc);
	COMP_CRC32C(crc, data, len);
	FIN_CRC32C(crc);
	return crc;
}
