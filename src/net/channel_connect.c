/*-------------------------------------------------------------------------
 *
 * channel_connect.c
 *		How a channel comes up on either side.
 *
 *-------------------------------------------------------------------------
 */
#include "net/channel_internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "net/connect.h"

#define USER_TIMEOUT_MS			10000

static void
set_option(int fd, int level, int name, int value)
{
	/* An option that the kernel does not take costs speed, not safety. */
	(void) setsockopt(fd, level, name, &value, sizeof(value));
}

static void
set_options(int fd)
{
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
	set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 5);
	set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 2);
	set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
	set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT_MS);
}

static QdbChannel *
new_channel(int fd, QdbChannelState state)
{
	QdbChannel *channel = calloc(1, sizeof(QdbChannel));

	if (channel == NULL || (channel->input = malloc(QDB_CHANNEL_READ_CHUNK)) == NULL)
	{
		free(channel);
		return NULL;
	}
	channel->created_us = qdb_now_us();
	channel->fd = fd;
	channel->state = state;
	channel->queue_limit = QDB_CHANNEL_QUEUE_LIMIT;
	channel->budget = QDB_CHANNEL_READ_BUDGET;
	return channel;
}

bool
qdb_is_loopback(const struct sockaddr *address)
{
	if (address->sa_family == AF_INET)
		return (ntohl(((const struct sockaddr_in *) address)->sin_addr.s_addr) >> 24) == 127;
	if (address->sa_family == AF_INET6)
	{
		const struct in6_addr *a = &((const struct sockaddr_in6 *) address)->sin6_addr;

		return IN6_IS_ADDR_LOOPBACK(a) || (IN6_IS_ADDR_V4MAPPED(a) && a->s6_addr[12] == 127);
	}
	return false;
}

/* TCP is there; TLS comes next. */
static void
connected(QdbChannel *channel)
{
	channel->tcp_up = true;
	if (channel->ssl == NULL)
		channel->state = QDB_CHANNEL_UP;
	else
		qdb_channel_shake_hands(channel);
}

static void
take_result(QdbChannel *channel, int error)
{
	if (error == 0)
		connected(channel);
	else if (error != EINPROGRESS)
		qdb_channel_fail(channel, "could not connect", error);
}

/* Connects as soon as it is known where to. */
static void
go_out(QdbChannel *channel)
{
	struct sockaddr_storage address;
	const char *why = "";
	QdbLookup	lookup = qdb_next_address(channel->host, &address, &why);
	int			error;

	if (lookup == QDB_LOOKUP_FAILED)
		qdb_channel_fail(channel, why, 0);
	if (lookup != QDB_LOOKUP_KNOWN)
		return;
	qdb_set_port(&address, channel->port);
	if (qdb_plaintext() && !qdb_is_loopback((struct sockaddr *) &address))
	{
		qdb_channel_fail(channel, "quantadb.development_plaintext only allows loopback addresses", 0);
		return;
	}
	channel->fd = qdb_begin_connect(&address, set_options, &error);
	take_result(channel, error);
}

static QdbChannel *
connect_to(const char *cluster_id, uint64 member, const char *host, int port, SSL *ssl, const char *why)
{
	QdbChannel *channel = new_channel(-1, QDB_CHANNEL_CONNECTING);

	if (channel == NULL)
	{
		SSL_free(ssl);
		return NULL;
	}
	strlcpy(channel->host, host, sizeof(channel->host));
	channel->port = port;
	channel->member = member;
	strlcpy(channel->cluster_id, cluster_id, sizeof(channel->cluster_id));
	if (!qdb_plaintext())
		qdb_channel_start_tls(channel, ssl, why);
	if (channel->state != QDB_CHANNEL_FAILED)
		go_out(channel);
	return channel;
}

QdbChannel *
qdb_channel_connect_member(const char *cluster_id, uint64 member, const char *host, int port)
{
	const char *why = "";
	SSL		   *ssl = qdb_plaintext() ? NULL : qdb_tls_connect(&why);

	return connect_to(cluster_id, member, host, port, ssl, why);
}

QdbChannel *
qdb_channel_connect(const char *host, int port)
{
	return qdb_channel_connect_member("", 0, host, port);
}

QdbChannel *
qdb_channel_join(const char *host, int port, EVP_PKEY *key, const uint8 *ca_hash)
{
	const char *why = "";
	SSL		   *ssl = qdb_plaintext() ? NULL : qdb_tls_join(key, ca_hash, &why);

	return connect_to("", 0, host, port, ssl, why);
}

QdbChannel *
qdb_channel_accepted(int fd, bool strangers)
{
	QdbChannel *channel;
	const char *why = "";
	SSL		   *ssl = qdb_plaintext() ? NULL : qdb_tls_accept(strangers, &why);

	set_options(fd);
	channel = new_channel(fd, QDB_CHANNEL_CONNECTING);
	if (channel == NULL || (ssl == NULL && !qdb_plaintext()))
	{
		SSL_free(ssl);
		if (channel == NULL)
			close(fd);
		else
			qdb_channel_close(channel);
		return NULL;
	}
	if (ssl != NULL)
		qdb_channel_start_tls(channel, ssl, why);
	if (channel->state != QDB_CHANNEL_FAILED)
		connected(channel);
	return channel;
}

void
qdb_channel_finish_connect(QdbChannel *channel)
{
	if (channel->fd < 0)
		go_out(channel);
	else
		take_result(channel, qdb_connect_result(channel->fd));
}

bool
qdb_channel_address(const QdbChannel *channel, struct sockaddr_storage *address)
{
	socklen_t	length = sizeof(*address);

	memset(address, 0, sizeof(*address));
	return channel->fd >= 0 && getpeername(channel->fd, (struct sockaddr *) address, &length) == 0;
}

void
qdb_channel_set_send_buffer(QdbChannel *channel, size_t bytes)
{
	set_option(channel->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, (int) bytes);
}
