/*-------------------------------------------------------------------------
 *
 * discovery.c
 *		Find members whose addresses have changed.
 *
 * A single server that moves informs the others.  If all servers moved while
 * they were down, every stored address is stale.  On a single network they
 * find each other by multicast (multicast.c); otherwise the operator lists them in
 * quantadb.peers.  The node that answers sends its identity and address in its
 * HELLO, which its certificate authenticates.  From then on the mesh connects
 * as usual.
 *
 * A new member whose log is empty knows no address, and normally waits for the others
 * to connect.  They cannot while its name is unknown to them, and do not once they
 * have removed it.  It therefore searches in the same way.
 *
 * Process: coordinator.
 *
 */
#include "postgres.h"

#include "base/bootstrap.h"
#include "cluster/membership/membership.h"
#include "cluster/peers/hello.h"
#include "cluster/peers/peers.h"
#include "core/state/input.h"

#define MISSING_US			(3 * 1000 * 1000)
#define TRY_US				(500 * 1000)
#define ANSWER_US			(2 * 1000 * 1000)

static QdbChannel *channel = NULL;	/* to one address at a time */
static bool hello_sent = false;

/* A member with no outgoing connection that has been silent for a while, or NULL. */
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

static bool
lacks_state(void)
{
	return qdb_co.state->nmembers == 0 && qdb_co.now_us - qdb_co.started_us > MISSING_US;
}

/* The list has HTTP ports, so assume that the Raft port is the same everywhere. */
static bool
next_listed_address(QdbAddress *address)
{
	static uint32 position = 0;
	const QdbVoters *voters = qdb_listed_voters();

	if (voters->n == 0)
		return false;
	*address = voters->entries[position++ % voters->n].address;
	address->port = (uint16) qdb_raft_port;
	return true;
}

/*
 * Get the next address from quantadb.peers.  If that is not set, take it from a
 * multicast announcement, or else from quantadb.voters.  Returns false if there is none.
 */
static bool
next_address(QdbAddress *address)
{
	static int	position = 0;
	char	   *copy = pstrdup(qdb_peers);
	char	   *save = NULL;
	char		why[QDB_REASON_SIZE];
	int			i = 0;

	if (*qdb_peers == '\0')
		return qdb_call_get_address(address) || next_listed_address(address);
	for (char *text = strtok_r(copy, ",", &save); text != NULL; text = strtok_r(NULL, ",", &save))
	{
		if (i++ == position && qdb_read_address(text, (uint16) qdb_raft_port, address, why))
		{
			position++;
			return true;
		}
	}
	position = 0;
	return false;
}

static void
close_probe(void)
{
	qdb_channel_close(channel);
	channel = NULL;
	hello_sent = false;
}

/* Only its certificate says who has answered. */
static bool
answer_says_removed(const QdbFrame *frame)
{
	const QdbPeerCert *cert = qdb_channel_peer(channel);
	QdbCertName sender = cert != NULL ? cert->name : (QdbCertName) {0};

	return frame->type == QDB_FRAME_REMOVED && qdb_says_removed(sender.member, sender.incarnation, channel, frame);
}

static void
poll_probe(void)
{
	QdbFrame	frame;
	QdbHello	hello;

	qdb_channel_drive(channel);
	if (!hello_sent && qdb_channel_state(channel) == QDB_CHANNEL_UP)
		hello_sent = qdb_send_hello(channel);
	if (hello_sent && qdb_channel_receive(channel, &frame))
	{
		if (frame.type == QDB_FRAME_HELLO && qdb_read_hello(&frame, &hello) &&
			qdb_judge_hello(&hello, channel) == NULL)
			qdb_mesh_note_hello(&hello);
		else if (lacks_state() && answer_says_removed(&frame))
			qdb_learn_removal();
		close_probe();
	}
	else if (qdb_channel_state(channel) == QDB_CHANNEL_FAILED ||
			 qdb_co.now_us - qdb_channel_created_us(channel) > ANSWER_US)
		close_probe();
}

/* Log once per start.  Members that have connected since then are reported by watch.c. */
static void
log_unreachable(const QdbPeer *peer)
{
	static uint64 logged[QDB_MAX_MEMBERS];
	char		address[QDB_ADDRESS_SIZE];
	int			i = 0;

	while (i < QDB_MAX_MEMBERS && logged[i] != 0 && logged[i] != peer->member)
		i++;
	if (peer->heard_us != 0 || i == QDB_MAX_MEMBERS || logged[i] != 0)
		return;
	logged[i] = peer->member;
	qdb_write_address(peer->host, (uint16) peer->port, address);
	ereport(LOG,
			(errmsg("[cluster] could not reach member " UINT64_FORMAT " at %s", peer->member, address),
			 errhint("If all servers have new addresses and are not on the same network, list the addresses of the "
					 "other servers in quantadb.peers on each server, and reload the configuration.")));
}

void
qdb_seek_tick(void)
{
	static int64 next_us = 0;
	const QdbPeer *peer;
	QdbAddress	address;

	if (channel != NULL)
	{
		poll_probe();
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
	if (peer != NULL)
		log_unreachable(peer);
	else if (!lacks_state())
		return;
	if (next_address(&address) &&
		(strcmp(address.host, qdb_advertise_host) != 0 || address.port != qdb_raft_port))
		channel = qdb_channel_connect(address.host, address.port);
}

const char *
qdb_why_not_in_state(void)
{
	static char text[QDB_REASON_SIZE];
	const QdbPeer *peer = missing_peer();
	char		address[QDB_ADDRESS_SIZE];

	if (peer == NULL)
		return "the node has not loaded the cluster state yet";
	qdb_write_address(peer->host, (uint16) peer->port, address);
	snprintf(text, sizeof(text),
			 "the node has not loaded the cluster state yet: could not reach member " UINT64_FORMAT " at %s (see quantadb.peers)",
			 peer->member, address);
	return text;
}
