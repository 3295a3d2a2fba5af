/*-------------------------------------------------------------------------
 *
 * seek.c
 *		Finds members that are not where the cluster knows them.
 *
 * Where one server moves, it tells the others.  Where all have moved while they were
 * down, nobody can: each asks at addresses that are nobody's any more.  On one network they
 * call each other (call.c); else the operator names them in quantadb.peers.  Who answers there says in
 * its HELLO who it is and where it listens, and its certificate vouches for that; from then on the mesh
 * connects as ever.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/peers/call.h"
#include "cluster/peers/hello.h"
#include "cluster/peers/peers.h"
#include "core/typed.h"

#define MISSING_US			(3 * 1000 * 1000)
#define TRY_US				(500 * 1000)
#define ANSWER_US			(2 * 1000 * 1000)

static QdbChannel *channel = NULL;	/* to one address at a time */
static bool greeted = false;

/* A member that cannot be connected to, and has not been heard for a while; NULL: none. */
static const QdbPeer *
missing_peer(void)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && !peer->out_up &&
			qdb_co.now_us - Max(peer->heard_us, qdb_co.started_us) > MISSING_US)
			return peer;
	}
	return NULL;
}

/* The addresses of the setting in turn, or without one who has called; false: there is none. */
static bool
next_address(QdbAddress *address)
{
	static int	turn = 0;
	char	   *copy = pstrdup(qdb_peers);
	char	   *save = NULL;
	char		why[QDB_REASON_SIZE];
	int			i = 0;

	if (*qdb_peers == '\0')
		return qdb_call_heard(address);
	for (char *text = strtok_r(copy, ",", &save); text != NULL; text = strtok_r(NULL, ",", &save))
	{
		if (i++ == turn && qdb_read_address(text, (uint16) qdb_raft_port, address, why))
		{
			turn++;
			return true;
		}
	}
	turn = 0;
	return false;
}

static void
leave(void)
{
	qdb_channel_close(channel);
	channel = NULL;
	greeted = false;
}

static void
listen_for_answer(void)
{
	QdbFrame	frame;
	QdbHello	hello;

	qdb_channel_drive(channel);
	if (!greeted && qdb_channel_state(channel) == QDB_CHANNEL_UP)
		greeted = qdb_send_hello(channel);
	if (greeted && qdb_channel_receive(channel, &frame))
	{
		if (frame.type == QDB_FRAME_HELLO && qdb_read_hello(&frame, &hello) &&
			qdb_judge_hello(&hello, channel) == NULL)
			qdb_mesh_met(&hello);
		leave();
	}
	else if (qdb_channel_state(channel) == QDB_CHANNEL_FAILED ||
			 qdb_co.now_us - qdb_channel_created_us(channel) > ANSWER_US)
		leave();
}

/* Once for each start: who was heard since is missed elsewhere. */
static void
tell(const QdbPeer *peer)
{
	static uint64 told[QDB_MAX_MEMBERS];
	char		address[QDB_ADDRESS_SIZE];
	int			i = 0;

	while (i < QDB_MAX_MEMBERS && told[i] != 0 && told[i] != peer->member)
		i++;
	if (peer->heard_us != 0 || i == QDB_MAX_MEMBERS || told[i] != 0)
		return;
	told[i] = peer->member;
	qdb_write_address(peer->host, (uint16) peer->port, address);
	ereport(LOG,
			(errmsg("[cluster] Member " UINT64_FORMAT " is not found at %s", peer->member, address),
			 errhint("If all servers have new addresses and are not on one network, name those of the others in quantadb.peers on each server, and reload.")));
}

void
qdb_seek_tick(void)
{
	static int64 next_us = 0;
	const QdbPeer *peer;
	QdbAddress	address;

	if (channel != NULL)
	{
		listen_for_answer();
		return;
	}
	if (qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + TRY_US;
	peer = missing_peer();
	if (peer == NULL || qdb_raft_leader(qdb_co.raft) != 0 || *qdb_peers != '\0')
		qdb_call_end();
	else
		qdb_call_tick();
	if (peer == NULL)
		return;
	tell(peer);
	if (next_address(&address) &&
		(strcmp(address.host, qdb_advertise_host) != 0 || address.port != qdb_raft_port))
		channel = qdb_channel_connect(address.host, address.port);
}

const char *
qdb_not_found(void)
{
	static char text[QDB_REASON_SIZE];
	const QdbPeer *peer = missing_peer();
	char		address[QDB_ADDRESS_SIZE];

	if (peer == NULL)
		return "it is not in the replicated state yet";
	qdb_write_address(peer->host, (uint16) peer->port, address);
	snprintf(text, sizeof(text), "it is not in the replicated state yet: member " UINT64_FORMAT
			 " is not found at %s (see quantadb.peers)", peer->member, address);
	return text;
}
