/*-------------------------------------------------------------------------
 *
 * key_copies.c
 *		Second copies of the built-in CA's files and of this node's key.
 *
 * Without these files a node cannot ask the others for anything.  PEM has no checksum,
 * so if a file differs from its copy, the signatures decide which one is damaged.  If
 * both are valid, the file wins: an operator or an earlier release may have replaced it.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "net/keys.h"

#include <openssl/err.h>

#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "net/tls.h"

typedef struct Pem
{
	ssize_t		length;			/* -1: missing or unreadable */
	char		text[4 * QDB_PEM_MAX];
} Pem;

/* Returns -1 for damaged contents, and otherwise a number that is higher for a later key. */
typedef int64 (*Judge) (const Pem *pem);

static bool
has_key_of(const Pem *pem, X509 *cert)
{
	EVP_PKEY   *key = qdb_key_from_pem(pem->text, pem->length);
	EVP_PKEY_CTX *context = key != NULL ? EVP_PKEY_CTX_new(key, NULL) : NULL;
	bool		ok = context != NULL && EVP_PKEY_check(context) == 1 && X509_check_private_key(cert, key) == 1;

	EVP_PKEY_CTX_free(context);
	EVP_PKEY_free(key);
	return ok;
}

static bool
is_signed_by(X509 *cert, X509 *ca)
{
	return cert != NULL && ca != NULL && X509_get0_pubkey(ca) != NULL && X509_verify(cert, X509_get0_pubkey(ca)) == 1;
}

static int64
judge_ca_certificate(const Pem *pem)
{
	X509	   *ca = qdb_certificate_from_pem(pem->text, pem->length);
	bool		ok = is_signed_by(ca, ca);

	X509_free(ca);
	return ok ? 0 : -1;
}

static int64
judge_ca_key(const Pem *pem)
{
	X509	   *ca = qdb_load_certificate(QDB_CA_CERT);
	bool		ok = ca != NULL && has_key_of(pem, ca);

	X509_free(ca);
	return ok ? 0 : -1;
}

static int64
judge_node(const Pem *pem)
{
	X509	   *ca = qdb_load_certificate(QDB_CA_CERT);
	X509	   *cert = qdb_certificate_from_pem(pem->text, pem->length);
	QdbCertName name;
	bool		ok = is_signed_by(cert, ca) && has_key_of(pem, cert) && qdb_read_cert_name(cert, &name);

	X509_free(cert);
	X509_free(ca);
	return ok ? (int64) name.rotation : -1;
}

/* Failures to write are logged, and the next call tries again. */
static void
scrub_file(const char *path, const char *copy_path, Judge judge)
{
	static Pem	file;
	static Pem	copy;
	bool		restored = false;

	file.length = qdb_read_file(path, file.text, sizeof(file.text));
	copy.length = qdb_read_file(copy_path, copy.text, sizeof(copy.text));
	if (file.length != copy.length || (file.length > 0 && memcmp(file.text, copy.text, file.length) != 0))
	{
		int64		rank = file.length > 0 ? judge(&file) : -1;

		if (copy.length > 0 && judge(&copy) > rank)
			restored = qdb_write_file(path, copy.text, copy.length);
		else if (rank >= 0)
			(void) qdb_write_file(copy_path, file.text, file.length);
		ERR_clear_error();
	}
	explicit_bzero(&file, sizeof(file));
	explicit_bzero(&copy, sizeof(copy));
	if (restored)
	{
		qdb_damage_found(QDB_DAMAGE_FILE, path);
		qdb_damage_repaired(QDB_DAMAGE_FILE, path);
		qdb_keys_changed();
	}
}

void
qdb_keys_scrub(void)
{
	/* The other two are judged by this one. */
	scrub_file(QDB_CA_CERT, QDB_CA_CERT QDB_KEY_COPY, judge_ca_certificate);
	scrub_file(QDB_CA_KEY, QDB_CA_KEY QDB_KEY_COPY, judge_ca_key);
	scrub_file(QDB_NODE_PEM, QDB_NODE_PEM QDB_KEY_COPY, judge_node);
}
