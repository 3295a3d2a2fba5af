/*-------------------------------------------------------------------------
 *
 * startup.c
 *		Handle a client's first packets: SSL and GSSAPI negotiation, a cancel request, or the
 *		startup packet.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/login/login.h"

#include <netdb.h>

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "utils/builtins.h"

#include "net/tls.h"

#define TLS_HANDSHAKE_BYTE	0x16

static bool
offers_tls(const QdbSession *session)
{
	return EnableSSL && session->client.ssl == NULL;
}

static void
start_tls(QdbSession *session)
{
	const char *why;

	qdb_socket_start_tls(&session->client,
						 session->login.from_member ? qdb_tls_accept(false, &why) : qdb_accept_client_tls());
	session->stage = QDB_CLIENT_HANDSHAKE;
}

/* Data received before our reply is unencrypted, and must not be mistaken for encrypted data. */
static void
negotiate(QdbSession *session, bool tls)
{
	QdbSocket  *client = &session->client;

	if (client->in.length > 8 || ++session->login.negotiations > 2 || client->ssl != NULL ||
		send(client->fd, tls ? "S" : "N", 1, 0) != 1)
		qdb_refuse_session(session, "08P01", "invalid SSL or GSSAPI encryption request", NULL, NULL);
	else if (tls)
		start_tls(session);
}

/* may_forward allows the routers of other members to be asked. */
void
qdb_cancel_by_key(QdbSession *canceler, QdbBytes key, bool may_forward)
{
	dlist_head	none = DLIST_STATIC_INIT(none);
	dlist_head *candidates = key.length >= sizeof(canceler->link.cancel_key) ? qdb_sessions_by_key(key.data) : &none;
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, candidates)
	{
		QdbSession *target = dlist_container(QdbSession, filing.served, iter.cur);

		if (target->stage != QDB_CLIENT_SERVED || key.length != target->cancel_key_length ||
			!qdb_same_bytes(key.data, target->cancel_key, key.length))
			continue;
		may_forward = false;
		if (target->share.wait == QDB_WAIT_IN_RUN)
			qdb_stop_run(target->share.backend->run);
		if (target->departure.purpose != QDB_PURPOSE_NONE && target->client.in.length > 0)
		{
			qdb_stop_parting(target);
			qdb_steps->advance(target);
		}
		if (!(target->request.open || target->relay.half_closed || target->replicates) || target->relay.abandoned ||
			target->stage != QDB_CLIENT_SERVED)
			break;
		target->request.cancelled = true;
		target->link.retires = target->link.stage == QDB_LINK_UP;
		if (target->link.stage == QDB_LINK_UP)
			qdb_pass_cancel_to_server(canceler, &target->link);
		else
			qdb_cancel_held_request(target);
		qdb_steps->advance(target);
		break;
	}
	if (canceler->stage == QDB_CLIENT_CANCELING)
		return;
	qdb_forward_cancel(key);
	if (may_forward && (key.length == sizeof(canceler->cancel_key) || key.length == sizeof(canceler->link.cancel_key)))
		qdb_forward_cancel_to_members(canceler, key);
	else
		qdb_end_session(canceler);
}

/*
 * Detects a no-break space between "-c" and "quantadb.route=replica", which the server would accept as
 * a custom setting.
 */
static bool
has_foreign_space(const char *word, const char *setting)
{
	const char *found = strstr(word, setting);

	return found != NULL && found > word && IS_HIGHBIT_SET(found[-1]);
}

/* The backend validates the value. */
static QdbRoute
read_route(const char *value)
{
	return pg_strcasecmp(value, "replica") == 0 ? QDB_ROUTE_REPLICA :
		pg_strcasecmp(value, "auto") == 0 ? QDB_ROUTE_AUTO : QDB_ROUTE_PRIMARY;
}

