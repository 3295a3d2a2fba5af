/*-------------------------------------------------------------------------
 *
 * network.c
 *		Find out whether the primary's network is at fault when commits stall.
 *
 * Heartbeats are small, and TCP repeats them, so they pass where WAL does not.  The primary alone cannot tell its own
 * fault from that of the standbys.  Their heartbeats therefore say whether they are waiting for WAL, and whether they
 * reach each other without loss.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "replication/walreceiver.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

#include "base/datadir/file.h"
#include "cluster/election/symptoms.h"
#include "core/election/symptoms.h"
#include "net/tcp_counters.h"

#define INTERRUPTION_US		INT64CONST(500000)
#define WAIT_CLASS_MASK		0xFF000000U

typedef struct Link
{
	uint64		member;
	int64		created_us;		/* of the connection */
	QdbLinkWatch watch;
} Link;

/* By the slots of the mesh. */
static Link links[QDB_MAX_MEMBERS];

static void
set_fitness(uint8 flag, bool value)
{
	qdb_co.fitness = value ? qdb_co.fitness | flag : qdb_co.fitness & ~flag;
}

/* The state's letter in /proc, or 0. */
static char
process_state(pid_t pid)
{
	char		path[32];
	char		text[1024];
	ssize_t		length;
	const char *name_end;

	snprintf(path, sizeof(path), "/proc/%d/stat", (int) pid);
	length = qdb_read_file(path, text, sizeof(text) - 1);
	text[Max(length, 0)] = '\0';
	name_end = strrchr(text, ')');
	return name_end != NULL && name_end[1] == ' ' ? name_end[2] : 0;
}

static uint32
wait_event_of(pid_t pid)
{
	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		if (ProcGlobal->allProcs[i].pid == pid)
			return ProcGlobal->allProcs[i].wait_event_info;
	}
	return 0;
}

/* A process keeps its wait event while it is stopped, or gets no processor. */
static QdbReceiverActivity
receiver_activity(void)
{
	pid_t		pid = qdb_shared->ahead.pid != 0 ? qdb_shared->ahead.pid : WalRcv->pid;
	uint32		event = wait_event_of(pid);
	char		state = pid != 0 ? process_state(pid) : 0;

	if (state == 'T' || state == 't' || state == 'D')
		return QDB_RECEIVER_BLOCKED;
	if (state == 'S' && (event == WAIT_EVENT_WAL_RECEIVER_MAIN || (event & WAIT_CLASS_MASK) == PG_WAIT_EXTENSION))
		return QDB_RECEIVER_WAITING;
	return QDB_RECEIVER_BUSY;
}

void
qdb_look_at_receiver(void)
{
	static QdbReceiverWatch watch;
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbPeer *primary = grant != NULL ? qdb_mesh_peer(grant->holder) : NULL;
	bool		matters = primary != NULL && primary->failing && RecoveryInProgress() &&
		qdb_shared->target.epoch == grant->epoch;

	set_fitness(QDB_FITNESS_AWAITS_WAL,
				qdb_watch_receiver(&watch, qdb_co.now_us, matters ? receiver_activity() : QDB_RECEIVER_BLOCKED,
								   qdb_co.wal_end));
}

/* A new connection continues the history of the last one. */
static void
watch_link(Link *link, const QdbPeer *peer)
{
	uint64		delivered;
	uint32		lost;

	if (link->member != peer->member)
	{
		memset(link, 0, sizeof(*link));
		link->member = peer->member;
	}
	if (!peer->out_up || !qdb_read_tcp_counters(qdb_channel_fd(peer->out), &delivered, &lost))
		return;
	if (link->created_us != qdb_channel_created_us(peer->out))
	{
		link->created_us = qdb_channel_created_us(peer->out);
		link->watch.delivered = delivered;
		link->watch.lost = lost;
	}
	qdb_watch_link(&link->watch, delivered, lost);
}

void
qdb_look_at_links(QdbSymptom *symptom)
{
	static QdbLossWatch watch;
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	uint64		clean[QDB_MAX_MEMBERS + 1] = {qdb_co.self.member};
	uint64		usable[QDB_MAX_MEMBERS + 1] = {qdb_co.self.member};
	size_t		nclean = 1;
	size_t		nusable = 1;
	bool		lossy = false;
	bool		lossy_primary = false;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);
		bool		is_primary = grant != NULL && grant->holder == peer->member;

		if (peer->member == 0 || !qdb_counts_as_voter(qdb_co.state, peer->member))
			continue;
		watch_link(&links[i], peer);
		lossy_primary |= is_primary && links[i].watch.lossy;

		/* Only the sender notices a loss. */
		if (links[i].watch.lossy ||
			(!RecoveryInProgress() && qdb_peer_connected(peer) && (peer->fitness & QDB_FITNESS_LOSSY_PRIMARY) != 0))
			lossy |= !peer->gone;
		else if (qdb_peer_connected(peer))
			usable[nusable++] = peer->member;
		if (qdb_peer_connected(peer) && qdb_link_is_clean(&links[i].watch) && !is_primary &&
			qdb_co.now_us - peer->heard_us < qdb_co.state->settings.failover_ms * INT64CONST(1000))
			clean[nclean++] = peer->member;
	}
	set_fitness(QDB_FITNESS_LOSSY_PRIMARY, lossy_primary);
	set_fitness(QDB_FITNESS_WELL_CONNECTED, qdb_is_majority(qdb_co.state, clean, nclean));
	lossy &= qdb_counts_as_voter(qdb_co.state, qdb_co.self.member) && !qdb_is_majority(qdb_co.state, usable, nusable);
	symptom->lasted_us = qdb_watch_loss(&watch, qdb_co.now_us, lossy,
										qdb_shared->seat.fenced || qdb_commit_wait_us() >= INTERRUPTION_US);
	symptom->justifies_failover = qdb_loss_does_harm(&watch);
	strlcpy(symptom->why, QDB_PACKET_LOSS_WHY ": this node has no reliable connection to a majority of voters",
			sizeof(symptom->why));
}
