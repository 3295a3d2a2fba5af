/*-------------------------------------------------------------------------
 *
 * passphrase.c
 *		The passphrase of the private keys.
 *
 * The postmaster runs quantadb.key_passphrase_command once.  Its children
 * inherit the result, so a certificate renewal or a new walreceiver does not
 * run the command again.
 *
 *-------------------------------------------------------------------------
 */
#include "net/keys.h"

#include <openssl/pem.h>

/* The longest passphrase that OpenSSL accepts. */
#define PASSPHRASE_SIZE		PEM_BUFSIZE

/* Release 0.1.0 truncated passphrases to this length. */
#define OLD_LENGTH			255

static char passphrase[PASSPHRASE_SIZE];

static void
refuse(const char *why)
{
	ereport(FATAL,
			(errcode(ERRCODE_CONFIG_FILE_ERROR),
			 errmsg("could not get a passphrase from quantadb.key_passphrase_command"),
			 errdetail("%s", why),
			 errhint("The command must print one line of 1 to %d characters and exit with status 0.", PASSPHRASE_SIZE - 1)));
}

void
qdb_read_passphrase(void)
{
	char		line[PASSPHRASE_SIZE + 2] = "";
	FILE	   *pipe;
	size_t		length;
	int			status;

	if (qdb_key_passphrase_command == NULL || qdb_key_passphrase_command[0] == '\0')
		return;
	pipe = popen(qdb_key_passphrase_command, "r");
	if (pipe == NULL)
		refuse("The command could not be started.");
	if (fgets(line, sizeof(line), pipe) == NULL)
		line[0] = '\0';
	status = pclose(pipe);
	length = strcspn(line, "\r\n");
	line[length] = '\0';
	if (length >= PASSPHRASE_SIZE)
		refuse("The first line of the command's output is too long.");
	if (status != 0)
		refuse("The command failed.");
	if (length == 0)
		refuse("The first line of the command's output is empty. The command may depend on a variable that is not set in the server's environment.");
	strlcpy(passphrase, line, sizeof(passphrase));
	explicit_bzero(line, sizeof(line));
}

const char *
qdb_passphrase(void)
{
	return passphrase[0] != '\0' ? passphrase : NULL;
}

static int
give(char *buf, int size, size_t most)
{
	size_t		length = Min(strlen(passphrase), most);

	if (length == 0 || length > (size_t) size)
		return -1;
	memcpy(buf, passphrase, length);
	return (int) length;
}

int
qdb_give_passphrase(char *buf, int size, int writing, void *arg)
{
	return give(buf, size, PASSPHRASE_SIZE);
}

static int
give_old_passphrase(char *buf, int size, int writing, void *arg)
{
	return give(buf, size, OLD_LENGTH);
}

EVP_PKEY *
qdb_read_key(BIO *bio)
{
	EVP_PKEY   *key = PEM_read_bio_PrivateKey(bio, NULL, qdb_give_passphrase, NULL);

	if (key == NULL && strlen(passphrase) > OLD_LENGTH && BIO_reset(bio) == 1)
		key = PEM_read_bio_PrivateKey(bio, NULL, give_old_passphrase, NULL);
	return key;
}
