/*-------------------------------------------------------------------------
 *
 * tls.c
 *		TLS contexts of a process, and what certificates are worth.
 *
 * Each process reads the key files when it first needs them, and again when
 * QdbShared.key_generation says that they have changed.  There are no session
 * tickets: a handshake costs less than a millisecond, and a ticket would be one
 * more secret that outlives a removal.
 *
 * Awkward: in TLS 1.3 a client is done before the server has looked at its
 * certificate.  A refusal reaches it as an alert with its first read.
 *
 *-------------------------------------------------------------------------
 */
#include "net/tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/datadir/file.h"

typedef struct Contexts
{
	bool		loaded;
	uint32		generation;
	SSL_CTX    *server;
	SSL_CTX    *server_strangers;
	SSL_CTX    *client;
} Contexts;

static Contexts contexts;
static uint32 own_generation = 0;	/* of the router, which has no shared
									 * memory */
static char reason[320];

bool
qdb_plaintext(void)
{
	return qdb_development_plaintext;
}

bool
qdb_company_certificates(void)
{
	return qdb_tls_cert_file != NULL && qdb_tls_cert_file[0] != '\0';
}

static const char *
ca_path(void)
{
	return qdb_company_certificates() ? qdb_tls_ca_file : QDB_CA_CERT;
}

void
qdb_keys_changed(void)
{
	if (qdb_shared != NULL)
		pg_atomic_fetch_add_u32(&qdb_shared->key_generation, 1);
	else
		own_generation = contexts.generation + 1;
}

bool
qdb_authority_hash(uint8 *hash)
{
	X509	   *ca = qdb_load_certificate(ca_path());
	bool		ok = ca != NULL && qdb_hash_certificate(ca, hash);

	X509_free(ca);
	return ok;
}

/* Keeps a stranger's certificate, which nobody signed, and nothing else. */
static int
admit_strangers(int ok, X509_STORE_CTX *store)
{
	X509	   *cert = X509_STORE_CTX_get_current_cert(store);
	int			error = X509_STORE_CTX_get_error(store);

	if (ok || X509_STORE_CTX_get_error_depth(store) != 0 || cert == NULL || !qdb_is_stranger(cert))
		return ok;
	return error == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
		error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
		error == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE;
}

static SSL_CTX *
new_context(const SSL_METHOD *method)
{
	SSL_CTX    *context = SSL_CTX_new(method);

	if (context == NULL)
		return NULL;
	if (!SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) ||
		!SSL_CTX_set_num_tickets(context, 0))
	{
		SSL_CTX_free(context);
		return NULL;
	}
	SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
					 SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	/* See qdb_judge_certificate. */
	if (!qdb_company_certificates())
		X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_NO_CHECK_TIME);
	return context;
}

/* Our own certificate, and the authority's behind it, by which a joiner knows it. */
static bool
use_certificate(SSL_CTX *context, X509 *cert, EVP_PKEY *key, X509 *ca)
{
	return SSL_CTX_use_certificate(context, cert) == 1 && SSL_CTX_use_PrivateKey(context, key) == 1 &&
		SSL_CTX_check_private_key(context) == 1 && SSL_CTX_add1_chain_cert(context, ca) == 1 &&
		X509_STORE_add_cert(SSL_CTX_get_cert_store(context), ca) == 1;
}

static SSL_CTX *
make_context(const SSL_METHOD *method, X509 *cert, EVP_PKEY *key, X509 *ca)
{
	SSL_CTX    *context = new_context(method);
	bool		ok;

	if (context == NULL)
		return NULL;
	if (qdb_company_certificates())
		ok = SSL_CTX_use_certificate_chain_file(context, qdb_tls_cert_file) == 1 &&
			SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1 &&
			SSL_CTX_load_verify_file(context, qdb_tls_ca_file) == 1;
	else
		ok = use_certificate(context, cert, key, ca);
	if (ok)
		return context;
	SSL_CTX_free(context);
	return NULL;
}

static void
free_contexts(Contexts *c)
{
	SSL_CTX_free(c->server);
	SSL_CTX_free(c->server_strangers);
	SSL_CTX_free(c->client);
	memset(c, 0, sizeof(*c));
}

