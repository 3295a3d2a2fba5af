/*-------------------------------------------------------------------------
 *
 * socket.c
 *		Nonblocking connections of the router, with or without TLS.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "libpq/pqcomm.h"
#include "port/pg_bitutils.h"
#include "port/pg_bswap.h"
#include "utils/guc.h"

#include "net/connect.h"

#define CHUNK_BYTES		(64 * 1024)
#define MAX_SPARE_BITS	13
#define MAX_TLS_STEPS	128			/* in one read; a key update takes a few */

int			qdb_router_epoll = -1;

static int	tls_steps;

/* The sockets that epoll watches, by descriptor.  So a socket can move without a system call. */
static QdbSocket **watched = NULL;
static int	nwatched = 0;

static void
set_watched(int fd, QdbSocket *socket)
{
	if (fd >= nwatched)
	{
		int			n = pg_nextpower2_32(fd + 1);
		QdbSocket **larger = palloc0(n * sizeof(QdbSocket *));

		if (watched != NULL)
		{
			memcpy(larger, watched, nwatched * sizeof(QdbSocket *));
			pfree(watched);
		}
		watched = larger;
		nwatched = n;
	}
	watched[fd] = socket;
}

QdbSocket *
qdb_watched_socket(int fd)
{
	return watched[fd];
}

/* Each request fills and empties several small buffers, so one of each size is kept for the next. */
static uint8 **
spare_of(uint32 size)
{
	static uint8 *spares[MAX_SPARE_BITS + 1];

	return size <= 1 << MAX_SPARE_BITS && (size & (size - 1)) == 0 ? &spares[pg_leftmost_one_pos32(size)] : NULL;
}

static uint8 *
allocate(uint32 size)
{
	uint8	  **spare = spare_of(size);
	uint8	   *memory = spare != NULL ? *spare : NULL;

	if (memory == NULL)
		return palloc(size);
	*spare = NULL;
	return memory;
}

static void
release(uint8 *memory, uint32 size)
{
	uint8	  **spare = spare_of(size);

	if (spare != NULL && *spare == NULL)
		*spare = memory;
	else
		pfree(memory);
}

/* Without slack, a nearly full buffer that is consumed as fast as it is filled would be copied at each call. */
void
qdb_buffer_add(QdbBuffer *buffer, const void *bytes, size_t length)
{
	if (length == 0)
		return;
	if (buffer->memory == NULL || buffer->data - buffer->memory + buffer->length + length > buffer->size)
	{
		uint32		slack = buffer->data != buffer->memory ? buffer->length / 4 : 0;
		uint32		size = pg_nextpower2_32(Max(buffer->length + length + slack, 256));
		uint8	   *memory = allocate(size);

		if (buffer->memory != NULL)
		{
			memcpy(memory, buffer->data, buffer->length);
			release(buffer->memory, buffer->size);
		}
		buffer->memory = buffer->data = memory;
		buffer->size = size;
	}
	memcpy(buffer->data + buffer->length, bytes, length);
	buffer->length += length;
}

void
qdb_buffer_add_u32(QdbBuffer *buffer, uint32 number)
{
	number = pg_hton32(number);
	qdb_buffer_add(buffer, &number, sizeof(number));
}

void
qdb_buffer_add_message(QdbBuffer *buffer, char type, const void *body, size_t length)
{
	qdb_buffer_add(buffer, &type, 1);
	qdb_buffer_add_u32(buffer, length + 4);
	qdb_buffer_add(buffer, body, length);
}

/* The result is valid until the next call. */
QdbBytes
qdb_encode_note(const QdbNote *note)
{
	static uint8 body[2 * QDB_NOTE_MAX_BYTES];
	uint32		length = sizeof(body);

	if (!qdb_note_encode(note, body, &length))
		elog(ERROR, "could not encode router control message of kind %d", note->kind);
	return (QdbBytes) {body, length};
}

void
qdb_buffer_add_note(QdbBuffer *buffer, const QdbNote *note)
{
	QdbBytes	body = qdb_encode_note(note);

	qdb_buffer_add_message(buffer, QDB_NOTE, body.data, body.length);
}

void
qdb_buffer_clear(QdbBuffer *buffer)
{
	if (buffer->memory == NULL)
		return;
	release(buffer->memory, buffer->size);
	memset(buffer, 0, sizeof(*buffer));
}