/* Returns false if the option is garbled. */
static bool
read_options(QdbSession *session, const char *options)
{
	static const char setting[] = "quantadb.route=";
	char	  **words = palloc((strlen(options) / 2 + 2) * sizeof(char *));
	int			n = 0;
	bool		ok = true;

	pg_split_opts(words, &n, options);
	for (int i = 0; i < n; i++)
	{
		const char *word = words[i] + (strncmp(words[i], "-c", 2) == 0 || strncmp(words[i], "--", 2) == 0 ? 2 : 0);

		if (pg_strncasecmp(word, setting, strlen(setting)) == 0)
			session->login.route = read_route(word + strlen(setting));
		ok = ok && !has_foreign_space(word, setting);
		pfree(words[i]);
	}
	pfree(words);
	return ok;
}

/* The zone of an address is valid only on this machine. */
static void
format_address(QdbSession *session)
{
	char		host[NI_MAXHOST];

	if (getnameinfo((struct sockaddr *) &session->address, qdb_address_size(&session->address), host, sizeof(host),
					session->port, sizeof(session->port), NI_NUMERICHOST | NI_NUMERICSERV) != 0)
		elog(ERROR, "could not format the client address");
	host[strcspn(host, "%")] = '\0';
	strlcpy(session->host, host, sizeof(session->host));
}

/* With the key or the process ID of a shared backend, a client could cancel the requests of others. */
static void
make_cancel_key(QdbSession *session, bool is_long)
{
	session->cancel_key_length = is_long ? sizeof(session->cancel_key) : sizeof(session->link.cancel_key);
	session->has_own_key = qdb_pool_shares() && session->split == NULL;
	if ((is_long || session->has_own_key) && !pg_strong_random(session->cancel_key, sizeof(session->cancel_key)))
		elog(ERROR, "could not generate a cancel key");
	session->cancel_key[0] = (session->cancel_key[0] & 0x3f) | 0x40;	/* positive, and above all real IDs */
}

/*
 * The router supports protocol versions 3.0 and 3.2, without extensions.  They differ only in the length
 * of the cancel key, which the router checks itself, so links always use 3.0.
 */
static void
negotiate_version(QdbSession *session, uint32 requested, const QdbBuffer *unknown, uint32 nunknown)
{
	QdbBuffer  *out = &session->client.out;
	uint32		version = PG_PROTOCOL(3, PG_PROTOCOL_MINOR(requested) >= 2 ? 2 : 0);

	make_cancel_key(session, version == PG_PROTOCOL(3, 2));
	if (version == requested && nunknown == 0)
		return;
	qdb_buffer_add(out, "v", 1);
	qdb_buffer_add_u32(out, 12 + unknown->length);
	qdb_buffer_add_u32(out, version);
	qdb_buffer_add_u32(out, nunknown);
	qdb_buffer_add(out, unknown->data, unknown->length);
}

static void
start_up(QdbSession *session, uint32 version, QdbBytes packet)
{
	QdbBuffer	unknown = {0};
	uint32		nunknown = 0;
	const char *replication = "false";
	bool		garbled = false;
	bool		on_replica_port = session->login.route == QDB_ROUTE_REPLICA;
	const char *name;
	const char *value;

	while ((name = qdb_take_string(&packet)) != NULL && name[0] != '\0' && (value = qdb_take_string(&packet)) != NULL)
	{
		if (strncmp(name, "_pq_.", 5) == 0)
		{
			qdb_buffer_add(&unknown, name, strlen(name) + 1);
			nunknown++;
		}
		else if (strcmp(name, "replication") == 0)
			replication = value;
		else
			qdb_buffer_add(&session->parameters, name, strlen(name) + strlen(value) + 2);
		if (strcmp(name, "options") == 0)
			garbled = !read_options(session, value);
		else if (pg_strcasecmp(name, "quantadb.route") == 0)
			session->login.route = read_route(value);
	}
	session->read_only = session->login.route == QDB_ROUTE_REPLICA;
	if (!parse_bool(replication, &session->replicates))
		session->replicates = true;
	if (session->replicates)
	{
		qdb_buffer_add(&session->parameters, "replication", sizeof("replication"));
		qdb_buffer_add(&session->parameters, replication, strlen(replication) + 1);
	}
	if (on_replica_port && session->read_only)
		qdb_buffer_add(&session->parameters, "quantadb.route\0replica", sizeof("quantadb.route\0replica"));
	if (name == NULL || name[0] != '\0' || packet.length > 0)
		qdb_refuse_session(session, "08P01", "invalid startup packet layout", NULL, NULL);
	else if (garbled)
		qdb_refuse_session(session, "42601", "invalid character before \"quantadb.route\" in the connection options", NULL,
						   "Use an ordinary space. Text copied from a web page can contain a no-break space.");
	else if (session->replicates && qdb_cluster_link == NULL)
		qdb_refuse_session(session, "0A000", "the router does not accept replication connections", NULL,
						   "Connect directly to the PostgreSQL port, with target_session_attrs=primary.");
	else if (qdb_admit_despite_drain(session) && qdb_check_max_connections(session))
	{
		format_address(session);
		session->login.names_hash = qdb_hash_names(session);
		if (session->login.route == QDB_ROUTE_AUTO && qdb_cluster_link == NULL)
			qdb_begin_split(session);
		negotiate_version(session, version, &unknown, nunknown);
		session->stage = QDB_CLIENT_LOGIN;
	}
	qdb_buffer_clear(&unknown);
}

