/*-------------------------------------------------------------------------
 *
 * tcp_counters.h
 *		The kernel's counters for a TCP connection.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_TCP_COUNTERS_H
#define QDB_NET_TCP_COUNTERS_H

#include <stdbool.h>
#include <stdint.h>

/* The bytes that the other side has acknowledged, and the segments that were lost. */
extern bool qdb_read_tcp_counters(int fd, uint64_t *delivered, uint32_t *lost);

/* Has this side sent nothing but one SYN?  The other side has then not accepted the connection yet. */
extern bool qdb_has_sent_only_syn(int fd);

#endif							/* QDB_NET_TCP_COUNTERS_H */
