/*-------------------------------------------------------------------------
 *
 * auth.c
 *		Authenticate a link, with certificates or with a pass.
 *
 * The router keeps one pass for each server, with the certificate that the server presented when it
 * issued the pass.  See net/pass.h.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/link/link.h"

#include <time.h>

#include "net/pass.h"

typedef struct KnownServer
{
	uint64		serial;			/* links refer to the entry by this; 0 if
								 * unused */
	uint64		first_serial;	/* the earliest one with this certificate */
	uint64		member;
	uint64		own_keys;
	int64		expiry;
	QdbPeerCert certificate;
	bool		has_pass;
	QdbPass		pass;
} KnownServer;

static KnownServer servers[QDB_MAX_MEMBERS];

/* Changes whenever this node's key, certificate or CA may have changed. */
static uint64
own_keys(void)
{
	return qdb_router_state.boot ^ (uint64) qdb_router_state.key_generation << 32;
}

/* Returns NULL if the server is not a member. */
static KnownServer *
server_of(const QdbLink *link)
{
	int			slot = qdb_member_slot(link->member);

	return slot >= 0 ? &servers[slot] : NULL;
}

static bool
is_current(const KnownServer *server, const QdbLink *link)
{
	return server != NULL && server->member == link->member && server->own_keys == own_keys() && time(NULL) < server->expiry;
}

static const char *
judge_server(const QdbLink *link, const QdbPeerCert *certificate)
{
	const QdbState *state = &qdb_router_state.state;
	const QdbMember *member = qdb_member_by_id(state, link->member);

	if (member == NULL)
		return "The server is not a member of the cluster.";
	return qdb_judge_certificate(state, certificate, state->cluster_id, member->id, member->incarnation, member->name);
}

static void
start_tls(QdbLink *link, SSL *ssl)
{
	if (ssl == NULL || SSL_set_alpn_protos(ssl, (const uint8 *) QDB_ROUTE_ALPN, strlen(QDB_ROUTE_ALPN)) != 0)
		elog(ERROR, "out of memory");
	qdb_socket_start_tls(&link->socket, ssl);
}

static const char *
present_pass(QdbLink *link, const QdbPass *pass, bool local)
{
	QdbBuffer  *out = &link->socket.out;
	char		kind = local ? QDB_PASS_LOCAL : QDB_PASS_TLS;
	SSL		   *ssl;

	qdb_buffer_add(out, &kind, 1);
	qdb_buffer_add(out, pass->label, sizeof(pass->label));
	if (local)
	{
		if (!pg_strong_random(link->nonce, sizeof(link->nonce)))
			return "The router could not generate a random number.";
		qdb_buffer_add(out, link->nonce, sizeof(link->nonce));
		return NULL;
	}

	/* The label precedes TLS, and fits into the buffer of a new socket. */
	qdb_socket_flush(&link->socket);
	if (out->length > 0 || (ssl = qdb_tls_with_pass(pass->secret, false)) == NULL)
		return "The router could not start a TLS session.";
	start_tls(link, ssl);
	return NULL;
}

const char *
qdb_start_link_auth(QdbLink *link, bool local)
{
	const KnownServer *server = server_of(link);
	const char *why;
	SSL		   *ssl;

	link->stage = QDB_LINK_HANDSHAKE;
	if (qdb_cluster_link != NULL)
	{
		qdb_offer_link_token(&link->socket);
		return NULL;
	}
	link->own_keys = own_keys();
	link->uses_pass = is_current(server, link) && server->has_pass && judge_server(link, &server->certificate) == NULL;
	link->server_serial = link->uses_pass ? server->serial : 0;
	if (link->uses_pass)
		return present_pass(link, &server->pass, local);
	if ((ssl = qdb_tls_connect(&why)) == NULL)
		return why;
	qdb_tls_share_certificates(ssl);
	start_tls(link, ssl);
	return NULL;
}

