/*-------------------------------------------------------------------------
 *
 * connect.h
 *		Outgoing connections that never block.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_CONNECT_H
#define QDB_NET_CONNECT_H

#include <sys/socket.h>

/*
 * Returns a socket that the caller must close, or -1 if there is none.  *error is 0 if the connection is complete,
 * EINPROGRESS if it is under way, and otherwise says why it failed.  set_options, unless NULL, is called before the
 * first packet is sent.
 */
extern int	qdb_begin_connect(const struct sockaddr_storage *address, void (*set_options) (int fd), int *error);

/* The current value of that error, for a connection that was under way. */
extern int	qdb_connect_result(int fd);

#endif							/* QDB_NET_CONNECT_H */
