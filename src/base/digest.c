/*-------------------------------------------------------------------------
 *
 * digest.c
 *		Page digests, which two nodes compare to find the pages that differ.
 *
 * The digest is GMAC with a random key chosen by the requesting node.  Users
 * control the contents of pages but do not know the key, so two different
 * pages get the same 128 bits with a probability below 2^-118.  GMAC is
 * several times faster than SHA-256.  The digests travel on the same
 * connection as their key, so a fixed nonce reveals nothing.
 *
 * The whole page is digested, not only its LSN, because a hint bit set for a
 * discarded commit would make an aborted row visible.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <openssl/evp.h>
#include <unistd.h>

#include "storage/bufpage.h"

#include "base/digest.h"

#define READ_PAGES		8		/* few enough to stay in the CPU cache */

static bool
digest_page(EVP_CIPHER_CTX * mac, const char *page, uint8 *digest)
{
	static const uint8 nonce[12];
	int			length;

	return EVP_EncryptInit_ex(mac, NULL, NULL, NULL, nonce) &&
		EVP_EncryptUpdate(mac, NULL, &length, (const uint8 *) page, BLCKSZ) &&
		EVP_EncryptFinal_ex(mac, digest, &length) &&
		EVP_CIPHER_CTX_ctrl(mac, EVP_CTRL_GCM_GET_TAG, QDB_DIGEST_SIZE, digest) > 0;
}

static int
digest_range(EVP_CIPHER_CTX * mac, int fd, const QdbTransferRequest *request, uint8 *digests)
{
	PGAlignedBlock pages[READ_PAGES];
	uint32		done = 0;

	while (done < request->nblocks)
	{
		ssize_t		n = pg_pread(fd, pages, (size_t) Min(READ_PAGES, request->nblocks - done) * BLCKSZ,
								 (off_t) request->offset + (off_t) done * BLCKSZ);

		/* A read that reaches a bad sector is short, and only the next one fails. */
		if (n > 0 && n < BLCKSZ)
			n = pg_pread(fd, pages, 1, (off_t) request->offset + (off_t) done * BLCKSZ + n);
		if (n < BLCKSZ)
			return n < 0 ? -1 : (int) done;
		for (int i = 0; i < n / BLCKSZ; i++, done++)
		{
			if (request->flag)
				((PageHeader) pages[i].data)->pd_checksum = 0;
			errno = EIO;
			if (!digest_page(mac, pages[i].data, digests + (size_t) done * QDB_DIGEST_SIZE))
				return -1;
		}
	}
	return done;
}

int
qdb_digest_pages(int fd, const QdbTransferRequest *request, uint8 *digests)
{
	static EVP_CIPHER_CTX * mac = NULL;

	if ((mac == NULL && (mac = EVP_CIPHER_CTX_new()) == NULL) ||
		!EVP_EncryptInit_ex(mac, EVP_aes_128_gcm(), NULL, (const uint8 *) request->key, NULL))
	{
		errno = ENOMEM;
		return -1;
	}
	return digest_range(mac, fd, request, digests);
}
