/*-------------------------------------------------------------------------
 *
 * verified.c
 *		Store this node's results of quantadb.backup_verify_command.
 *
 * The coordinator writes the file, and the HTTP worker reads it for metrics.
 * It names the cluster, because a recovered cluster has a new repository.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/base.h"
#include "backup/backup.h"
#include "base/datadir/file.h"

#define VERIFIED_PATH	QDB_DIR "/verified"
#define TIMES			"format=1\nsuccess=%lld\nfailure=%lld\n"

QdbVerified
qdb_load_verified(void)
{
	QdbVerified verified = {0};
	char		text[256] = "";
	long long	success;
	long long	failure;
	char		cluster[64];

	if (qdb_read_file(VERIFIED_PATH, text, sizeof(text) - 1) > 0 &&
		sscanf(text, TIMES "cluster=%63s", &success, &failure, cluster) == 3 &&
		strcmp(cluster, qdb_shared->identity.cluster_id) == 0)
		verified = (QdbVerified) {success, failure};
	return verified;
}

bool
qdb_store_verified(const QdbVerified *verified)
{
	const char *text = psprintf(TIMES "cluster=%s\n", (long long) verified->success_us, (long long) verified->failure_us,
								qdb_shared->identity.cluster_id);

	return qdb_write_file(VERIFIED_PATH, text, strlen(text));
}
