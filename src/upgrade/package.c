/*-------------------------------------------------------------------------
 *
 * package.c
 *		Fetch the new catalogs of a major upgrade from the last primary.
 *
 * The program quantadb verifies the checksum of what arrives.
 *
 * Process: the backend that serves that program.
 *
 *-------------------------------------------------------------------------
 */
#include "resync/fetch.h"

#include <fcntl.h>
#include <unistd.h>

#include "core/upgrade/upgrade_files.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "storage/fd.h"

#define PARTIAL		QDB_UPGRADE_PACKAGE ".partial"
#define WINDOW		32			/* requests that are sent ahead */

PG_FUNCTION_INFO_V1(qdb_sql_upgrade_fetch);

typedef struct Download
{
	int			fd;
	bool		complete;
} Download;

static bool
take_chunk(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	Download   *download = arg;

	if (answer->status != QDB_TRANSFER_OK)
		return qdb_fetch_fail(fetch, "the file does not exist");
	download->complete |= answer->length < request->length;
	errno = ENOSPC;
	return pg_pwrite(download->fd, answer->data, answer->length, request->offset) == answer->length ||
		qdb_fetch_fail(fetch, "could not write file \"%s\": %m", PARTIAL);
}

static bool
download_all(QdbFetch *fetch, Download *download)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_FILE,.length = QDB_TRANSFER_CHUNK};

	while (!download->complete)
	{
		for (int i = 0; i < WINDOW; i++, request.offset += request.length)
		{
			if (!qdb_fetch_ask(fetch, &request, take_chunk, download))
				return false;
		}
		if (!qdb_fetch_finish(fetch))
			return false;
	}
	return true;
}

static QdbFetch *
connect_to_source(void)
{
	const QdbState *state = qdb_copy_state();
	const QdbMember *source = qdb_member_by_id(state, state->upgrade.source);
	const QdbIdentity *self = &qdb_shared->identity;
	QdbFilesHello hello = {.version = QDB_TRANSFER_VERSION,.purpose = QDB_FILES_UPGRADE,.member = self->member,
	.incarnation = self->incarnation,.boot = self->boot,.epoch = state->upgrade.number};
	QdbFilesWelcome welcome;
	char		why[QDB_REASON_SIZE] = "";
	QdbFetch   *fetch;
	bool		retry;

	if (state->upgrade.phase != QDB_UPGRADE_FROZEN || source == NULL || source->id == self->member)
		ereport(ERROR, (errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE), errmsg("there are no new catalogs to fetch")));
	strlcpy(hello.cluster_id, self->cluster_id, sizeof(hello.cluster_id));
	fetch = qdb_fetch_open(source->id, source->host, source->replication_port, &hello, &welcome, why, &retry);
	if (fetch == NULL)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE), errmsg("could not fetch the new catalogs: %s", why)));
	return fetch;
}

Datum
qdb_sql_upgrade_fetch(PG_FUNCTION_ARGS)
{
	Download	download = {0};
	QdbFetch   *fetch;

	if (!superuser() || qdb_shared == NULL || !qdb_shared->member)
		ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE), errmsg("must be superuser on a cluster member to fetch the new catalogs")));
	fetch = connect_to_source();
	PG_TRY();
	{
		download.fd = OpenTransientFile(PARTIAL, O_WRONLY | O_CREAT | O_TRUNC | PG_BINARY);
		if (download.fd < 0)
			ereport(ERROR, (errcode_for_file_access(), errmsg("could not create file \"%s\": %m", PARTIAL)));
		if (!download_all(fetch, &download))
			ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE), errmsg("could not fetch the new catalogs: %s", qdb_fetch_error(fetch))));
	}
	PG_FINALLY();
	{
		qdb_fetch_close(fetch);
	}
	PG_END_TRY();
	CloseTransientFile(download.fd);
	(void) durable_rename(PARTIAL, QDB_UPGRADE_PACKAGE, ERROR);
	PG_RETURN_VOID();
}