/* A router outlives its postmaster, which may move the file when it exits (base/datadir/secret_files.c). */
static const char *
node_pem_path(void)
{
	static const char moved[] = QDB_PUBLIC_KEYS_DIR "/node.pem";

	return qdb_file_presence(QDB_NODE_PEM) == QDB_ABSENT && qdb_file_presence(moved) == QDB_PRESENT ?
		moved : QDB_NODE_PEM;
}

/* From the files as they are now.  False: reason says why there are none. */
static bool
make_contexts(Contexts *c)
{
	bool		company = qdb_company_certificates();
	const char *own = node_pem_path();
	X509	   *cert = qdb_load_certificate(company ? qdb_tls_cert_file : own);
	EVP_PKEY   *key = cert != NULL ? qdb_load_key(company ? qdb_tls_key_file : own) : NULL;
	X509	   *ca = key != NULL ? qdb_load_certificate(ca_path()) : NULL;

	memset(c, 0, sizeof(*c));
	if (ca != NULL)
	{
		c->server = make_context(TLS_server_method(), cert, key, ca);
		c->server_strangers = make_context(TLS_server_method(), cert, key, ca);
		c->client = make_context(TLS_client_method(), cert, key, ca);
		c->loaded = c->server != NULL && c->server_strangers != NULL && c->client != NULL;
	}
	if (c->loaded)
		SSL_CTX_set_verify(c->server_strangers, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, admit_strangers);
	else
	{
		char		why[QDB_REASON_SIZE];

		if (ca == NULL)
			strlcpy(why, qdb_keys_error(), sizeof(why));
		else if (!company || qdb_check_external_ca_files(NULL, why))
			strlcpy(why, "certificate and key do not match", sizeof(why));
		snprintf(reason, sizeof(reason), "TLS is not available: %s", why);
		free_contexts(c);
	}
	ERR_clear_error();
	X509_free(cert);
	EVP_PKEY_free(key);
	X509_free(ca);
	return c->loaded;
}

/*
 * False: reason says why there is no TLS now.  Where new files cannot be used, a process
 * that has read those before goes on with them: a mistake in a file cuts nobody off at once.
 */
static bool
load_contexts(void)
{
	uint32		generation = qdb_shared != NULL ? pg_atomic_read_u32(&qdb_shared->key_generation) : own_generation;
	Contexts	fresh;

	if (contexts.loaded && contexts.generation == generation)
		return true;
	if (make_contexts(&fresh))
	{
		free_contexts(&contexts);
		contexts = fresh;
		contexts.generation = generation;
	}
	return contexts.loaded;
}

bool
qdb_tls_files_usable(const char **why)
{
	Contexts	fresh;
	bool		usable = make_contexts(&fresh);

	free_contexts(&fresh);
	*why = reason;
	return usable;
}

static SSL *
new_session(SSL_CTX *context, bool server, const char **why)
{
	SSL		   *ssl = SSL_new(context);

	if (ssl == NULL)
		*why = "could not start a TLS session";
	else if (server)
		SSL_set_accept_state(ssl);
	else
		SSL_set_connect_state(ssl);
	return ssl;
}

SSL *
qdb_tls_accept(bool strangers, const char **why)
{
	*why = reason;
	if (!load_contexts())
		return NULL;
	return new_session(strangers ? contexts.server_strangers : contexts.server, true, why);
}

SSL *
qdb_tls_connect(const char **why)
{
	*why = reason;
	if (!load_contexts())
		return NULL;
	return new_session(contexts.client, false, why);
}

/* Takes a reference, and returns one to a certificate with the same bytes. */
static X509 *
shared_certificate(X509 *cert)
{
	static X509 *seen[QDB_MAX_MEMBERS];
	static int	next = 0;

	for (int i = 0; i < lengthof(seen); i++)
	{
		if (seen[i] != NULL && X509_cmp(seen[i], cert) == 0 && X509_up_ref(seen[i]))
		{
			X509_free(cert);
			return seen[i];
		}
	}
	X509_free(seen[next]);
	seen[next] = X509_up_ref(cert) ? cert : NULL;
	next = (next + 1) % lengthof(seen);
	return cert;
}

