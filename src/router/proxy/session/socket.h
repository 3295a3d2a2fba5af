/*-------------------------------------------------------------------------
 *
 * socket.h
 *		Nonblocking connections of the router, with or without TLS.
 *
 * A buffer holds memory only while it contains data, so an idle connection is cheap.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_SESSION_SOCKET_H
#define QDB_ROUTER_PROXY_SESSION_SOCKET_H

#include "postgres.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

#include "core/router/route.h"

#define QDB_HEADER_BYTES	5
#define QDB_WHOLE_BYTES		(1024 * 1024)	/* longer messages are streamed */
#define QDB_BACKLOG_BYTES	(128 * 1024)	/* unsent bytes at which the
											 * sender must wait */

typedef struct QdbBuffer
{
	uint8	   *memory;
	uint8	   *data;
	uint32		length;
	uint32		size;
} QdbBuffer;

typedef struct QdbSocket
{
	int			fd;				/* -1 if closed */
	SSL		   *ssl;
	bool		read_closed;	/* EOF or read error */
	bool		ends_tls;		/* stop using TLS once out is sent */
	bool		write_closed;	/* write error, or shut down */
	bool		sends_eof;		/* shut down the sending side once out is sent */
	bool		wants_write;	/* to connect, or for TLS */
	uint32		events;			/* registered with epoll */
	uint32		rest;			/* remaining bytes of the current message */
	QdbBuffer	in;
	QdbBuffer	out;
	void	   *owner;
} QdbSocket;

typedef struct QdbMessage
{
	char		type;
	uint32		size;			/* including the header */
	bool		whole;			/* false if too long to buffer; body is then
								 * empty */
	QdbBytes	body;
} QdbMessage;

extern int	qdb_router_epoll;

extern void qdb_buffer_add(QdbBuffer *buffer, const void *bytes, size_t length);
extern void qdb_buffer_add_message(QdbBuffer *buffer, char type, const void *body, size_t length);
extern QdbBytes qdb_encode_note(const QdbNote *note);
extern void qdb_buffer_add_note(QdbBuffer *buffer, const QdbNote *note);
extern void qdb_buffer_add_u32(QdbBuffer *buffer, uint32 number);
extern void qdb_buffer_drop(QdbBuffer *buffer, size_t length);
extern void qdb_buffer_trim(QdbBuffer *buffer);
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

/*
 * Parses the first message.  Returns false if more data is needed.  A message with an invalid length
 * gets type 0.
 */
extern bool qdb_peek_message(QdbBytes bytes, QdbMessage *message);

extern void qdb_socket_open(QdbSocket *socket, int fd, void *owner);
extern bool qdb_socket_connect(QdbSocket *socket, const struct sockaddr_storage *address, void *owner);
extern bool qdb_socket_connect_backend(QdbSocket *socket, const struct sockaddr_storage *address, void *owner);
extern uint32 qdb_socket_round_trip_us(const QdbSocket *socket);	/* 0 if unknown */
extern void qdb_socket_close(QdbSocket *socket);
extern void qdb_socket_start_tls(QdbSocket *socket, SSL *ssl);

/* Returns true when the handshake is complete. */
extern bool qdb_socket_handshake(QdbSocket *socket);
extern void qdb_socket_read(QdbSocket *socket);
extern void qdb_socket_flush(QdbSocket *socket);

/* Updates the events that epoll watches for this socket. */
extern void qdb_socket_watch(QdbSocket *socket, bool reads);

/* Returns the socket of an event, or NULL if it is no longer watched.  It may be a newer one, which has no event. */
extern QdbSocket *qdb_watched_socket(int fd);

/* Must be called after the struct has been copied to another address. */
extern void qdb_socket_moved(QdbSocket *socket);

#endif							/* QDB_ROUTER_PROXY_SESSION_SOCKET_H */
