/*-------------------------------------------------------------------------
 *
 * successor.c
 *		Record durably that this node moves to a successor cluster, and move a
 *		node that is not the founder.
 *
 * The move replaces the certificates, the Raft log and the identity, which
 * cannot be done in one step.  The file "succession" is therefore written
 * first.  From then on the node never takes part in the former cluster again:
 * a coordinator that starts with the former identity repeats the move (I18).
 * Afterwards the file lists the former members that still need the notice.
 *
 * The former cluster knows this node by its key.  A copy of that key is kept
 * for as long as the file, because the successor may replace the key.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <openssl/err.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file_perm.h"
#include "storage/ipc.h"

#include "base/datadir/file.h"
#include "cluster/election/election.h"
#include "region/steps.h"

#define SUCCESSION_FILE		QDB_DIR "/succession"

static QdbSuccession stored;
static bool is_stored = false;

bool
qdb_uses_own_ca(void)
{
	return !qdb_plaintext() && !qdb_company_certificates();
}

QdbSuccession *
qdb_own_succession(void)
{
	return is_stored ? &stored : NULL;
}

bool
qdb_store_succession(void)
{
	uint32		length = QDB_SUCCESSION_MAX_BYTES;
	uint8	   *buf = palloc(length);

	return qdb_succession_encode(&stored, buf, &length) && qdb_write_file(SUCCESSION_FILE, buf, length);
}

void
qdb_end_succession(void)
{
	is_stored = false;
	qdb_discard_file(SUCCESSION_FILE);
	qdb_discard_file(QDB_FORMER_KEY);
}

static bool
keep_former_key(QdbSuccession *succession)
{
	EVP_PKEY   *key = qdb_load_key(QDB_NODE_PEM);
	bool		ok = key != NULL && qdb_authority_hash(succession->former_ca_hash) && qdb_store_key(QDB_FORMER_KEY, key);

	EVP_PKEY_free(key);
	return ok;
}

bool
qdb_begin_succession(QdbSuccession *succession, const QdbState *former, char *why)
{
	qdb_list_former_members(succession, former, qdb_member_by_id(former, qdb_co.self.member));
	if (qdb_uses_own_ca() && !keep_former_key(succession))
	{
		snprintf(why, QDB_REASON_SIZE, "could not copy this node's key: %s", qdb_keys_error());
		return false;
	}
	stored = *succession;
	is_stored = qdb_store_succession();
	if (is_stored)
		return true;
	qdb_end_succession();
	snprintf(why, QDB_REASON_SIZE, "could not write file \"%s\"", SUCCESSION_FILE);
	return false;
}

static void
load_succession(void)
{
	uint8	   *buf = palloc(QDB_SUCCESSION_MAX_BYTES);
	ssize_t		length = qdb_read_file(SUCCESSION_FILE, buf, QDB_SUCCESSION_MAX_BYTES);

	if (length < 0 && errno == ENOENT)
		return;
	if (length < 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[cluster] could not read file \"%s\": %m", SUCCESSION_FILE)));
	if (!qdb_succession_decode(buf, (uint32) length, &stored))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] file \"%s\" is damaged", SUCCESSION_FILE),
				 errhint("Make sure that the members of the former cluster are stopped, and remove the file.")));
	is_stored = true;
	pfree(buf);
}

/* Check the certificates of a notice against this node's key, and optionally install them. */
bool
qdb_take_successor_certificates(const QdbNotice *notice, bool install)
{
	EVP_PKEY   *key;
	X509	   *cert;
	X509	   *ca;
	bool		ok;

	if (!qdb_uses_own_ca())
		return true;
	key = qdb_load_key(QDB_NODE_PEM);
	cert = qdb_certificate_from_pem(notice->cert, strlen(notice->cert));
	ca = qdb_certificate_from_pem(notice->ca, strlen(notice->ca));
	ok = key != NULL && cert != NULL && ca != NULL && X509_check_private_key(cert, key) == 1 &&
		X509_verify(cert, X509_get0_pubkey(ca)) == 1;
	if (ok && install)
		ok = (unlink(QDB_CA_KEY) == 0 || errno == ENOENT) && qdb_store_certificate(QDB_CA_CERT, ca) && qdb_store_node(key, cert);
	ERR_clear_error();
	EVP_PKEY_free(key);
	X509_free(cert);
	X509_free(ca);
	return ok;
}

/*
 * Like a server that joins, the node starts with an empty Raft log and has no
 * vote until it has caught up, so its promise no longer matters (I11).
 */
static bool
replace_files(char *why)
{
	qdb_remove_directory(QDB_RAFT_DIR);
	if (!qdb_take_successor_certificates(&stored.notice, true))
		snprintf(why, QDB_REASON_SIZE, "could not store the certificates: %s", qdb_keys_error());
	else if (mkdir(QDB_RAFT_DIR, pg_dir_create_mode) != 0)
		snprintf(why, QDB_REASON_SIZE, "could not create directory \"%s\": %m", QDB_RAFT_DIR);
	else if (!qdb_promise_reset())
		strlcpy(why, "could not reset the election epoch on disk", QDB_REASON_SIZE);
	else
		return qdb_raft_prepare(QDB_RAFT_DIR, qdb_co.self.member, why, QDB_REASON_SIZE);
	return false;
}

void
qdb_move_to_successor(void)
{
	char		why[QDB_REASON_SIZE] = "";

	qdb_fence_seat();
	qdb_clear_target();
	qdb_mesh_stop();
	qdb_close_raft();
	if (!replace_files(why))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("[cluster] could not move to the new cluster %s: %s", stored.notice.cluster_id, why),
				 errhint("Correct the problem. The node keeps trying.")));
	qdb_effects.slots_keep(NULL);
	strlcpy(qdb_co.self.cluster_id, stored.notice.cluster_id, sizeof(qdb_co.self.cluster_id));
	qdb_identity_store(&qdb_co.self);
	qdb_effects.demote("this node has moved to the new cluster of its region");
	proc_exit(1);
}

void
qdb_resume_succession(void)
{
	load_succession();
	if (!is_stored)
		return;
	if (stored.notice.issuer != qdb_co.self.member || stored.notice.incarnation != qdb_co.self.incarnation)
		qdb_end_succession();	/* the node has joined again since then */
	else if (strcmp(stored.notice.cluster_id, qdb_co.self.cluster_id) == 0)
		qdb_effects.slots_keep(stored.notice.former_id);
	else if (strcmp(stored.notice.former_id, qdb_co.self.cluster_id) != 0)
		qdb_end_succession();	/* or has recovered alone */
	else if (!stored.founder)
		qdb_move_to_successor();
}
