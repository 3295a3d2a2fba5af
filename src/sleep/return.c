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

#include "storage/ipc.h"

#include "base/datadir/file.h"
#include "cluster/election/election.h"
#include "sleep/sleep.h"

/* It counts the other members, because the replicated state is not known before there is a leader. */
#define SLEPT_PATH		QDB_DIR "/slept"
#define SLEPT_FORMAT	"format=1\npeers=%u\nboot=%llu\nleases_over=%d\n"

static uint32 awaited_peers = 0;

static void
note_sleep(int code, Datum arg)
{
	char		text[128];

	if (!qdb_is_sealed() || !qdb_server_is_stopping())
		return;
	snprintf(text, sizeof(text), SLEPT_FORMAT, qdb_co.state->nmembers - 1,
			 (unsigned long long) qdb_co.self.boot, qdb_granted_leases_are_over() ? 1 : 0);
	if (!qdb_replace_file(SLEPT_PATH, text, strlen(text)))
		ereport(LOG, (errcode_for_file_access(), errmsg("[cluster] could not write file \"%s\": %m", SLEPT_PATH)));
}

void
qdb_sleep_return_begin(void)
{
	char	   *text = qdb_read_whole_file(SLEPT_PATH, NULL);
	unsigned long long boot;
	uint32		peers;
	int			leases_over;

	if (text == NULL)
		return;
	if (unlink(SLEPT_PATH) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("[cluster] could not remove file \"%s\": %m", SLEPT_PATH)));
	else if (sscanf(text, SLEPT_FORMAT, &peers, &boot, &leases_over) == 3 && boot + 1 == qdb_co.self.boot)
	{
		awaited_peers = peers;
		if (leases_over == 1)
			qdb_inherit_no_lease();
	}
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