/* Frees the unused space of a buffer that an idle session keeps. */
void
qdb_buffer_trim(QdbBuffer *buffer)
{
	uint8	   *memory;

	if (buffer->length == buffer->size)
		return;
	memory = memcpy(palloc(buffer->length), buffer->data, buffer->length);
	pfree(buffer->memory);
	buffer->memory = buffer->data = memory;
	buffer->size = buffer->length;
}

void
qdb_buffer_drop(QdbBuffer *buffer, size_t length)
{
	if (length >= buffer->length)
		qdb_buffer_clear(buffer);
	else
	{
		buffer->data += length;
		buffer->length -= length;
	}
}

uint32
qdb_read_u32(const uint8 *bytes)
{
	uint32		number;

	memcpy(&number, bytes, sizeof(number));
	return pg_ntoh32(number);
}

bool
qdb_peek_message(QdbBytes bytes, QdbMessage *message)
{
	uint32		length;

	if (bytes.length < QDB_HEADER_BYTES)
		return false;
	memset(message, 0, sizeof(*message));
	length = qdb_read_u32(bytes.data + 1);
	if (length < 4 || length > PG_INT32_MAX)
		return true;
	message->type = (char) bytes.data[0];
	message->size = length + 1;
	message->whole = message->size <= QDB_WHOLE_BYTES;
	if (message->whole)
		message->body = (QdbBytes)
	{
		bytes.data + QDB_HEADER_BYTES, length - 4
	};
	return !message->whole || bytes.length >= message->size;
}

/* 0 selects the system default, as in PostgreSQL's parameters. */
static void
set_option(int fd, int level, int name, int value)
{
	if (value != 0)
		(void) setsockopt(fd, level, name, &value, sizeof(value));
}

void
qdb_socket_open(QdbSocket *socket, int fd, void *owner)
{
	*socket = (QdbSocket)
	{
		.fd = fd,.owner = owner
	};
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
	set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, tcp_keepalives_idle);
	set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, tcp_keepalives_interval);
	set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, tcp_keepalives_count);
	set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, tcp_user_timeout);
}

/* Output stays queued in "out" until the connection is established. */
bool
qdb_socket_connect(QdbSocket *link, const struct sockaddr_storage *address, void *owner)
{
	int			error;
	int			fd = qdb_begin_connect(address, NULL, &error);

	if (fd >= 0)
		qdb_socket_open(link, fd, owner);
	errno = error;
	return error == 0 || error == EINPROGRESS;
}

/*
 * A server that cannot reach us gives up after 20 s (backend/login/accept.c), and its reset is lost too.  These probes
 * fetch another one when the network is back.  They are many, because the cluster decides when a server has failed.
 */
static void
probe_silent_server(int fd)
{
	if (tcp_keepalives_idle != 0 || tcp_keepalives_interval != 0 || tcp_keepalives_count != 0)
		return;
	set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 15);
	set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 5);
	set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 120);
}

/* Also queues the startup packet by which a server recognizes a router.  Sets errno on failure. */
bool
qdb_socket_connect_backend(QdbSocket *link, const struct sockaddr_storage *address, void *owner)
{
	static const char options[] = QDB_ROUTE_OPTION "\0on\0";

	if (!qdb_socket_connect(link, address, owner))
		return false;
	probe_silent_server(link->fd);
	qdb_buffer_add_u32(&link->out, 8 + sizeof(options));
	qdb_buffer_add_u32(&link->out, PG_PROTOCOL(3, 0));
	qdb_buffer_add(&link->out, options, sizeof(options));
	return true;
}

/* The kernel's estimate does not depend on how busy the peer's processes are. */
uint32
qdb_socket_round_trip_us(const QdbSocket *socket)
{
	struct tcp_info info = {0};
	socklen_t	length = sizeof(info);

	return getsockopt(socket->fd, IPPROTO_TCP, TCP_INFO, &info, &length) == 0 ? info.tcpi_rtt : 0;
}

void
qdb_socket_close(QdbSocket *socket)
{
	if (socket->ssl != NULL && !socket->read_closed && !socket->write_closed && SSL_is_init_finished(socket->ssl))
		(void) SSL_shutdown(socket->ssl);
	SSL_free(socket->ssl);
	ERR_clear_error();
	if (socket->fd >= 0 && socket->events != 0)
		set_watched(socket->fd, NULL);
	if (socket->fd >= 0)
		close(socket->fd);
	qdb_buffer_clear(&socket->in);
	qdb_buffer_clear(&socket->out);
	*socket = (QdbSocket)
	{
		.fd = -1,.owner = socket->owner
	};
}