/* A session keeps the chain that its peer has sent, which takes 5 kB for each certificate. */
static int
verify_shared(X509_STORE_CTX *context, void *arg)
{
	STACK_OF(X509) * chain = X509_STORE_CTX_get0_untrusted(context);

	for (int i = 0; i < sk_X509_num(chain); i++)
		sk_X509_set(chain, i, shared_certificate(sk_X509_value(chain, i)));
	X509_STORE_CTX_set_cert(context, sk_X509_value(chain, 0));
	return X509_verify_cert(context) == 1;
}

void
qdb_tls_share_certificates(SSL *ssl)
{
	SSL_CTX_set_cert_verify_callback(SSL_get_SSL_CTX(ssl), verify_shared, NULL);
}

/* The token was made an hour ago at most: clocks that differ say nothing more. */
static bool
allow_any_date(X509_STORE_CTX *check)
{
	X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
	return true;
}

/* Does the chain that the peer sent end in the certificate with this hash? */
static int
verify_by_hash(X509_STORE_CTX *context, void *arg)
{
	const uint8 *wanted = arg;

	STACK_OF(X509) * chain = X509_STORE_CTX_get0_untrusted(context);
	X509	   *leaf = X509_STORE_CTX_get0_cert(context);
	X509_STORE *store = X509_STORE_new();
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	int			ok = 0;

	for (int i = 0; store != NULL && check != NULL && i < sk_X509_num(chain); i++)
	{
		X509	   *cert = sk_X509_value(chain, i);
		uint8		hash[QDB_KEY_HASH_SIZE];

		if (!qdb_hash_certificate(cert, hash) || !qdb_same_bytes(hash, wanted, sizeof(hash)))
			continue;
		ok = X509_STORE_add_cert(store, cert) && X509_STORE_CTX_init(check, store, leaf, chain) &&
			allow_any_date(check) &&
			X509_STORE_CTX_set_purpose(check, X509_PURPOSE_SSL_SERVER) &&
			X509_verify_cert(check) == 1;
		break;
	}
	X509_STORE_CTX_free(check);
	X509_STORE_free(store);
	if (!ok)
		X509_STORE_CTX_set_error(context, X509_V_ERR_CERT_UNTRUSTED);
	return ok;
}

bool
qdb_tls_trust_hash(SSL_CTX *context, const uint8 *ca_hash)
{
	SSL_CTX_set_cert_verify_callback(context, verify_by_hash, (void *) ca_hash);
	return true;
}

/* ca_hash must stay until the handshake is over. */
SSL *
qdb_tls_join(EVP_PKEY *key, const uint8 *ca_hash, const char **why)
{
	SSL_CTX    *context;
	X509	   *cert;
	SSL		   *ssl = NULL;

	if (qdb_company_certificates())
		return qdb_tls_connect(why);
	*why = "could not initialize TLS";
	context = new_context(TLS_client_method());
	cert = qdb_make_stranger(key);
	if (context != NULL && cert != NULL && SSL_CTX_use_certificate(context, cert) == 1 &&
		SSL_CTX_use_PrivateKey(context, key) == 1 && qdb_tls_trust_hash(context, ca_hash))
		ssl = new_session(context, false, why);
	X509_free(cert);
	SSL_CTX_free(context);
	ERR_clear_error();
	return ssl;
}

bool
qdb_tls_read_peer(SSL *ssl, QdbPeerCert *peer)
{
	EVP_PKEY   *key;

	memset(peer, 0, sizeof(*peer));
	peer->cert = SSL_get1_peer_certificate(ssl);
	if (peer->cert == NULL)
		return false;
	(void) qdb_read_cert_name(peer->cert, &peer->name);
	key = X509_get0_pubkey(peer->cert);
	/* admit_strangers let it in, so nobody has signed it. */
	peer->stranger = SSL_is_server(ssl) && qdb_is_stranger(peer->cert) && peer->name.cluster_id[0] == '\0';
	return key != NULL && qdb_hash_key(key, peer->key_hash);
}