static void
take_packet(QdbSession *session)
{
	QdbBuffer  *in = &session->client.in;
	uint32		length = qdb_read_u32(in->data);
	uint32		code;
	QdbBytes	rest;

	/*
	 * The length includes itself, but PostgreSQL's limit does not.  Like PostgreSQL, we send no error, because
	 * node-postgres gets here with a Terminate message if a connection is closed at once.
	 */
	if (length < 8 || length - 4 > MAX_STARTUP_PACKET_LENGTH)
	{
		qdb_end_session(session);
		return;
	}
	if (in->length < length)
		return;
	code = qdb_read_u32(in->data + 4);
	rest = (QdbBytes)
	{
		in->data + 8, length - 8
	};
	if (code == NEGOTIATE_SSL_CODE || code == NEGOTIATE_GSS_CODE)
		negotiate(session, code == NEGOTIATE_SSL_CODE && offers_tls(session));
	else if (code == QDB_MEMBER_TLS_CODE && qdb_cluster_link == NULL)
	{
		session->login.from_member = true;
		negotiate(session, true);
	}
	else if (code == CANCEL_REQUEST_CODE || code == QDB_FORWARDED_CANCEL_CODE)
		qdb_cancel_by_key(session, rest, code == CANCEL_REQUEST_CODE && qdb_cluster_link == NULL);
	else if (PG_PROTOCOL_MAJOR(code) == 3 && !session->login.from_member)
		start_up(session, code, rest);
	else
		qdb_refuse_session(session, "0A000", "unsupported frontend protocol", "The router supports protocol versions 3.0 and 3.2.", NULL);
	qdb_buffer_drop(in, length);
}

/* With sslnegotiation=direct the first bytes belong to the TLS handshake, and must be left for OpenSSL. */
static void
read_more(QdbSession *session)
{
	QdbSocket  *client = &session->client;
	uint8		first = 0;

	if (offers_tls(session) && session->login.negotiations == 0 && client->in.length == 0 &&
		recv(client->fd, &first, 1, MSG_PEEK) < 0 && errno == EAGAIN)
		return;
	if (first == TLS_HANDSHAKE_BYTE)
		start_tls(session);
	else
		qdb_socket_read(client);
}

/* Without an SSLRequest, only ALPN confirms that the client intends to use PostgreSQL's protocol. */
static void
finish_handshake(QdbSession *session)
{
	const uint8 *protocol;
	unsigned int length;

	session->stage = QDB_CLIENT_NEW;
	SSL_get0_alpn_selected(session->client.ssl, &protocol, &length);
	if (session->login.negotiations == 0 && length == 0)
		qdb_refuse_session(session, "08P01", "a direct SSL connection requires the ALPN protocol name \"postgresql\"", NULL, NULL);
}

void
qdb_process_startup(QdbSession *session)
{
	if (session->stage == QDB_CLIENT_NEW)
		read_more(session);
	if (session->stage == QDB_CLIENT_HANDSHAKE && qdb_socket_handshake(&session->client))
		finish_handshake(session);
	if (session->stage == QDB_CLIENT_NEW && session->client.in.length >= 4)
		take_packet(session);
}