/* Records the server's certificate, for the pass that this link will receive. */
static const char *
verify_certificate(QdbLink *link)
{
	static uint64 last_serial = 0;
	KnownServer *server = server_of(link);
	QdbPeerCert peer;
	const char *why = qdb_tls_read_peer(link->socket.ssl, &peer) ? judge_server(link, &peer) : "The server presented no certificate.";

	if (why == NULL && !(is_current(server, link) && X509_cmp(server->certificate.cert, peer.cert) == 0))
	{
		bool		same = server->member == link->member && X509_cmp(server->certificate.cert, peer.cert) == 0;
		uint64		first_serial = same ? server->first_serial : last_serial + 1;

		X509_free(server->certificate.cert);
		*server = (KnownServer)
		{
			.serial = ++last_serial,.first_serial = first_serial,.member = link->member,.own_keys = link->own_keys,
				.expiry = qdb_pass_expiry(link->socket.ssl),.certificate = peer
		};
	}
	else
		X509_free(peer.cert);
	if (why == NULL && link->own_keys == server->own_keys)
		link->server_serial = server->serial;
	return why;
}

static const char *
verify_pass(QdbLink *link)
{
	const KnownServer *server = server_of(link);
	QdbSocket  *socket = &link->socket;
	QdbNonces	nonces;
	uint8		proof[QDB_MAC_SIZE];
	uint8		expected[QDB_MAC_SIZE];

	if (server == NULL || server->serial != link->server_serial)
		return "The server's certificate changed while the router was connecting.";
	if (socket->ssl != NULL)
		return SSL_session_reused(socket->ssl) ? judge_server(link, &server->certificate) : "The server did not accept the router's pass.";
	memcpy(nonces.router, link->nonce, sizeof(nonces.router));
	memcpy(nonces.backend, socket->in.data, sizeof(nonces.backend));
	if (socket->in.length != sizeof(nonces.backend) + QDB_MAC_SIZE ||
		!qdb_local_proofs(server->pass.secret, &nonces, socket->fd, false, proof, expected) ||
		!qdb_same_bytes(socket->in.data + sizeof(nonces.backend), expected, QDB_MAC_SIZE))
		return "The server does not know the secret of the router's pass.";
	qdb_buffer_clear(&socket->in);
	qdb_buffer_add(&socket->out, proof, sizeof(proof));
	return judge_server(link, &server->certificate);
}

const char *
qdb_continue_link_auth(QdbLink *link)
{
	QdbSocket  *socket = &link->socket;
	const char *why;

	if (qdb_cluster_link != NULL)
	{
		if (qdb_continue_token_handshake(socket, NULL, &why))
			link->stage = QDB_LINK_EARLY;
		return why;
	}
	if (socket->ssl == NULL)
	{
		qdb_socket_read(socket);
		if (socket->in.length < sizeof(link->nonce) + QDB_MAC_SIZE)
			return NULL;
	}
	else if (!qdb_socket_handshake(socket))
		return NULL;
	if ((why = link->uses_pass ? verify_pass(link) : verify_certificate(link)) == NULL)
		link->stage = QDB_LINK_EARLY;
	return why;
}

/* A pass that other links may be using is not replaced. */
void
qdb_keep_pass(const QdbLink *link, QdbBytes message)
{
	KnownServer *server = server_of(link);

	if (server == NULL || server->serial != link->server_serial || server->has_pass || link->uses_pass ||
		message.length != sizeof(QdbPass))
		return;
	memcpy(&server->pass, message.data, sizeof(QdbPass));
	qdb_mask_pass(&server->pass, link->name.key, sizeof(link->name.key));
	server->has_pass = true;
}

bool
qdb_server_is_still_trusted(const QdbLink *link)
{
	const KnownServer *server = server_of(link);

	return server != NULL && server->member == link->member && link->own_keys == own_keys() &&
		link->server_serial >= server->first_serial && judge_server(link, &server->certificate) == NULL;
}

void
qdb_distrust_pass(const QdbLink *link)
{
	KnownServer *server = server_of(link);

	if (link->stage >= QDB_LINK_HANDSHAKE && link->uses_pass && server != NULL && server->serial == link->server_serial)
		server->expiry = 0;
}
