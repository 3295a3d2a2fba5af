/*-------------------------------------------------------------------------
 *
 * tcp_counters.c
 *		The kernel's counters for a TCP connection.
 *
 * Only the kernel's own header has all of them, and it conflicts with the one that PostgreSQL includes.
 *
 *-------------------------------------------------------------------------
 */
#include "net/tcp_counters.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <linux/tcp.h>

bool
qdb_read_tcp_counters(int fd, uint64_t *delivered, uint32_t *lost)
{
	struct tcp_info info = {0};
	socklen_t	length = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &length) != 0)
		return false;
	*delivered = info.tcpi_bytes_acked;

	/* A segment that has arrived twice was only late, as on an overloaded host. */
	*lost = info.tcpi_total_retrans > info.tcpi_dsack_dups ? info.tcpi_total_retrans - info.tcpi_dsack_dups : 0;
	return true;
}

bool
qdb_has_sent_only_syn(int fd)
{
	struct tcp_info info = {0};
	socklen_t	length = sizeof(info);

	return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &length) == 0 && info.tcpi_segs_out == 1;
}
