/*-------------------------------------------------------------------------
 *
 * socket.h
 *		A connection of the router, with or without TLS, that never blocks.
 *
 * A buffer has memory only while it has bytes, so an idle connection costs little.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_SOCKET_H
#define QDB_ROUTER_PROXY_SOCKET_H

#include "postgres.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

#include "core/route.h"

#define QDB_HEADER_BYTES	5
#define QDB_WHOLE_BYTES		(1024 * 1024)	/* longer messages pass in pieces */
#define QDB_BACKLOG_BYTES	(128 * 1024)	/* unsent, before the sender has
											 * to wait */

typedef struct QdbBuffer
{
	uint8	   *memory;
	uint8	   *data;
	uint32		length;
	uint32		size;
} QdbBuffer;

typedef struct QdbSocket
{
	int			fd;				/* -1: closed */
	SSL		   *ssl;
	bool		broken;			/* nothing more will come */
	bool		ends_tls;		/* once out is sent, both ends go on in the
								 * clear */
	bool		deaf;			/* nothing more can be sent */
	bool		sends_eof;		/* shut down the sending side once out is sent */
	bool		wants_write;	/* to connect, or for TLS */
	uint32		events;			/* that epoll watches */
	uint32		rest;			/* bytes still to come of a message in pieces */
	QdbBuffer	in;
	QdbBuffer	out;
	void	   *owner;
} QdbSocket;

typedef struct QdbMessage
{
	char		type;
	uint32		size;			/* with the header */
	bool		whole;			/* false: it is too long, and body is empty */
	QdbBytes	body;
} QdbMessage;

extern int	qdb_router_epoll;

extern void qdb_buffer_add(QdbBuffer *buffer, const void *bytes, size_t length);
extern void qdb_buffer_add_message(QdbBuffer *buffer, char type, const void *body, size_t length);
extern void qdb_buffer_add_note(QdbBuffer *buffer, const QdbNote *note);
extern void qdb_buffer_add_u32(QdbBuffer *buffer, uint32 number);
extern void qdb_buffer_drop(QdbBuffer *buffer, size_t length);
extern void qdb_buffer_clear(QdbBuffer *buffer);
extern uint32 qdb_read_u32(const uint8 *bytes);

static inline QdbBytes
qdb_buffer_bytes(const QdbBuffer *buffer)
{
	return (QdbBytes)
	{
		buffer->data, buffer->length
	};
}

/* The first message; false: more has to come.  One with an impossible length has type 0. */
extern bool qdb_peek_message(QdbBytes bytes, QdbMessage *message);

extern void qdb_socket_open(QdbSocket *socket, int fd, void *owner);
extern bool qdb_socket_connect(QdbSocket *socket, const struct sockaddr_storage *address, void *owner);
extern void qdb_socket_close(QdbSocket *socket);
extern void qdb_socket_start_tls(QdbSocket *socket, SSL *ssl);

/* True when the handshake is through. */
extern bool qdb_socket_shake_hands(QdbSocket *socket);
extern void qdb_socket_read(QdbSocket *socket);
extern void qdb_socket_flush(QdbSocket *socket);

/* Tells epoll what the socket waits for now. */
extern void qdb_socket_watch(QdbSocket *socket, bool reads);

#endif							/* QDB_ROUTER_PROXY_SOCKET_H */
