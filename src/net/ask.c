/*-------------------------------------------------------------------------
 *
 * ask.c
 *		Ask another member at its replication port; see ask.h.
 *
 *-------------------------------------------------------------------------
 */
#include "net/ask.h"

#include "miscadmin.h"
#include "utils/wait_event.h"

#include "base/hosts.h"
#include "base/status.h"
#include "server/process.h"

#define UNREACHABLE		"the node is unreachable"
#define LOOKUP_POLL_MS	10
#define RECONNECT_US	100000
#define CONNECT_US		INT64CONST(10000000)
#define SERVICE_LEVEL	7		/* the streamer of an older member takes no requests to features */

typedef struct Connection
{
	uint64		member;
	QdbChannel *channel;		/* NULL once it has failed */
	int64		opened_us;
	char		failure[QDB_REASON_SIZE];	/* the latest, also of an earlier channel */
} Connection;

static Connection connections[QDB_MAX_MEMBERS];

QdbFilesHello
qdb_files_hello(const QdbIdentity *self, QdbFilesPurpose purpose, uint64 epoch)
{
	QdbFilesHello hello = {
		.version = QDB_TRANSFER_VERSION,.purpose = purpose,
		.member = self->member,.incarnation = self->incarnation,.boot = self->boot,.epoch = epoch
	};

	strlcpy(hello.cluster_id, self->cluster_id, sizeof(hello.cluster_id));
	return hello;
}

QdbChannel *
qdb_call_member(uint64 member, const char *host, int port, const QdbFilesHello *hello)
{
	const char *cluster_id = hello != NULL ? hello->cluster_id : qdb_shared->identity.cluster_id;
	uint8		buf[QDB_FILES_HELLO_MAX];
	uint32		length = sizeof(buf);
	QdbChannel *channel;

	if (hello != NULL && !qdb_files_hello_encode(hello, buf, &length))
		elog(ERROR, "could not encode the handshake");
	channel = qdb_channel_connect_member(cluster_id, member, host, port);
	if (channel == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));

	/* The caller learns of a failure when it receives. */
	if (hello != NULL)
		(void) qdb_channel_send(channel, QDB_FRAME_FILES_HELLO, buf, length);
	return channel;
}

