/*-------------------------------------------------------------------------
 *
 * standby.c
 *		Choose the standby from which a backup reads, or which verifies one.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backup/backup.h"
#include "cluster/internal.h"

bool
qdb_standby_streams(uint64 member)
{
	const QdbPeer *peer = qdb_mesh_peer(member);

	return qdb_peer_connected(peer) && peer->level != 0 && strcmp(peer->state, "replica") == 0;
}

const QdbMember *
qdb_choose_backup_standby(bool (*is_fit) (uint64 member), uint64 failed)
{
	const QdbMember *self = qdb_self_member();
	const QdbMember *standbys[QDB_MAX_MEMBERS];
	int			n = 0;
	int			chosen;

	for (uint32 i = 0; self != NULL && i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];

		if (member->id != self->id && is_fit(member->id))
			standbys[n++] = member;
	}
	chosen = n > 0 ? qdb_choose_verifier(standbys, n, self->region, failed) : -1;
	return chosen >= 0 ? standbys[chosen] : NULL;
}