static const char *
judge_company(const QdbPeerCert *cert, const QdbMember *member, const char *name)
{
	/*
	 * The authority is not ours alone: the name has to be the member's.  A
	 * wildcard is anybody's, a web server's too.
	 */
	if (X509_check_host(cert->cert, name, 0, X509_CHECK_FLAG_NO_WILDCARDS, NULL) == 1 ||
		strcmp(cert->name.name, name) == 0)
		return member == NULL || strcmp(member->name, name) == 0 ? NULL : "the peer identifies itself as a different member";
	return "the peer's certificate does not match its node name";
}

bool
qdb_certificate_names(X509 *cert, const char *node)
{
	QdbPeerCert peer = {.cert = cert};

	(void) qdb_read_cert_name(cert, &peer.name);
	return judge_company(&peer, NULL, node) == NULL;
}

/* Keys of members that this node's own Raft log names, and perhaps not yet its state. */
static struct
{
	uint64		member;
	uint8		key_hash[QDB_KEY_HASH_SIZE];
}			named[QDB_MAX_MEMBERS];

void
qdb_tls_expect(const QdbMember *member)
{
	int			i = 0;

	while (i < QDB_MAX_MEMBERS - 1 && named[i].member != 0 && named[i].member != member->id)
		i++;
	named[i].member = member->id;
	memcpy(named[i].key_hash, member->key_hash, sizeof(named[i].key_hash));
}

/* Also where nobody is known yet: a member that has just joined, whose log is still to come. */
static bool
is_expected(const QdbState *state, const QdbPeerCert *cert, uint64 id)
{
	if (state->nmembers == 0 && named[0].member == 0)
		return true;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (named[i].member == id && memcmp(named[i].key_hash, cert->key_hash, sizeof(cert->key_hash)) == 0)
			return true;
	}
	return false;
}

/*
 * The dates of members' certificates are not looked at where the key is known: the state
 * strikes a removed member's key off at once, while a clock that was wrong for an hour
 * would keep whole clusters apart.  They count where nothing but the authority's word speaks for
 * a key, which then could be that of a member removed long ago.
 */
const char *
qdb_judge_certificate(const QdbState *state, const QdbPeerCert *cert, const char *cluster_id,
					  uint64 id, uint64 incarnation, const char *name)
{
	static const uint8 none[QDB_KEY_HASH_SIZE] = {0};
	const QdbMember *member = qdb_member_by_id(state, id);

	if (qdb_plaintext())
		return NULL;
	if (cert == NULL)
		return "the connection is not encrypted";
	if (cert->stranger)
		return "the peer has no certificate issued by this cluster";
	if (id == 0 || qdb_member_was_removed(state, id))
		return "the node was removed from the cluster";
	if (qdb_company_certificates())
		return judge_company(cert, member, name);
	if (strcmp(cert->name.cluster_id, cluster_id) != 0)
		return "the peer's certificate belongs to a different cluster";
	if (cert->name.member != id)
		return "the peer's certificate belongs to a different member";
	/* Our log may be behind: then the authority's word has to do. */
	if (member == NULL || cert->name.rotation > state->key_rotation)
		return X509_cmp_current_time(X509_get0_notAfter(cert->cert)) < 0 && !is_expected(state, cert, id) ?
			"the peer's certificate has expired according to this server's clock, and its key is not known to this node" : NULL;
	if (memcmp(member->key_hash, none, sizeof(none)) == 0 ||
		(memcmp(cert->key_hash, member->key_hash, sizeof(none)) != 0 &&
		 memcmp(cert->key_hash, member->previous_key_hash, sizeof(none)) != 0))
		return "the peer's key does not match the key registered for that member";
	if (cert->name.incarnation != incarnation && member->incarnation != incarnation)
		return "the peer's certificate was issued for a different data directory of that member";
	return NULL;
}

const char *
qdb_judge_member(const QdbPeerCert *cert, const char *cluster_id, uint64 id)
{
	const QdbMember *member;
	const char *why = "the node is no longer a cluster member";

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	member = qdb_member_by_id(&qdb_shared->state, id);
	if (member != NULL)
		why = qdb_judge_certificate(&qdb_shared->state, cert, cluster_id, id, member->incarnation, member->name);
	LWLockRelease(qdb_shared->state_lock);
	return why;
}