static void
wait_for_channels(QdbChannel *const *channels, int n, int timeout_ms, uint32 wait_event)
{
	WaitEventSet *set = qdb_create_wait_set(2 + n);
	WaitEvent	event;

	AddWaitEventToSet(set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	for (int i = 0; i < n; i++)
	{
		uint32		events = WL_SOCKET_READABLE | (qdb_channel_wants_write(channels[i]) ? WL_SOCKET_WRITEABLE : 0);

		/* Without a descriptor, its host is being looked up. */
		if (qdb_channel_fd(channels[i]) < 0)
			timeout_ms = Min(timeout_ms, LOOKUP_POLL_MS);
		else
			AddWaitEventToSet(set, events, qdb_channel_fd(channels[i]), NULL, NULL);
	}
	(void) WaitEventSetWait(set, timeout_ms, &event, 1, wait_event);
	FreeWaitEventSet(set);
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

const char *
qdb_await_frame(QdbChannel *channel, QdbFrame *frame, int64 silence_us, uint32 wait_event)
{
	uint64		received = qdb_channel_bytes_received(channel);
	int64		heard_us = qdb_now_us();

	while (!qdb_channel_receive(channel, frame))
	{
		if (qdb_channel_state(channel) == QDB_CHANNEL_FAILED)
			return qdb_channel_error(channel);
		if (qdb_channel_bytes_received(channel) != received)
			heard_us = qdb_now_us();
		else if (qdb_now_us() - heard_us > silence_us)
			return "timed out waiting for a response";
		received = qdb_channel_bytes_received(channel);
		wait_for_channels(&channel, 1, 1000, wait_event);
		qdb_channel_drive(channel);
	}
	return NULL;
}

/* ---- requests to a feature ---- */

/* Returns the member's entry, or else the one that is needed least. */
static Connection *
find_connection(uint64 member)
{
	Connection *oldest = &connections[0];

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (connections[i].member == member)
			return &connections[i];
		if (connections[i].opened_us < oldest->opened_us)
			oldest = &connections[i];
	}
	return oldest;
}

/* A repair only repeats its request, so nothing else would show the cause. */
static void
fail(Connection *connection, const char *why)
{
	char		failure[QDB_REASON_SIZE];

	snprintf(failure, sizeof(failure), UNREACHABLE ": %s", why);
	if (strcmp(failure, connection->failure) != 0)
		ereport(LOG, (errmsg("[cluster] could not ask %s at its replication port: %s",
							 qdb_member_label(connection->member), why)));
	strlcpy(connection->failure, failure, sizeof(connection->failure));
	qdb_channel_close(connection->channel);
	connection->channel = NULL;
}

static void
forget(Connection *connection)
{
	qdb_channel_close(connection->channel);
	*connection = (Connection) {0};
}

static void
reconnect(Connection *connection, uint64 id)
{
	QdbFilesHello hello = qdb_files_hello(&qdb_shared->identity, QDB_FILES_SERVICE, 0);
	QdbState   *state = qdb_copy_state();
	const QdbMember *member = qdb_member_by_id(state, id);

	if (connection->member != id)
	{
		forget(connection);

		/* A comparison makes only one attempt, which must go to the address that last worked. */
		if (member != NULL)
			qdb_forget_failed_addresses(member->host);
	}
	connection->member = id;
	connection->opened_us = qdb_now_us();
	if (member != NULL)
		connection->channel = qdb_call_member(id, member->host, member->replication_port, &hello);
	else
		fail(connection, "it is no longer a member");
	pfree(state);
}

void
qdb_send_request(QdbService *service, QdbMessage *request)
{
	Connection *connection = find_connection(request->member);
	bool		is_own = request->member == qdb_shared->identity.member;

	if (is_own || qdb_peer_status(request->member).level < SERVICE_LEVEL)
	{
		if (connection->member == request->member)
			forget(connection);
		request->reply_to = QDB_TO_ASKER;
		qdb_put_message(service, is_own ? QDB_TO_WORKER : QDB_TO_COORDINATOR, request);
		return;
	}
	if (connection->member != request->member ||
		(connection->channel == NULL && qdb_now_us() - connection->opened_us > RECONNECT_US))
		reconnect(connection, request->member);
	if (connection->channel != NULL &&
		!qdb_channel_send(connection->channel, qdb_service_frame_type(service), request->payload, request->length))
		fail(connection, qdb_channel_state(connection->channel) == QDB_CHANNEL_FAILED ?
			 qdb_channel_error(connection->channel) : "it does not read its requests");
}

static bool
receive_from(Connection *connection, QdbFrameType type, QdbMessage *answer)
{
	QdbStreamRefusal refusal;
	QdbFrame	frame;

	qdb_channel_drive(connection->channel);
	if (!qdb_channel_receive(connection->channel, &frame))
	{
		if (qdb_channel_state(connection->channel) == QDB_CHANNEL_FAILED)
			fail(connection, qdb_channel_error(connection->channel));
		else if (qdb_channel_state(connection->channel) == QDB_CHANNEL_CONNECTING &&
				 qdb_now_us() - connection->opened_us > CONNECT_US)
			fail(connection, "timed out while connecting");
		return false;
	}
	if (frame.type == type)
		qdb_read_message(answer, connection->member, QDB_TO_ASKER, frame.payload, frame.length);
	else if (frame.type == QDB_FRAME_STREAM_REFUSED && qdb_refusal_decode(frame.payload, frame.length, &refusal))
		fail(connection, refusal.text);
	else
		fail(connection, "its response is invalid");
	return frame.type == type;
}

bool
qdb_receive_answer(QdbService *service, QdbMessage *answer)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (connections[i].channel != NULL && receive_from(&connections[i], qdb_service_frame_type(service), answer))
			return true;
	}
	return qdb_take_message(service, QDB_TO_ASKER, answer);
}

void
qdb_wait_for_answers(int timeout_ms)
{
	QdbChannel *channels[QDB_MAX_MEMBERS];
	int			n = 0;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (connections[i].channel != NULL)
			channels[n++] = connections[i].channel;
	}
	wait_for_channels(channels, n, timeout_ms, PG_WAIT_EXTENSION);
}

/* The connection to a host that hangs stays open, but the coordinator misses its heartbeats. */
const char *
qdb_why_no_answer(uint64 member)
{
	const Connection *connection = find_connection(member);

	if (member != qdb_shared->identity.member && !qdb_peer_status(member).connected)
		return UNREACHABLE;
	return connection->member == member && connection->channel == NULL ? connection->failure : NULL;
}

void
qdb_close_request_connections(void)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		forget(&connections[i]);
}
