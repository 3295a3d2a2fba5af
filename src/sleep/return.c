/*-------------------------------------------------------------------------
 *
 * return.c
 *		Skip the waits that an orderly stop of the whole cluster makes needless.
 *
 * Raft's timer protects a leader that may exist, and there is none after a stop of the whole cluster.
 * If there is one after all, its followers refuse the pre-vote.  Waiting for every member lets the last
 * primary win, which alone has the shutdown checkpoint.  If one stays away, the timer runs as usual.
 *
 * A voter also waits for the lease that it may have granted before its restart (I9).  The file says if
 * there was none.  That counts only in the next boot, and only for the process that removes the file.
 *
 * Process: coordinator of a data member.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <unistd.h>

#include "storage/fd.h"
#include "storage/ipc.h"

#include "base/datadir/file.h"
#include "cluster/election/election.h"
#include "core/election/lease_record.h"
#include "core/rules.h"
#include "core/wire/text_checksum.h"
#include "sleep/sleep.h"

/* It counts the other members, because the replicated state is not known before there is a leader. */
#define SLEPT_PATH		QDB_DIR "/slept"
#define SLEPT_FORMAT	"format=2\npeers=%u\nmember=%llu\nincarnation=%llu\nboot=%llu\nleases_over=%d\n"
#define SLEPT_BYTES		256

static uint32 awaited_peers = 0;

/* The coordinator takes no turn after this, and so grants no lease. */
static void
note_sleep(int code, Datum arg)
{
	char		text[SLEPT_BYTES];

	if (!qdb_is_sealed() || !qdb_server_is_stopping())
		return;
	snprintf(text, sizeof(text), SLEPT_FORMAT, qdb_co.state->nmembers - 1, (unsigned long long) qdb_co.self.member,
			 (unsigned long long) qdb_co.self.incarnation, (unsigned long long) qdb_co.self.boot,
			 qdb_granted_leases_are_over() ? 1 : 0);
	qdb_append_checksum(text, sizeof(text));
	if (!qdb_replace_file(SLEPT_PATH, text, strlen(text)))
		ereport(LOG, (errcode_for_file_access(), errmsg("[cluster] could not write file \"%s\": %m", SLEPT_PATH)));
}

/* A record that outlived this would hide the leases of this process from the next one. */
static void
remove_record(void)
{
	if (unlink(SLEPT_PATH) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("[cluster] could not remove file \"%s\": %m", SLEPT_PATH),
						errhint("Remove the file. The node takes no part in the cluster until then.")));
	fsync_fname(QDB_DIR, true);
}

void
qdb_sleep_return_begin(void)
{
	const QdbBoot self = {qdb_co.self.member, qdb_co.self.incarnation, qdb_co.self.boot};
	QdbLeaseRecord record;
	uint32		peers;
	unsigned long long member;
	unsigned long long incarnation;
	unsigned long long boot;
	int			leases_over;
	int			fields;

	fields = qdb_scan_file(SLEPT_PATH, true, SLEPT_FORMAT, &peers, &member, &incarnation, &boot, &leases_over);
	if (fields < 0 && errno == ENOENT)
		return;
	if (QDB_KEEPS(QDB_RULE_RECORD_ONCE, true))
		remove_record();
	if (fields != 5)
		return;
	record = (QdbLeaseRecord) {.writer = {member, incarnation, boot},.leases_over = leases_over == 1};
	if (qdb_lease_record_is_current(&record, &self))
		awaited_peers = peers;
	if (qdb_may_skip_lease_wait(&record, &self))
		qdb_inherit_no_lease();
}

void
qdb_sleep_return_tick(void)
{
	static bool registered = false;
	uint32		connected = 0;
	int			rank = 0;

	if (!registered)
		before_shmem_exit(note_sleep, 0);
	registered = true;
	if (awaited_peers == 0)
		return;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member == 0 || !qdb_peer_connected(peer))
			continue;
		connected++;
		rank += peer->member < qdb_co.self.member;
	}
	if (connected < awaited_peers && qdb_raft_leader(qdb_co.raft) == 0)
		return;
	qdb_raft_leader_missing(qdb_co.raft, rank);
	awaited_peers = 0;
}
