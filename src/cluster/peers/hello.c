/*-------------------------------------------------------------------------
 *
 * hello.c
 *		The first frame on a connection between members.
 *
 * Either side says who it is, by id, incarnation and boot, and is compared with its
 * certificate, the replicated state, and what was seen of it before (I16).  Who was removed is told
 * so in place of the answer.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/peers/hello.h"
#include "cluster/internal.h"
#include "core/state/level.h"

#define REPLACED_US		INT64CONST(5000000)

bool
qdb_send_hello(QdbChannel *channel)
{
	QdbHello	hello = {.member = qdb_co.self.member,.incarnation = qdb_co.self.incarnation,
		.boot = qdb_co.self.boot,.system_identifier = qdb_co.self.system_identifier,
	.raft_port = (uint16) qdb_raft_port};
	uint8		buf[QDB_PEER_MAX_BYTES];
	uint32		length = sizeof(buf);

	strlcpy(hello.cluster_id, qdb_co.self.cluster_id, sizeof(hello.cluster_id));
	strlcpy(hello.name, qdb_co.self.name, sizeof(hello.name));
	strlcpy(hello.host, qdb_advertise_host, sizeof(hello.host));
	return qdb_peer_hello_encode(&hello, buf, &length) && qdb_channel_send(channel, QDB_FRAME_HELLO, buf, length);
}

bool
qdb_read_hello(const QdbFrame *frame, QdbHello *hello)
{
	return qdb_peer_hello_decode(frame->payload, frame->length, hello);
}

/*
 * A disk that was reverted to a snapshot counts its boots from there.  It is let in if it answers at the
 * address of the later instance, and only while the cluster has both leaders without it (I16, I31).
 */
static bool
replaces_later_boot(const QdbHello *hello, const QdbChannel *channel, const QdbPeer *peer)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	uint64		leader = qdb_co.raft != NULL ? qdb_raft_leader(qdb_co.raft) : 0;

	return channel == peer->out && qdb_co.now_us - peer->heard_us > REPLACED_US &&
		leader != 0 && leader != hello->member &&
		grant != NULL && grant->opened && grant->holder != hello->member;
}

/*
 * Is this the member it says it is?  NULL: yes.  A restored or copied directory has
 * another incarnation; a boot below one already seen is a leftover (I16).
 */
const char *
qdb_judge_hello(const QdbHello *hello, const QdbChannel *channel)
{
	const QdbMember *member = qdb_member_by_id(qdb_co.state, hello->member);
	const QdbPeer *peer = qdb_mesh_peer(hello->member);
	const char *why;

	if (strcmp(hello->cluster_id, qdb_co.self.cluster_id) != 0)
		return "the node belongs to another cluster";
	why = qdb_judge_certificate(qdb_co.state, qdb_channel_peer(channel), qdb_co.self.cluster_id,
								hello->member, hello->incarnation, hello->name);
	if (why != NULL)
		return why;
	if (hello->system_identifier != qdb_co.self.system_identifier)
		return "the node has a different database system identifier";
	if (hello->member == 0 || hello->member == qdb_co.self.member)
		return "the node sent an invalid member ID";
	if (qdb_member_was_removed(qdb_co.state, hello->member))
		return "the node was removed from the cluster";
	if (member != NULL && member->incarnation != hello->incarnation)
		return "the node's data directory is not the one registered for this member";
	if (peer != NULL && peer->boot != 0 &&
		(peer->incarnation != hello->incarnation ? member == NULL :
		 hello->boot < peer->boot && !replaces_later_boot(hello, channel, peer)))
		return "a more recently started instance of this node has already connected";

	/* HELLO has no level, so a boot is refused only after its first heartbeat. */
	return peer != NULL && peer->boot == hello->boot ? qdb_why_too_old(qdb_co.state, peer->level) : NULL;
}

bool
qdb_send_removed(QdbChannel *channel, const QdbHello *hello)
{
	QdbRemoved	removed = {.member = hello->member,.incarnation = hello->incarnation};
	uint8		buf[QDB_PEER_MAX_BYTES];
	uint32		length = sizeof(buf);

	return qdb_removed_encode(&removed, buf, &length) && qdb_channel_send(channel, QDB_FRAME_REMOVED, buf, length);
}

/* A member whose Raft log lacks its removal learns of it from the reply to HELLO (postgres.md 64). */
bool
qdb_was_removed(const QdbHello *hello)
{
	return strcmp(hello->cluster_id, qdb_co.self.cluster_id) == 0 &&
		qdb_member_was_removed(qdb_co.state, hello->member);
}

/*
 * Does a member say that this one was removed?  Its certificate has to be good for what
 * our own state, which may be behind, knows of it.
 */
bool
qdb_says_removed(uint64 sender, uint64 incarnation, const QdbChannel *channel, const QdbFrame *frame)
{
	const QdbMember *member = qdb_member_by_id(qdb_co.state, sender);
	QdbRemoved	removed;

	return qdb_removed_decode(frame->payload, frame->length, &removed) &&
		removed.member == qdb_co.self.member && removed.incarnation == qdb_co.self.incarnation &&
		qdb_judge_certificate(qdb_co.state, qdb_channel_peer(channel), qdb_co.self.cluster_id,
							  sender, member != NULL ? member->incarnation : incarnation,
							  member != NULL ? member->name : "") == NULL;
}

/*
 * Who knows the cluster and is refused should be seen, but not at each attempt:
 * once a minute, or when the reason is another one.  Anybody else is noise.
 */
void
qdb_log_refusal(const QdbHello *hello, const QdbChannel *channel, const char *why, bool quietly)
{
	static struct
	{
		uint64		member;
		const char *why;
		int64		at_us;
	}			last[16];
	int			i = hello->member % lengthof(last);
	bool		known = hello->member != 0 && (qdb_plaintext() || qdb_channel_peer(channel) != NULL);

	if (!known || quietly || (last[i].member == hello->member && last[i].why == why && qdb_co.now_us - last[i].at_us < 60000000))
	{
		ereport(DEBUG1, (errmsg_internal("[raft] refused a connection: %s", why)));
		return;
	}
	last[i].member = hello->member;
	last[i].why = why;
	last[i].at_us = qdb_co.now_us;
	ereport(LOG, (errmsg("[cluster] rejected connection from node %s: %s", hello->name, why)));
}