void
qdb_socket_start_tls(QdbSocket *socket, SSL *ssl)
{
	socket->ssl = ssl;
	socket->read_closed |= ssl == NULL || !SSL_set_fd(ssl, socket->fd);
	if (socket->read_closed)
		return;
	SSL_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
	SSL_set_read_ahead(ssl, 1);
}

/*
 * Called after an operation that transferred no data.  Clearing OpenSSL's error queue after each
 * failure saves clearing it before each call.
 */
static bool
has_failed(QdbSocket *socket, int result)
{
	int			error;

	if (socket->ssl == NULL)
		return result == 0 || (errno != EAGAIN && errno != EINTR);
	error = SSL_get_error(socket->ssl, result);
	ERR_clear_error();
	socket->wants_write = error == SSL_ERROR_WANT_WRITE;
	return error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE;
}

bool
qdb_socket_handshake(QdbSocket *socket)
{
	int			result;

	if (socket->read_closed)
		return false;
	socket->wants_write = false;
	ERR_clear_error();
	if ((result = SSL_do_handshake(socket->ssl)) != 1)
	{
		socket->read_closed = has_failed(socket, result);
		return false;
	}
	if (SSL_has_pending(socket->ssl))
		qdb_socket_read(socket);
	return true;
}

/*
 * SSL_read does not return while key updates or requests for renegotiation keep arriving.  A callback cannot
 * fail, but it can make OpenSSL treat the connection as closed.
 */
static void
count_tls_step(const SSL *ssl, int where, int result)
{
	if (++tls_steps > MAX_TLS_STEPS)
		SSL_set_shutdown(unconstify(SSL *, ssl), SSL_RECEIVED_SHUTDOWN);
}

/* epoll cannot see data that OpenSSL has read ahead, so consume all of it. */
void
qdb_socket_read(QdbSocket *socket)
{
	static uint8 chunk[CHUNK_BYTES];
	int			rounds = 0;
	int			n;

	socket->wants_write = false;
	tls_steps = 0;
	if (socket->ssl != NULL)
		SSL_set_info_callback(socket->ssl, count_tls_step);
	do
	{
		if (socket->ssl != NULL)
			SSL_set_read_ahead(socket->ssl, rounds++ < 4);
		n = socket->ssl != NULL ? SSL_read(socket->ssl, chunk, sizeof(chunk)) : recv(socket->fd, chunk, sizeof(chunk), 0);
		if (n > 0)
			qdb_buffer_add(&socket->in, chunk, n);
		else
			socket->read_closed = has_failed(socket, n);
	} while (n > 0 && socket->ssl != NULL && SSL_has_pending(socket->ssl));
	if (socket->ssl != NULL)
		SSL_set_info_callback(socket->ssl, NULL);
}

void
qdb_socket_flush(QdbSocket *socket)
{
	QdbBuffer  *out = &socket->out;

	while (out->length > 0 && !socket->write_closed)
	{
		int			n = socket->ssl != NULL ? SSL_write(socket->ssl, out->data, out->length) :
		send(socket->fd, out->data, out->length, 0);

		if (n > 0)
			qdb_buffer_drop(out, n);
		else if (!(socket->write_closed = has_failed(socket, n)))
			return;
	}
	qdb_buffer_clear(out);
	if (socket->sends_eof && !socket->write_closed)
	{
		(void) shutdown(socket->fd, SHUT_WR);
		socket->write_closed = true;
	}
	if (socket->ends_tls)
	{
		SSL_free(socket->ssl);
		socket->ssl = NULL;
		socket->ends_tls = false;
	}
}

/*
 * A socket with no events to wait for is removed from the set, because epoll would report its hangup
 * continuously.
 */
void
qdb_socket_watch(QdbSocket *socket, bool reads)
{
	struct epoll_event event = {.data.fd = socket->fd};

	reads &= !socket->read_closed;
	event.events = (reads ? EPOLLIN : 0) | (socket->out.length > 0 || (reads && socket->wants_write) ? EPOLLOUT : 0);
	if (socket->fd < 0 || event.events == socket->events)
		return;
	if (epoll_ctl(qdb_router_epoll, event.events == 0 ? EPOLL_CTL_DEL : socket->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD,
				  socket->fd, &event) != 0)
		ereport(ERROR, (errmsg("[router] could not register socket with epoll: %m")));
	socket->events = event.events;
	set_watched(socket->fd, event.events != 0 ? socket : NULL);
}

void
qdb_socket_moved(QdbSocket *socket)
{
	if (socket->fd >= 0 && socket->events != 0)
		set_watched(socket->fd, socket);
}
